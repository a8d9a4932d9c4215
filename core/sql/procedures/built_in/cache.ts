import { NodeError } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { BuiltInModule, SystemTables } from "./built_in.ts";
import { hasExpired, noteExpiry, removeExpired } from "./cache_expiry.ts";
import { CACHE_TABLE } from "./cache_table.ts";
import { type Fields, fieldsOf, numberOf, wrong } from "./job_input.ts";

const { name: TABLE } = CACHE_TABLE;
const UNUSED_TOTAL = "key = '' AND size = 0 AND value IS NULL";

/** The bytes that an entry occupies in the table and its index, excluding the key and value. */
const ENTRY_SIZE = 64;
/** If an entry was used within this many milliseconds, `touch` skips it to avoid a write. */
const USED_MS = 60_000;
const REMOVAL_BATCH_SIZE = 100;
const TTL_MS_MAX = 100 * 365 * 24 * 3_600_000;
/** Appended to a prefix to form the upper bound of a key range. */
const LAST_CHARACTER = "\u{10FFFF}";

export const CACHE: BuiltInModule = {
  get: {
    summary: "Returns a value, or null if it is missing or expired",
    reads: true,
    run(tables, input) {
      const fields = fieldsOf(input, ["key"]);
      if (typeof fields.key === "string" && !isKey(fields.key)) return null;
      const key = parseKey(fields);
      const [entry] = tables.all(`SELECT value, expires_ms FROM ${TABLE} WHERE key = ?`, key);
      // Read the time only for a value that expires, because a live query cannot depend on the time.
      if (entry === undefined || (entry.expires_ms !== null && Number(entry.expires_ms) <= tables.nowMs)) {
        return null;
      }
      return JSON.parse(entry.value as string);
    },
  },
  set: {
    summary: "Stores a value",
    run(tables, input) {
      const fields = fieldsOf(input, ["key", "value", "ttl_ms"]);
      const key = parseKey(fields);
      const value = JSON.stringify(fields.value ?? null);
      const size = key.length + value.length + ENTRY_SIZE;
      checkLength(key, value);
      const hasEnd = (fields.ttl_ms ?? null) !== null;
      const expiresMs = hasEnd ? tables.nowMs + numberOf(fields, "ttl_ms", undefined, 1, TTL_MS_MAX) : null;
      tables.open(CACHE_TABLE);
      if (hasExpired(tables)) removeExpired(tables);
      const [before] = tables.all(`SELECT size FROM ${TABLE} WHERE key = ?`, key);
      tables.run(
        `INSERT INTO ${TABLE}(key, size, used_ms, expires_ms, value) VALUES (?, ?, ?, ?, ?) ON CONFLICT (key) DO UPDATE
          SET size = excluded.size, used_ms = excluded.used_ms, expires_ms = excluded.expires_ms, value = excluded.value`,
        key,
        size,
        tables.nowMs,
        expiresMs,
        value,
      );
      grow(tables, size - Number(before?.size ?? 0));
      if (expiresMs !== null) noteExpiry(tables, expiresMs);
      return null;
    },
  },
  delete: {
    summary: "Removes a key, the keys with a prefix such as `user:*`, or all keys (`*`)",
    drains: () => true,
    run(tables, input) {
      const { keys } = fieldsOf(input, ["keys"]);
      if (typeof keys !== "string" || keys.slice(0, -1).includes("*")) {
        throw wrong(
          "keys",
          `is ${JSON.stringify(keys)}, but must be a key, a prefix such as user:*, or *`,
        );
      }
      const isPattern = keys.endsWith("*");
      const from = isPattern ? keys.slice(0, -1) : keys;
      const fits = `key >= ? AND key <= ? AND key != ''`;
      const range = [from, isPattern ? from + LAST_CHARACTER : from];
      const [sum] = tables.all(
        `SELECT count(*) AS count, sum(size) AS size FROM ${TABLE} WHERE ${fits}`,
        ...range,
      );
      const count = Number(sum?.count ?? 0);
      // The row for the total size remains after the last entry has expired.
      if (count === 0 && tables.all(`SELECT 1 FROM ${TABLE} WHERE ${UNUSED_TOTAL}`).length === 0) {
        return { count };
      }
      tables.run(`DELETE FROM ${TABLE} WHERE ${fits}`, ...range);
      grow(tables, -Number(sum!.size));
      // Drop the table if no entries remain.
      tables.run(`DELETE FROM ${TABLE} WHERE ${UNUSED_TOTAL}`);
      tables.close(CACHE_TABLE);
      return { count };
    },
  },
  touch: {
    summary: "Marks keys as recently used, which `cache.get` does not do",
    run(tables, input) {
      const { keys } = fieldsOf(input, ["keys"]);
      if (!Array.isArray(keys) || keys.length > LIMITS.jobsPerCallMax) {
        throw wrong("keys", `must be a list of up to ${LIMITS.jobsPerCallMax} keys`);
      }
      const [nowMs, touch] = [tables.nowMs, `UPDATE ${TABLE} SET used_ms = ? WHERE key = ? AND used_ms < ?`];
      const old = keys.filter((key) => typeof key === "string" && key !== "" && isOld(tables, key));
      for (const key of old) tables.run(touch, nowMs, key, nowMs);
      return { count: old.length };
    },
  },
  limit: {
    summary: "Sets the size of the database's cache",
    run(tables, input) {
      const bytes = numberOf(fieldsOf(input, ["bytes"]), "bytes", undefined, 1);
      tables.open(CACHE_TABLE);
      grow(tables, 0);
      removeExpired(tables);
      tables.run(`UPDATE ${TABLE} SET value = ? WHERE key = ''`, String(bytes));
      grow(tables, 0);
      return null;
    },
  },
};

