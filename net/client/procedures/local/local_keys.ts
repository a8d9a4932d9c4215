import { NodeError } from "../../../../core/base/errors.ts";
import type { LocalSqlite } from "./sqlite.ts";
import { LocalTables } from "./system_tables.ts";

const KEYS = {
  name: "sqlite_walraft_local_keys",
  definition: "(key TEXT PRIMARY KEY, request TEXT NOT NULL, response TEXT NOT NULL) WITHOUT ROWID",
};

/**
 * Runs a write unless its idempotency key is already used, and otherwise returns the first response. The key is stored
 * in the write's transaction, which must be open.
 * @param request the same text for a retry, and a different one for any other request
 */
export async function runOnce(
  sqlite: LocalSqlite,
  key: string | undefined,
  request: string,
  write: () => Promise<object>,
): Promise<object> {
  if (key === undefined) return await write();
  const tables = new LocalTables(sqlite, 0);
  const [stored] = tables.all(`SELECT request, response FROM ${KEYS.name} WHERE key = ?`, key);
  if (stored?.request === request) return { ...JSON.parse(String(stored.response)), replayed: true };
  if (stored !== undefined) {
    throw new NodeError(
      "idempotency_mismatch",
      `Cannot use the idempotency key ${key} again: it belongs to a different request`,
    );
  }
  const response = await write();
  tables.open(KEYS);
  tables.run(`INSERT INTO ${KEYS.name} VALUES (?, ?, ?)`, key, request, JSON.stringify(response));
  return response;
}
