/** What a module is made of, as TypeScript sees it. */
import type { Migration } from "../migrate.ts";
import type { SqlParameters, SqlQuery, SqlRow } from "../values/row_types.ts";

/** What a procedure asks: text with its values beside it, or the `sql` tag. */
export type ProcedureSql<Row extends object> = string | SqlQuery<Row>;

/** What reads in a procedure. Nothing here waits: the database is beside the code. */
export interface ProcedureReader {
  /** The first row, or undefined. */
  first<Row extends object = SqlRow>(
    text: ProcedureSql<Row>,
    params?: SqlParameters,
  ): Row | undefined;
  all<Row extends object = SqlRow>(text: ProcedureSql<Row>, params?: SqlParameters): Row[];
  readonly cache: CacheReader;
}

/** The database of a procedure. All of its calls are one transaction, taken back when the procedure throws. */
export interface ProcedureDatabase extends ProcedureReader {
  run(text: ProcedureSql<object>, params?: SqlParameters): ProcedureChanges;
  readonly jobs: ProcedureJobs;
  readonly cache: ProcedureCache;
}

export interface ProcedureChanges {
  /** Rows inserted, updated or deleted. */
  readonly changes: number;
  readonly lastInsertRowid: number | bigint;
}

export interface CacheReader {
  /** The value, or undefined when it is not there or no longer valid. */
  get<Value = unknown>(key: string): Value | undefined;
}

export interface ProcedureCache extends CacheReader {
  set(key: string, value: unknown, options?: { readonly ttlMs?: number }): void;
  /** Keys, or a pattern such as `user:*`. */
  delete(keys: string): void;
}

export interface ProcedureJobs {
  /** The job is there if the transaction is. */
  add(name: string, data?: unknown, options?: JobOptions): void;
}

export interface JobOptions {
  /** Higher ones are taken first. Default 0. */
  readonly priority?: number;
  readonly delayMs?: number;
  readonly runAt?: Date;
  readonly retries?: number;
  /** Replaces the job with the same name and key, including its data, time and options. A running job runs again at the new time. */
  readonly unique?: string;
}

/** Functions by the names that they are called by. */
export interface Procedures {
  readonly [name: string]: (db: ProcedureDatabase, input: never) => unknown;
}

export interface ModuleOptions<Name extends string = string> {
  /** Run once each, in the transaction that stores the module, as those of `db.migrate()`. */
  readonly migrations?: readonly Migration[];
  /** Procedures that run by themselves, such as `{ cleanup: { every: "1m" } }`. */
  readonly timers?: { readonly [Procedure in Name]?: { readonly every: string } };
}

/** What a file exports that `walraft deploy` takes. */
export interface Module<Own extends Procedures = Procedures> {
  readonly procedures: Own;
  readonly options: ModuleOptions;
}

/** A module as Node gives it to a program of ES modules when its file belongs to a package of the older kind. */
export interface ModuleInDefault<Deployed = Module> {
  readonly default: Deployed;
}

/** A module as a program calls it: `db.module<typeof orders>("orders")` has a method for each procedure. */
export type ModuleCalls<Deployed> = Deployed extends Module<infer Own> ? {
    readonly [Name in keyof Own]: Own[Name] extends (db: never, ...input: infer Input) => infer Result
      ? (...input: Input) => Promise<Received<Result>>
      : never;
  }
  : Deployed extends ModuleInDefault<infer Inner> ? ModuleCalls<Inner>
  : never;

/** JSON has no undefined for a whole result. */
type Received<Result> = Result extends undefined | void ? null : Result;
