/** Starts a node from its options. `walraft serve` and embedded nodes both use this module. */
import { existsSync } from "node:fs";
import { setImmediate } from "node:timers";
import { bufferLimits, connectionCountOf } from "../../core/base/buffer_limits.ts";
import { NodeError } from "../../core/base/errors.ts";
import { LIMITS } from "../../core/base/limits.ts";
import type { MemberChange, NewMember } from "../../core/service/cluster.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import { NodeRemovedError } from "../../core/group/members/removal_check.ts";
import { ConsoleEvents } from "../../core/host/console_events.ts";
import { DataDirLock } from "../../core/host/data_dir_lock.ts";
import { DenoDisk } from "../../core/host/deno_disk.ts";
import { ExecutorFile } from "../../core/host/executor/executor_file.ts";
import { executorProcesses } from "../../core/host/executor/executor_process.ts";
import { countFreeFiles } from "../../core/host/open_files.ts";
import { containerMemoryBytes } from "../../core/host/process_memory.ts";
import { programVersion } from "../../core/host/program_version.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { SystemRandom } from "../../core/host/system_random.ts";
import { readNodeIdentity } from "../../core/log/node_identity.ts";
import { recognizeFirstRelease, usualEngine } from "../../core/node/start/first_release.ts";
import { openNode, type OpenNodeOptions } from "../../core/node/open_node.ts";
import type { AddressName } from "../../core/raft/membership.ts";
import { type EngineName, UTF16_ENGINE } from "../../core/sql/engine.ts";
import type { InlineWorkOptions } from "../../core/executor/local_executor.ts";
import { executorBudget } from "../../core/executor/executor_memory.ts";
import { executorCountMax } from "../../core/executor/pool.ts";
import { scriptFile } from "../../core/sql/procedures/script_file.ts";
import { engineFiles } from "../../core/sql/wasm/engine_file.ts";
import { SQL_ADDITIONS } from "./sql_additions.ts";
import { advertisedAddresses, isOwnAddress } from "../server/advertised_addresses.ts";
import { memorySharesOf, poolSizes, sessionBytesOf } from "../server/node_memory.ts";
import { openArchive } from "../server/open_archive.ts";
import {
  OLDER_DIRECTORY_MARK,
  OLDER_DIRECTORY_TEXT,
  type ProtocolListener,
  type ServeOptions,
} from "../server/serve_options.ts";
import type { ServingPlan } from "../server/serving/serving_plan.ts";
import { type ChildSettings, SharedPort } from "../server/shared_port.ts";
import { formatHostPort } from "../common/host_port.ts";
import { UsageError } from "../common/usage_error.ts";
import { ConsolePages } from "../server/console_routes.ts";
import { HranaHttp } from "../protocols/hrana/http.ts";
import { ReplicaRoutes } from "../protocols/hrana/replica_routes.ts";
import { HranaService } from "../protocols/hrana/service.ts";
import { createApp } from "../server/http/app.ts";
import { errorResponse } from "../server/http/error_response.ts";
import type { HttpHandler, HttpResponse } from "../server/http/http_message.ts";
import { memberOrigins, type Scheme } from "../server/http/member_origins.ts";
import { EventStreams } from "../server/http/event_streams.ts";
import { HttpMetrics } from "../server/http/metrics.ts";
import { ClientMemory } from "../server/service/client_memory.ts";
import { HttpServer } from "../server/http/server.ts";
import { ChangeWaits } from "../server/service/change_waits.ts";
import { JobWaits } from "../server/service/job_waits.ts";
import { Access, type AccessDeps } from "../server/service/access.ts";
import { AdminTokenFile } from "../server/service/admin_tokens.ts";
import type { SignedTokens } from "../server/service/signed_tokens.ts";
import { callOnce } from "../peer/call_once.ts";
import type { MemberTls } from "../peer/member_tls.ts";
import { TcpTransport } from "../peer/tcp_transport.ts";
import type { TlsFiles } from "../common/tcp/credentials.ts";
import { listen } from "../common/tcp/listen.ts";
import type { PortTls } from "../common/tcp/tls_connection.ts";

const CHECKPOINT_BYTES_DEFAULT = 32 * 1024 * 1024;
const DRAIN_MS = 5_000;

/**
 * The protocols that `--listen` accepts, each loaded on demand. A new protocol needs a line here and a
 * directory in net/protocols.
 */
const PROTOCOLS: ReadonlyMap<string, () => Promise<ProtocolServer>> = new Map<
  string,
  () => Promise<ProtocolServer>