function isOld(tables: SystemTables, key: string): boolean {
  const old = `SELECT 1 FROM ${TABLE} WHERE key = ? AND used_ms < ?`;
  return tables.all(old, key, tables.nowMs - USED_MS).length > 0;
}

/** Adds `by` to the total size, then evicts the least recently used entries until the cache fits its limit. */
function grow(tables: SystemTables, by: number): void {
  const [sum] = tables.all(`SELECT size, value FROM ${TABLE} WHERE key = ''`);
  const sizeMax = Number(sum?.value ?? LIMITS.cacheSizeMax);
  const before = Number(sum?.size ?? 0);
  let size = before + by;
  while (size > sizeMax) {
    const oldest = tables.all(
      `SELECT key, size FROM ${TABLE} WHERE used_ms > 0 ORDER BY used_ms, key LIMIT ?`,
      REMOVAL_BATCH_SIZE,
    );
    if (oldest.length === 0) break;
    for (const entry of oldest) {
      if (size <= sizeMax) break;
      tables.run(`DELETE FROM ${TABLE} WHERE key = ?`, entry.key!);
      size -= Number(entry.size);
    }
  }
  if (sum === undefined) {
    tables.run(`INSERT INTO ${TABLE}(key, size, used_ms) VALUES ('', ?, 0)`, size);
  } else if (size !== before) {
    tables.run(`UPDATE ${TABLE} SET size = ? WHERE key = ''`, size);
  }
}

function isKey(key: string): boolean {
  return key !== "" && key.length <= LIMITS.cacheKeyLengthMax && !key.includes("*");
}

function parseKey({ key }: Fields): string {
  if (typeof key === "string" && isKey(key)) return key;
  throw wrong("key", `must be a string of 1 to ${LIMITS.cacheKeyLengthMax} characters without *`);
}

function checkLength(key: string, value: string): void {
  if (value.length <= LIMITS.cacheValueLengthMax) return;
  const limit = { name: "cache_value_length", value: LIMITS.cacheValueLengthMax };
  const message =
    `Cannot cache ${key}: its value has ${value.length} characters as JSON; the limit is ${limit.value}`;
  throw new NodeError("bad_request", message, { limit });
}
