/** `walraft serve`: the options of a node and the checks across them. */
import {
  formatHostPort,
  type HostPort,
  isLoopback,
  isWildcard,
  parseHostPort,
} from "../../common/host_port.ts";
import { command, type CommandContext, EXIT } from "../command.ts";
import { OLD_SERVE_OPTIONS } from "../options/old_options.ts";
import type { NodeTuning, ProtocolListener, ServeOptions } from "../../server/serve_options.ts";
import { OptionReader } from "../options/option_reader.ts";
import type { OptionSpec, OptionValues } from "../options/option_spec.ts";
import { CONFIG } from "../options/shared_options.ts";
import { UsageError } from "../../common/usage_error.ts";
import { memberTraits } from "./member_traits.ts";
import { checkClusterSecret, NODE_TUNING, readNodeTuning } from "./node_options.ts";
import { Insistence } from "./older_directory.ts";
import { checkArchive } from "../../server/open_archive.ts";
import {
  checkListeners,
  type ClientAccess,
  LISTEN,
  readProtocolAddresses,
  readServerTls,
  SERVER_TLS,
} from "./port_options.ts";

export const SERVE_OPTIONS = [
  { kind: "text", name: "data", value: "DIR", help: "folder of this node's data (required)" },
  {
    kind: "text",
    name: "http",
    value: "HOST:PORT",
    default: "127.0.0.1:4001",
    help: "where clients connect",
  },
  {
    kind: "text",
    name: "raft",
    value: "HOST:PORT",
    default: "127.0.0.1:7001",
    help: "where other nodes connect",
  },
  {
    kind: "text",
    name: "advertise-http",
    value: "HOST:PORT",
    defaultText: "same as --http, on the host of --advertise-raft where that is everywhere",
    help: "where clients reach --http from elsewhere",
  },
  {
    kind: "text",
    name: "advertise-raft",
    value: "HOST:PORT",
    defaultText: "same as --raft, or the address of --join that is this machine",
    help: "where other nodes reach --raft from elsewhere",
  },
  {
    kind: "text",
    name: "raft-tls",
    value: "DIR",
    help: "certificate shown to other nodes in place of the secret: a folder that `walraft certs` made",
  },
  LISTEN,
  {
    kind: "list",
    name: "advertise",
    value: "PROTOCOL=HOST:PORT",
    defaultText: "same as --listen",
    help: "where clients reach --listen from elsewhere, as they write it",
  },
  {
    kind: "boolean",
    name: "bootstrap",
    default: false,
    help: "found a new cluster of this one node; for its first start only",
  },
  {
    kind: "list",
    name: "join",
    value: "HOST:PORT",
    help: "--raft address of a member of the cluster; repeatable, and the same list for all nodes",
  },
  ...memberTraits({
    defaultText: "that of the node it replaces, else voter",
    help: "what it joins as; counts with --join and an empty folder only; who founds a cluster votes",
  }),
  {
    kind: "boolean",
    name: "allow-old-members",
    default: false,
    help: "accept nodes whose version does not encrypt yet, although there is a secret; for upgrades",
  },
  ...SERVER_TLS,
  ...NODE_TUNING,
  { kind: "boolean", name: "exit-with-parent", default: false, help: "stop when standard input ends" },
  ...OLD_SERVE_OPTIONS,
  CONFIG,
] as const satisfies readonly OptionSpec[];

export const SERVE = command({
  name: "serve",
  summary: "run one node",
  args: [],
  options: SERVE_OPTIONS,
  notes:
    `A node whose folder has data goes on with it, whatever --bootstrap and --join say. With an empty folder it joins the
cluster of the members that --join names. When the nodes there are all empty and have the same --join, they found one
together. With neither option, and without a cluster secret or --raft-tls, it becomes a cluster of one node.
Listening on an address other than 127.0.0.1, localhost or ::1 needs --raft-tls or a cluster secret for --raft, and for
clients --tls-cert and --tls-key, with a token for --http and --tls-ca for a --listen that knows no token; or
--insecure. Ctrl-C and SIGTERM stop the node cleanly (exit code 0).`,
  endsBySignal: true,
  read: readServeOptions,
  async run(options, { entry, signal }) {
    const { startNode } = await import("../../server/start_node.ts");
    const ending = endOf(signal, options.exitWithParent);
    // The race lets a node be stopped while it is still waiting for its cluster.
    const node = await Promise.race([startNode(entry, options), ending.then(() => undefined)]);
    node?.events.event("stopping", { reason: await ending });
    await node?.stop();
    return EXIT.ok;
  },
});

