/** Identifies the release that a cluster last ran. Releases before 0.5 did not record it, but they left traces. */
import { LOCAL_RECORD_PATH } from "../../core/archive/history/local_record.ts";
import { NodeError } from "../../core/base/errors.ts";
import { LIMITS } from "../../core/base/limits.ts";
import type { Disk } from "../../core/base/ports.ts";
import { AS_ROWS, SETTINGS_DATABASE, toRows } from "../../core/base/settings.ts";
import { readWholeFile } from "../../core/log/replace_file.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import type { CompatibilityChange } from "../../core/base/tables/compatibility_table.ts";
import { TABLE_MARKER } from "../protocols/mysql/sql/table_facts.ts";

/** Each release, with a peer feature that the next release added. */
const LACKED_FEATURES = [["0.2", "system_tables"], ["0.3", "typed_expressions"], [
  "0.4",
  "extended_functions",
]] as const;
/** The fixed size of the `executors` file up to release 0.3. Later releases size it as needed, but never shrink it. */
const FIXED_EXECUTORS_BYTES = 512;
/** The first MySQL statement waits for the search, so it covers only this many databases. */
const DATABASES_MAX = 200;

/**
 * Returns the newest release that left a trace in a schema. MySQL's text columns are case-insensitive since 0.3.
 * The parameter is true for the settings database.
 */
const NEWEST_TRACE = `SELECT max(CASE
    WHEN ?1 AND name IN ('history_holds_1', 'replica_generations_1', 'request_keys_1') THEN '0.4'
    WHEN ?1 THEN iif(name IN ('module_code', 'next_timers', 'own_tables'), '0.3', NULL)
    WHEN instr(sql, '${TABLE_MARKER}') THEN '0.4'
    WHEN instr(sql, 'COLLATE NOCASE') OR instr(sql, 'INTEGER CONSTRAINT \`') THEN '0.3'
    WHEN sql LIKE '%char(%' OR sql LIKE '% text%' THEN '0.2'
  END) FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE '%walraft_idempotency'`;

/** Whether release 0.4 has used a data directory. Call this before the node starts. */
export function hasRun04(disk: Disk): boolean {
  const bytes = readWholeFile(disk, "executors")?.length ?? 0;
  return (bytes > 0 && bytes !== FIXED_EXECUTORS_BYTES) || disk.exists(LOCAL_RECORD_PATH);
}

/**
 * Returns the settings that keep the behavior of the cluster's last release. The node must know its leader.
 * @param isFrom04 the result of `hasRun04`
 */
export async function lastRelease(node: NodeService, isFrom04: boolean): Promise<CompatibilityChange> {
  // In a rolling upgrade, the other nodes still run that release.
  const [running] = LACKED_FEATURES.find(([, feature]) => !node.supports(feature)) ?? [];
  if (running !== undefined) return { release: running };
  const trace = isFrom04 ? "0.4" : await newestTrace(node);
  if (trace === "0.4") return { release: trace };
  // A later release may have run without leaving a trace.
  return { release: "unknown", mysqlUnmarkedTables: trace === "0.2" ? "unchecked" : undefined };
}

async function newestTrace(node: NodeService): Promise<string> {
  const names = (await node.listDatabases("linearizable")).slice(0, DATABASES_MAX).map(({ name }) => name);
  let newest = "";
  for (const database of new Set([SETTINGS_DATABASE, ...names])) {
    const query = {
      database,
      sql: NEWEST_TRACE,
      parameters: [Number(database === SETTINGS_DATABASE)],
      ...AS_ROWS,
    };
    try {
      const { fields } = await node.query({
        ...query,
        level: "linearizable",
        timeoutMs: LIMITS.requestMsDefault,
      });
      const trace = toRows<[string | null]>(fields.bytes)[0]![0] ?? "";
      if (trace > newest) newest = trace;
    } catch (error) {
      // A missing or corrupt database must not block the clients of other databases.
      if (!(error instanceof NodeError) || error.retry !== "never") throw error;
    }
  }
  return newest;
}
