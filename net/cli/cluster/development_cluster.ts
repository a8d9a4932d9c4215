import { type Client, connect } from "../../client/mod.ts";
import { outgoingFetch } from "../../common/fetch/proxy_bypass.ts";
import { ChildNode } from "./child_node.ts";
import type { ClusterOptions } from "./cluster.ts";
import { nodeEnvironment, type PlannedNode, planNodes } from "./cluster_plan.ts";
import { type CommandContext, EXIT } from "../command.ts";
import { listen } from "../../common/tcp/listen.ts";
import { parseHostPort } from "../../common/host_port.ts";
import { randomSecret } from "../../common/secret_file.ts";

type ClusterNode = ChildNode & { readonly node: PlannedNode };

/** The startup timeout. A cluster that is not ready by then is unlikely to recover. */
const READY_MS_MAX = 60_000;
const POLL_MS = 50;
/** A node that has not stopped after this long is killed. Nodes normally stop within a second. */
const STOP_MS_MAX = 10_000;
/** The delay before `--restart` restarts a node, which prevents a tight crash loop. */
const RESTART_PAUSE_MS = 1_000;

/** Runs a development cluster until a signal arrives. Throws if it cannot start. */
export async function runCluster(options: ClusterOptions, context: CommandContext): Promise<number> {
  const cluster = new DevelopmentCluster(options, context);
  try {
    await cluster.start();
    context.output.stdout(`ready ${cluster.urls.join(" ")}\n`);
    await untilAborted(context.signal);
  } catch (error) {
    if (!context.signal.aborted) throw error;
  } finally {
    await cluster.stop();
  }
  return EXIT.ok;
}

export class DevelopmentCluster {
  readonly #options: ClusterOptions;
  readonly #context: CommandContext;
  readonly #nodes: readonly PlannedNode[];
  readonly #children = new Map<string, ClusterNode>();
  /** One promise per child, which resolves after the child exits. */
  readonly #watching: Promise<void>[] = [];
  /** Aborted when the cluster stops or fails to start. */
  readonly #stopping = new AbortController();
  /** The children that were killed on purpose. Their exit is not reported. */
  readonly #expected = new Set<ClusterNode>();
  #isStarting = true;
  readonly #describeStart: (node: PlannedNode, pid: number) => string;

  /** @param describeStart returns the line to print when a node starts */
  constructor(options: ClusterOptions, context: CommandContext, describeStart = describeNode) {
    // All nodes stop with this process, so each run can have its own secret.
    const needsSecret = options.token !== undefined && options.clusterSecrets.length === 0;
    this.#options = needsSecret ? { ...options, clusterSecrets: [randomSecret()] } : options;
    this.#context = context;
    this.#describeStart = describeStart;
    this.#nodes = planNodes(options);
  }

  get urls(): string[] {
    return this.#nodes.map((node) => node.url);
  }

