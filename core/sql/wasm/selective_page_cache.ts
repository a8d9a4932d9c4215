import { assert } from "../../base/assert.ts";
import { ResultCode } from "../engine.ts";
import type { SqliteWasmMemory } from "./sqlite_wasm_memory.ts";
import type { SqliteWasmExports } from "./sqlite_wasm_module.ts";

const CONFIG_SET_PAGE_CACHE = 18;
const CONFIG_GET_PAGE_CACHE = 19;
/** Word offsets in `sqlite3_pcache_methods2` (https://sqlite.org/c3ref/pcache_methods2.html). */
const Method = { resize: 5, fetch: 7, unpin: 8, truncate: 10 } as const;
const METHODS_BYTES = 13 * 4;
const DO_NOT_CREATE = 0;
const DISCARD = 1;
/** The build gives every temporary b-tree a cache of 16 MiB, which no PRAGMA changes. */
const DEFAULT_CACHE = { pageCount: 2_026, pageSize: 8_192 } as const;
/** A statement with several DISTINCT, IN or window clauses fills one such cache for each. */
const DEFAULT_CACHE_HEAP_SHARE = 1 / 8;

export interface PageCacheMethods {
  /** Removes the `outdated` pages from a cache, or by default, all pages from `first` on. */
  truncateCache(cache: number, first: number, outdated: readonly number[] | undefined): void;
  resizeCache(cache: number, pageCount: number): void;
}

/**
 * Replaces `xTruncate` in SQLite's built-in page cache. SQLite calls that method to empty a connection's cache
 * when the file's change counter has moved, and the replacement can remove only the pages that changed. SQLite
 * still increments `data_version`, so FTS5 reloads its index structure.
 *
 * Also replaces `xCachesize`, so that temporary b-trees spill before they exhaust a small heap.
 *
 * Must be called before `sqlite3_initialize`.
 *
 * @param addressOf returns the C function pointer of a callback that calls the returned method
 */
export function installSelectivePageCache(
  c: SqliteWasmExports,
  memory: SqliteWasmMemory,
  addressOf: (name: keyof PageCacheMethods) => number,
  heapBytesMax: number,
): PageCacheMethods {
  const methods = c.malloc(METHODS_BYTES);
  let code = c.sqlite3__wasm_config_i(CONFIG_GET_PAGE_CACHE, methods);
  assert(code === ResultCode.ok, () => `Cannot read the page cache methods: SQLite returned ${code}`);
  const builtIn = (word: number): (...values: number[]) => number =>
    c.__indirect_function_table.get(memory.words[(methods >> 2) + word]!) as () => number;
  const [resize, fetchPage, unpin, truncate] = [
    builtIn(Method.resize),
    builtIn(Method.fetch),
    builtIn(Method.unpin),
    builtIn(Method.truncate),
  ];
  memory.words[(methods >> 2) + Method.truncate] = addressOf("truncateCache");
  memory.words[(methods >> 2) + Method.resize] = addressOf("resizeCache");
  code = c.sqlite3__wasm_config_i(CONFIG_SET_PAGE_CACHE, methods);
  assert(code === ResultCode.ok, () => `Cannot set the page cache methods: SQLite returned ${code}`);
  const pageCountMax = Math.ceil(heapBytesMax * DEFAULT_CACHE_HEAP_SHARE / DEFAULT_CACHE.pageSize);
  return {
    resizeCache(cache, pageCount): void {
      resize(cache, pageCount === DEFAULT_CACHE.pageCount ? Math.min(pageCount, pageCountMax) : pageCount);
    },
    truncateCache(cache, first, outdated): void {
      // SQLite truncates from page 1 only when no page is in use, so any page can be discarded.
      if (outdated === undefined || first !== 1) return void truncate(cache, first);
      for (const pageNumber of outdated) {
        const page = fetchPage(cache, pageNumber, DO_NOT_CREATE);
        if (page !== 0) unpin(cache, page, DISCARD);
      }
    },
  };
}
