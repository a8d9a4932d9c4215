/**
 * Lets one entry point serve Drizzle 0.x and 1.x. Each version lacks some of the other's exports, so those are
 * looked up at run time, and the types follow the version that the application installed.
 */
import type * as orm from "drizzle-orm";
import type * as core from "drizzle-orm/sqlite-core";
import { SQLiteRemoteSession } from "drizzle-orm/sqlite-proxy";
import { npmVersion } from "drizzle-orm/version";
import type { SqlValue, StatementResult } from "../values/row_types.ts";
import { invalidArgument } from "../walraft_error.ts";
import type { Target } from "./missing_database.ts";

export type ArrayResult = StatementResult<SqlValue[]>;

type IsV1 = "SQLiteAsyncDatabase" extends keyof typeof core ? true : false;

// The directives are documentation comments, so that the package's declaration files keep them.
/** @ts-ignore: only in Drizzle 1 */
type Relations = orm.AnyRelations;
/** @ts-ignore: only in Drizzle 1 */
type NoRelations = orm.EmptyRelations;
/** @ts-ignore: only in Drizzle 1 */
type ConfigV1<S extends AnySchema> = core.DrizzleSQLiteConfig<S>;
/** @ts-ignore: only in Drizzle 1 */
type DatabaseV1<S extends AnySchema> = core.SQLiteAsyncDatabase<"async", ArrayResult, S>;
/** @ts-ignore: only in Drizzle 1 */
type TransactionV1<S extends AnySchema> = core.SQLiteAsyncTransaction<"async", ArrayResult, S>;
/** @ts-ignore: only in Drizzle 0 */
type DatabaseV0<S extends AnySchema> = core.BaseSQLiteDatabase<"async", ArrayResult, S>;
/** @ts-ignore: only in Drizzle 0 */
type Tables<S extends AnySchema> = orm.ExtractTablesWithRelations<S>;
/** @ts-ignore: only in Drizzle 0 */
type TransactionV0<S extends AnySchema> = core.SQLiteTransaction<"async", ArrayResult, S, Tables<S>>;

/** The type of the `schema` option in Drizzle 0, and of `relations` in Drizzle 1. */
export type AnySchema = IsV1 extends true ? Relations : Record<string, unknown>;
export type NoSchema = IsV1 extends true ? NoRelations : Record<string, never>;
export type Config<S extends AnySchema> = IsV1 extends true ? ConfigV1<S> : orm.DrizzleConfig<S>;
export type BaseDatabase<S extends AnySchema> = IsV1 extends true ? DatabaseV1<S> : DatabaseV0<S>;
export type BaseTransaction<S extends AnySchema> = IsV1 extends true ? TransactionV1<S> : TransactionV0<S>;

/** The version-specific arguments of Drizzle's database and transaction constructors. */
export interface Setup {
  readonly dialect: unknown;
  readonly schema: unknown;
  newSession(
    target: Target,
  ): { batch(queries: never): Promise<unknown>; run(query: orm.SQL): Promise<unknown> };
}

/** Returns an export that the other version lacks. Bundlers reject a direct reference to a missing export. */
export function exportOf<Module extends object, Name extends keyof Module>(
  module: Module,
  name: Name,
): Module[Name] {
  return Reflect.get(module, name);
}

/** Returns undefined for an unsupported version. The proxy driver's interface changed during the 1.0 prereleases. */
export function majorVersionOf(version: string): 0 | 1 | undefined {
  if (version.startsWith("0.")) return 0;
  if (!version.startsWith("1.")) return undefined;
  if (!version.startsWith("1.0.0-")) return 1;
  return Number(/^1\.0\.0-rc\.(\d+)/.exec(version)?.[1]) >= 6 ? 1 : undefined;
}

/** @throws WalraftError invalid_argument if the installed version is unsupported */
export function installedMajorVersion(): 0 | 1 {
  const major = majorVersionOf(npmVersion);
  if (major !== undefined && "batch" in SQLiteRemoteSession.prototype) return major;
  throw invalidArgument(
    `Cannot use drizzle-orm ${npmVersion} with walraft: install drizzle-orm 0.45, or 1.x from 1.0.0-rc.6 onward`,
  );
}
