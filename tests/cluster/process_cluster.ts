/** Runs nodes as real processes on loopback, each with its own data directory. */
import { fail } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { PERMISSIONS, SHARED_PORT_FLAG, V8_FLAGS } from "../../net/cli/self_command.ts";
import { freePorts } from "../support/free_ports.ts";

/** The bundle of this source tree if the test runner has built one, and otherwise its `main.ts`. */
export const PRESENT_PROGRAM = Deno.env.get("TEST_PROGRAM") ||
  fileURLToPath(new URL("../../main.ts", import.meta.url));
/** This limit only detects a hang. On an overloaded machine, a node can take over a minute to become ready. */
const CONDITION_MS_MAX = 180_000;
/**
 * The election timeout of a `ProcessCluster` whose options set none. A busy machine can stall a node for longer
 * than the product's default, and the resulting election would fail most tests. A longer value would slow down
 * every failover.
 */
export const STABLE_LEADER = "--election-timeout-ms=3000";
const CLUSTER_SECRET = "the-cluster-secret-of-the-test-fixture";

export interface JsonResponse {
  readonly status: number;
  // deno-lint-ignore no-explicit-any walraft/no-any -- tests inspect these untyped JSON responses field by field
  readonly body: any;
}

/** One `walraft serve` process. Its ports stay the same across restarts. */
export class NodeProcess {
  readonly name: string;
  readonly dataDirectory: string;
  /** Tests may change the ports before starting the node. */
  httpPort: number;
  raftPort: number;
  /**
   * The port that is advertised to peers. It is set only if it differs from the listening port, for example
   * behind a proxy.
   */
  announcedRaftPort: number | undefined;
  /** The CA certificate in PEM format, or undefined if the node does not use TLS. */
  authority: string | undefined;
  /** The `main.ts` to run on the next start. */
  program = PRESENT_PROGRAM;
  /** File descriptor limit for the next start. If undefined, the limit is inherited. */
  filesMax: number | undefined;
  /** Environment variables for the next start, in addition to the inherited ones. */
  environment: Readonly<Record<string, string>> = {};
  /** Whether a node that has a token, but no cluster secret or certificate, gets `CLUSTER_SECRET`. */
  addsSecret = true;
  #firstStart: readonly string[];
  readonly extra: string[];
  #protocolPort: number | undefined;
  #child: Deno.ChildProcess | undefined;
  /** Whether the process has exited. Sending a signal to an exited process would throw. */
  #hasEnded = false;
  #output: Promise<string> = Promise.resolve("");

  constructor(name: string, dataDirectory: string, firstStart: readonly string[], extra: readonly string[]) {
    this.name = name;
    this.dataDirectory = dataDirectory;
    this.#firstStart = firstStart;
    this.extra = [...extra];
    this.httpPort = freePorts(2);
    this.raftPort = this.httpPort + 1;
  }

  get url(): string {
    return `${this.authority === undefined ? "http" : "https"}://127.0.0.1:${this.httpPort}`;
  }

  /** Enables an additional protocol, such as `mysql`, on a free port. The change applies at the next start. */
  listen(protocol: string): void {
    this.#protocolPort = freePorts(1);
    this.extra.push("--listen", `${protocol}=${this.protocolAddress}`);
  }

  /** The port of the protocol that `listen` enabled. */
  get protocolPort(): number {
    return this.#protocolPort ?? fail(`${this.name} serves no additional protocol`);
  }

  get protocolAddress(): string {
    return `127.0.0.1:${this.protocolPort}`;
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  /** Whether the process exited without being stopped or killed by the test. */
  get endedByItself(): boolean {
    return this.#child !== undefined && this.#hasEnded;
  }

  /** Waits for the most recently started process to exit, and resolves to its stderr output. */
  get printed(): Promise<string> {
    return this.#output;
  }

  /** The admin token header, if the node was started with `--token`. */
  get #authorization(): HeadersInit {
    const at = this.extra.indexOf("--token");
    return at < 0 ? {} : { authorization: `Bearer ${this.extra[at + 1]}` };
  }