>([
  ["dqlite", async () => (await import("../protocols/dqlite/server.ts")).DqliteServer],
  ["mysql", async () => (await import("../protocols/mysql/server.ts")).MysqlServer],
  ["line", async () => (await import("../protocols/line/server.ts")).LineServer],
  ["pages", async () => (await import("../protocols/grpsqlite/server.ts")).PagesServer],
]);

interface ProtocolServer {
  /** The field under which nodes advertise their address for this protocol. */
  readonly addressName: AddressName;
  new (
    options: Pick<ServeOptions, "createDatabases" | "mysqlSnapshotIsolation"> & {
      readonly listener: Deno.TcpListener;
      readonly node: NodeService;
      readonly access: Access;
      readonly clock: SystemClock;
      readonly random: SystemRandom;
      readonly events: ConsoleEvents;
      readonly limits: { readonly connectionCountMax: number };
      readonly memory: ClientMemory;
      readonly tls: PortTls | undefined;
    },
  ): Pick<HttpServer, "stop">;
}

export interface RunningNode {
  /** The HTTP API for in-process callers, which needs no socket or token. */
  readonly app: HttpHandler;
  readonly events: ConsoleEvents;
  /** Drains requests for a few seconds, stops the node and unlocks the data directory. */
  stop(): Promise<void>;
}

/**
 * Resolves once the node belongs to a cluster. Until then, HTTP responses state what the node is waiting for.
 * @param entry URL of main.ts or the bundle, used to start executor processes
 */
export async function startNode(entry: string, options: ServeOptions): Promise<RunningNode> {
  const [protocols, version] = await Promise.all([loadProtocols(options.listeners), programVersion(entry)]);
  const [clock, random] = [new SystemClock(), new SystemRandom()];
  const events = new ConsoleEvents(options.logLevel, options.logFormat);
  const verifiers = await tokenVerifiers(options, clock, events);
  const tlsOf = await openTls(options, clock, events);
  for (const { event, facts } of options.warnings) events.event(event, facts);
  const archive = await openArchive(options, { clock, random, events });
  const lock = DataDirLock.take(options.dataDirectory);
  if (options.isOlderDirectory) markOlderDirectory(options.dataDirectory);
  const limits = { connectionCountMax: connectionsOfEach(options, events) };
  const metrics = new HttpMetrics(clock.delays, new ClientMemory(bufferLimits(memorySharesOf(options))));
  let waitsFor = "";
  let app: HttpHandler = ({ path }) => Promise.resolve(path === "/livez" ? ALIVE : starting(waitsFor));
  const [{ host: hostname, port }, tls] = [options.http, tlsOf("http")];
  const sharedPort = new SharedPort(options, limits.connectionCountMax, events);
  const [{ sharing, plan }, handler] = [sharedPort, sharedPort.counting(metrics, (request) => app(request))];
  const server = new HttpServer({ hostname, port, clock, events, metrics, limits, handler, tls, sharing });
  const memberTls = await openMemberTls(options.raftTls, clock, events);
  if (memberTls !== undefined) metrics.certificates.push(memberTls);
  const addresses = ownMember(
    { ...options, http: { host: hostname, port: server.port } },
    protocols,
    memberTls,
  );
  // Bind the ports before joining, so that a failed start does not leave a dead member in the cluster.
  const listeners = protocols.map(({ host, port }) => listen(host, port, "--listen"));
  const { children, ...own } = await nodeOptions(entry, options, plan, addresses, clock, events, memberTls);
  const node = await openNode({
    ...own,
    ...archive.options,
    requestBudget: options.memory === undefined ? undefined : metrics.memory.requests,
    onWait: (reason) => void (waitsFor = reason),
  });
  const { createDatabases, mysqlSnapshotIsolation } = options;
  const access = new Access(node, { clock, random, token: adminToken(options, clock, events), ...verifiers });
  const [waits, pages] = [newWaits(clock, events), forPages(node, access, options)];
  const hrana = new HranaService(node, access, createDatabases, clock, random, metrics.memory);
  const libsql = (client: Access) => [new HranaHttp(hrana, version), new ReplicaRoutes(client)];
  const appFor = (client: Access): HttpHandler =>
    createApp({
      access: client,
      clock,
      metrics,
      ...waits,
      events,
      version,
      ...pages,
      extensions: [new ConsolePages({ random, origins: pages.memberOrigins }), ...libsql(client)],
    });
  const parts = { node, access, app: handler, metrics, clock, onFatal: fatal(events, options) };
  const pool = sharedPort.pool(server, children, version, parts);
  const shared = { node, access, createDatabases, clock, random, events, limits, memory: metrics.memory };
  const servers = protocols.map(({ Server, protocol }, at) =>
    new Server({ ...shared, mysqlSnapshotIsolation, listener: listeners[at]!, tls: tlsOf(protocol) })
  );
  await pool.start();
  app = appFor(access);
  logStarted(events, version, addresses, protocols, options);
  return {
    app: appFor(new Access(node, { clock, random, links: access.links })),
    events,
    stop: async () => {
      await stopInOrder(waits, [server, pool, ...servers], hrana, node).catch(fatal(events, options));
      archive.close();
      lock.release();
      events.event("stopped", {});
    },
  };
}

