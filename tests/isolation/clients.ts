/** MySQL clients that overlap their transactions. They know only what they send and receive. */
import { setTimeout as sleep } from "node:timers/promises";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { PacketClient, type Result } from "../mysql/packet_client.ts";
import type { SeededRandom } from "../support/seeded_random.ts";

const CLIENTS = 8;
/** A conflict, and a timeout of the wait for the write lock. */
const RETRYABLE = [1213, 1205];
const ATTEMPTS_MAX = 100;

export class SqlFailure extends Error {
  constructor(readonly number: number, message: string) {
    super(message);
  }
}

export type Send = (sql: string) => Promise<Result>;

/** Starts a leader and a follower. */
export async function startNodes(program?: string): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.empty(["--exit-with-parent"], program);
  for (let i = 0; i < 2; i++) cluster.addNode().listen("mysql");
  for (const node of cluster.nodes) node.start();
  await cluster.ready();
  return cluster;
}

/** One database, with a connection for setup and checks. */
export class Application {
  /** The number of attempts that failed with a retryable error. */
  retryCount = 0;
  readonly #connections: PacketClient[] = [];
  admin!: PacketClient;

  constructor(
    readonly cluster: ProcessCluster,
    readonly name: string,
    readonly random: SeededRandom,
    readonly setting: "ON" | "OFF",
  ) {}

  static async create(
    cluster: ProcessCluster,
    name: string,
    random: SeededRandom,
    setting: "ON" | "OFF" = "ON",
  ): Promise<Application> {
    const application = new Application(cluster, name, random, setting);
    application.admin = await application.#logIn();
    await application.createDatabase();
    return application;
  }

  async createDatabase(): Promise<void> {
    const { name, setting } = this;
    await this.admin.run(
      `CREATE DATABASE ${name}`,
      `USE ${name}`,
      `PRAGMA concurrent_transactions = ${setting}`,
    );
  }

  /** Connections use the nodes in turn. */
  async #logIn(): Promise<PacketClient> {
    const { nodes } = this.cluster;
    const client = await PacketClient.connect(nodes[this.#connections.length % nodes.length]!.protocolPort);
    this.#connections.push(client);
    await client.logIn("root");
    await client.run("SET innodb_lock_wait_timeout = 30");
    return client;
  }

  async connect(): Promise<PacketClient> {
    const client = await this.#logIn();
    await client.run(`USE ${this.name}`);
    return client;
  }

  /** Runs `work` on every client at the same time. */
  async onEachClient(work: (client: PacketClient, number: number) => Promise<void>): Promise<void> {
    const clients = [];
    for (let i = 0; i < CLIENTS; i++) clients.push(await this.connect());
    await Promise.all(clients.map(work));
  }

  /** Returns a function that sends a statement, throws if it fails, and then pauses as an application would. */
  sender(client: PacketClient): Send {
    return async (sql) => {
      const result = await client.query(sql);
      if ("error" in result) throw new SqlFailure(result.error, `${sql}: ${result.message}`);
      await sleep(this.random.integer(0, 15));
      return result;
    };
  }

  /** Runs a transaction, and retries it until `end` succeeds. */
  async transact(
    client: PacketClient,
    body: (send: Send) => Promise<unknown>,
    end = "COMMIT",
  ): Promise<void> {
    const send = this.sender(client);
    for (let attempt = 1;; attempt++) {
      try {
        await send("BEGIN");
        await body(send);
        return void await send(end);
      } catch (error) {
        await client.run("ROLLBACK");
        const isRetryable = error instanceof SqlFailure && RETRYABLE.includes(error.number);
        if (!isRetryable || attempt === ATTEMPTS_MAX) throw error;
        this.retryCount++;
      }
    }
  }

  async numbers(sql: string): Promise<number[][]> {
    return (await this.admin.rows(sql)).map((row) => row.map((value) => Number(value ?? NaN)));
  }

  [Symbol.dispose](): void {
    for (const client of this.#connections) client.close();
  }
}

export function firstValue(result: Result): string | null | undefined {
  return "rows" in result ? result.rows[0]?.[0] : undefined;
}
