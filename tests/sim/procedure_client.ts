import { callText } from "../../core/sql_text/call_statement.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { Statement } from "../../core/sql/values.ts";
import { deployment } from "../support/module_text.ts";
import type { Clients } from "./clients.ts";
import type { Machine } from "./sim_cluster.ts";
import type { TransactionSite } from "./transaction_client.ts";

const MODULE = "sim";
const TABLES = [
  "CREATE TABLE counter (n INTEGER)",
  "INSERT INTO counter VALUES (0)",
  "CREATE TABLE counted (n INTEGER)",
  "CREATE TABLE ordered (item INTEGER)",
  "CREATE TABLE ticks (moment INTEGER)",
];
const PROCEDURES = `
  count: (item) => {
    const [{ n }] = ask("SELECT n FROM counter");
    ask("UPDATE counter SET n = ?", n + 1);
    ask("INSERT INTO counted VALUES (?)", n + 1);
    ask("INSERT INTO once VALUES (?)", item);
  },
  order: (item) => {
    ask("INSERT INTO once VALUES (?)", item);
    ask("INSERT INTO ordered VALUES (?)", item);
    ask("CALL jobs.add(?)", JSON.stringify({ name: "work.sim", data: item, retries: 1000 }));
  },
  tick: () => ask("INSERT INTO ticks SELECT moment FROM sqlite_walraft_timers WHERE procedure = 'tick'")`;

const INTERVALS_MS = [1_000, 1_500, 3_000] as const;
const TIMEOUT_MS = 3_000;

interface Job {
  readonly id: number;
  readonly lease: number;
  readonly data: number;
}

/** Returns a call to a procedure that increments the counter and inserts the item into the `once` table. */
export function counting(item: number): Statement {
  return { sql: callText(MODULE, "count"), parameters: [String(item)] };
}

/** Returns a call to a procedure that inserts the item into the `once` table and enqueues a job for it. */
export function ordering(item: number): Statement {
  return { sql: callText(MODULE, "order"), parameters: [String(item)] };
}

async function call(
  clients: Clients,
  machine: Machine,
  database: string,
  procedure: string,
  input: unknown,
): Promise<unknown> {
  const statement = { sql: `CALL ${procedure}(?)`, parameters: [JSON.stringify(input)] };
  const { fields } = await clients.ask(machine, (node) =>
    node.write({
      database,
      kind: "execute",
      statements: [statement],
      timeoutMs: TIMEOUT_MS,
      format: "json",
      rowShape: "arrays",
    }));
  const { rows } = JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`) as { rows: [string][] };
  return JSON.parse(rows[0]![0]);
}

/** Simulates job workers, and checks procedures, jobs and timers at the end of a run. */
export class ProcedureClients {
  readonly #site: TransactionSite;
  /** The items of the jobs that a worker has completed or tried to complete, by database. */
  readonly #done = new Map<string, Set<number>>();

  constructor(site: TransactionSite) {
    this.#site = site;
  }

  async prepare(machine: Machine, database: string): Promise<void> {
    await this.#site.clients.write(machine, database, TABLES);
    await this.deploy(machine, database);
  }

  async deploy(machine: Machine, database: string): Promise<void> {
    const timers = { tick: { every_ms: this.#site.random.pick(INTERVALS_MS) } };
    const module = JSON.parse(deployment(MODULE, PROCEDURES, [], timers));
    await call(this.#site.clients, machine, database, "modules.deploy", module);
  }

  /** Removes the module, and thereby stops the module's timer. */
  async remove(machine: Machine, database: string): Promise<void> {
    const sql = "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_walraft_modules'";
    if ((await this.#site.clients.rows(machine, database, sql)).rows.length === 0) return;
    try {
      await call(this.#site.clients, machine, database, "modules.remove", { name: MODULE });
    } catch (error) {
      // An earlier attempt may already have removed the module.
      if (!(error instanceof NodeError) || error.code !== "not_found") throw error;
    }
  }

  /** Claims some jobs, and then completes, fails or abandons each of them. */
  async work(machine: Machine, database: string): Promise<void> {
    const { clients, random, pause } = this.#site;
    const jobs = await this.#take(machine, database, random.integer(1, 5), random.integer(100, 3_000));
    for (const job of jobs) {
      await pause(random.integer(0, 500));
      const end = random.next();
      if (end < 0.7) await this.#finish(machine, database, job);
      else if (end < 0.9) await call(clients, machine, database, "jobs.fail", { ...job, delay_ms: 100 });
    }
  }

  async #take(machine: Machine, database: string, count: number, leaseMs: Milliseconds): Promise<Job[]> {
    const order = { names: "work.*", count, lease_ms: leaseMs };
    const { jobs } = await call(this.#site.clients, machine, database, "jobs.take", order) as { jobs: Job[] };
    return jobs;
  }

  async #finish(machine: Machine, database: string, job: Job): Promise<void> {
    const done = this.#done.get(database) ?? new Set();
    this.#done.set(database, done.add(job.data));
    await call(this.#site.clients, machine, database, "jobs.done", job);
  }

  /** Completes the remaining jobs. The cluster must be healthy, and all job leases must have expired. */
  async finishAll(machine: Machine, database: string): Promise<void> {
    for (;;) {
      const jobs = await this.#take(machine, database, 100, 60_000);
      if (jobs.length === 0) return;
      for (const job of jobs) await this.#finish(machine, database, job);
    }
  }

  /** Resolves once the database's timer has run twice more. */
  async ticked(machine: Machine, database: string): Promise<void> {
    const until = await this.#pointInTime(machine, database) + 2;
    while (await this.#pointInTime(machine, database) < until) await this.#site.pause(500);
  }

  async #pointInTime(machine: Machine, database: string): Promise<number> {
    const sql = "SELECT moment FROM sqlite_walraft_timers";
    const { rows } = await this.#site.clients.rows(machine, database, sql);
    return rows[0]![0] as number;
  }

  /** @throws Error that describes the violated guarantee */
  async check(machine: Machine, database: string): Promise<void> {
    const sql = `SELECT (SELECT n FROM counter), (SELECT count(*) FROM counted), (SELECT count(*) FROM ticks),
      (SELECT count(DISTINCT moment) FROM ticks)`;
    const { rows: [row] } = await this.#site.clients.rows(machine, database, sql);
    const [counter, counted, ticks, pointsInTime] = row as number[];
    if (counter !== counted) {
      throw new Error(`The counter in ${database} is ${counter} after ${counted} calls`);
    }
    if (ticks !== pointsInTime) {
      throw new Error(`A timer in ${database} ran ${ticks} times for ${pointsInTime} scheduled runs`);
    }
    await this.#checkJobs(machine, database);
  }

  /** Checks that a job exists if and only if its transaction committed, and that every job was completed. */
  async #checkJobs(machine: Machine, database: string): Promise<void> {
    const { rows } = await this.#site.clients.rows(machine, database, "SELECT item FROM ordered");
    const ordered = new Set(rows.map(([item]) => item as number));
    const done = this.#done.get(database) ?? new Set();
    const lost = ordered.difference(done);
    if (lost.size > 0) throw new Error(`Jobs in ${database} were lost: ${[...lost]}`);
    const unknown = done.difference(ordered);
    if (unknown.size > 0) throw new Error(`Jobs in ${database} ran but were never enqueued: ${[...unknown]}`);
  }
}
