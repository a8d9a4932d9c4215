/** Resolves the stored settings that decide what a database's values and statements mean to MySQL clients. */
import { isSince05 } from "../history/cluster_lineage.ts";
import type { Compatibility, StoredChange, StoredRelease } from "./compatibility_table.ts";

/** MySQL 8's default. */
export const DEFAULT_SQL_MODE =
  "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO,NO_ENGINE_SUBSTITUTION";
const PIPES = "PIPES_AS_CONCAT";
const STRICT = "STRICT_TRANS_TABLES";

/** A database's settings, with the cluster's defaults and the defaults of its release applied. */
export interface MysqlMeaning {
  readonly release: StoredRelease;
  readonly mysqlDialect: NonNullable<Compatibility["mysqlDialect"]>;
  readonly mysqlSqlMode: string;
  readonly mysqlUnmarkedTables: NonNullable<Compatibility["mysqlUnmarkedTables"]>;
}

/** Returns the release of a cluster that has stored none. */
export function impliedRelease(clusterId: string): StoredRelease {
  return isSince05(clusterId) ? "0.5" : "unknown";
}

export function isOldRelease(release: StoredRelease): boolean {
  return release !== "0.5" && release !== "0.5-local";
}

/** Whether MySQL clients must wait for `walraft compat --convert`. */
export function isUnconverted({ release, mysqlDialect }: MysqlMeaning): boolean {
  return isOldRelease(release) || mysqlDialect === "sqlite";
}

/** Whether TIMESTAMP columns hold the client's local time instead of UTC. */
export function hasLocalTimestamps({ release, mysqlDialect }: MysqlMeaning): boolean {
  return release !== "0.5" || mysqlDialect === "sqlite";
}

export function meaningOf(
  own: StoredChange | undefined,
  defaults: StoredChange | undefined,
  clusterId: string,
): MysqlMeaning {
  const release = own?.release ?? defaults?.release ?? impliedRelease(clusterId);
  const isAsIn03 = release === "0.3" || release === "unknown";
  return {
    release,
    mysqlDialect: own?.mysqlDialect ?? defaults?.mysqlDialect ?? (release === "0.2" ? "sqlite" : "mysql"),
    mysqlSqlMode: own?.mysqlSqlMode ?? defaults?.mysqlSqlMode ??
      (isAsIn03 ? `${PIPES},${STRICT}` : release === "0.2" ? STRICT : DEFAULT_SQL_MODE),
    mysqlUnmarkedTables: own?.mysqlUnmarkedTables ?? defaults?.mysqlUnmarkedTables ??
      (isAsIn03 ? "checked" : "unchecked"),
  };
}

/**
 * Returns the current settings that come closest to old ones. In the `sqlite` dialect, `||` always concatenated, and
 * no value was checked.
 */
export function converted(old: MysqlMeaning, hasTimestamps: boolean): MysqlMeaning {
  if (!isUnconverted(old)) return old;
  const release = hasTimestamps || old.release === "0.5-local" ? "0.5-local" : "0.5";
  if (old.mysqlDialect === "mysql") return { ...old, release };
  const mysqlSqlMode = withPipes(old.mysqlSqlMode);
  return { release, mysqlDialect: "mysql", mysqlSqlMode, mysqlUnmarkedTables: "unchecked" };
}

/** Whether `||` concatenates, instead of meaning OR. */
export function concatenates({ mysqlSqlMode, mysqlDialect }: MysqlMeaning): boolean {
  return mysqlDialect === "sqlite" || mysqlSqlMode.includes(PIPES);
}

export function withPipes(sqlMode: string): string {
  return [...new Set([PIPES, ...sqlMode.split(",").filter((mode) => mode !== "")])].join();
}

/** Returns the change to a row that gives it the wanted meaning. It stores no value that the row would inherit. */
export function changeTo(
  wanted: MysqlMeaning,
  own: StoredChange | undefined,
  defaults: StoredChange | undefined,
  clusterId: string,
): StoredChange {
  const inherited = meaningOf({ release: wanted.release }, defaults, clusterId);
  const offered = { ...inherited, release: defaults?.release ?? impliedRelease(clusterId) };
  const changes = (Object.keys(wanted) as (keyof MysqlMeaning)[])
    .filter((name) => (own?.[name] ?? offered[name]) !== wanted[name])
    .map((name) => [name, wanted[name] === offered[name] ? null : wanted[name]]);
  return Object.fromEntries(changes);
}
