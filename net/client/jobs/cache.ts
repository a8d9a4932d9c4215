import type { Runtime } from "../calls/runtime.ts";
import type { Database } from "../database.ts";
import { callBuiltIn } from "./built_in_call.ts";
import { toCacheInput } from "./call_inputs.ts";

/** A key-value cache that all clients of a database share. Each database has a separate cache. */
export interface Cache {
  /**
   * Returns the value, or undefined if it is missing or expired. Any node may serve the read, but a client
   * always sees its own writes.
   */
  get<Value = unknown>(key: string): Promise<Value | undefined>;
  set(key: string, value: unknown, options?: { readonly ttlMs?: number }): Promise<void>;
  /**
   * Deletes entries and returns how many were deleted.
   *
   * @param keys a key, a prefix pattern such as `user:*`, or `*`
   */
  delete(keys: string): Promise<number>;
}

/**
 * How often the client reports which keys it has read. The cache uses these reports to choose entries to
 * evict. The keys are sent in batches, because each report is a write, which costs more than hundreds of
 * reads.
 */
const REPORTED_EVERY_MS = 60_000;
const KEYS_MAX = 1_000;

/** Implements `db.cache`. */
export function cacheOf(db: Pick<Database, "execute" | "query">, runtime: Runtime): Cache {
  const write = <Result>(procedure: string, input: object): Promise<Result> =>
    callBuiltIn<Result>((sql, values) => db.execute(sql, values), procedure, input);
  let used = new Set<string>();
  let reportedMs = runtime.nowMs();
  const use = (key: string): void => {
    if (used.size < KEYS_MAX) used.add(key);
    if (runtime.nowMs() - reportedMs < REPORTED_EVERY_MS) return;
    reportedMs = runtime.nowMs();
    const keys = [...used];
    used = new Set();
    // Ignore failures. A read-only client cannot make this call, so its reads do not affect which entries are
    // evicted.
    write("cache.touch", { keys }).catch(() => {});
  };
  return {
    async get<Value>(key: string) {
      const read = (sql: string, values: [string]) => db.query(sql, values, { level: "index" });
      const value = await callBuiltIn<Value | null>(read, "cache.get", { key });
      if (value === null) return undefined;
      use(key);
      return value;
    },
    set: async (key, value, options = {}) => await write("cache.set", toCacheInput(key, value, options)),
    delete: async (keys) => (await write<{ count: number }>("cache.delete", { keys })).count,
  };
}
