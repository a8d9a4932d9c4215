/** Implements `walraft compat --convert`, which replaces an old release or the `sqlite` dialect with current settings. */
import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { AS_ROWS, SETTINGS_DATABASE, toRows } from "../../../core/base/settings.ts";
import {
  type DatabaseCompatibility,
  type StoredChange,
  writesOfChanges,
} from "../../../core/base/tables/compatibility_table.ts";
import {
  changeTo,
  converted,
  isOldRelease,
  isUnconverted,
  meaningOf,
  type MysqlMeaning,
} from "../../../core/base/tables/mysql_meaning.ts";
import {
  CONVERSIONS_TABLE,
  CREATE_CONVERSIONS,
  HAS_TIMESTAMPS,
  LOCAL_TIMESTAMPS_VIEW,
} from "../../../core/base/tables/timestamp_traces.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { ALL_DATABASES } from "../../../core/service/quota_table.ts";
import type { Statement } from "../../../core/sql/values.ts";
import { readCompatibility } from "./compatibility.ts";

export interface ConvertedDatabase {
  /** A database name, or `*` for the cluster's defaults. */
  readonly database: string;
  readonly before: MysqlMeaning;
  readonly after: MysqlMeaning;
}

export interface Conversion {
  /** Omits the databases that only follow the cluster's new defaults. */
  readonly databases: readonly ConvertedDatabase[];
  /** Whether the cluster's own release changes, which enables MySQL logins and CORS patterns. */
  readonly grantsAccess: boolean;
  readonly changes: ReadonlyMap<string, StoredChange>;
  /** The databases that get the mark for local timestamps, and that can be read. */
  readonly marked: readonly string[];
}

interface Traces {
  readonly hasTimestamps: boolean;
  /** The newest release that the schema shows, or an empty string. */
  readonly release: string;
  readonly isReadable: boolean;
}

/** MySQL's tables are marked since 0.4, and their text columns are case-insensitive since 0.3. */
const SELECT_TRACES = `SELECT ${HAS_TIMESTAMPS}, max(CASE
    WHEN instr(sql, '"walraft mysql 1"') THEN '0.4'
    WHEN instr(sql, 'COLLATE NOCASE') OR instr(sql, 'INTEGER CONSTRAINT \`') THEN '0.3'
    WHEN sql LIKE '%char(%' OR sql LIKE '% text%' THEN '0.2'
  END) FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE '%walraft_idempotency'`;

/**
 * Computes a conversion, and changes nothing.
 * @param scope a database name, or `*` for the cluster and all its databases
 * @param timeoutMs the limit for each query. There is one for each database that may need the conversion.
 */
export async function planConversion(
  node: NodeService,
  scope: string,
  timeoutMs: Milliseconds,
): Promise<Conversion> {
  const { clusterId } = node;
  const settings = await readCompatibility(node, "linearizable", timeoutMs);
  const rows = new Map<string, DatabaseCompatibility>(settings.map((row) => [row.database, row]));
  const stored = rows.get(ALL_DATABASES);
  const isUnidentified = !stored?.release && isOldRelease(meaningOf(undefined, stored, clusterId).release);
  const traces = new Map<string, Traces>();
  for (const { name } of await node.listDatabases("linearizable")) {
    const isAffected = [ALL_DATABASES, name].includes(scope) &&
      isUnconverted(meaningOf(rows.get(name), stored, clusterId));
    if (name === SETTINGS_DATABASE || !(isAffected || isUnidentified)) continue;
    traces.set(name, await tracesOf(node, name, timeoutMs));
  }
  return conversionOf(scope, rows, isUnidentified ? identified(stored, traces) : stored, traces, clusterId);
}

/** Releases before 0.5 did not record themselves. A later one may have run without leaving a trace. */
function identified(stored: StoredChange | undefined, traces: ReadonlyMap<string, Traces>): StoredChange {
  const newest = Array.from(traces.values(), ({ release }) => release).sort().at(-1);
  if (newest === "0.4") return { ...stored, release: newest };
  const mysqlUnmarkedTables = stored?.mysqlUnmarkedTables ?? (newest === "0.2" ? "unchecked" : null);
  return { ...stored, release: "unknown", mysqlUnmarkedTables };
}

