/**
 * Excludes other Kysely migrators across transactions, with a lease in the row of Kysely's lock table.
 *
 * The holder keeps changing the row's value. If it stops, a waiting migrator appends a challenge to the value, and takes
 * the lock if that stays unchanged too. The challenge is a write, so it waits for a long statement that delays the
 * holder's renewals. No clocks are compared.
 */
import { LONGEST_MS } from "../calls/long_call.ts";
import type { Runtime } from "../calls/runtime.ts";
import { NEVER_ABORTED } from "../calls/signals.ts";
import type { Database } from "../database.ts";
import { QUERY_TARGET } from "../query_calls.ts";
import { type Sql, sql } from "../values/sql_tag.ts";
import { invalidArgument, WalraftError } from "../walraft_error.ts";
import type { Target } from "./missing_database.ts";

const FREE = "0";
const CHALLENGE = "?";
const RENEW_MS = 2_000;
const POLL_MS = 250;
/** Ten seconds, so that several renewals can fail. */
const UNCHANGED_POLLS_MAX = 40;

/** Kysely's own type for this has no import path that works in every version. */
export interface LockRow {
  readonly lockTable: string;
  readonly lockRowId: string;
}

export class MigrationLock {
  readonly #database: Database;
  readonly #runtime: Runtime;
  readonly #table: Sql;
  readonly #rowId: string;
  /** The start of every value that this holder writes. */
  readonly #owner: string;
  #renewals = 0;
  /** When the last committed renewal was sent. */
  #renewedMs = -Infinity;
  /** The timer's latest renewal. It never rejects. */
  #renewal: Promise<void> = Promise.resolve();
  #stopTimer: (() => void) | undefined;

  constructor(database: Database, { lockTable, lockRowId }: LockRow) {
    this.#database = database;
    this.#runtime = database[QUERY_TARGET].runner.runtime;
    this.#table = sql.identifier(lockTable);
    this.#rowId = lockRowId;
    this.#owner = `${this.#runtime.newIdempotencyKey()}:`;
  }

  /** Waits for as long as another holder is alive, because a migration has no time limit. */
  async acquire(): Promise<void> {
    let last: string | undefined;
    let unchangedPolls = 0;
    for (;;) {
      const value = await this.#read();
      unchangedPolls = value === last ? unchangedPolls + 1 : 0;
      last = value;
      if (value === FREE || unchangedPolls >= UNCHANGED_POLLS_MAX) {
        const next = value === FREE || value.endsWith(CHALLENGE) ? this.#owner : value + CHALLENGE;
        const update = this.#update(next, sql`CAST(is_locked AS TEXT) = ${value}`);
        const { changes } = await this.#database.execute(update, { timeoutMs: LONGEST_MS });
        if (changes > 0 && next === this.#owner) return this.resume();
      }
      await this.#runtime.sleep(POLL_MS, NEVER_ABORTED);
    }
  }

  /** Call this before a statement outside a transaction. Throws if the lock was lost. */
  async confirm(): Promise<void> {
    const nowMs = this.#runtime.nowMs();
    if (nowMs - this.#renewedMs < RENEW_MS) return;
    await this.#renew(this.#database);
    this.#renewedMs = nowMs;
  }

  /**
   * Call this at the start of a write transaction, and `resume` at its end. Throws if the lock was lost. Meanwhile, the
   * write lock prevents a takeover. Renewals pause, because a node limits a transaction that blocks another write.
   */
  async confirmIn(tx: Target): Promise<void> {
    await this.#pause();
    await this.#renew(tx);
  }

  /** Starts the periodic renewals. */
  resume(): void {
    this.#stopTimer ??= this.#runtime.startTimer(RENEW_MS, async () => {
      const timer = this.#stopTimer;
      // The next statement reports a lost lock.
      await (this.#renewal = this.confirm().catch(() => {}));
      if (this.#stopTimer !== timer) return;
      this.#stopTimer = undefined;
      this.resume();
    });
  }

  /** Never rejects, because the migrations may have committed, and the lease expires anyway. */
  async release(): Promise<void> {
    await this.#pause();
    await this.#database.execute(this.#update(FREE, this.#isOwned)).catch(() => {});
  }

  async #pause(): Promise<void> {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    await this.#renewal;
  }

  async #renew(target: Target): Promise<void> {
    const { changes } = await target.run(this.#update(this.#owner + ++this.#renewals, this.#isOwned));
    if (changes > 0) return;
    throw new WalraftError({
      code: "transaction_conflict",
      message:
        "Cannot continue the migrations: another migrator took the lock, because this one did not renew " +
        "it in time; check which migrations were applied, and run the migrator again",
      retry: "never",
      mayHaveCommitted: false,
    });
  }

  async #read(): Promise<string> {
    const row = await this.#database.first<{ value: string }>(
      sql`SELECT CAST(is_locked AS TEXT) AS value FROM ${this.#table} WHERE id = ${this.#rowId}`,
    );
    if (row !== undefined) return row.value;
    throw invalidArgument(
      `Cannot take the migration lock: its row was deleted from ${this.#table.sql}; run the migrator again`,
    );
  }

  get #isOwned(): Sql {
    return sql`instr(is_locked, ${this.#owner}) = 1`;
  }

  #update(value: string, condition: Sql): Sql {
    return sql`UPDATE ${this.#table} SET is_locked = ${value} WHERE id = ${this.#rowId} AND ${condition}`;
  }
}
