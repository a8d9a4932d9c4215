import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import { ALL_DATABASES, CREATE_QUOTAS } from "../../core/service/quota_table.ts";
import { SETTINGS_DATABASE } from "../../core/base/settings.ts";
import { PEER_VERSIONS } from "../../core/base/versions.ts";
import { decodeResponse, encodeRequest } from "../../core/node/calls/peer_calls.ts";
import type { QueryRequest } from "../../core/service/sql.ts";
import type { Statement } from "../../core/sql/values.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import type { PageChecker } from "./check_pages.ts";
import { Clients, Lost } from "./clients.ts";
import { feed, joined, readList } from "./database_bytes.ts";
import type { History, Read, Write } from "./history.ts";
import type { LogModel } from "./log_model.ts";
import { runClaim } from "./claim_client.ts";
import { CHANGING, PastClients } from "./past_client.ts";
import { counting, ordering, ProcedureClients } from "./procedure_client.ts";
import type { Machine, SimCluster } from "./sim_cluster.ts";
import { draw, hasProcedures, type Operation, type Plan } from "./swarm.ts";
import {
  APPEND,
  readThenWrite,
  runShortTransaction,
  runTransaction,
  type TransactionSite,
  writeFirst,
} from "./transaction_client.ts";

export const DATABASES = ["a", "b"] as const;
/** Other operations would keep this database's writer session in an executor. */
export const SHORT_DATABASE = "short";
/** These transactions run before the faults, so that their statements are approved by then. */
const SHORT_WARM_UP_COUNT = 6;
const TABLES = [
  "CREATE TABLE kv (key TEXT PRIMARY KEY, value INTEGER)",
  "CREATE TABLE list (id INTEGER PRIMARY KEY AUTOINCREMENT, item INTEGER)",
  "CREATE TABLE once (item INTEGER)",
  "CREATE TABLE groups (number INTEGER, n INTEGER, filler BLOB)",
];
/** These statements use parameters, so that nodes see the same SQL repeatedly and cache the statements. */
const PUT = "INSERT INTO kv VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value";
const adding = (item: number): Statement => ({ sql: `INSERT INTO once VALUES (${item})`, parameters: [] });
export const GET = "SELECT value FROM kv WHERE key = ?";
/**
 * The maximum number of attempts for a write with an idempotency key. The client then gives up, and the
 * write's outcome stays unknown.
 */
const ATTEMPTS_MAX = 6;

/** An upper bound on the ratio between clock rates. Machine clocks run at 0.96 to 1.04 times the true rate. */
const CLOCK_RATIO_MAX = 1.05;

/**
 * Advancing the clocks by this amount expires every job lease, because a fault shifts a clock by at most an
 * hour.
 */
const LEASES_END_MS = 3 * 3_600_000;

/**
 * The number of operations allowed beyond the concurrency limit while two nodes claim leadership. At such
 * times, blocked operations may already fill the ordinary limit.
 */
const DISPUTE_OPERATIONS_MAX = 40;
/** A burst raises the number of open operations to this. */
const BURST_OPERATIONS = 100;

/** Independent clients that send requests to random nodes and record the responses. */
export class Workload {
  readonly clients = new Clients();
  readonly procedures: ProcedureClients;
  readonly past: PastClients;
  readonly #cluster: SimCluster;
  readonly #history: History;
  readonly #pages: PageChecker;
  readonly #random: SeededRandom;
  readonly #plan: Plan;
  readonly #open = new Set<Promise<void>>();
  #failure: Error | undefined;
  #isEnding = false;
  /** The number of open short transactions, which do not count toward the plan's concurrency. */
  #shortCount = 0;

