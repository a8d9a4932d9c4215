/**
 * Copies an archived cluster's settings into a new cluster. The settings are copied row by row, so that the
 * new cluster keeps its existing rows, including the caller's token. Tables that refer to the old cluster's
 * log indexes are skipped, except for the consumers, which must receive a reset.
 */
import { DatabaseSync } from "node:sqlite";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import { CREATE_REVOKED, IS_REVOKED, REVOKED_TABLE } from "../../../../core/base/tables/revoked_tokens.ts";
import { CONVERSIONS_TABLE } from "../../../../core/base/tables/timestamp_traces.ts";
import { USED_NAMES_TABLE } from "../../../../core/base/tables/first_use.ts";
import { HOLDS_TABLE, IS_CONSUMER } from "../../../../core/group/holds/hold_table.ts";
import { ACCESS_TABLE } from "../../../../core/group/mounts/access_table.ts";
import { RECORD_TABLE } from "../../../../core/group/mounts/record_table.ts";
import { SELECT_SHARED } from "../../../../core/sql/procedures/shared_code.ts";
import type { SqlParameter, SqlStatement } from "../../../client/mod.ts";
import type { ClientContext } from "../../connection/client_command.ts";

/**
 * The number of rows sent per request, by table. A row of module code can be several MiB. Other rows are a
 * few hundred bytes.
 */
const ROWS_PER_BATCH = {
  module_code: 1,
  tokens: 500,
  [REVOKED_TABLE]: 500,
  [USED_NAMES_TABLE]: 500,
  [HOLDS_TABLE]: 500,
  [RECORD_TABLE]: 100,
  [ACCESS_TABLE]: 100,
  quotas: 500,
  compatibility: 500,
  compatibility_2: 500,
  [CONVERSIONS_TABLE]: 500,
} as const;

interface CopyOptions {
  /** Whether to overwrite existing rows with the same key. */
  readonly replace?: boolean;
  /** The keys to copy. Defaults to all rows. */
  readonly keys?: readonly string[];
}

/**
 * Copies one table from a settings file into the cluster's settings, except for tokens that the cluster has
 * revoked. It is safe to retry.
 *
 * @returns the number of rows
 */
export async function copySettings(
  path: string,
  table: keyof typeof ROWS_PER_BATCH,
  { replace = false, keys }: CopyOptions,
  { client, signal }: ClientContext,
): Promise<number> {
  using file = new DatabaseSync(path);
  const found = file.prepare("SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?").get(table);
  if (found === undefined) return 0;
  const create = String(found.sql).replace(/^CREATE TABLE /, "CREATE TABLE IF NOT EXISTS ");
  const creates = (table === "tokens" ? [CREATE_REVOKED, create] : [create]).map((sql) => ({ sql }));
  const filter = table === "tokens"
    ? `WHERE NOT ${IS_REVOKED}`
    : table === HOLDS_TABLE
    ? `WHERE ${IS_CONSUMER}`
    : "";
  const send = async (rows: readonly SqlStatement[]): Promise<void> => {
    await client.createDatabase(SETTINGS_DATABASE, { ifNotExists: true, signal });
    await client.database(SETTINGS_DATABASE).batch([...creates, ...rows], { signal });
  };
  const rows: SqlStatement[] = [];
  let count = 0;
  for (const row of file.prepare(`SELECT * FROM ${table}`).iterate()) {
    const params = Object.values(row) as SqlParameter[];
    if (keys?.includes(String(params[0])) === false) continue;
    const [columns, values] = [Object.keys(row).join(), params.map(() => "?").join()];
    rows.push({
      sql: `WITH archived (${columns}) AS (VALUES (${values}))
        INSERT OR ${
          replace ? "REPLACE" : "IGNORE"
        } INTO ${table} (${columns}) SELECT * FROM archived ${filter}`,
      params,
    });
    if (++count % ROWS_PER_BATCH[table] === 0) await send(rows.splice(0));
  }
  if (rows.length > 0) await send(rows);
  return count;
}

/**
 * Returns the hashes of the shared modules that a database file uses. The code of a shared module is stored
 * in the settings database.
 */
export function sharedCodeOf(path: string): string[] {
  using file = new DatabaseSync(path);
  const modules = file.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_walraft_modules'").get();
  if (modules === undefined) return [];
  return JSON.parse(String(Object.values(file.prepare(SELECT_SHARED).get() ?? {})[0]));
}
