/**
 * Removes expired cache entries. No index has their times, so the row with the empty key limits the searches:
 *
 * - `expires_ms` is the earliest time at which an entry expires, or NULL if that is unknown.
 * - `used_ms` is the negated time before which `cache.set` does not search again.
 *
 * Release 0.7.0 ignores both. Entries that it stores are found by the next search.
 */
import type { SystemTables } from "./built_in.ts";
import { CACHE_TABLE } from "./cache_table.ts";

const { name: TABLE } = CACHE_TABLE;
/** A search examines this many entries, least recently used first. That takes about 50 ms. */
const SEARCHED_MAX = 20_000;
/** The pause after a search is a millisecond for this many entries, so searches take a few percent of the time. */
const ENTRIES_PER_PAUSE_MS = 10;
const SEARCHED =
  `SELECT key, size, expires_ms FROM ${TABLE} WHERE used_ms > 0 ORDER BY used_ms, key LIMIT ${SEARCHED_MAX}`;

/** @param mayPause whether to return false during the pause after a search */
export function hasExpired(tables: SystemTables, mayPause = false): boolean {
  const [total] = tables.all(`SELECT used_ms, expires_ms FROM ${TABLE} WHERE key = ''`);
  return total !== undefined &&
    Math.max(Number(total.expires_ms), mayPause ? -Number(total.used_ms) : 0) <= tables.nowMs;
}

export function noteExpiry(tables: SystemTables, expiresMs: number): void {
  tables.run(`UPDATE ${TABLE} SET expires_ms = ?1 WHERE key = '' AND expires_ms > ?1`, expiresMs);
}

export function removeExpired(tables: SystemTables): void {
  const { nowMs } = tables;
  const [found] = tables.all(
    `SELECT count(*) AS count, sum(size) FILTER (WHERE expires_ms <= ?1) AS size,
      min(expires_ms) FILTER (WHERE expires_ms > ?1) AS next_ms FROM (${SEARCHED})`,
    nowMs,
  );
  const [count, size] = [Number(found!.count), Number(found!.size)];
  if (size > 0) {
    tables.run(
      `DELETE FROM ${TABLE} WHERE key IN (SELECT key FROM (${SEARCHED}) WHERE expires_ms <= ?)`,
      nowMs,
    );
  }
  const pauseEndMs = nowMs + Math.floor(count / ENTRIES_PER_PAUSE_MS);
  const nextMs = count < SEARCHED_MAX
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
}