/** Resolves with the reason when the node must stop. */
function endOf(signal: CommandContext["signal"], endsWithInput: boolean): Promise<string> {
  return new Promise((resolve) => {
    const onAbort = (): void => resolve(String(signal.reason));
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort);
    // A read error counts as the end of input.
    if (endsWithInput) readToEnd().catch(() => {}).then(() => resolve("end of standard input"));
  });
}

async function readToEnd(): Promise<void> {
  const bytes = new Uint8Array(1024);
  while (await Deno.stdin.read(bytes) !== null);
}

/**
 * Parses `serve` options that a program passes by name. Throws UsageError, whose message refers to them as
 * flags.
 *
 * @param given must not include `…-file` options, because no files are read
 */
export function serveOptionsOf(given: Readonly<Record<string, unknown>>): ServeOptions {
  const unknown = Object.keys(given).find((name) => !SERVE_OPTIONS.some((spec) => spec.name === name));
  if (unknown !== undefined) throw new UsageError(`Unknown option --${unknown}`);
  return SERVE.read(new OptionReader(SERVE_OPTIONS, { flags: given }));
}

type Given = OptionValues<typeof SERVE_OPTIONS>;

function readServeOptions(given: Given, reader: OptionReader): ServeOptions {
  const { role, weight, failureDomain, exitWithParent } = given;
  const tuning = readNodeTuning(reader);
  const dataDirectory = reader.required("data");
  const insistence = new Insistence(reader.isOlderDirectory(dataDirectory), reader.warnings);
  checkClusterSecret(tuning, insistence);
  checkArchive(tuning, dataDirectory);
  const certificates = given.raftTls;
  const raftTls = certificates === undefined ? undefined : {
    certificate: `${certificates}/cert.pem`,
    key: `${certificates}/key.pem`,
    authority: `${certificates}/ca.pem`,
  };
  const raftSecret = raftTls?.key ?? tuning.clusterSecrets[0];
  const http = parseHostPort(given.http, reader.origin("http"));
  const tls = readServerTls(reader);
  const options: ServeOptions = {
    ...tuning,
    insecure: readInsecure({ ...tuning, tls }, http, insistence),
    dataDirectory,
    http,
    raft: parseHostPort(given.raft, reader.origin("raft")),
    advertiseHttp: readAdvertised(given.advertiseHttp, reader.origin("advertise-http")),
    advertiseRaft: readAdvertised(given.advertiseRaft, reader.origin("advertise-raft")),
    raftTls,
    listeners: readListeners(given, reader),
    tls,
    ...readStart(given, reader, raftSecret !== undefined),
    role,
    weight,
    failureDomain,
    allowOldMembers: readAllowOldMembers(given, reader, tuning, insistence),
    exitWithParent,
    isOlderDirectory: insistence.isOlder,
    warnings: insistence.warnings,
  };
  if (options.role !== undefined && options.join.length === 0) {
    throw new UsageError(
      `Cannot use ${
        reader.origin("role")
      } without --join: a role counts when a node joins; later "walraft member" gives it`,
    );
  }
  checkExposed(options, "http", options.token, "--token or --token-file");
  checkExposed(options, "raft", raftSecret, "--cluster-secret, --cluster-secret-file or --raft-tls");
  const further = options.listeners.map((each) => [each.protocol, each] as const);
  checkListeners(new Map<string, HostPort>([["http", options.http], ...further]), options);
  return options;
}

/**
 * Keeps the version 0.1 behavior for its data directories: unencrypted HTTP on any address, and no token for
 * requests that a local proxy forwards.
 */
