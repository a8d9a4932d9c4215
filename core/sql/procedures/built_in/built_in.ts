import type { NodeError } from "../../../base/errors.ts";
import type { SqlParameter, SqlValue } from "../../values.ts";
import type { JobCount } from "../call_counts.ts";
import { JOB_TABLE } from "./job_table.ts";
import { CACHE, CACHE_TABLE } from "./cache.ts";
import { JOBS } from "./jobs.ts";
import { MODULE_TABLE, MODULES } from "./modules.ts";
import { cleanupProcedure } from "./cleanup.ts";
import { TIMER_TABLE, TIMERS } from "./timers.ts";
import { WRITES } from "./writes.ts";

/**
 * Procedures available in every database. They are called like user procedures, and only they may change
 * system tables.
 */
export interface BuiltInModule {
  readonly [procedure: string]: BuiltInProcedure;
}

export interface BuiltInProcedure {
  /** Marks a read-only procedure, which any node can run. */
  readonly reads?: true;
  /**
   * Marks a procedure that workers may retry without an idempotency key. `SystemTables.forbidOtherWrites`
   * does not apply to such a procedure.
   */
  readonly isRetryable?: true;
  /**
   * @param input the caller's unvalidated JSON input
   * @returns a JSON-serializable value
   * @throws NodeError
   */
  run(tables: SystemTables, input: unknown, host: ModuleHost): unknown;
}

/** Provides access to one database's system tables within a transaction. */
export interface SystemTables {
  /** Returns no rows if the table does not exist. System tables are created on first write. */
  all(sql: string, ...values: readonly SqlParameter[]): readonly OwnRow[];
  /** @returns the number of changed rows, which is 0 for an UPDATE or DELETE on a missing table */
  run(sql: string, ...values: readonly SqlParameter[]): number;
  /** Creates the table if it does not exist. */
  open(table: SystemTable): void;
  /**
   * Drops the table if it is empty, so that the database can be opened again after a downgrade to the
   * previous release.
   */
  close(table: SystemTable): void;
  /** Makes the leader reread the system tables after this transaction commits. */
  notifyLeader(): void;
  /**
   * Makes any other write in this transaction fail with `error`.
   * @throws `error` immediately if the transaction has already written
   */
  forbidOtherWrites(error: NodeError): void;
  /** Increments a job metric. The increment takes effect only if the transaction commits. */
  count(what: JobCount, amount?: number): void;
  /** The current wall clock time. */
  readonly nowMs: number;
}

export interface OwnRow {
  readonly [column: string]: SqlValue;
}

export interface SystemTable {
  /** Starts with `sqlite_walraft_`, so that schema migration tools ignore the table. */
  readonly name: string;
  /**
   * The part of CREATE TABLE after the name. Uploads must match it exactly, so a version that needs a
   * different definition must use a new table name. SQLite does not allow CREATE INDEX on these tables, so
   * indexes are declared as constraints.
   */
  readonly definition: string;
}

/** The services, other than table access, that are needed to store a module. */
export interface ModuleHost {
  /**
   * Loads a module's code in a trial run and asks the module to describe itself.
   * @param map the source map, used for line numbers in errors
   * @returns the module's description (`ModuleFacts`), as JSON
   * @throws NodeError if the module fails to load on this node
   */
  inspect(name: string, code: string, map: string | null): string;
  /**
   * Converts code to the form that is stored in the modules table. If the code is shared between databases,
   * that form is just a hash.
   */
  pack(code: string, module: string): Uint8Array;
  /** @throws NodeError */
  unpack(stored: SqlValue | undefined, module: string): string;
  /** Returns the shared code with this hash, which was deployed to another database. @throws NodeError */
  find(hash: string, module: string): string;
  /**
   * Runs a user's batch inside the open transaction, under the same policy as any user statement.
   *
   * @returns the rows of each statement
   * @throws NodeError with `statement_index`, after which the transaction must not be committed
   */
  batch(statements: readonly UserStatement[]): readonly (readonly OwnRow[])[];
}

export interface UserStatement {
  readonly sql: string;
  /** An array of values or an object of named values, in the API's JSON encoding. */
  readonly params?: unknown;
}

export const SYSTEM_TABLES: readonly SystemTable[] = [JOB_TABLE, MODULE_TABLE, TIMER_TABLE, CACHE_TABLE];

export const BUILT_IN: { readonly [module: string]: BuiltInModule } = {
  cache: CACHE,
  jobs: JOBS,
  modules: { ...MODULES, tidy: cleanupProcedure(SYSTEM_TABLES) },
  timers: TIMERS,
  writes: WRITES,
};
