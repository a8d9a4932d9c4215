/** Runs several `ProcessCluster`s as one fleet, which the `walraft fleet` command sets up. */
import { equal } from "node:assert/strict";
import { type Client, type ClientOptions, connect } from "../../net/client/mod.ts";
import { runCommandLine } from "../../net/cli/command_line.ts";
import { capturedContext } from "../support/captured_context.ts";
import { ProcessCluster } from "./process_cluster.ts";

/** An option for clusters of one node, which a stall cannot unsettle. Joining includes an election. */
export const QUICK_ELECTION = "--election-timeout-ms=500";

export interface FleetSetup {
  /** A bucket such as `s3://archive`, under which the fleet's store and the archives go. The default is a directory. */
  readonly bucket?: string;
  /** Environment variables for nodes and commands, such as `Minio.environment`. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Whether each cluster has an archive. */
  readonly archives?: boolean;
  /** The admin token of all clusters. */
  readonly token?: string;
  /** An additional protocol that every node serves, such as `mysql`. */
  readonly protocol?: string;
  /** The program that the nodes start with, such as a release's. */
  readonly program?: string;
  /** Options for every node. */
  readonly extra?: readonly string[];
}

export interface CommandResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export class ProcessFleet implements AsyncDisposable {
  readonly directory = Deno.makeTempDirSync({ prefix: "walraft-fleet-" });
  readonly #setup: FleetSetup;
  readonly #byName = new Map<string, ProcessCluster>();
  /** Includes the clusters that another one with the same name has replaced. */
  readonly #all: ProcessCluster[] = [];

  constructor(setup: FleetSetup = {}) {
    this.#setup = setup;
  }

  /** Starts a fleet with these numbers of nodes. The first cluster is its founder. */
  static async start(sizes: Record<string, number>, setup: FleetSetup = {}): Promise<ProcessFleet> {
    const fleet = new ProcessFleet(setup);
    try {
      await Promise.all(Object.entries(sizes).map(([name, size]) => fleet.add(name, size)));
      for (const [at, name] of Object.keys(sizes).entries()) {
        await fleet.ok(name, "fleet", at === 0 ? "init" : "join", name);
      }
      return fleet;
    } catch (error) {
      await fleet[Symbol.asyncDispose]();
      throw error;
    }
  }

  get store(): string {
    return `${this.#setup.bucket ?? this.directory}/fleet`;
  }

  archiveOf(name: string): string {
    return `${this.#setup.bucket ?? this.directory}/archive-${name}`;
  }

  /** Starts a cluster that has the fleet's store, but has not joined. */
  async add(name: string, size: number, own: readonly string[] = []): Promise<ProcessCluster> {
    const { archives, environment = {}, extra = [], program, protocol, token } = this.#setup;
    const cluster = await ProcessCluster.empty([
      ...["--exit-with-parent", "--fleet", this.store],
      ...archives ? ["--archive", this.archiveOf(name)] : [],
      ...token === undefined ? [] : ["--token", token],
      ...extra,
      ...own,
    ], program);
    this.#all.push(cluster);
    this.#byName.set(name, cluster);
    cluster.environment = environment;
    for (let count = 0; count < size; count++) {
      const node = cluster.addNode();
      if (protocol !== undefined) node.listen(protocol);
      node.start();
    }
    await cluster.ready();
    return cluster;
  }

  /** Names a cluster that the caller has started with `--fleet`, and will stop. */
  use(name: string, cluster: ProcessCluster): void {
    this.#byName.set(name, cluster);
  }

  cluster(name: string): ProcessCluster {
    return this.#byName.get(name)!;
  }

  urlsOf(name: string): string[] {
    return this.cluster(name).nodes.map(({ url }) => url);
  }

  /** Returns a new client that is configured with one cluster's URLs and the admin token. */
  client(name: string, options: ClientOptions = {}): Client {
    const { token } = this.#setup;
    return connect(this.urlsOf(name), { ...token === undefined ? {} : { token }, ...options });
  }

  /** The variables that connect a command to a cluster. */
  environmentOf(name: string): Record<string, string> {
    const { environment, token = "" } = this.#setup;
    return { ...environment, WALRAFT_URL: this.urlsOf(name).join(), WALRAFT_TOKEN: token };
  }

  /** Runs a command in this process, connected to one cluster. */
  async run(name: string, ...words: readonly string[]): Promise<CommandResult> {
    const context = capturedContext({ environment: this.environmentOf(name) });
    const code = await runCommandLine(words, context);
    return { code, out: context.output.out, err: context.output.err };
  }

  /** Like `run`, but requires success. Returns the standard output. */
  async ok(name: string, ...words: readonly string[]): Promise<string> {
    const { code, out, err } = await this.run(name, ...words);
    equal(code, 0, `walraft ${words.join(" ")}: ${out}${err}`);
    return out;
  }

  /** Like `run`, but requires exit code 1. Returns all output. */
  async fails(name: string, ...words: readonly string[]): Promise<string> {
    const { code, out, err } = await this.run(name, ...words);
    equal(code, 1, `walraft ${words.join(" ")}: ${out}${err}`);
    return out + err;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const cluster of this.#all) await cluster[Symbol.asyncDispose]();
    await Deno.remove(this.directory, { recursive: true });
  }
}