  /**
   * Whether the node exits when the test process ends. If so, the node's stdin is a pipe, which the OS closes
   * even if the test process is killed.
   */
  get #endsWithParent(): boolean {
    return this.extra.includes("--exit-with-parent");
  }

  /** The options without which a node that has a token would accept no peers. */
  get #secretOptions(): string[] {
    const given = [...this.extra, ...Object.keys(this.environment)];
    const hasToken = given.some((word) => /^(--token|WALRAFT_TOKEN)/.test(word));
    const hasOwn = given.some((word) => /^(--|WALRAFT_)(cluster.secret|raft.tls)/i.test(word));
    return this.addsSecret && hasToken && !hasOwn ? ["--cluster-secret", CLUSTER_SECRET] : [];
  }

  get processId(): number {
    return this.#child?.pid ?? fail(`${this.name} is not running`);
  }

  start(): void {
    const announced = this.announcedRaftPort === undefined
      ? []
      : ["--advertise-raft", `127.0.0.1:${this.announcedRaftPort}`];
    const limit = this.filesMax === undefined ? "" : `ulimit -n ${this.filesMax} && `;
    const child = new Deno.Command("sh", {
      args: [
        "-c",
        `${limit}exec "$0" "$@"`,
        Deno.execPath(),
        "run",
        ...PERMISSIONS,
        V8_FLAGS,
        SHARED_PORT_FLAG,
        this.program,
        "serve",
        "--data",
        this.dataDirectory,
        "--http",
        `127.0.0.1:${this.httpPort}`,
        "--raft",
        `127.0.0.1:${this.raftPort}`,
        ...announced,
        ...this.#secretOptions,
        ...this.#firstStart,
        ...this.extra,
      ],
      env: this.environment,
      stdin: this.#endsWithParent ? "piped" : "null",
      stdout: "null",
      stderr: "piped",
    }).spawn();
    this.#child = child;
    this.#hasEnded = false;
    child.status.then(() => {
      if (this.#child === child) this.#hasEnded = true;
    });
    this.#output = new Response(child.stderr).text();
  }

  /** Starts the node with `--join`, regardless of how it was first started. Its data directory must be empty. */
  restartAsJoiner(member: NodeProcess): void {
    this.startJoining([`127.0.0.1:${member.raftPort}`]);
  }

  /** Starts the node with these `--join` addresses, now and on every restart. */
  startJoining(addresses: readonly string[]): void {
    this.#firstStart = ["--join", ...addresses];
    this.start();
  }

  /** Sends SIGKILL and waits for the process to exit. */
  async kill(): Promise<void> {
    await this.#end("SIGKILL");
  }

  async stop(): Promise<void> {
    await this.#end("SIGTERM");
  }

  pause(): void {
    this.#signal("SIGSTOP");
  }

  resume(): void {
    this.#signal("SIGCONT");
  }

  /**
   * Waits for the process to exit and returns its exit code and output. On timeout, kills the process and
   * fails the test.
   */
  async ended(): Promise<{ code: number; output: string }> {
    const child = this.#child ?? fail(`${this.name} is not running`);
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      child.kill("SIGKILL");
    }, CONDITION_MS_MAX);
    const { code } = await child.status;
    clearTimeout(timer);
    this.#child = undefined;
    if (this.#endsWithParent) await child.stdin.close().catch(() => {});
    const output = await this.#output;
    if (isLate) fail(`${this.name} did not exit; its output: ${output}`);
    return { code, output };
  }

  #signal(signal: Deno.Signal): void {
    if (!this.#hasEnded) this.#child?.kill(signal);
  }

  async #end(signal: Deno.Signal): Promise<void> {
    const child = this.#child;
    if (child === undefined) return;
    this.#signal(signal);
    await child.status;
    this.#child = undefined;
    if (this.#endsWithParent) await child.stdin.close().catch(() => {});
    await this.#output;
  }

  async request(
    method: string,
    path: string,
    body?: unknown,
    headers: HeadersInit = {},
  ): Promise<JsonResponse> {
    const raw = body instanceof Uint8Array;
    using client = this.authority === undefined
      ? undefined
      : Deno.createHttpClient({ caCerts: [this.authority] });
    const response = await fetch(`${this.url}${path}`, {
      ...(client === undefined ? {} : { client }),
      method,
      headers: {
        ...(body === undefined || raw ? {} : { "content-type": "application/json" }),
        ...this.#authorization,
        ...headers,
      },
      ...(body === undefined ? {} : { body: raw ? body as BodyInit : JSON.stringify(body) }),
    });
    const text = await response.text();
    return { status: response.status, body: text.startsWith("{") ? JSON.parse(text) : text };
  }

  execute(sql: string, params: unknown = [], headers: HeadersInit = {}): Promise<JsonResponse> {
    return this.request("POST", "/v1/databases/main/execute", { sql, params }, headers);
  }

  query(sql: string, options: Record<string, unknown> = {}): Promise<JsonResponse> {
    return this.request("POST", "/v1/databases/main/query", { sql, ...options });
  }

  async backup(database = "main"): Promise<Uint8Array> {
    const response = await fetch(`${this.url}/v1/databases/${database}/backup`);
    const bytes = new Uint8Array(await response.arrayBuffer());
    if (response.status !== 200) fail(`backup from ${this.name}: ${new TextDecoder().decode(bytes)}`);
    return bytes;
  }
}

