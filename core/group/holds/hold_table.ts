/**
 * The table of history holds in the settings database. A row with no expiry time is a named consumer of the
 * change feed. A row with an expiry time is a lease, which lapses unless a node renews it. A row with an
 * empty cluster ID is a retired consumer, whose database was dropped.
 */
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { ResetReason } from "../../service/changes.ts";
import type { Statement } from "../../sql/values.ts";

/** The table name includes the format version. */
export const HOLDS_TABLE = "history_holds_1";
const CREATE: Statement = {
  sql:
    `CREATE TABLE IF NOT EXISTS ${HOLDS_TABLE} (database TEXT, name TEXT, cluster TEXT NOT NULL, position INTEGER,
    updated_ms INTEGER NOT NULL, expires_ms INTEGER, delivered INTEGER, reset TEXT,
    PRIMARY KEY (database, name)) STRICT, WITHOUT ROWID`,
  parameters: [],
};
export const IS_CONSUMER = "expires_ms IS NULL";
const IS_RETIRED = "cluster = ''";
const IS_KNOWN = `EXISTS (SELECT 1 FROM ${HOLDS_TABLE} WHERE database = ?1 AND name = ?2)`;
/** The name of the lease that all readers of a database's change feed share. It is not a valid consumer name. */
const READERS = "";
/** The name of the lease that all embedded replicas of a database share. It is not a valid consumer name either. */
const REPLICAS = "(replicas)";

const SELECT =
  `SELECT database, name, cluster, position, updated_ms, expires_ms, delivered, reset FROM ${HOLDS_TABLE}`;
export const SELECT_HOLDS = `${SELECT} WHERE NOT ${IS_RETIRED}`;
/** Includes retired consumers. */
export const SELECT_CONSUMERS = `${SELECT} WHERE database = ? AND ${IS_CONSUMER} ORDER BY name`;

export type HoldRow = readonly [
  database: string,
  name: string,
  cluster: string,
  position: LogIndex | null,
  updatedMs: Milliseconds,
  expiresMs: Milliseconds | null,
  delivered: LogIndex | null,
  reset: ResetReason | null,
];

/** Keeps a database's history readable. It belongs to the name, so it survives a restore or a rollback. */
export interface Hold {
  readonly database: string;
  readonly name: string;
  /** The oldest index to keep readable. If undefined, the last `LIMITS.feedWindowMs` of history is kept. */
  readonly position: LogIndex | undefined;
  readonly updatedMs: Milliseconds;
  /** The wall-clock time at which a lease lapses, or Infinity for a consumer. */
  readonly expiresMs: Milliseconds;
  /** The delivery that the consumer has not acknowledged yet, if any. */
  readonly delivery?: Delivery | undefined;
  /** Whether the latest delivery was a reset, acknowledged or not. */
  readonly wasReset?: boolean;
  /** See `retireConsumers`. */
  readonly isRetired?: boolean;
  /** Whether the row was restored from another cluster, whose log the consumer's positions refer to. */
  readonly isRestored?: boolean;
}

/** A response that a consumer may have received: the difference from its position to `index`, or a reset. */
export interface Delivery {
  readonly index: LogIndex;
  readonly reset?: ResetReason | undefined;
}

/**
 * Converts a row. If the settings were restored from another cluster, the position refers to a different Raft
 * log. It becomes 1, which precedes every database, so that the consumer receives a reset. The same applies to a
 * retired consumer.
 */
export function toHold(row: HoldRow, clusterId: string): Hold {
  const [database, name, cluster, stored, updatedMs, expiresMs, index, reset] = row;
  const isOwn = cluster === clusterId;
  const position = stored === null ? undefined : isOwn ? stored : 1;
  const delivery = isOwn && index !== null ? { index, reset: reset ?? undefined } : undefined;
  return {
    database,
    name,
    position,
    updatedMs,
    expiresMs: expiresMs ?? Infinity,
    delivery,
    wasReset: isOwn && reset !== null,
    isRetired: cluster === "",
    isRestored: !isOwn && cluster !== "",
  };
}

/**
 * Creates a consumer or moves it forward, and records its next delivery. An unacknowledged delivery stays, unless
 * a reset replaces a difference. Changes nothing if a new consumer would exceed a limit.
 * @param isNew whether to replace a retired consumer. A late acknowledgment for a dropped database must not.
 */