/** Returns the addresses and settings with which this node joins its cluster. */
function ownMember(
  options: ServeOptions,
  protocols: readonly (ProtocolListener & { readonly Server: ProtocolServer })[],
  tls: MemberTls | undefined,
): NewMember {
  return {
    ...announce(options),
    ...Object.fromEntries(protocols.map(({ Server, advertised }) => [Server.addressName, advertised])),
    ...wantedOf(options),
    ...(tls === undefined ? {} : { certificateName: tls.name }),
  };
}

function adminToken(
  { token, tokenFile }: ServeOptions,
  clock: SystemClock,
  events: ConsoleEvents,
): string | AdminTokenFile | undefined {
  return tokenFile === undefined ? token : new AdminTokenFile(tokenFile, clock, events);
}

/** Returns the owners of long polls and event streams, which would otherwise delay shutdown. */
function newWaits(clock: SystemClock, events: ConsoleEvents) {
  return {
    jobWaits: new JobWaits(clock),
    changeWaits: new ChangeWaits(clock),
    streams: new EventStreams(clock, events),
  };
}

/** Drains client requests before stopping the node. */
async function stopInOrder(
  waits: Readonly<Record<string, { stop(): void }>>,
  servers: readonly { stop(drainMs: number): Promise<void> }[],
  hrana: HranaService,
  node: { stop(): Promise<void> },
): Promise<void> {
  for (const each of Object.values(waits)) each.stop();
  await Promise.all(servers.map((each) => each.stop(DRAIN_MS)));
  await hrana.close();
  await node.stop();
}

/** Returns the options that determine which web pages may use the API. */
function forPages(
  node: NodeService,
  { isOpen }: Access,
  { corsOrigin: corsOrigins, tls, insecure }: ServeOptions,
) {
  const allowsProxies = insecure.includes("http");
  const secure: readonly Scheme[] = allowsProxies ? ["https", "http"] : ["https"];
  const schemes = tls === undefined ? ["http"] as const : secure;
  const origins = () => memberOrigins({ addresses: node.httpAddresses(), schemes, isOpen, allowsProxies });
  return { corsOrigins, memberOrigins: origins, allowsProxies };
}

/**
 * Writes a marker file if version 0.1 created the directory. After this version writes its own files there,
 * the directory's origin cannot be detected in any other way.
 */
function markOlderDirectory(directory: string): void {
  const path = `${directory}/${OLDER_DIRECTORY_MARK}`;
  try {
    if (!existsSync(path)) Deno.writeTextFileSync(path, OLDER_DIRECTORY_TEXT, { mode: 0o600 });
  } catch {
    // Ignore a full disk, because the node can still serve reads. If the marker is missing, the next start
    // may reject options that only version 0.1 allowed.
  }
}

/**
 * @returns a function that returns a protocol's TLS settings. If TLS is not configured, that function returns
 * undefined.
 */
async function openTls(
  { tls: files, insecure }: ServeOptions,
  clock: SystemClock,
  events: ConsoleEvents,
): Promise<(protocol: string) => PortTls | undefined> {
  if (files === undefined) return () => undefined;
  const { ServerTls } = await import("../common/tcp/server_tls.ts");
  const server = new ServerTls({ files, clock, events });
  return (protocol) => ({ server, allowsClear: insecure.includes(protocol) });
}

async function openMemberTls(
  files: TlsFiles | undefined,
  clock: SystemClock,
  events: ConsoleEvents,
): Promise<MemberTls | undefined> {
  if (files === undefined) return undefined;
  const { MemberTls } = await import("../peer/member_tls.ts");
  const origin = "--raft-tls";
  const origins = { certificate: origin, key: origin, authority: origin };
  return new MemberTls({ files, origins, clock, events });
}

