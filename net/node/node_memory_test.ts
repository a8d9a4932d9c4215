import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { memorySharesOf, poolSizes, sessionBytesOf } from "./node_memory.ts";

const MIB = 1024 * 1024;
/** The smallest budget has 56 MiB for open databases, in three processes. */
const SMALL_CACHE = Math.floor(56 * MIB / 3 / 16);
const DEFAULTS = { memory: undefined, readers: undefined, processes: 0, cacheBytes: 8 * MIB };

Deno.test("poolSizes() lets a container's limit lower only the defaults, and sets no budget", () => {
  const { readerCount, cacheBytes } = poolSizes(DEFAULTS, 64 * MIB);
  deepStrictEqual([readerCount, cacheBytes], [2, SMALL_CACHE]);
  const chosen = { ...DEFAULTS, readers: 9, cacheBytes: 32 * MIB };
  deepStrictEqual(poolSizes(chosen, 64 * MIB), { readerCount: 9, cacheBytes: 32 * MIB });
  deepStrictEqual(poolSizes(DEFAULTS, 2 ** 40), poolSizes(DEFAULTS, undefined));
  strictEqual(memorySharesOf(DEFAULTS), undefined);
});

Deno.test("poolSizes() lets --memory cap --readers and --cache-bytes", () => {
  const options = { memory: 448 * MIB, readers: 9, processes: 0, cacheBytes: 32 * MIB };
  deepStrictEqual(poolSizes(options, 2 ** 40), { readerCount: 1, cacheBytes: SMALL_CACHE });
});

Deno.test("sessionBytesOf() follows --memory or a container's limit, and otherwise holds several page caches", () => {
  const bytesOf = (options: Parameters<typeof poolSizes>[0], containerBytes?: number): number =>
    sessionBytesOf(options, poolSizes(options, containerBytes), containerBytes);
  strictEqual(bytesOf({ ...DEFAULTS, memory: 448 * MIB }), Math.floor(56 * MIB / 3));
  strictEqual(bytesOf(DEFAULTS, 64 * MIB), Math.floor(56 * MIB / 3));
  strictEqual(bytesOf(DEFAULTS), 512 * MIB);
  strictEqual(bytesOf({ ...DEFAULTS, cacheBytes: 1024 * MIB }), 16 * 1024 * MIB);
});