  constructor(
    cluster: SimCluster,
    history: History,
    pages: PageChecker,
    model: LogModel,
    random: SeededRandom,
    plan: Plan,
  ) {
    this.#cluster = cluster;
    this.#history = history;
    this.#pages = pages;
    this.#random = random;
    this.#plan = plan;
    this.procedures = new ProcedureClients(this.#site);
    this.past = new PastClients(this.#site, cluster, model, plan, DATABASES);
  }

  get openCount(): number {
    return this.#open.size;
  }

  /** Stops new operations and retries. */
  end(): void {
    this.#isEnding = true;
  }

  /** Creates the tables. Call this first, on a healthy cluster. */
  async prepare(): Promise<void> {
    if (this.#plan.hasShortTransactions) {
      const first = this.#cluster.machines[0] as Machine;
      await this.clients.write(first, SHORT_DATABASE, TABLES);
      for (let i = 0; i < SHORT_WARM_UP_COUNT; i++) {
        await runShortTransaction(this.#site, first, SHORT_DATABASE);
      }
    }
    for (const database of DATABASES) {
      for (const sql of TABLES) {
        await this.clients.write(this.#cluster.machines[0] as Machine, database, [sql]);
      }
      if (hasProcedures(this.#plan)) {
        await this.procedures.prepare(this.#cluster.machines[0] as Machine, database);
      }
    }
  }

  /**
   * Checks that timers still run, no job was lost, and nothing was counted twice. Call this last, on a
   * healthy cluster.
   */
  async endProcedures(machine: Machine): Promise<void> {
    for (const database of DATABASES) await this.procedures.ticked(machine, database);
    // Job leases expire by the wall clock, which may have jumped.
    for (const each of this.#cluster.machines) each.wallSkewMs = LEASES_END_MS;
    for (const database of DATABASES) {
      await this.procedures.finishAll(machine, database);
      await this.procedures.check(machine, database);
    }
  }

  /** Stops all timers. Unlike `endProcedures`, this can be retried after some modules were removed. */
  async removeModules(machine: Machine): Promise<void> {
    const all = await this.clients.ask(machine, (node) => node.listDatabases());
    const copies = all.filter(({ name }) => ["copy", ...CHANGING].includes(name));
    for (const name of [...DATABASES, ...copies.map(({ name }) => name)]) {
      await this.procedures.remove(machine, name);
    }
  }

  /** Runs one step, in which a client may start an operation. */
  step(): void {
    this.clients.step();
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isEnding) return;
    this.#askLeaders();
    this.#beginShort();
    const { operationChance, concurrency, operations } = this.#plan;
    if (this.#open.size - this.#shortCount >= concurrency || !this.#random.chance(operationChance)) return;
    const operation = draw(this.#random, operations);
    const machine = this.#anyone();
    if (operation !== undefined && machine !== undefined) this.#begin(operation, machine);
  }

  /** Sends a burst of requests. It avoids puts, because checking many concurrent ones takes exponential time. */
  burst(machine: Machine): void {
    for (let count = this.#open.size; count < BURST_OPERATIONS; count++) {
      this.#begin(this.#random.pick(["append", "once", "list"] as const), machine);
    }
  }

  /**
   * Sends requests to both nodes whenever two nodes claim leadership, to test that only one of them serves
   * requests. The overlap is brief, so random requests would rarely hit it.
   */
  #askLeaders(): void {
    const [newest, ...others] = this.#cluster.leaders;
    const oldest = others.at(-1);
    if (newest === undefined || oldest === undefined) return;
    if (this.#open.size >= this.#plan.concurrency + DISPUTE_OPERATIONS_MAX) return;
    this.#history.count("disputed leadership");
    this.#begin("append", newest);
    this.#begin("list", oldest);
    if (this.#plan.operations.write_first > 0) this.#begin("write_first", oldest);
  }

  #beginShort(): void {
    if (!this.#plan.hasShortTransactions || this.#shortCount === 2 || !this.#random.chance(0.08)) return;
    const machine = this.#anyone();
    if (machine === undefined) return;
    this.#shortCount++;
    this.#begin("short_transaction", machine);
  }

  #begin(operation: Operation | "short_transaction", machine: Machine): void {
    const { life } = machine;
    const done: Promise<void> = this.#run(operation, machine).then(
      () => this.#history.count(`${operation} ok`),
      (error) => {
        const isGone = machine.life !== life || machine.disk.isDown || machine.fatal !== undefined;
        if (error instanceof Lost || isGone) return this.#history.count(`${operation} lost`);
        if (error instanceof NodeError && error.code !== "internal") {
          return this.#history.count(`${operation} ${error.code}`);
        }
        this.#failure ??= new Error(`A client received an unexpected error: ${error}`, { cause: error });
      },
    ).finally(() => this.#open.delete(done));
    this.#open.add(done);
  }

  #anyone(): Machine | undefined {
    const { up } = this.#cluster;
    return up.length === 0 ? undefined : this.#random.pick(up);
  }

  async #run(operation: Operation | "short_transaction", machine: Machine): Promise<void> {
    const database = this.#random.pick(DATABASES);
    switch (operation) {
      case "put":
        return await this.#put(machine, database);
      case "get":
        return await this.#get(machine, database);
      case "append":
        await this.#append(machine, database);
        return;
      case "list":
        await this.#list(machine, database);
        return;
      case "read_own":
        return await this.#readOwn(machine, database);
      case "once":
        return await this.#once(machine, database, adding);
      case "call":
        return await this.#once(machine, database, counting);
      case "add_job":
        return await this.#once(machine, database, ordering);
      case "work":
        return await this.procedures.work(machine, database);
      case "deploy":
        return await this.procedures.deploy(machine, database);
      case "group":
        return await this.#group(machine, database);
      case "shrink":
        await this.clients.write(machine, database, ["DELETE FROM groups WHERE number % 2 = 0"]);
        return;
      case "checkpoint": {
        const mode = this.#random.pick(["passive", "passive", "full"] as const);
        await this.clients.ask(machine, (node) => node.checkpoint(database, mode, 2_000));
        return;
      }
      case "backup":
        return await this.#backup(machine, database);
      case "as_of":
        return await this.#asOf(machine);
      case "read_here":
        return await this.#readHere(machine, database);
      case "page":
        return await this.#page(machine, database);
      case "drop_and_create":
        return await this.#dropAndCreate(machine);
      case "restore":
        return await this.#restore(machine, database);
      case "transaction":
        return await runTransaction(this.#site, this.#holder(machine), database);
      case "read_then_write":
        return await readThenWrite(this.#site, this.#holder(machine), machine, database);
      case "write_first": {
        const rank = this.#cluster.leaders.indexOf(machine);
        return await writeFirst(this.#site, rank >= 0 ? machine : this.#holder(machine), database, rank > 0);
      }
      case "short_transaction":
        return await runShortTransaction(this.#site, this.#holder(machine), SHORT_DATABASE).finally(() =>
          this.#shortCount--
        );
      case "cancel":
        return await this.#cancel(machine, database);
      case "quota":
        return await this.#setQuota(machine, database);
      case "mount":
        return await runClaim(this.#site, machine, database);
      case "reshape":
        return await this.past.reshape(machine);
      case "backup_as_of":
        return await this.past.backupAsOf(machine);
      case "restore_as_of":
        return await this.past.restoreAsOf(machine);
      case "branch":
        return await this.past.branch(machine);
      case "rollback":
        return await this.past.rollBack(machine);
    }
  }

  /** Returns the machine on which a write transaction begins. */
  #holder(machine: Machine): Machine {
    return this.#plan.hasRemoteTransactions ? machine : this.#cluster.leaders[0] ?? machine;
  }

  async #cancel(machine: Machine, database: string): Promise<void> {
    const { activities } = await this.clients.ask(machine, (node) => node.activity(database));
    if (activities.length === 0) return;
    const { id } = this.#random.pick(activities);
    await this.clients.ask(machine, (node) => node.cancel(database, id));
  }

  /** Sets random quotas, where 0 means unlimited, or occasionally removes all quotas. */
  async #setQuota(machine: Machine, database: string): Promise<void> {
    const random = this.#random;
    if (random.chance(0.2)) return await this.liftQuotas(machine);
    const parameters = [
      random.chance(0.5) ? database : ALL_DATABASES,
      random.pick([0, 100_000, 1_000_000]),
      random.pick([0, 2, 50]),
      random.pick([0, 1, 50]),
    ];
    const row = { sql: "INSERT OR REPLACE INTO quotas VALUES (?, ?, ?, ?)", parameters };
    await this.clients.write(machine, SETTINGS_DATABASE, [CREATE_QUOTAS, row]);
  }

  async liftQuotas(machine: Machine): Promise<void> {
    if (hasProcedures(this.#plan) || this.#plan.serial !== undefined) {
      // Delete the quotas instead of dropping the settings database, because that database also lists which
      // databases have timers or concurrent transactions.
      await this.clients.write(machine, SETTINGS_DATABASE, [CREATE_QUOTAS, "DELETE FROM quotas"]);
      return;
    }
    try {
      await this.clients.ask(machine, (node) => node.dropDatabase(SETTINGS_DATABASE, 3_000));
    } catch (error) {
      if (!(error instanceof NodeError) || error.code !== "database_not_found") throw error;
    }
  }

  /** Awaits the write and records its outcome. Errors are rethrown. */
  async #noted(noted: Write, write: Promise<{ index: number }>): Promise<number> {
    try {
      const { index } = await write;
      this.#history.answer(noted, "ok", index);
      return index;
    } catch (error) {
      const isKnown = error instanceof NodeError && !error.mayHaveCommitted && error.code !== "internal";
      this.#history.answer(noted, isKnown ? "no" : "unknown");
      throw error;
    }
  }

  async #put(machine: Machine, database: string): Promise<void> {
    const key = `k${this.#random.integer(1, this.#plan.keys)}`;
    const value = this.#history.nextValue();
    const noted = this.#history.ask({ database, kind: "put", key, value });
    const statement = { sql: PUT, parameters: [key, value] };
    const timeoutMs = this.#timeoutMs();
    await this.#noted(noted, this.clients.write(machine, database, [statement], { timeoutMs }));
  }

  async #get(machine: Machine, database: string): Promise<void> {
    const key = `k${this.#random.integer(1, this.#plan.keys)}`;
    const askedAt = this.#history.tick();
    const { rows, index } = await this.clients.rows(machine, database, GET, { parameters: [key] });
    this.#history.noteGet({ database, key, askedAt, value: rows[0]?.[0] as number | undefined, index });
  }

  async #append(machine: Machine, database: string): Promise<number> {
    const value = this.#history.nextValue();
    const noted = this.#history.ask({ database, kind: "append", key: "", value });
    const statement = { sql: APPEND, parameters: [value] };
    const timeoutMs = this.#timeoutMs();
    return await this.#noted(noted, this.clients.write(machine, database, [statement], { timeoutMs }));
  }

  async #list(machine: Machine, database: string, options: Partial<QueryRequest> = {}): Promise<number[]> {
    const askedAt = this.#history.tick();
    const askedMs = this.#history.nowMs();
    const { rows, index, ageMs } = await this.clients.rows(
      machine,
      database,
      "SELECT item FROM list ORDER BY id",
      options,
    );
    const items = rows.map(([item]) => item as number);
    const respondedAt = this.#history.tick();
    const isLinearizable = options.level === undefined;
    const completeUntilMs = options.level === "as_of" ? -Infinity : askedMs - ageMs * CLOCK_RATIO_MAX;
    this.#noteList({ database, askedAt, respondedAt, items, index, isLinearizable, completeUntilMs });
    return items;
  }

  /** Checks that a client can read its own write on any node by using the `index` read level. */
  async #readOwn(machine: Machine, database: string): Promise<void> {
    const value = this.#history.nextValue();
    const noted = this.#history.ask({ database, kind: "append", key: "", value });
    const index = await this.#noted(
      noted,
      this.clients.write(machine, database, [{ sql: APPEND, parameters: [value] }]),
    );
    const other = this.#anyone() ?? machine;
    const items = await this.#list(other, database, { level: "index", index });
    if (!items.includes(value)) {
      this.#failure ??= new Error(`Item ${value}, written at index ${index}, is not shown at that index`);
    }
  }

  /**
   * Sends a write with an idempotency key, and retries it on random nodes until the outcome is known.
   * @param statement returns a statement that inserts an item into the `once` table
   */
  async #once(first: Machine, database: string, statement: (item: number) => Statement): Promise<void> {
    const value = this.#history.nextValue();
    const noted = this.#history.ask({ database, kind: "once", key: "", value });
    noted.fate = "unknown";
    let machine: Machine | undefined = first;
    for (let attempt = 1;; attempt++) {
      try {
        const written = this.clients.write(machine ?? first, database, [statement(value)], {
          idempotencyKey: `key-${value}`,
          timeoutMs: this.#timeoutMs(),
        });
        await written;
        return this.#history.answer(noted, "ok");
      } catch (error) {
        if (!(error instanceof NodeError || error instanceof Lost)) throw error;
        if (attempt === ATTEMPTS_MAX || this.#isEnding) throw error;
      }
      await this.#pause(this.#random.integer(1, 300));
      machine = this.#anyone();
    }
  }

  /** Inserts many rows in one transaction, to test atomicity. */
  async #group(machine: Machine, database: string): Promise<void> {
    const number = this.#history.nextValue();
    const size = this.#random.integer(2, 30);
    const noted = this.#history.ask({ database, kind: "group", key: String(number), value: size });
    const fillerBytes = this.#random.integer(0, 6_000);
    const sql = `WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ${size}) ` +
      `INSERT INTO groups SELECT ${number}, n, randomblob(${fillerBytes}) FROM c`;
    await this.#noted(noted, this.clients.write(machine, database, [sql]));
  }

