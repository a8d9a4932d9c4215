import type { SystemTable } from "./built_in.ts";

/**
 * The per-database cache. The row with the empty key has the total size of all entries in `size`, and the size limit in
 * `value`. For its other columns, see `cache_expiry.ts`.
 */
export const CACHE_TABLE: SystemTable = {
  name: "sqlite_walraft_cache",
  definition: `(key TEXT PRIMARY KEY, size INTEGER NOT NULL, used_ms INTEGER NOT NULL, expires_ms INTEGER,
    value TEXT, UNIQUE (used_ms, key)) WITHOUT ROWID`,
};
