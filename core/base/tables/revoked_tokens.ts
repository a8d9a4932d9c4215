/**
 * The table of revoked tokens in the settings database, which keeps a restore from reviving them. A row includes
 * the token's creation time, because a MySQL account can be recreated under the same ID.
 */
import { SETTINGS_DATABASE } from "../settings.ts";

/** The table name includes the format version. */
export const REVOKED_TABLE = "revoked_tokens_1";
export const CREATE_REVOKED = `CREATE TABLE IF NOT EXISTS ${REVOKED_TABLE} (id TEXT, created_ms INTEGER,
  PRIMARY KEY (id, created_ms)) STRICT, WITHOUT ROWID`;
/** A condition on a row of `tokens`. */
export const IS_REVOKED = `(id, created_ms) IN (SELECT id, created_ms FROM ${REVOKED_TABLE})`;

/** Selects each token's ID, and a string that changes with its secret or permissions. */
export const SELECT_ACCESS = "SELECT id, id || digest || role || grants AS access FROM tokens";

export function revokeToken(id: string): { sql: string; parameters: string[] }[] {
  return [
    { sql: CREATE_REVOKED, parameters: [] },
    {
      sql: `INSERT OR IGNORE INTO ${REVOKED_TABLE} SELECT id, created_ms FROM tokens WHERE id = ?`,
      parameters: [id],
    },
    { sql: "DELETE FROM tokens WHERE id = ?", parameters: [id] },
  ];
}

export function isRevocation(
  { database, statements }: { database: string; statements: readonly { sql: string }[] },
): boolean {
  return database === SETTINGS_DATABASE && statements[0]?.sql === CREATE_REVOKED;
}

/** The rows of `SELECT_ACCESS`. */
export type TokenAccess = readonly { readonly id: string; readonly access: string }[];

/** A longer list of IDs would be unreadable in one line. */
const NAMED_MAX = 10;

/** Returns a warning if a restore added or changed tokens. */
export function restoredTokensWarning(before: TokenAccess, after: TokenAccess): string | undefined {
  const known = new Set(before.map(({ access }) => access));
  const ids = after.filter(({ access }) => !known.has(access)).map(({ id }) => id);
  if (ids.length === 0) return undefined;
  const more = ids.length > NAMED_MAX ? ` and ${ids.length - NAMED_MAX} more` : "";
  return "the restore added or changed tokens that may have been revoked or restricted since they were saved: " +
    `${ids.slice(0, NAMED_MAX).join(", ")}${more}; review them with walraft token list`;
}
