import assert from "node:assert/strict";
import * as fc from "fast-check";
import stringWidth from "string-width";
import type { SqlValue } from "../../client/mod.ts";
import { formatRows, type ResultStyle } from "../shell/result_format.ts";
import { visible } from "../../common/visible_text.ts";
import { alignTable } from "./table_format.ts";

const NAMES = ["id", "name", "data"];
const ROWS: SqlValue[][] = [
  [1n, "a", null],
  [10_000_000_000_000_000n, "日本", new Uint8Array([0, 255])],
  [null, 'x,"y"\n', 1.5],
];

function format(mode: ResultStyle["mode"], options: Partial<ResultStyle> = {}, rows = ROWS): string {
  return formatRows(NAMES, rows, { mode, headers: true, columns: undefined, ...options });
}

Deno.test("formatRows() in table mode right-aligns numbers and shows NULL, blobs and control characters", () => {
  const expected = [
    "               id  name    data",
    "-----------------  ------  -------",
    "                1  a       NULL",
    "10000000000000000  日本    x'00ff'",
    '             NULL  x,"y"␊  1.5',
    "",
  ];
  assert.equal(format("table"), expected.join("\n"));
});

Deno.test("formatRows() in table mode truncates cells to fit the terminal", () => {
  const rows: SqlValue[][] = [[1n, "word ".repeat(100), "y".repeat(30)]];
  for (const columns of [20, 40, 80, 120]) {
    const lines = format("table", { columns }, rows).split("\n");
    for (const line of lines) {
      assert.ok(stringWidth(line) <= Math.max(columns, 22), `${columns}: ${stringWidth(line)}`);
    }
    assert.match(lines[2] ?? "", /…/);
  }
  assert.match(format("table", { columns: 80 }, rows), /y{30}/, "narrow columns keep their width");
  assert.ok(
    format("table", {}, [[1, "x".repeat(10_000), new Uint8Array(10_000)]]).split("\n").every((line) =>
      line.length < 450
    ),
  );
});

Deno.test("formatRows() supports list, CSV, line and JSON modes", () => {
  assert.equal(
    format("list"),
    "id|name|data\n1|a|\n10000000000000000|日本|x'00ff'\n|x,\"y\"\n|1.5\n",
  );
  assert.equal(
    format("csv", { headers: false }),
    '1,a,\n10000000000000000,日本,x\'00ff\'\n,"x,""y""\n",1.5\n',
  );
  assert.equal(format("line", {}, [[1n, "a\tb", null]]), "  id = 1\nname = a␉b\ndata = NULL\n");
  assert.deepEqual(JSON.parse(format("json")), [
    { id: 1, name: "a", data: null },
    { id: { int64: "10000000000000000" }, name: "日本", data: { base64: "AP8=" } },
    { id: null, name: 'x,"y"\n', data: 1.5 },
  ]);
  assert.equal(format("json", {}, []), "[]\n");
});

Deno.test("formatRows() formats a REAL like SQLite without losing precision", () => {
  const reals: [number, string][] = [
    [3, "3.0"],
    [-3, "-3.0"],
    [0.1 + 0.2, "0.30000000000000004"],
    [999_999_999_999_999, "999999999999999.0"],
    [1e15, "1.0e+15"],
    [1.5e300, "1.5e+300"],
    [0.000_1, "0.0001"],
    [0.000_01, "1.0e-05"],
    [-1.25e-7, "-1.25e-07"],
    [Infinity, "Inf"],
    [-Infinity, "-Inf"],
  ];
  for (const [value, text] of reals) {
    for (const mode of ["list", "csv"] as const) {
      assert.equal(format(mode, { headers: false }, [[value]]), `${text}\n`);
    }
    const [row] = JSON.parse(format("json", {}, [[value]]));
    assert.deepEqual(row.id, Number.isFinite(value) ? value : { real: String(value) });
  }
  assert.equal(format("json", {}, [[3, 3n]]), '[{"id":3.0,"name":3}]\n');
});

Deno.test("formatRows() in spreadsheet mode escapes text that looks like a formula", () => {
  const rows: SqlValue[][] = [["=1+1", "+1", "-1"], ["@a", "\t=1", "a=1"], [-1n, -1.5, '=HYPERLINK("x")']];
  const expected = ["id,name,data", "'=1+1,'+1,'-1", "'@a,'\t'=1,a=1", '-1,-1.5,"\'=HYPERLINK(""x"")"', ""];
  assert.equal(format("spreadsheet", {}, rows), expected.join("\n"));
  assert.match(format("csv", {}, rows), /^=1\+1,\+1,-1$/m);
});

Deno.test("visible() replaces every control character", async () => {
  await fc.assert(fc.property(fc.string({ unit: "binary", maxLength: 20 }), (text) => {
    assert.doesNotMatch(visible(text), /\p{Cc}/u);
  }));
  assert.equal(visible("\u001b[31m"), "␛[31m");
});

Deno.test("alignTable() handles more rows than the JavaScript argument limit", () => {
  const rows = Array.from({ length: 200_000 }, () => ["1"]);
  assert.equal(alignTable(undefined, rows, [true], undefined).length, 400_000);
});

Deno.test("alignTable() pads symbols, flags and rare ideographs to their terminal width", () => {
  const cells = ["©", "™", "❤", "e\u0301", "🇩🇪", "𠮷", "👩‍💻"];
  const lines = alignTable(undefined, cells.map((cell) => [cell, "|"]), [], undefined).trimEnd().split("\n");
  assert.deepEqual(lines.map((line) => line.split(" ").length - 1), [3, 3, 3, 3, 2, 2, 2]);
});