/** @param defaults the cluster's defaults, including an identified release */
function conversionOf(
  scope: string,
  rows: ReadonlyMap<string, StoredChange>,
  defaults: StoredChange | undefined,
  traces: ReadonlyMap<string, Traces>,
  clusterId: string,
): Conversion {
  const [databases, changes]: [ConvertedDatabase[], Map<string, StoredChange>] = [[], new Map()];
  const cluster = meaningOf(undefined, defaults, clusterId);
  let newDefaults = rows.get(ALL_DATABASES);
  if (scope === ALL_DATABASES && isUnconverted(cluster)) {
    const after = converted(cluster, false);
    const change = { ...changeTo(after, newDefaults, { release: "0.5" }, clusterId), release: after.release };
    newDefaults = { ...newDefaults, ...change };
    changes.set(ALL_DATABASES, change);
    databases.push({ database: ALL_DATABASES, before: cluster, after });
  }
  // A current database can need a change too, so that it does not inherit the cluster's new `sql_mode`.
  const names = new Set(scope === ALL_DATABASES ? [...traces.keys(), ...rows.keys()] : [scope]);
  names.delete(ALL_DATABASES);
  for (const database of [...names].sort()) {
    const before = meaningOf(rows.get(database), defaults, clusterId);
    const after = converted(before, traces.get(database)?.hasTimestamps ?? false);
    const change = changeTo(after, rows.get(database), newDefaults, clusterId);
    if (Object.keys(change).length === 0) continue;
    changes.set(database, change);
    if (isUnconverted(before)) databases.push({ database, before, after });
  }
  const marked = databases.filter(({ database, after }) =>
    after.release === "0.5-local" && traces.get(database)?.isReadable
  ).map(({ database }) => database);
  return {
    databases,
    changes,
    marked,
    grantsAccess: scope === ALL_DATABASES && isOldRelease(cluster.release),
  };
}

async function tracesOf(node: NodeService, database: string, timeoutMs: Milliseconds): Promise<Traces> {
  const query = { database, sql: SELECT_TRACES, parameters: [], level: "linearizable", timeoutMs } as const;
  try {
    const { fields } = await node.query({ ...query, ...AS_ROWS });
    const [hasTimestamps, release] = toRows<[number, string | null]>(fields.bytes)[0]!;
    return { hasTimestamps: hasTimestamps === 1, release: release ?? "", isReadable: true };
  } catch (error) {
    // A corrupt database must not block the others. It gets the mark, in case a repair reveals TIMESTAMP columns.
    if (!(error instanceof NodeError) || error.retry !== "never") throw error;
    return { hasTimestamps: true, release: "", isReadable: false };
  }
}

/** Applies a conversion. The settings change in one transaction, which comes last, so a failed call can be retried. */
export async function applyConversion(
  node: NodeService,
  { databases, changes, marked }: Conversion,
  wallMs: Milliseconds,
  timeoutMs: Milliseconds,
): Promise<void> {
  if (changes.size === 0) return;
  await node.allowNewFormats("Converting compatibility settings");
  for (const database of marked) await setLocalView(node, database, true, timeoutMs);
  const statements: Statement[] = [
    ...writesOfChanges(changes),
    { sql: CREATE_CONVERSIONS, parameters: [] },
    {
      sql: `INSERT OR IGNORE INTO ${CONVERSIONS_TABLE} SELECT value, ?2 FROM json_each(?1)`,
      parameters: [JSON.stringify(databases.map(({ database }) => database)), Math.floor(wallMs)],
    },
  ];
  await node.createDatabase(SETTINGS_DATABASE, false, timeoutMs);
  await node.write({ database: SETTINGS_DATABASE, kind: "batch", statements, timeoutMs, ...AS_ROWS });
}

/** Creates or drops `LOCAL_TIMESTAMPS_VIEW`. */
export async function setLocalView(
  node: NodeService,
  database: string,
  isLocal: boolean,
  timeoutMs: Milliseconds,
): Promise<void> {
  const view = `"${LOCAL_TIMESTAMPS_VIEW}"`;
  const sql = isLocal ? `CREATE VIEW IF NOT EXISTS ${view} AS SELECT 1` : `DROP VIEW IF EXISTS ${view}`;
  const statements = [{ sql, parameters: [] }];
  await node.write({ database, kind: "batch", statements, mustExist: true, timeoutMs, ...AS_ROWS });
}
