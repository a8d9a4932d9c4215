import assert from "node:assert/strict";
import * as fc from "fast-check";
import { memoryFile, utf16 } from "../../tests/support/memory_file.ts";
import type { SqlValue } from "../client/mod.ts";
import { inspectFile } from "./inspect_file.ts";
import { readRows } from "./read_rows.ts";
import { RowEncoder } from "./row_encoder.ts";
import { rowWriter } from "./row_writer.ts";

const SEED = 20_261_224;

/** Strings that can only be text, including every character that CSV must quote. */
const text = fc.oneof(
  fc.string({ unit: "grapheme", maxLength: 12 }),
  fc.constantFrom(
    "0049",
    "1e5",
    "a,b",
    "x;y",
    'say "hi"',
    "two\nlines",
    "cr\r\nlf",
    "\ttab",
    " space ",
    "NULL",
    "-",
  ),
).map((value) => `t${value}`);
const cells = {
  text: fc.option(fc.oneof(text, fc.constant("")), { nil: null }),
  integer: fc.option(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), { nil: null }),
  real: fc.option(fc.double({ noNaN: true, noDefaultInfinity: true }), { nil: null }),
} as const;

const table = fc.array(fc.constantFrom(...Object.keys(cells) as (keyof typeof cells)[]), {
  minLength: 1,
  maxLength: 5,
})
  .chain((types) =>
    fc.record({
      types: fc.constant(types),
      // The test prepends an ID column, because an all-NULL row would be skipped as blank.
      rows: fc.array(fc.tuple(...types.map((type) => cells[type])), { minLength: 1, maxLength: 20 }),
    })
  );

const dialect = fc.record({
  delimiter: fc.constantFrom(",", ";", "\t", "|"),
  lineEnd: fc.constantFrom("\n", "\r\n"),
  encoding: fc.constantFrom("utf-8", "mark", "utf-16le", "utf-16be"),
  chunkBytes: fc.integer({ min: 1, max: 300 }),
});

function encode(content: string, encoding: string): Uint8Array {
  if (encoding.startsWith("utf-16")) return utf16(`\ufeff${content}`, encoding === "utf-16le");
  return new TextEncoder().encode(encoding === "mark" ? `\ufeff${content}` : content);
}

/** Parses a row as SQLite would, reading numbers without a decimal point as INTEGER. */
const parse = (row: string): unknown[] =>
  (JSON.parse as (
    text: string,
    reviver: (key: string, value: unknown, context: { source?: string }) => unknown,
  ) => [])(
    row,
    (_, value, { source = "" }) =>
      typeof value === "number" && /^-?\d+$/.test(source) ? BigInt(source) : value,
  );

Deno.test("a table round-trips through CSV in every dialect and encoding", async () => {
  await fc.assert(
    fc.property(
      table,
      dialect,
      async ({ types, rows }, { delimiter, lineEnd, encoding, chunkBytes }) => {
        const names = ["id", ...types.map((type, i) => `${type} ${i}`)];
        const all = rows.map((row, i) => [BigInt(i + 1), ...row]);
        const writer = rowWriter("csv", names, { delimiter });
        // Change only the line endings between rows, not those inside strings.
        const lines = [writer.begin(), ...all.map((row) => writer.rows([row]))].map((line) =>
          line.slice(0, -1) + lineEnd
        );
        const file = memoryFile(encode(lines.join(""), encoding), "t.csv", chunkBytes);
        const plan = await inspectFile(file, { delimiter, header: true, decimal: "." });
        assert.deepEqual(plan.questions, []);
        const encoder = new RowEncoder(plan.columns, plan);
        const read: unknown[][] = [];
        for await (const chunk of readRows(file, plan.layout)) {
          chunk.cells.forEach((row, i) => read.push(parse(encoder.encode(row, chunk.lines[i] as number))));
        }
        const expected = all.map((row) =>
          plan.columns.map(({ position, type }) => {
            const value = row[position] as SqlValue;
            // An empty string is read as NULL in a column that has no other text.
            if (value === "" && type !== "text") return null;
            return value;
          })
        );
        assert.deepEqual(read, expected);
      },
    ),
    { seed: SEED, numRuns: 300 },
  );
});

Deno.test("a formula is guarded wherever a spreadsheet may start a cell", () => {
  const written = (value: string, delimiter = ",") =>
    rowWriter("csv", ["v"], { guardsFormulas: true, delimiter }).rows([[value]]).trimEnd();
  assert.equal(written("=1;=2;b;+3\t@4"), "'=1;'=2;b;'+3\t'@4");
  assert.equal(written('a;"=1\n-2'), `"a;'""=1\n'-2"`);
  assert.equal(written("a,=1", ";"), "a,'=1");
  assert.equal(written("a-b; c,-1"), '"a-b; c,-1"');
});
