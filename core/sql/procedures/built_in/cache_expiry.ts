/**
 * Removes expired cache entries. No index has their times, so the row with the empty key limits the searches:
 *
 * - `expires_ms` is the earliest time at which an entry expires, or NULL if that is unknown.
 * - `used_ms` is the negated time before which no search begins.
 */
import type { SystemTables } from "./built_in.ts";
import { CACHE_TABLE } from "./cache_table.ts";

const { name: TABLE } = CACHE_TABLE;
/** A partial search examines this many entries, least recently used first. That takes about 50 ms. */
const SEARCHED_MAX = 20_000;
/** The pause after a search is a millisecond for this many entries, so searches take a few percent of the time. */
const ENTRIES_PER_PAUSE_MS = 10;
const ALL = `SELECT key, size, expires_ms FROM ${TABLE} WHERE key > ''`;
const OLDEST =
  `SELECT key, size, expires_ms FROM ${TABLE} WHERE used_ms > 0 ORDER BY used_ms, key LIMIT ${SEARCHED_MAX}`;

/** Returns false during the pause after a search. */
export function hasExpired(tables: SystemTables): boolean {
  const [total] = tables.all(`SELECT used_ms, expires_ms FROM ${TABLE} WHERE key = ''`);
  return total !== undefined && Math.max(Number(total.expires_ms), -Number(total.used_ms)) <= tables.nowMs;
}

export function noteExpiry(tables: SystemTables, expiresMs: number): void {
  tables.run(`UPDATE ${TABLE} SET expires_ms = ?1 WHERE key = '' AND expires_ms > ?1`, expiresMs);
}

/**
 * @param isWhole whether to examine every entry, because the database is out of space
 * @returns the time at which the pause after this search ends
 */
export function removeExpired(tables: SystemTables, isWhole = false): number {
  const { nowMs } = tables;
  const searched = isWhole ? ALL : OLDEST;
  const [found] = tables.all(
    `SELECT count(*) AS count, sum(size) FILTER (WHERE expires_ms <= ?1) AS size,
      min(expires_ms) FILTER (WHERE expires_ms > ?1) AS next_ms FROM (${searched})`,
    nowMs,
  );
  const [count, size] = [Number(found!.count), Number(found!.size)];
  if (size > 0) {
    tables.run(
      `DELETE FROM ${TABLE} WHERE key IN (SELECT key FROM (${searched}) WHERE expires_ms <= ?)`,
      nowMs,
    );
  }
  const pauseEndMs = nowMs + Math.floor(count / ENTRIES_PER_PAUSE_MS);
  const nextMs = isWhole || count < SEARCHED_MAX
    ? found!.next_ms ?? Number.MAX_SAFE_INTEGER
    : size > 0
    ? nowMs
    : pauseEndMs;
  tables.run(
    `UPDATE ${TABLE} SET size = size - ?, expires_ms = ?, used_ms = ? WHERE key = ''`,
    size,
    nextMs,
    -pauseEndMs,
  );
  return pauseEndMs;
}
