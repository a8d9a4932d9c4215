import { deepStrictEqual, ok } from "node:assert/strict";
import { eventually, type NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { RemoteSqlite } from "./remote_sqlite.ts";

/** The targets of kill -9: the leader, the node that the client is connected to, or the client itself. */
export const VICTIMS = ["leader", "own member", "program"] as const;
export type Victim = (typeof VICTIMS)[number];

const ACCOUNTS = 50;
const KEPT_ROWS = 300;
const SETUP = "CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER); " +
  "CREATE TABLE step (n INTEGER PRIMARY KEY, note TEXT); CREATE INDEX by_note ON step (note); " +
  `WITH RECURSIVE c(x) AS (VALUES (0) UNION ALL SELECT x + 1 FROM c WHERE x < ${ACCOUNTS - 1}) ` +
  "INSERT INTO account SELECT x, 100 FROM c";

/** Runs transactions on a mounted database while killing processes, and then checks the database's invariants. */
export class CrashRounds {
  readonly #cluster: ProcessCluster;
  readonly #random: SeededRandom;
  readonly #version: 1 | 2;
  /** The sequence numbers of the last transaction that committed and the last transaction that started. */
  #committed = 0;
  #begun = 0;
  /** The number of failed transactions. */
  failedCount = 0;

  constructor(cluster: ProcessCluster, random: SeededRandom, version: 1 | 2) {
    this.#cluster = cluster;
    this.#random = random;
    this.#version = version;
  }

  static async start(random: SeededRandom, version: 1 | 2): Promise<CrashRounds> {
    const rounds = new CrashRounds(await ProcessCluster.serving("pages"), random, version);
    using program = await rounds.#mount(rounds.#cluster.nodes[0]!, "rw");
    await program.run(SETUP);
    await program.close();
    return rounds;
  }

  async #mount(node: NodeProcess, mode: "ro" | "rw"): Promise<RemoteSqlite> {
    const port = node.protocolPort;
    const program = await RemoteSqlite.start({ port, version: this.#version });
    // Retry until the lease of a killed client has expired.
    await eventually("the database can be mounted", () => program.open("main", mode).then(() => true));
    return program;
  }

  /** Commits `transactionCount` transactions and kills the victim at a random point among them. */
  async run(victim: Victim, transactionCount: number): Promise<void> {
    const leader = await this.#cluster.leader();
    const [follower] = await this.#cluster.followers();
    // If the leader will be killed, connect to a follower. A mount does not survive the death of the node
    // that its client is connected to.
    const own = victim === "leader" ? follower! : this.#random.chance(0.5) ? leader : follower!;
    const killAt = this.#committed + 1 + this.#random.integer(0, transactionCount - 1);
    const last = this.#committed + transactionCount;
    let killed: Promise<void> | undefined;
    let program = await this.#mount(own, "rw");
    while (this.#committed < last) {
      if (killed === undefined && this.#begun >= killAt) {
        const doomed = victim === "program" ? program : victim === "leader" ? leader : own;
        // The random delay makes the kill land either inside a transaction or between two.
        const delayMs = this.#random.integer(0, 20);
        killed = new Promise((resolve) => setTimeout(() => resolve(doomed.kill()), delayMs));
      }
      if (await this.#commitNext(program)) continue;
      program.kill();
      await killed;
      program = await this.#mount(this.#cluster.running[0]!, "rw");
      this.#committed = await this.#check(program);
    }
    await program.close();
    program.kill();
    await killed;
    for (const node of this.#cluster.nodes) if (!node.isRunning) node.start();
    await this.#cluster.ready();
    for (const node of this.#cluster.nodes) {
      using reader = await this.#mount(node, "ro");
      await this.#check(reader);
    }
  }

  async #commitNext(program: RemoteSqlite): Promise<boolean> {
    const n = this.#begun = Math.max(this.#begun, this.#committed) + 1;
    const [from, to] = [this.#random.integer(0, ACCOUNTS - 1), this.#random.integer(0, ACCOUNTS - 1)];
    try {
      await program.run(
        `BEGIN; INSERT INTO step VALUES (${n}, hex(randomblob(${this.#random.integer(0, 2_000)}))); ` +
          `UPDATE account SET balance = balance - 1 WHERE id = ${from}; ` +
          `UPDATE account SET balance = balance + 1 WHERE id = ${to}; ` +
          `DELETE FROM step WHERE n < ${n - KEPT_ROWS}; COMMIT`,
      );
      this.#committed = n;
      return true;
    } catch {
      this.failedCount++;
      return false;
    }
  }

  /** Checks the invariants and returns the number of the last transaction in the database. */
  async #check(program: RemoteSqlite): Promise<number> {
    const [[n], ...rest] = await program.run(
      "SELECT max(n) FROM step; SELECT sum(balance) FROM account; PRAGMA integrity_check",
    ) as [[number], ...unknown[]];
    deepStrictEqual(rest, [[ACCOUNTS * 100], ["ok"]]);
    ok(n >= this.#committed, `Transaction ${this.#committed} was committed, but the database ends at ${n}`);
    ok(n <= this.#begun);
    return n;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cluster[Symbol.asyncDispose]();
  }
}
