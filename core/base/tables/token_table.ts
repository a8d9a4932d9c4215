/** The table of tokens and MySQL accounts in the settings database. See also `revoked_tokens.ts`. */

export const CREATE_TOKENS = `CREATE TABLE IF NOT EXISTS tokens (
  id TEXT PRIMARY KEY,
  digest TEXT NOT NULL,
  role TEXT NOT NULL,
  grants TEXT NOT NULL,
  note TEXT NOT NULL,
  created_ms INTEGER NOT NULL,
  expires_ms INTEGER
) STRICT, WITHOUT ROWID`;

export const TOKEN_COLUMNS = "id, digest, role, grants, note, created_ms, expires_ms";

export type TokenRow<Role = string> = readonly [
  id: string,
  digest: string,
  role: Role,
  grants: string,
  note: string,
  createdMs: number,
  expiresMs: number | null,
];