export function advanceConsumer(
  { database, name, position, updatedMs, delivery }: Omit<Hold, "expiresMs"> & {
    readonly position: LogIndex;
  },
  clusterId: string,
  isNew: boolean,
): Statement[] {
  const count = `SELECT count(*) FROM ${HOLDS_TABLE} WHERE ${IS_CONSUMER}`;
  const stays = "cluster = ?3 AND delivered > ?4 AND (?7 IS NULL OR reset IS NOT NULL)";
  const sql = `INSERT INTO ${HOLDS_TABLE} SELECT ?1, ?2, ?3, ?4, ?5, NULL, ?6, ?7 WHERE ${IS_KNOWN} OR
      ((${count} AND database = ?1 AND NOT ${IS_RETIRED}) < ${LIMITS.consumersPerDatabaseMax}
        AND (${count}) < ${LIMITS.historyHoldsMax})
    ON CONFLICT DO UPDATE SET cluster = ?3, position = ?4, updated_ms = iif(position = ?4, updated_ms, ?5),
      delivered = iif(${stays}, delivered, ?6), reset = iif(${stays} OR (cluster = ?3 AND ?6 IS NULL), reset, ?7)
    WHERE iif(${IS_RETIRED}, ?8, cluster != ?3 OR position <= ?4)`;
  const next = [delivery?.index ?? null, delivery?.reset ?? null];
  return [CREATE, {
    sql,
    parameters: [database, name, clusterId, position, updatedMs, ...next, Number(isNew)],
  }];
}

export function deleteConsumer(database: string, name: string): Statement {
  const sql = `DELETE FROM ${HOLDS_TABLE} WHERE database = ? AND name = ? AND ${IS_CONSUMER}`;
  return { sql, parameters: [database, name] };
}

/**
 * Retires the consumers of databases that did not exist at `index`. A retired consumer is not listed and holds no
 * history. Its row stays so that its worker receives a reset from the next database with that name. Otherwise, the
 * worker would start at the current index and keep its copy of the dropped database.
 *
 * A consumer that has read past `index` belongs to a database that was created since then, and is unchanged.
 */
export function retireConsumers(databases: readonly string[], index: LogIndex, clusterId: string): Statement {
  const sql = `UPDATE ${HOLDS_TABLE} SET cluster = '' WHERE database IN (SELECT value FROM json_each(?))
    AND ${IS_CONSUMER} AND (coalesce(delivered, position) <= ? OR cluster != ?)`;
  return { sql, parameters: [JSON.stringify(databases), index, clusterId] };
}

export const DELETE_RETIRED: Statement = {
  sql: `DELETE FROM ${HOLDS_TABLE} WHERE ${IS_RETIRED}`,
  parameters: [],
};

export function deleteLapsed(wallMs: Milliseconds): Statement {
  return { sql: `DELETE FROM ${HOLDS_TABLE} WHERE expires_ms < ?`, parameters: [wallMs] };
}

/** Creates or renews the lease of a database's feed readers, and deletes lapsed leases. */
export function renewLease(database: string, wallMs: Milliseconds, clusterId: string): Statement[] {
  const sql =
    `INSERT OR REPLACE INTO ${HOLDS_TABLE} SELECT ?1, ?2, ?3, NULL, ?4, ?5, NULL, NULL WHERE ${IS_KNOWN} OR
    (SELECT count(expires_ms) FROM ${HOLDS_TABLE}) < ${LIMITS.historyHoldsMax}`;
  return [
    CREATE,
    deleteLapsed(wallMs),
    { sql, parameters: [database, READERS, clusterId, wallMs, wallMs + LIMITS.feedLeaseMs] },
  ];
}

/**
 * Creates or renews the lease of a database's embedded replicas. The table is written only if the lease changes.
 * @param range a query for the position and the expiry time, whose parameters are the database, the cluster ID,
 * a value of its own and the wall-clock time
 */
export function holdForReplicas({ sql: range, parameters }: Statement): Statement[] {
  const sql = `WITH held (position, expires_ms) AS (${range})
    INSERT INTO ${HOLDS_TABLE} SELECT ?1, '${REPLICAS}', ?2, position, ?4, expires_ms, NULL, NULL FROM held
    WHERE position IS NOT NULL AND (EXISTS (SELECT 1 FROM ${HOLDS_TABLE} WHERE database = ?1 AND name = '${REPLICAS}')
      OR (SELECT count(*) FROM ${HOLDS_TABLE} WHERE expires_ms > ?4) < ${LIMITS.historyHoldsMax})
    ON CONFLICT DO UPDATE SET cluster = ?2, position = excluded.position, updated_ms = ?4,
      expires_ms = excluded.expires_ms
    WHERE (cluster, position, expires_ms) != (?2, excluded.position, excluded.expires_ms)`;
  return [CREATE, { sql, parameters }];
}
