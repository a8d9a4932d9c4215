/** The table of embedded replica generations in the settings database. */
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { holdForReplicas } from "../../group/holds/hold_table.ts";
import type { Statement } from "../../sql/values.ts";
import type { Mark } from "./generation.ts";

/** The table name includes the format version. */
const TABLE = "replica_generations_1";
const CREATE: Statement = {
  sql:
    `CREATE TABLE IF NOT EXISTS ${TABLE} (database TEXT, cluster TEXT, named_at INTEGER, generation INTEGER,
    start INTEGER NOT NULL, frames INTEGER NOT NULL, mark INTEGER NOT NULL, expires_ms INTEGER NOT NULL,
    PRIMARY KEY (database, cluster, named_at, generation)) STRICT, WITHOUT ROWID`,
  parameters: [],
};
const IS_OWN = "database = ?1 AND cluster = ?2 AND named_at = ?3";
const SELECT = `SELECT generation, start, frames, mark, expires_ms FROM ${TABLE} WHERE ${IS_OWN}`;
/** A row outlives its hold, because a replica of an unchanged database needs no history in order to continue. */
const KEPT_AFTER_HOLD_MS = 90 * 24 * 3_600_000;

/**
 * Identifies one history of a database name. A restore, a rollback or a re-creation changes `namedAt`, and a
 * recovery or a restore into another cluster changes the cluster ID, so earlier generations no longer match.
 */
export type Owner = readonly [database: string, clusterId: string, namedAt: LogIndex];

export interface Generation extends Mark {
  readonly number: number;
  /** The generation consists of the changes after this index. */
  readonly start: LogIndex;
  /** The wall-clock time until which the history after `start` is held. */
  readonly expiresMs: Milliseconds;
}

export type GenerationRow = readonly [number, LogIndex, number, LogIndex, Milliseconds];

export function toGeneration([number, start, frames, index, expiresMs]: GenerationRow): Generation {
  return { number, start, frames, index, expiresMs };
}

/** Selects a generation, or the one that started last. */
export function selectGeneration(owner: Owner, number: number | "newest"): Statement {
  return number === "newest"
    ? { sql: `${SELECT} ORDER BY start DESC, generation LIMIT 1`, parameters: [...owner] }
    : { sql: `${SELECT} AND generation = ?4`, parameters: [...owner, number] };
}

/**
 * Adds a generation unless it exists, and deletes the database's least recently used ones above the limit.
 * @param unlessAfter nothing is added if a generation starts after this index
 */
export function addGeneration(
  owner: Owner,
  { number, start, expiresMs }: Pick<Generation, "number" | "start" | "expiresMs">,
  unlessAfter: LogIndex = Number.MAX_SAFE_INTEGER,
): Statement[] {
  const insert = `INSERT OR IGNORE INTO ${TABLE} SELECT ?1, ?2, ?3, ?4, ?5, 0, ?5, ?6
    WHERE NOT EXISTS (SELECT 1 FROM ${TABLE} WHERE ${IS_OWN} AND start > ?7)`;
  const trim = `DELETE FROM ${TABLE} WHERE ${IS_OWN} AND generation IN (SELECT generation FROM ${TABLE}
    WHERE ${IS_OWN} ORDER BY expires_ms DESC, mark DESC LIMIT -1 OFFSET ${LIMITS.replicaGenerationsMax})`;
  return [
    CREATE,
    { sql: insert, parameters: [...owner, number, start, expiresMs, unlessAfter] },
    { sql: trim, parameters: [...owner] },
  ];
}

/** Deletes the generations of the name's earlier histories, and all generations that have long been unused. */
export function deleteUnused(owner: Owner, wallMs: Milliseconds): Statement {
  const sql =
    `DELETE FROM ${TABLE} WHERE expires_ms < ?4 OR database = ?1 AND (cluster != ?2 OR named_at < ?3)`;
  return { sql, parameters: [...owner, wallMs - KEPT_AFTER_HOLD_MS] };
}

/** Moves a generation's mark and expiry time forward. */
export function updateGeneration(owner: Owner, { number, frames, index, expiresMs }: Generation): Statement {
  const sql = `UPDATE ${TABLE} SET frames = max(frames, ?5), mark = max(mark, ?6),
    expires_ms = max(expires_ms, ?7) WHERE ${IS_OWN} AND generation = ?4`;
  return { sql, parameters: [...owner, number, frames, index, expiresMs] };
}

/** Makes every node keep the history of the generations that replicas have used recently. */
export function holdGenerations(owner: Owner, wallMs: Milliseconds): Statement[] {
  const range = `SELECT min(start), max(expires_ms) FROM ${TABLE} WHERE ${IS_OWN} AND expires_ms > ?4`;
  return holdForReplicas({ sql: range, parameters: [...owner, wallMs] });
}