  /** Resolves once there is a leader and every node is ready and voting. Throws on timeout. */
  async start(): Promise<void> {
    const { signal } = this.#context;
    const stop = () => this.#stopping.abort(new Error("Stopped while starting"));
    if (signal.aborted) stop();
    signal.addEventListener("abort", stop);
    try {
      signal.throwIfAborted();
      for (const node of this.#nodes) checkPortsFree(node);
      await Deno.mkdir(this.#options.dataDirectory, { recursive: true, mode: 0o700 });
      for (const node of this.#nodes) this.#startNode(node);
      await this.#untilReady();
      this.#isStarting = false;
    } finally {
      signal.removeEventListener("abort", stop);
    }
  }

  /** Returns the name of the node with this HTTP address. Throws if there is none. */
  nameOf(httpAddress: string): string {
    return this.#planned((node) => node.httpAddress === httpAddress, httpAddress).name;
  }

  /** Kills a node with SIGKILL and resolves once its process has exited. */
  async kill(name: string): Promise<void> {
    const child = this.#children.get(name);
    if (child === undefined || child.hasExited) throw new Error(`Cannot kill ${name}: it is not running`);
    this.#expected.add(child);
    child.kill("SIGKILL");
    await child.ended;
  }

  /** Restarts a stopped node on its existing data, and resolves once all nodes are ready. */
  async startAgain(name: string): Promise<void> {
    const node = this.#planned((each) => each.name === name, name);
    if (this.#children.get(name)?.hasExited === false) throw new Error(`Cannot start ${name}: it is running`);
    checkPortsFree(node);
    this.#startNode(node);
    await this.#untilReady();
  }

  #planned(fits: (node: PlannedNode) => boolean, label: string): PlannedNode {
    const node = this.#nodes.find(fits);
    if (node === undefined) throw new Error(`There is no node ${label} in this cluster`);
    return node;
  }

  /** Sends SIGTERM to every node, then SIGKILL to any that do not exit in time. */
  async stop(): Promise<void> {
    this.#stopping.abort(new Error("Stopped"));
    const children = [...this.#children.values()];
    for (const child of children) child.kill("SIGTERM");
    const timer = setTimeout(() => {
      for (const child of children) {
        if (child.hasExited) continue;
        this.#print(
          `${child.node.name} (pid ${child.pid}) did not stop within ${STOP_MS_MAX} ms; killing it`,
        );
        child.kill("SIGKILL");
      }
    }, STOP_MS_MAX);
    await Promise.all(children.map((child) => child.ended));
    clearTimeout(timer);
    await Promise.all(this.#watching);
  }

  #print(text: string): void {
    this.#context.output.stderr(`${text}\n`);
  }

  #startNode(node: PlannedNode): void {
    const command = [...this.#context.selfCommand, ...node.serveArgs];
    const environment = nodeEnvironment(this.#context.environment, this.#options);
    const nameWidth = this.#nodes.reduce((width, each) => Math.max(width, each.name.length), 0);
    const { output } = this.#context;
    const started = new ChildNode(command, environment, (line) => {
      output.stderr(`${node.name.padEnd(nameWidth)} | ${line}\n`);
    });
    const child = Object.assign(started, { node });
    this.#children.set(node.name, child);
    this.#context.output.stdout(`${this.#describeStart(node, child.pid)}\n`);
    this.#watching.push(this.#watch(child));
  }

  /** Reports an unexpected exit, and restarts the node if `--restart` is set. */
  async #watch(child: ClusterNode): Promise<void> {
    await child.ended;
    // During startup, `#untilReady` reports the exit.
    if (this.#stopping.signal.aborted || this.#isStarting || this.#expected.has(child)) return;
    const { node } = child;
    if (!this.#options.restart) {
      this.#print(`${describeEnd(child)}; use --restart to restart nodes automatically`);
      return;
    }
    this.#print(`${describeEnd(child)}; restarting it`);
    await sleep(RESTART_PAUSE_MS, this.#stopping.signal);
    if (!this.#stopping.signal.aborted) this.#startNode(node);
  }

  async #untilReady(): Promise<void> {
    const nodes = this.#nodes;
    const { token } = this.#options;
    const client = connect(nodes.map((node) => node.url), {
      fetch: outgoingFetch,
      timeoutMs: 2_000,
      ...(token === undefined ? {} : { token }),
    });
    const deadline = performance.now() + READY_MS_MAX;
    const { signal } = this.#stopping;
    while (!await this.#isReady(client)) {
      signal.throwIfAborted();
      const ended = nodes.map((node) => this.#children.get(node.name)).find((child) => child?.hasExited);
      if (ended !== undefined) {
        await ended.ended;
        throw new Error(`${describeEnd(ended)} while the cluster was starting; see its output above`);
      }
      if (performance.now() > deadline) {
        throw new Error(
          `Cannot start the cluster: it was not ready after ${READY_MS_MAX} ms; see the output above`,
        );
      }
      await sleep(POLL_MS, signal);
    }
  }

  /** Whether there is a leader, every node reports ready, and no node is still a learner. */
  async #isReady(client: Client): Promise<boolean> {
    const nodes = this.#nodes;
    const { signal } = this.#stopping;
    try {
      for (const node of nodes) {
        const limit = AbortSignal.any([signal, AbortSignal.timeout(2_000)]);
        const response = await outgoingFetch(`${node.url}/readyz`, { signal: limit });
        await response.body?.cancel();
        if (!response.ok) return false;
      }
      const { leaderId, members } = await client.cluster({ signal });
      const voting = new Set(
        members.filter((member) => member.role !== "learner").map((member) => member.httpAddress),
      );
      return leaderId !== undefined && nodes.every((node) => voting.has(node.httpAddress));
    } catch {
      return false;
    }
  }
}

/**
 * Throws if a node's ports are in use. Another cluster might be listening on those ports, and this cluster's
 * other nodes would join it by mistake.
 */
function checkPortsFree({ httpAddress, raftAddress }: PlannedNode): void {
  for (const [address, flag] of [[httpAddress, "--http-port"], [raftAddress, "--raft-port"]] as const) {
    const { host, port } = parseHostPort(address, flag);
    listen(host, port, flag).close();
  }
}

function describeNode({ name, url, raftAddress, dataDirectory }: PlannedNode, pid: number): string {
  return `${name} pid ${pid} ${url} raft ${raftAddress} data ${dataDirectory}`;
}

function describeEnd(child: ClusterNode): string {
  return `${child.node.name} (pid ${child.pid}) exited with ${child.exitReason}`;
}

/** Waits for `ms`, or until the signal is aborted. */
export function sleep(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal.addEventListener("abort", end);
  });
}

function untilAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}
