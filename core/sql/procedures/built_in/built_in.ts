import type { NodeError } from "../../../base/errors.ts";
import type { SqlParameter, SqlValue } from "../../values.ts";
import type { JobCount } from "../call_counts.ts";
import { JOB_TABLE } from "./job_table.ts";
import { CACHE, CACHE_TABLE } from "./cache.ts";
import { JOBS } from "./jobs.ts";
import { MODULE_TABLE, MODULES } from "./modules.ts";
import { tidying } from "./cleanup.ts";
import { TIMER_TABLE, TIMERS } from "./timers.ts";
import { WRITES } from "./writes.ts";

/** Procedures that every database has. They are called like those of users, and nothing else changes walraft's own tables. */
export interface BuiltInModule {
  readonly [procedure: string]: BuiltInProcedure;
}

export interface BuiltInProcedure {
  /** It changes nothing, so any member runs it. */
  readonly reads?: true;
  /** Workers retry it without an idempotency key, so `SystemTables.forbidOtherWrites` does not apply to it. */
  readonly isRetryable?: true;
  /**
   * @param input as its caller sent it: anything that JSON can say
   * @returns what JSON can say
   * @throws NodeError
   */
  run(tables: SystemTables, input: unknown, host: ModuleHost): unknown;
}

/** Walraft's own tables in one database, inside of a transaction. */
export interface SystemTables {
  /** No rows where the table is missing: it is made with the first write. */
  all(sql: string, ...values: readonly SqlParameter[]): readonly OwnRow[];
  /** @returns how many rows it has changed; UPDATE and DELETE change none where the table is missing */
  run(sql: string, ...values: readonly SqlParameter[]): number;
  /** Makes the table where it is missing. */
  open(table: SystemTable): void;
  /** Removes the table if it has no rows: a database without such tables can be opened by the release before. */
  close(table: SystemTable): void;
  /** The leader is to look at these tables again, once what is in them now is committed. */
  notifyLeader(): void;
  /** Makes the other writes of this transaction fail with `error`. @throws error if the transaction has already written */
  forbidOtherWrites(error: NodeError): void;
  /** For the metrics, if the transaction is committed. */
  count(what: JobCount, amount?: number): void;
  /** The wall clock. */
  readonly nowMs: number;
}

export interface OwnRow {
  readonly [column: string]: SqlValue;
}

export interface SystemTable {
  /** `sqlite_walraft_…`: tools that compare a database with the schema of a program pass it by. */
  readonly name: string;
  /**
   * What follows the name in CREATE TABLE. Uploaded files may have this definition and no other: a version that needs another one
   * takes another name. SQLite creates no index on such a table, so what it needs are constraints.
   */
  readonly definition: string;
}

/** What it takes to store a module, beside tables. */
export interface ModuleHost {
  /**
   * Runs the code of a module on trial, and asks it.
   *
   * @param map from the code to its source, for the lines of an error
   * @returns its facts, as JSON
   * @throws NodeError when it does not run here
   */
  inspect(name: string, code: string, map: string | null): string;
  /** The code of a module as its table has it: that may be its hash, where databases share it. */
  pack(code: string, module: string): Uint8Array;
  /** @throws NodeError */
  unpack(stored: SqlValue | undefined, module: string): string;
  /** The code with this hash, which another database has. @throws NodeError */
  find(hash: string, module: string): string;
  /**
   * Runs a batch of the user's within the transaction that is open: what a user may not do, it may not either.
   *
   * @returns the rows of each statement
   * @throws NodeError with `statement_index`; the transaction must not be committed then
   */
  batch(statements: readonly UserStatement[]): readonly (readonly OwnRow[])[];
}

export interface UserStatement {
  readonly sql: string;
  /** A list, or an object with names, of values as the API has them in JSON. */
  readonly params?: unknown;
}

export const SYSTEM_TABLES: readonly SystemTable[] = [JOB_TABLE, MODULE_TABLE, TIMER_TABLE, CACHE_TABLE];

export const BUILT_IN: { readonly [module: string]: BuiltInModule } = {
  cache: CACHE,
  jobs: JOBS,
  modules: { ...MODULES, tidy: tidying(SYSTEM_TABLES) },
  timers: TIMERS,
  writes: WRITES,
};