export class ProcessCluster {
  /** The options that are added unless the given options set an election timeout. */
  protected static readonly defaultTimeout: readonly string[] = [STABLE_LEADER];

  readonly directory: string;
  readonly nodes: NodeProcess[] = [];
  /** Environment variables for nodes that are added later. */
  environment: Readonly<Record<string, string>> = {};
  readonly #extra: readonly string[];
  readonly #program: string;

  constructor(directory: string, extra: readonly string[], program = PRESENT_PROGRAM) {
    this.directory = directory;
    const setsTimeout = extra.some((option) => option.startsWith("--election-timeout"));
    this.#extra = setsTimeout ? extra : [...extra, ...new.target.defaultTimeout];
    this.#program = program;
  }

  /**
   * Starts `size` nodes and waits until all are voters and ready.
   * @param program the `main.ts` to run
   * @param environment variables to set in addition to the inherited ones
   */
  static async start(
    size: number,
    extra: readonly string[] = [],
    program = PRESENT_PROGRAM,
    environment: Readonly<Record<string, string>> = {},
  ): Promise<ProcessCluster> {
    const cluster = await this.empty(extra, program);
    cluster.environment = environment;
    for (let i = 0; i < size; i++) cluster.addNode();
    for (const node of cluster.nodes) node.start();
    await cluster.ready();
    return cluster;
  }

  /** Starts a cluster in which every node also serves the given protocol. */
  static async serving(protocol: string, size = 3, extra: readonly string[] = []): Promise<ProcessCluster> {
    const cluster = await this.empty(["--exit-with-parent", ...extra]);
    for (let i = 0; i < size; i++) cluster.addNode().listen(protocol);
    for (const node of cluster.nodes) node.start();
    await cluster.ready();
    return cluster;
  }

  /** Creates a cluster that has a temporary directory and no nodes. */
  static async empty(extra: readonly string[] = [], program = PRESENT_PROGRAM): Promise<ProcessCluster> {
    return new this(await Deno.makeTempDir({ prefix: "walraft-test-" }), extra, program);
  }

  /** Adds a node without starting it. */
  addNode(): NodeProcess {
    const [first] = this.nodes;
    const firstStart = first === undefined ? ["--bootstrap"] : ["--join", `127.0.0.1:${first.raftPort}`];
    const name = `node-${this.nodes.length + 1}`;
    const node = new NodeProcess(name, `${this.directory}/${name}`, firstStart, this.#extra);
    node.program = this.#program;
    node.environment = this.environment;
    this.nodes.push(node);
    return node;
  }

  get protocolAddresses(): string[] {
    return this.nodes.map((node) => node.protocolAddress);
  }

  get running(): NodeProcess[] {
    return this.nodes.filter((node) => node.isRunning);
  }

  async ready(): Promise<void> {
    await eventually("all running nodes are ready voters", async () => {
      for (const node of this.running) {
        if (node.endedByItself) fail(`${node.name} exited: ${await node.printed}`);
        const { status } = await node.request("GET", "/readyz");
        if (status !== 200) return false;
      }
      const [any] = this.running;
      const { body } = await any!.request("GET", "/v1/cluster");
      const voters = body.members.filter((member: { role: string }) => member.role !== "learner");
      return voters.length >= this.running.length && body.leader_id !== undefined && body.leader_id !== null;
    });
  }

  /** Waits for a running node to report that it is the leader, and returns it. */
  async leader(): Promise<NodeProcess> {
    let found: NodeProcess | undefined;
    await eventually("a leader is elected", async () => {
      for (const node of this.running) {
        const { body } = await node.request("GET", "/v1/cluster");
        if (body.role === "leader") {
          found = node;
          return true;
        }
      }
      return false;
    });
    return found ?? fail("no leader");
  }

  async followers(): Promise<NodeProcess[]> {
    const leader = await this.leader();
    return this.running.filter((node) => node !== leader);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) {
      node.resume();
      await node.kill();
    }
    await Deno.remove(this.directory, { recursive: true });
  }
}

/** Polls until the condition holds. If the condition throws, it is treated as false. */
export async function eventually(what: string, condition: () => Promise<boolean>): Promise<void> {
  const untilMs = performance.now() + CONDITION_MS_MAX;
  let last: unknown;
  while (performance.now() < untilMs) {
    try {
      if (await condition()) return;
      last = "not yet";
    } catch (error) {
      last = error;
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  fail(`Gave up waiting until ${what}: ${String(last)}`);
}