function logStarted(
  events: ConsoleEvents,
  version: string,
  { httpAddress, raftAddress }: NewMember,
  protocols: readonly ProtocolListener[],
  { dataDirectory, tls }: ServeOptions,
): void {
  events.event("started", {
    version,
    url: `${tls === undefined ? "http" : "https"}://${httpAddress}`,
    raft: raftAddress,
    ...Object.fromEntries(protocols.map(({ protocol, advertised }) => [protocol, advertised])),
    data: dataDirectory,
  });
}

const SIGNED_TOKEN_ADVICE =
  "a token signed with a key of --jwt-key-file that has no p or id claim has access to every database, as in libSQL; " +
  "do not use a key that also signs login tokens";

/** Loads the JWT library only if `--jwt-key-file` or an identity provider is set. */
async function tokenVerifiers(
  options: ServeOptions,
  clock: SystemClock,
  events: ConsoleEvents,
): Promise<Pick<AccessDeps, "signed" | "provider">> {
  const signed = await signedTokens(options, clock, events);
  if (options.provider === undefined) return { signed };
  const { openProvider } = await import("../server/service/provider/open_provider.ts");
  return { signed, provider: await openProvider(options.provider, clock, events) };
}

async function signedTokens(
  { jwtKeyFile }: ServeOptions,
  clock: SystemClock,
  events: ConsoleEvents,
): Promise<SignedTokens | undefined> {
  if (jwtKeyFile === undefined) return undefined;
  const { readKeys, SignedTokens } = await import("../server/service/signed_tokens.ts");
  try {
    const keys = readKeys(await Deno.readTextFile(jwtKeyFile));
    events.event("signed_tokens_unrestricted", { advice: SIGNED_TOKEN_ADVICE });
    return new SignedTokens(keys, clock);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new UsageError(`Cannot use ${jwtKeyFile} for --jwt-key-file: ${reason}`, { cause });
  }
}

/**
 * Returns the connection limit for each client listener. The limit leaves enough file descriptors for the
 * Raft log, and fits in the memory budget.
 */
function connectionsOfEach(options: ServeOptions, events: ConsoleEvents): number {
  const { dataDirectory, listeners } = options;
  const { connectionCountMax, filesReserved } = LIMITS;
  const count = 1 + listeners.length;
  const files = countFreeFiles(count * connectionCountMax + filesReserved, dataDirectory);
  const connections = Math.floor(Math.max(files - filesReserved, files / 2) / count);
  if (connections < connectionCountMax) events.event("few_files", { files, connections });
  return Math.min(connections, Math.floor(connectionCountOf(memorySharesOf(options)) / count));
}

/**
 * Returns the handler for fatal errors. It exits immediately, so that the node acknowledges no more writes,
 * including writes in progress (promise 1).
 */
function fatal(events: ConsoleEvents, { removedExitCode }: ServeOptions): (error: Error) => void {
  return (error) => {
    events.event("fatal", { reason: error.message });
    Deno.exit(error instanceof NodeRemovedError ? removedExitCode : 1);
  };
}

async function nodeOptions(
  entry: string,
  options: ServeOptions,
  plan: ServingPlan,
  addresses: NewMember,
  clock: SystemClock,
  events: ConsoleEvents,
  tls: MemberTls | undefined,
): Promise<OpenNodeOptions & { readonly children: ChildSettings }> {
  const random = new SystemRandom();
  const shown = { secrets: options.clusterSecrets, tls, allowOldMembers: options.allowOldMembers };
  const memory = memorySharesOf(options);
  const budget = memory && executorBudget(memory);
  const containerBytes = containerMemoryBytes();
  const { readerCount, cacheBytes } = poolSizes(options, containerBytes);
  const sessionBytesMax = sessionBytesOf(options, { readerCount, cacheBytes }, containerBytes);
  const cacheKib = Math.floor(cacheBytes / 1024);
  const disk = new DenoDisk(options.dataDirectory);
  await recognizeFirstRelease(disk, events);
  const speaksDqlite = options.listeners.some(({ protocol }) => protocol === "dqlite");
  const engine = (): EngineName => options.engine ?? usualEngine(disk, speaksDqlite);
  const file = new ExecutorFile(options.dataDirectory, 2 * executorCountMax(readerCount + 1) + plan.countMax);
  const children = { program: entry, file, engine, cacheKib, sessionBytesMax };
  return {
    children,
    disk,
    clock,
    endOfTurn: setImmediate,
    random,
    events,
    addresses,
    join: options.bootstrap ? [addresses.raftAddress] : options.join,
    openTransport: (serveBefore) => {
      const transport = new TcpTransport({ ...shown, clock, random, events, serveBefore });
      transport.listen(formatHostPort(options.raft));
      return transport;
    },
    callOnce: (address, method, body, timeoutMs) =>
      callOnce(address, method, body, { ...shown, timeoutMs, clock }),
    startExecutor: executorProcesses({
      program: entry,
      file,
      dataDirectory: options.dataDirectory,
      limits: { ...budget?.limits, cacheKib },
      sessionBytesMax,
      budget,
      engine,
      engineFiles: engineFiles(),
      scriptFile: scriptFile(),
      log: [options.logLevel, options.logFormat],
    }),
    inlineWork: { ...inlineWork(engine, cacheKib), sessionBytesMax },
    readerCount,
    memory,
    electionTimeoutMs: options.electionTimeoutMs,
    heartbeatMs: options.heartbeatMs,
    leaseMs: options.leaseMs,
    checkpointBytes: options.checkpointBytes ?? CHECKPOINT_BYTES_DEFAULT,
    checkpointAgeMs: options.checkpointAgeMs,
    retainMs: options.retainMs,
    logBytesMax: options.logBytes,
    createDatabases: options.createDatabases,
    slowMs: options.slowMs,
    memoryBytes: () => Deno.memoryUsage().rss,
    onFatal: fatal(events, options),
  };
}

