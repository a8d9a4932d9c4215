import { deepEqual, equal, throws } from "node:assert/strict";
import * as fc from "fast-check";
import { readResult } from "./result_chunks.ts";

function* cut(text: string, size: number): Generator<Uint8Array> {
  const bytes = new TextEncoder().encode(text);
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

const rowsOf = (text: string, size: number) => [...readResult(cut(text, size)).rows].flat();

const RESPONSE = '{"columns":["a"],"types":[null],"rows":[[3],[3.0],[-0.0],[1e+300],["3.0]"],[null],' +
  '[{"int64":"9007199254740993"}],[{"base64":"AP8="}],[{"real":"Infinity"}]],"index":7}';

Deno.test("readResult() preserves each value's type, wherever the chunks end", () => {
  const values = [3n, 3, -0, 1e300, "3.0]", null, 9007199254740993n, new Uint8Array([0, 255]), Infinity];
  for (let size = 1; size <= RESPONSE.length; size++) {
    deepEqual(rowsOf(RESPONSE, size), values.map((value) => [value]));
  }
});

Deno.test("readResult() ignores JSON syntax inside names and values", async () => {
  const unit = fc.constantFrom('"', "\\", "[", "]", "{", "}", ",", '"rows":[', "é", "😀", "\ufeff", "\0");
  const row = fc.array(fc.string({ unit }), { minLength: 1, maxLength: 3 });
  const property = fc.property(row, fc.array(row), fc.integer({ min: 1, max: 60 }), (columns, rows, size) => {
    const result = readResult(cut(JSON.stringify({ columns, types: columns, rows, index: 1 }), size));
    deepEqual({ columns: result.columns, rows: [...result.rows].flat() }, { columns, rows });
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

Deno.test("readResult() rejects every truncated response, and responses from other programs", () => {
  const truncated = Array.from(RESPONSE, (_, length) => RESPONSE.slice(0, length));
  for (const text of [...truncated, "<html>[]</html>", "{}", '{"rows":[]}', `${RESPONSE}x`]) {
    throws(() => rowsOf(text, 7), /not a complete query result/, text);
  }
});

Deno.test("readResult() reads no further than the rows that it returns", () => {
  let count = 0;
  function* endless(): Generator<Uint8Array> {
    yield* cut('{"columns":["a"],"rows":[', 100);
    for (;;) yield* cut(`[${++count}],`, 100);
  }
  const [first, second] = readResult(endless()).rows;
  deepEqual([first, second], [[[1n]], [[2n]]]);
  equal(count, 2);
});
