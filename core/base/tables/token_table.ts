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

/**
 * Names the parts in which the copies of a MySQL account differ, such as `password` or `privileges on shop`.
 * @param isRelevant selects the grants to compare, by their database name or pattern
 */
export function accountDifferences(
  copies: readonly TokenRow[],
  isRelevant: (database: string) => boolean = () => true,
): string[] {
  const described = copies.map(([, digest, role, grants]) => {
    const parts = new Map([["password", digest], ["role", role]]);
    for (const { database, right } of JSON.parse(grants)) {
      if (isRelevant(database)) parts.set(`privileges on ${database}`, right);
    }
    return parts;
  });
  const names = new Set(described.flatMap((parts) => [...parts.keys()]));
  return [...names].filter((name) => described.some((parts) => parts.get(name) !== described[0]!.get(name)));
}