  /** Checks that a slow backup is a consistent snapshot despite concurrent writes and checkpoints. */
  async #backup(machine: Machine, database: string): Promise<void> {
    const askedAt = this.#history.tick();
    const { chunks, index } = await this.clients.ask(machine, (node) => node.backup(database, 3_000));
    const respondedAt = this.#history.tick();
    const lived = machine.life;
    const parts: Uint8Array[] = [];
    for (;;) {
      await this.#pause(this.#random.integer(0, 400));
      if (machine.life !== lived) throw new Lost();
      const { done, value } = await this.clients.ask(machine, () => chunks.next());
      if (done) break;
      parts.push(value);
    }
    this.#assertHolds(() =>
      this.#pages.noteFile(database, index, joined(parts), `a backup from machine ${machine.slot}`)
    );
    const { items, integrity } = readList(parts);
    if (integrity !== "ok") {
      this.#failure ??= new Error(`A backup of ${database} at index ${index} is malformed: ${integrity}`);
    }
    this.#noteList({ database, askedAt, respondedAt, items, index, isLinearizable: true });
  }

  #noteList(read: Omit<Read, "kind" | "key" | "value">): void {
    this.#history.reads.push({ ...read, kind: "list", key: "", value: undefined });
  }

  /**
   * Reads the node's local data. The result may be stale, but it must be correct for the index that it
   * reports.
   */
  async #readHere(machine: Machine, database: string): Promise<void> {
    const known = this.#history.writes.findLast((write) => write.index !== undefined)?.index ?? 1;
    const index = this.#random.integer(Math.max(1, known - 10), known + 1);
    await this.#list(
      machine,
      database,
      this.#random.chance(0.5) ? { level: "stale" } : { level: "index", index },
    );
  }

  /**
   * Fetches either a previously seen page or a random page, using the same peer call that nodes use for
   * repairs.
   */
  async #page(machine: Machine, database: string): Promise<void> {
    const { known } = this.#pages;
    const about = await this.clients.ask(machine, (node) => node.describeDatabase(database));
    const seen = this.#random.chance(0.7)
      ? known.filter((page) => page.database === database).slice(-100)
      : [];
    const { pageNumber, index: at } = seen.length > 0 ? this.#random.pick(seen) : {
      pageNumber: this.#random.integer(2, Math.max(2, about.pages)),
      index: about.index,
    };
    const request = encodeRequest<"page">({ databaseId: about.id, pageNumber, at }, 1_000);
    const page = decodeResponse<"page">(
      await this.clients.ask(
        machine,
        (node) => node.member.onCall({ id: 0, version: PEER_VERSIONS.max }, "page", request),
      ),
    );
    if (page === null) return;
    this.#assertHolds(() =>
      this.#pages.note({ database, pageNumber, index: page.index }, page.bytes, `machine ${machine.slot}`)
    );
  }

  #assertHolds(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.#failure ??= error as Error;
    }
  }

  /** Repeats an earlier read as a point-in-time read at the same log index. The two results must match. */
  async #asOf(machine: Machine): Promise<void> {
    const lists = this.#history.reads.filter(({ kind }) => kind === "list");
    if (lists.length === 0) return;
    const read: Read = this.#random.pick(lists);
    const { database, index, items } = read;
    const now = await this.#list(machine, database, { level: "as_of", asOf: { index } });
    if (JSON.stringify(now) !== JSON.stringify(items)) {
      this.#failure ??= new Error(`As of index ${index}, ${database} showed ${items}, and later ${now}`);
    }
  }

  async #dropAndCreate(machine: Machine): Promise<void> {
    await this.clients.ask(machine, (node) => node.createDatabase("c", false, 2_000));
    await this.clients.write(machine, "c", ["CREATE TABLE IF NOT EXISTS t (x)"]);
    await this.clients.write(machine, "c", ["INSERT INTO t VALUES (randomblob(5000))"]);
    if (this.#random.chance(0.7)) await this.clients.ask(machine, (node) => node.dropDatabase("c", 2_000));
  }

  async #restore(machine: Machine, database: string): Promise<void> {
    const copy = await this.clients.ask(
      machine,
      async (node) => Array.fromAsync((await node.backup(database, 3_000)).chunks),
    );
    await this.clients.ask(machine, (node) => node.restore("copy", feed(copy), 3_000));
  }

  #pause(ms: Milliseconds): Promise<void> {
    return new Promise((resolve) => void this.#cluster.clock.after(ms, resolve));
  }

  get #site(): TransactionSite {
    return {
      clients: this.clients,
      history: this.#history,
      random: this.#random,
      pause: (ms) => this.#pause(ms),
      anyMachine: () => this.#anyone(),
      hasKeyedCommits: this.#plan.hasKeyedCommits === true,
    };
  }

  #timeoutMs(): Milliseconds {
    return this.#random.pick([100, 1_000, 3_000]);
  }
}
