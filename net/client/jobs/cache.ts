import type { Runtime } from "../calls/runtime.ts";
import type { Database } from "../database.ts";
import { callBuiltIn } from "./built_in_call.ts";
import { toCacheInput } from "./call_inputs.ts";

/** Values that programs share for a while. All databases of the cluster have one each. */
export interface Cache {
  /** The value, or undefined when it is not there or no longer valid. Any node answers; what this client has set, it sees. */
  get<Value = unknown>(key: string): Promise<Value | undefined>;
  set(key: string, value: unknown, options?: { readonly ttlMs?: number }): Promise<void>;
  /** @param keys a key, the beginning of keys as in `user:*`, or `*` @returns how many there were */
  delete(keys: string): Promise<number>;
}

/** What was used is written down so seldom, with one call for all keys, because a write costs more than hundreds of reads. */
const REPORTED_EVERY_MS = 60_000;
const KEYS_MAX = 1_000;

/** `db.cache` */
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
    // A client that may only read has no say in what stays.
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
