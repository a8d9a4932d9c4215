/** The types for writing modules and procedures. */
import type { Migration } from "../migrate.ts";
import type { ParametersLike } from "../values/inferred_types.ts";
import type { SqlQuery, SqlRow } from "../values/row_types.ts";

/** A SQL string, with parameters passed separately, or a `sql` template. */
export type ProcedureSql<Row extends object> = string | SqlQuery<Row>;

/** Read access for a procedure. All methods are synchronous, because procedures run next to the database. */
export interface ProcedureReader {
  /** Returns the first row of a query, or undefined. */
  first<Row extends object = SqlRow, const Given = never, _Format extends string = string>(
    text: ProcedureSql<Row>,
    params?: ParametersLike<Given, Row>,
  ): Row | undefined;
  all<Row extends object = SqlRow, const Given = never, _Format extends string = string>(
    text: ProcedureSql<Row>,
    params?: ParametersLike<Given, Row>,
  ): Row[];
  readonly cache: CacheReader;
}

/**
 * The database handle passed to a procedure. All its calls form one transaction, which rolls back if the
 * procedure throws.
 */
export interface ProcedureDatabase extends ProcedureReader {
  run<_Row extends object = SqlRow, const Given = never, _Format extends string = string>(
    text: ProcedureSql<object>,
    params?: ParametersLike<Given, never>,
  ): ProcedureChanges;
  readonly jobs: ProcedureJobs;
  readonly cache: ProcedureCache;
}

export interface ProcedureChanges {
  /** The number of rows inserted, updated or deleted. */
  readonly changes: number;
  readonly lastInsertRowid: number | bigint;
}

export interface CacheReader {
  /** Returns the value, or undefined if it is missing or expired. */
  get<Value = unknown>(key: string): Value | undefined;
}

export interface ProcedureCache extends CacheReader {
  set(key: string, value: unknown, options?: { readonly ttlMs?: number }): void;
  /** Deletes a key, or all keys that match a pattern such as `user:*`. */
  delete(keys: string): void;
}

export interface ProcedureJobs {
  /** Adds a job, which is enqueued only if the transaction commits. */
  add(name: string, data?: unknown, options?: JobOptions): void;
}

export interface JobOptions {
  /** From -10 to 10. Jobs with a higher priority are taken first. Default: 0. */
  readonly priority?: number;
  /** The earliest start, as a delay in milliseconds. */
  readonly delayMs?: number;
  /** The earliest start, as a `Date`. */
  readonly runAt?: Date;
  /** The number of retries after a failure, with delays of 1, 4, 16, … seconds, up to one hour. Default: 10. */
  readonly retries?: number;
  /**
   * A deduplication key. If a job with the same name and key exists, no job is added. Instead, the existing
   * job gets the new data, due time and options. If the existing job is running, it runs again at the new due
   * time. A job that is already due keeps its place in the queue, unless the replacement specifies a time.
   */
  readonly unique?: string;
}

/** The end user that the caller's token identifies. */
export interface User {
  /** The token's `sub` claim. */
  readonly id: string;
  /** All of the token's claims. An integer beyond 2^53 is a `bigint`. */
  readonly claims: { readonly [name: string]: unknown };
  /** The claim value with which a `--jwks-grant` selected this database, such as `red` in `team-red`. */
  readonly tenant?: string;
}

/** One reason why an input did not match its schema. */
export interface InputIssue {
  /** The property names and array indexes that lead to the invalid value. */
  readonly path: readonly (string | number)[];
  readonly message: string;
}

/** Marks the type of an internal procedure. The property does not exist at run time. */
export interface Internal {
  readonly "~internal": true;
}

/** A module's procedures, keyed by name. */
export interface Procedures {
  readonly [name: string]: (db: ProcedureDatabase, input: never) => unknown;
}

export interface ModuleOptions<Name extends string = string> {
  /** Migrations, as for `db.migrate()`. Each runs once, in the transaction that deploys the module. */
  readonly migrations?: readonly Migration[];
  /** Procedures that run on a schedule, such as `{ cleanup: { every: "1m" } }`. */
  readonly timers?: { readonly [Procedure in Name]?: Timer };
}

/** A schedule: either an interval such as `"5m"`, or a cron expression such as `"0 9 * * MON"`. */
export type Timer =
  | { readonly every: string; readonly cron?: never; readonly timeZone?: never }
  | {
    readonly cron: string;
    /** An IANA time zone, such as `"Europe/Berlin"`. Default: UTC. */
    readonly timeZone?: string;
    readonly every?: never;
  };

/** The default export of a file passed to `walraft deploy`. */
export interface Module<Own extends Procedures = Procedures> {
  readonly procedures: Own;
  readonly options: ModuleOptions;
}

/**
 * A module wrapped in a `default` property. Node.js adds this wrapper when an ES module imports from a
 * CommonJS package.
 */
export interface ModuleInDefault<Deployed = Module> {
  readonly default: Deployed;
}

/** Includes a module's internal procedures in its client-side type: `db.module<WithInternal<typeof orders>>(…)`. */
export interface WithInternal<Deployed> {
  readonly withInternal: Deployed;
}

/**
 * The client-side type of a module. `db.module<typeof orders>("orders")` has one method per procedure that is
 * not internal.
 */
export type ModuleCalls<Deployed, Hidden = Internal> = Deployed extends Module<infer Own> ? {
    readonly [Name in keyof Own as Own[Name] extends Hidden ? never : Name]: Own[Name] extends
      (db: never, ...input: infer Input) => infer Result ? (...input: Input) => Promise<Received<Result>>
      : never;
  }
  : Deployed extends ModuleInDefault<infer Inner> ? ModuleCalls<Inner, Hidden>
  : Deployed extends WithInternal<infer Inner> ? ModuleCalls<Inner, never>
  : never;

/** An undefined result arrives as null, because JSON has no undefined. */
type Received<Result> = Result extends undefined | void ? null : Result;