function readInsecure(access: ClientAccess, { host }: HostPort, insistence: Insistence): readonly string[] {
  const { token, tls, insecure } = access;
  const isSafe = isLoopback(host) && token !== undefined;
  if (!insistence.isOlder || isSafe || tls !== undefined || insecure.includes("http")) return insecure;
  insistence.refuse(
    isLoopback(host)
      ? "Requests that a proxy forwards are served without a token, so whoever reaches the proxy could do everything: " +
        "give `serve` a --token, or accept it with --insecure http"
      : "Clients speak HTTP in clear beyond this machine, so their token and their data can be read on the way: give " +
        "`serve` --tls-cert and --tls-key, or accept it with --insecure http",
  );
  return [...insecure, "http"];
}

/** Version 0.1 nodes do not encrypt, so the first node to be upgraded must accept unencrypted peers by default. */
function readAllowOldMembers(
  { allowOldMembers: isAllowed }: Given,
  reader: OptionReader,
  { clusterSecrets }: NodeTuning,
  insistence: Insistence,
): boolean {
  const isAsked = insistence.isOlder && clusterSecrets.length > 0 &&
    reader.source("allow-old-members") === "default";
  if (!isAsked) return isAllowed;
  insistence.refuse(
    "Members that do not encrypt what they say are accepted, as while a cluster is upgraded: when all members run this " +
      "version, start each with --allow-old-members=false",
  );
  return true;
}

function readListeners(given: Given, reader: OptionReader): readonly ProtocolListener[] {
  const listeners = readProtocolAddresses(given.listen, reader.origin("listen"));
  const advertise = readProtocolAddresses(given.advertise, reader.origin("advertise"));
  for (const protocol of advertise.keys()) {
    if (listeners.has(protocol)) continue;
    throw new UsageError(`Cannot use --advertise for ${protocol}: no --listen opens it`);
  }
  return [...listeners].map(([protocol, address]) => {
    const reported = advertise.get(protocol) ?? address;
    if (reported.port === 0 || isWildcard(reported.host)) {
      throw new UsageError(
        `Cannot listen on ${protocol}=${formatHostPort(address)} and tell clients ${
          formatHostPort(reported)
        }: ` +
          `nobody can connect to it; name the address that they use with --advertise ${protocol}=HOST:PORT`,
      );
    }
    return { protocol, ...address, advertised: formatHostPort(reported) };
  });
}

function readAdvertised(text: string | undefined, origin: string): string | undefined {
  if (text === undefined) return undefined;
  const address = parseHostPort(text, origin);
  if (address.port === 0 || isWildcard(address.host)) {
    throw new UsageError(`Cannot use "${text}" for ${origin}: nobody can connect to it`);
  }
  return text;
}

/**
 * A node that may have peers never bootstraps by default. Otherwise, losing its disk would create a second
 * cluster.
 */
function readStart(
  { join, bootstrap: isAnnounced }: Given,
  reader: OptionReader,
  hasSecret: boolean,
): Pick<ServeOptions, "join" | "bootstrap"> {
  for (const address of join) parseHostPort(address, reader.origin("join"));
  if (isAnnounced && join.length > 0) {
    throw new UsageError(
      "Cannot use --bootstrap with --join: a node either founds a cluster alone or is one of several",
    );
  }
  return { join, bootstrap: isAnnounced || (join.length === 0 && !hasSecret) };
}

function checkExposed(
  options: ServeOptions,
  name: "http" | "raft",
  secret: string | undefined,
  flags: string,
): void {
  const { host } = options[name];
  const advertised = name === "http" ? options.advertiseHttp : options.advertiseRaft;
  if (isLoopback(host)) return;
  if (secret === undefined) {
    throw new UsageError(
      `Cannot listen on ${formatHostPort(options[name])} without ${flags}: others could reach it; ` +
        "set one, or listen on 127.0.0.1",
    );
  }
  if (isWildcard(host) && advertised === undefined && !isFoundByOthers(options, name)) {
    throw new UsageError(
      `Cannot listen on ${formatHostPort(options[name])} without --advertise-${name}: ` +
        "other machines need an address they can connect to",
    );
  }
}

/** Whether `announcedAddresses` can determine this node's reachable address automatically. */
function isFoundByOthers({ raft, join }: ServeOptions, name: "http" | "raft"): boolean {
  return name === "raft" ? join.length > 0 : !isLoopback(raft.host);
}
