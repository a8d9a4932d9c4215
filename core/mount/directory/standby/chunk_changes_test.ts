import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ChunkHistory } from "./chunk_changes.ts";

Deno.test("ChunkHistory combines an unbroken chain of a file's changes", () => {
  const history = new ChunkHistory([
    { version: 9, key: "1:7:40:5-6,40-41" },
    { version: 8, key: "2:3::0-1" },
    { version: 7, key: "1:4:45:1-3,4-5" },
  ]);
  deepStrictEqual(history.between(1, 4, 9), { cut: 40, runs: [[1, 3], [4, 6], [40, 41]] });
  deepStrictEqual(history.between(2, 3, 8), { cut: undefined, runs: [[0, 1]] });
  strictEqual(history.between(1, 3, 9), undefined);
});

Deno.test("ChunkHistory ignores a key that is malformed, or that would form a cycle", () => {
  for (const key of ["1:4", "1:4::1", "1:4::1-2-3", "1:4:-1:", "1:9::", "1:10::"]) {
    strictEqual(new ChunkHistory([{ version: 9, key }]).between(1, 4, 9), undefined, key);
  }
});
