/** Reports stored settings that selected error codes which libSQL clients no longer receive. */
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { EventSink } from "../../../core/base/ports.ts";
import { AS_ROWS, SETTINGS_DATABASE, toRows } from "../../../core/base/settings.ts";
import type { Sql } from "../../../core/service/sql.ts";

/** The other value of each setting selected the errors that all clients now receive. */
const REMOVED = [
  { table: "compatibility", column: "libsql_unique_code", value: "SQLITE_CONSTRAINT_UNIQUE" },
  { table: "compatibility_3", column: "libsql_errors", value: "walraft" },
] as const;

export async function reportRemovedSettings(node: Pick<Sql, "query">, events: EventSink): Promise<void> {
  for (const { table, column, value } of REMOVED) {
    const databases = await databasesWith(node, `${table} WHERE ${column} = '${value}'`);
    if (databases === undefined) continue;
    events.event("libsql_setting_removed", {
      setting: `--${column.replaceAll("_", "-")} ${value}`,
      databases,
      advice: "make your programs accept the libSQL server's error codes, and then run " +
        `UPDATE ${table} SET ${column} = NULL in the database ${SETTINGS_DATABASE}`,
    });
  }
}

/** The number of names in one log line. */
const DATABASES_MAX = 20;

async function databasesWith(node: Pick<Sql, "query">, source: string): Promise<string | undefined> {
  try {
    const { fields } = await node.query({
      ...AS_ROWS,
      database: SETTINGS_DATABASE,
      sql: `SELECT database FROM ${source} LIMIT ${DATABASES_MAX}`,
      parameters: [],
      level: "linearizable",
      timeoutMs: LIMITS.requestMsDefault,
    });
    return toRows<[string]>(fields.bytes).join(", ") || undefined;
  } catch (error) {
    // Most clusters lack the table. After any other failure, another node or the next start reports the setting.
    if (error instanceof NodeError) return undefined;
    throw error;
  }
}
