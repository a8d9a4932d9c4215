import { strictEqual } from "node:assert/strict";
import { statfsSync } from "node:fs";
import { blockBytesOf } from "./block_size.ts";

Deno.test("blockBytesOf() corrects a transfer size, and keeps a block size that really is large", () => {
  const { bsize, blocks } = statfsSync("/");
  strictEqual(blockBytesOf("/", { bsize: 256 * bsize, blocks }), bsize);
  strictEqual(blockBytesOf("/", { bsize: 32 * bsize, blocks: Math.floor(blocks / 32) }), 32 * bsize);
  strictEqual(blockBytesOf("/no such directory", { bsize: 2 ** 20, blocks }), 2 ** 20);
});