/**
 * Configures inline execution of SQL on the main thread. The engine is loaded lazily, because most nodes do
 * not need it at startup.
 */
function inlineWork(engine: () => EngineName, cacheKib: number): InlineWorkOptions {
  const load: InlineWorkOptions["load"] = async () => {
    const [{ ExecutorCore }, { loadEngineAside }] = await Promise.all([
      import("../../core/executor/executor_core.ts"),
      import("../../core/sql/wasm/load_engine.ts"),
    ]);
    const usual = await loadEngineAside(engine());
    const own = {
      engineFor: (isUtf16: boolean) => isUtf16 ? loadEngineAside(UTF16_ENGINE) : usual,
      ...SQL_ADDITIONS,
    };
    return (options) => new ExecutorCore({ ...options, ...own });
  };
  return { cacheKib, load };
}

/** Loads the protocols that `--listen` names. Throws UsageError for an unknown protocol. */
function loadProtocols(
  listeners: readonly ProtocolListener[],
): Promise<readonly (ProtocolListener & { readonly Server: ProtocolServer })[]> {
  return Promise.all(listeners.map(async (listener) => {
    const load = PROTOCOLS.get(listener.protocol);
    if (load !== undefined) return { ...listener, Server: await load() };
    const known = [...PROTOCOLS.keys()].join(", ");
    throw new UsageError(`Cannot listen for ${listener.protocol}: --listen supports ${known}`);
  }));
}

function wantedOf(
  { nodeName, role, weight, failureDomain }: ServeOptions,
): MemberChange & Pick<NewMember, "nameAddress"> {
  return {
    ...(nodeName === undefined ? {} : { nameAddress: nodeName }),
    ...(role === undefined ? {} : { role }),
    ...(weight === undefined ? {} : { weight }),
    ...(failureDomain === undefined ? {} : { failureDomain }),
  };
}

const ALIVE: HttpResponse = { status: 200, headers: ["content-type: text/plain"], body: ["ok\n"] };

/** Returns the response used until the node has read its Raft log and joined a cluster. */
function starting(waitsFor: string): HttpResponse {
  const reason = waitsFor === "" ? "" : ` and has not joined a cluster yet: ${waitsFor}`;
  return errorResponse(new NodeError("no_leader", `The node is starting${reason}; try again`), "json");
}

function announce(options: ServeOptions): ReturnType<typeof advertisedAddresses> {
  const last = readNodeIdentity(new DenoDisk(options.dataDirectory))?.raftAddress;
  return advertisedAddresses(options, isOwnHost, last);
}

/**
 * Tests whether a host is local by binding to it. With `ip_nonlocal_bind`, binding succeeds for nonlocal
 * addresses too, so the network interfaces are also checked.
 */
function isOwnHost(hostname: string): boolean {
  try {
    const listener = Deno.listen({ hostname, port: 0 });
    const address = listener.addr.hostname;
    listener.close();
    const mayAsk = Deno.permissions.querySync({ name: "sys", kind: "networkInterfaces" }).state === "granted";
    return !mayAsk || isOwnAddress(address, Deno.networkInterfaces());
  } catch {
    return false;
  }
}
