import assert from "node:assert/strict";
import { latin1, memoryFile, utf16 } from "../../tests/support/memory_file.ts";
import { inspectFile } from "./inspect_file.ts";
import { readRows } from "./read_rows.ts";
import { RowEncoder } from "./row_encoder.ts";
import type { FileSource, ReadOptions } from "./tabular_types.ts";

interface Seen {
  /** Each column as `name:type`. */
  readonly columns: string;
  /** The rows as SQLite receives them. */
  readonly rows: unknown[][];
  readonly questions: string[];
  readonly notes: readonly string[];
}

async function see(source: FileSource | string | Uint8Array, options: ReadOptions = {}): Promise<Seen> {
  const file = typeof source === "string" || source instanceof Uint8Array ? memoryFile(source) : source;
  const inspection = await inspectFile(file, options);
  const encoder = new RowEncoder(inspection.columns, inspection);
  const rows: unknown[][] = [];
  if (inspection.questions.length === 0) {
    for await (const { cells, lines } of readRows(file, inspection.layout)) {
      cells.forEach((row, i) => rows.push(JSON.parse(encoder.encode(row, lines[i] as number))));
    }
  }
  return {
    columns: inspection.columns.map(({ name, type }) => `${name}:${type}`).join(" "),
    rows,
    questions: inspection.questions.map(({ option, text }) => `${option}: ${text}`),
    notes: inspection.notes,
  };
}

const PEOPLE = 'id,name,height,born\n1,Zoë,1.75,1990-05-01\n2,"Ann, B.",,\n';
const PEOPLE_ROWS = [[1, "Zoë", 1.75, "1990-05-01"], [2, "Ann, B.", null, null]];
const PEOPLE_COLUMNS = "id:integer name:text height:real born:date";

Deno.test("inspectFile() reads the same table from every common CSV variant", async () => {
  const swap = (text: string, delimiter: string) =>
    text.replaceAll(/"[^"]*"|,/g, (each) => each === "," ? delimiter : each);
  const german = swap(PEOPLE, ";").replace("1.75", "1,75").replace("1990-05-01", "01.05.1990");
  const ways: Record<string, string | Uint8Array> = {
    plain: PEOPLE,
    "byte order mark": "\ufeff" + PEOPLE,
    CRLF: PEOPLE.replaceAll("\n", "\r\n"),
    "old Mac": PEOPLE.replaceAll("\n", "\r"),
    "no last line break": PEOPLE.trimEnd(),
    "UTF-16 with tabs": utf16("\ufeff" + swap(PEOPLE, "\t")),
    "UTF-16, big end first": utf16("\ufeff" + PEOPLE, false),
    "sep=": "sep=;\r\n" + swap(PEOPLE, ";"),
    semicolons: swap(PEOPLE, ";"),
    pipes: swap(PEOPLE, "|"),
    tabs: swap(PEOPLE, "\t"),
    "German Excel": german,
    "title above": `People of 2024,,,\n,,,\n${PEOPLE}`,
    "short title above": `People of 2024\n\n${PEOPLE}`,
    "empty rows": PEOPLE.replaceAll("\n", "\n\n") + ",,,\n",
    "separators at the end": PEOPLE.replaceAll("\n", ",\n"),
    "all in quotes": PEOPLE.replace(
      /^(?!2).*$/gm,
      (line) => line && line.split(",").map((cell) => `"${cell}"`).join(","),
    ),
    "spaces before quotes": PEOPLE.replace(',"Ann', ', "Ann'),
    "joined files": PEOPLE.replace("\n2,", "\nid,name,height,born\n2,"),
  };
  for (const [way, content] of Object.entries(ways)) {
    for (const chunkBytes of [1, 7, 1_000]) {
      const seen = await see(memoryFile(content, "people.csv", chunkBytes));
      assert.deepEqual([seen.questions, seen.columns, seen.rows], [[], PEOPLE_COLUMNS, PEOPLE_ROWS], way);
    }
  }
  const packed = new Response(new Blob([PEOPLE]).stream().pipeThrough(new CompressionStream("gzip")));
  assert.deepEqual((await see(await packed.bytes())).rows, PEOPLE_ROWS);
});

Deno.test("inspectFile() infers types from all rows and keeps doubtful numbers as text", async () => {
  const column = async (values: readonly string[], options?: ReadOptions) => {
    const { columns, rows, questions } = await see(
      `x;y\n${values.map((value) => `${value};a`).join("\n")}\n`,
      options,
    );
    return [columns.split(" ")[0]?.slice(2), ...questions, ...rows.map(([value]) => value)];
  };
  assert.deepEqual(await column(["1", "-20", "0"]), ["integer", 1, -20, 0]);
  assert.deepEqual(await column(["1", "0049"]), ["text", "1", "0049"]);
  assert.deepEqual(await column(["77", "1e5"]), ["text", "77", "1e5"]);
  assert.deepEqual(await column(["1.5", "1e5"]), ["real", 1.5, 1e5]);
  assert.deepEqual(await column(["1", "+4791234567"]), ["text", "1", "+4791234567"]);
  assert.deepEqual(await column(["1", "NA"]), ["text", "1", "NA"]);
  assert.deepEqual(await column(["1", "NA"], { nullText: "NA" }), ["integer", 1, null]);
  assert.deepEqual(await column(["123456789012345678901"]), ["text", "123456789012345678901"]);
  assert.deepEqual(await column(["9007199254740993", "1.5"]), ["text", "9007199254740993", "1.5"]);
  assert.deepEqual(await column(["1.234", "0.5"]), ["real", 1.234, 0.5]);
  assert.deepEqual(await column(["1.234", "12,5"]), ["real", 1234, 12.5]);
  assert.deepEqual(await column(["1.234.567", "1.234"]), ["integer", 1234567, 1234]);
  assert.deepEqual(await column(["1,234,567.50", "12"]), ["real", 1234567.5, 12]);
  assert.deepEqual(await column(["1\u00a0234,5", "12"]), ["real", 1234.5, 12]);
  assert.deepEqual(await column(["1'234.50"]), ["real", 1234.5]);
  assert.deepEqual(await column(["1.5", "1,5"]), ["text", "1.5", "1,5"]);
  assert.deepEqual(await column(["31.12.2024", "2024-01-02"]), ["date", "2024-12-31", "2024-01-02"]);
  // SQLite's date functions do not accept PM, UTC or an offset without a colon.
  assert.deepEqual(
    await column(["2024-12-31 04:05 PM", "2024-12-31T16:05 UTC", "2024-12-31T16:05:00.5+0100"]),
    [
      "date",
      "2024-12-31 16:05",
      "2024-12-31 16:05Z",
      "2024-12-31 16:05:00.5+01:00",
    ],
  );
  assert.deepEqual(await column(["31/12/2024 4:05 PM", "1/2/2024 12:00 AM"]), [
    "date",
    "2024-12-31 16:05",
    "2024-02-01 00:00",
  ]);
  assert.deepEqual(await column(["12/31/2024", "1/2/2024"]), ["date", "2024-12-31", "2024-01-02"]);
  assert.deepEqual(await column(["31-Dec-2024", "Jan 2, 2024"]), ["date", "2024-12-31", "2024-01-02"]);
  assert.deepEqual(await column(["30.02.2024"]), ["text", "30.02.2024"]);
  assert.deepEqual(await column(["01/02/24"]), ["text", "01/02/24"]);
  assert.deepEqual(await column(["01/02/24"], { dates: "dmy" }), ["date", "2024-02-01"]);
  assert.deepEqual(await column(["10.0.0.1", "1.2.3"]), ["text", "10.0.0.1", "1.2.3"]);
});

Deno.test("inspectFile() asks about ambiguous input and gives the line and value", async () => {
  const dates = "day;n\n01/02/2024;5\n03/04/2024;6\n";
  assert.deepEqual((await see(dates)).questions, [
    'dates: line 2 has "01/02/2024", where the day or the month may come first',
  ]);
  assert.deepEqual((await see(dates, { dates: "mdy" })).rows, [["2024-01-02", 5], ["2024-03-04", 6]]);
  const prices = "price;name\n1.234;a\n2.500;b\n";
  assert.deepEqual((await see(prices)).questions, [
    'decimal: line 2 has "1.234", which may be 1234, or a number with a fraction',
  ]);
  assert.deepEqual((await see(prices, { decimal: "," })).rows, [[1234, "a"], [2500, "b"]]);
  assert.deepEqual((await see(prices, { decimal: "." })).rows, [[1.234, "a"], [2.5, "b"]]);
  const mixed = "price;count\n3,99;12\n2,49;1,000\n";
  assert.match((await see(mixed)).questions[0] ?? "", /^decimal: line 3 has "1,000", which may be 1000/);
  assert.deepEqual((await see(mixed, { decimal: "." })).rows, [[3.99, 12], [2.49, 1000]]);
  const uneven = "a,b\n1,2\n3\n4,5,6\n";
  assert.match(
    (await see(uneven)).questions[0] ?? "",
    /^uneven: line 3 has 1 cell where the table has 2 columns, and so do 1/,
  );
  assert.deepEqual((await see(uneven, { uneven: "fit" })).rows, [[1, 2], [3, null], [4, 5]]);
  assert.match(
    (await see("land,2019,2020\nA,1,2\nB,3,4\n")).questions[0] ?? "",
    /^header: row 1 may hold names or values/,
  );
  const ofR = "height,weight\nann,1.5,60\nbo,1.75,70\n";
  assert.match((await see(ofR)).questions[0] ?? "", /^header: row 1 has fewer names than there are columns/);
  assert.equal((await see(ofR, { header: true })).columns, "height:text weight:real column_3:integer");
  const cyrillic = latin1("\xc8\xec\xff;\xce\xef\xe8\xf1\n\xc0\xed\xed\xe0;1\n");
  assert.deepEqual((await see(cyrillic, { encoding: "windows-1251" })).rows, [["Анна", 1]]);
});

Deno.test("inspectFile() warns when a number would lose a significant trailing zero", async () => {
  const whyOf = async (text: string) => (await inspectFile(memoryFile(text))).columns[0]?.why;
  assert.equal(await whyOf("price,a\n1.90,a\n1.10,a\n"), 'all values are numbers, and line 2 has "1.90"');
  assert.match(
    await whyOf("size,a\n1.9,a\n1.10,a\n") ?? "",
    /line 3 has "1\.10", which would lose its zero; as a version or code it needs the type text$/,
  );
});

Deno.test("inspectFile() does not mistake an amount with grouped digits for a version", async () => {
  const of = async (text: string) => (await inspectFile(memoryFile(text))).columns[0]?.why;
  assert.equal(await of("sum;a\n1 234,50;a\n0,5;a\n"), 'all values are numbers, and line 2 has "1 234,50"');
  assert.equal(await of("sum;a\n0,5;a\n-1.234,50;a\n"), 'all values are numbers, and line 2 has "0,5"');
});

Deno.test("inspectFile() never guesses an encoding", async () => {
  const czech = latin1("name;a\nDvo\xf8\xe1k;1\n");
  await assert.rejects(see(czech), /: it is not UTF-8 text \(line 2\); .*--encoding/);
  assert.deepEqual((await see(czech, { encoding: "windows-1250" })).rows[0]?.[0], "Dvořák");
  await assert.rejects(see(utf16(PEOPLE)), /UTF-16 without a byte order mark; .*--encoding/);
  assert.deepEqual(await see(utf16(PEOPLE), { encoding: "utf-16le" }), await see(PEOPLE));
});

Deno.test("inspectFile() detects a header and makes column names unique", async () => {
  assert.deepEqual((await see("1,a\n2,b\n")).columns, "column_1:integer column_2:text");
  assert.deepEqual(
    (await see("a,A,,a\n1,2,3,4\n")).columns,
    "a:integer A_2:integer column_3:integer a_3:integer",
  );
  assert.deepEqual((await see("name,city\nAnn,Oslo\n")).rows, [["Ann", "Oslo"]]);
  assert.deepEqual((await see("name,city\nAnn,Oslo\n", { header: false })).rows.length, 2);
});

Deno.test("inspectFile() distinguishes empty strings from NULL and keeps line breaks and quotes", async () => {
  const { rows } = await see('a,b\n,""\n"x\ny","say ""hi"""\n');
  assert.deepEqual(rows, [[null, ""], ["x\ny", 'say "hi"']]);
  assert.deepEqual((await see("a,b\nx,\n", { empty: "text" })).rows, [["x", ""]]);
  assert.deepEqual((await see('a, b, c\nx, "", " y"\nz, , w\n')).rows, [["x", "", " y"], ["z", null, "w"]]);
});

Deno.test("inspectFile() decodes escaped quotes and backslashes across chunk boundaries", async () => {
  const text = 'a,b\n"say \\"hi\\", x","C:\\dir"\n"C:\\\\dir\\\\","\\\\\\""\n';
  const rows = [['say "hi", x', "C:\\dir"], ["C:\\dir\\", '\\"']];
  for (const chunkBytes of [1, 7, 1_000]) {
    assert.deepEqual((await see(memoryFile(text, "a.csv", chunkBytes), { escape: "\\" })).rows, rows);
  }
  assert.deepEqual((await see('a,b\n"x""\\",1\n', { escape: '"' })).rows, [['x"\\', 1]]);
});

Deno.test("inspectFile() rejects a type for an unknown column", async () => {
  await assert.rejects(
    see("version,n\n1.10,1\n", { types: { verison: "text" } }),
    /no column "verison", for which a type is given; it has version, n/,
  );
});

Deno.test("inspectFile() reports the line of an unclosed quote", async () => {
  await assert.rejects(
    see('a,b\n1,2\n3,"x\n4,5\n'),
    /Cannot read people\.csv: the quote opened on line 3 is not closed/,
  );
  await assert.rejects(see('a,b\n1,"x" y\n'), /line 2 continues after a closing quote/);
});

Deno.test("inspectFile() reads JSON in its three forms, with exact integers and nested values as text", async () => {
  const objects = [
    '{"id":9007199254740993,"name":"Zoë","tags":["a",{"n":12345678901234567890}]}',
    '{"id":2,"ok":true,"x":1.5}',
  ];
  const expected = "id:integer name:text tags:text ok:integer x:real";
  const texts = {
    "a.json": `[${objects.join(",\n")}]`,
    "b.ndjson": objects.join("\n"),
    "c.json": `{"count": 2, "people": [${objects.join(",")}], "meta": {"a": {"b": 1}}}`,
    "d.json": objects.map((text) => JSON.stringify(JSON.parse(text), null, 2)).join("\n"),
  };
  for (const [name, text] of Object.entries(texts)) {
    for (const chunkBytes of [1, 5, 1_000]) {
      const file = memoryFile(text, name, chunkBytes);
      const inspection = await inspectFile(file);
      const encoder = new RowEncoder(inspection.columns, inspection);
      const rows: string[] = [];
      for await (const { cells } of readRows(file, inspection.layout)) {
        rows.push(...cells.map((row) => encoder.encode(row, 1)));
      }
      assert.equal(
        inspection.columns.map((column) => `${column.name}:${column.type}`).join(" "),
        expected,
        name,
      );
      if (name === "d.json") continue;
      assert.deepEqual(rows, [
        '[9007199254740993,"Zoë","[\\"a\\",{\\"n\\":12345678901234567890}]",null,null]',
        "[2,null,null,1,1.5]",
      ], `${name} ${chunkBytes}`);
    }
  }
});

Deno.test("inspectFile() treats each NDJSON line as a row, even a single line that contains an array", async () => {
  const { columns } = await see(memoryFile('{"id":1,"items":[{"nr":7}]}\n', "a.ndjson"));
  assert.equal(columns, "id:integer items:text");
});

Deno.test("inspectFile() keeps JSON integers beyond 64 bits as text", async () => {
  const { columns, rows } = await see(memoryFile('[{"a":12345678901234567890},{"a":1}]', "a.json"));
  assert.deepEqual([columns, rows], ["a:any", [["12345678901234567890"], [1]]]);
});

Deno.test("inspectFile() reads multi-megabyte cells with any content", async () => {
  const long = `${"x".repeat(12_000_000)}1234567890123456`;
  const json = await see(memoryFile(`[{"a":"${long}"}]`, "a.json", 4_000_000));
  assert.equal(String(json.rows[0]?.[0]).length, 12_000_016);
  // Searching for the end of the line after each of these quotes would take minutes.
  const list = '{"k":"v"},'.repeat(100_000);
  const quoted = await see(memoryFile(`a,b\n"${list.replaceAll('"', '""')}",1\n`, "a.csv", 262_144));
  assert.equal(quoted.rows[0]?.[0], list);
  const zeros = `1.${"0".repeat(300_000)}1`;
  assert.deepEqual((await see(`a\n${zeros}\n`)).rows, [[zeros]]);
});

Deno.test("inspectFile() asks which array to load from a JSON file that has several", async () => {
  const file = memoryFile(
    '{"people": [{"id": 1}, {"id": 2}], "orders": [{"nr": 7, "lines": [{"a": 1}]}]}',
    "all.json",
    7,
  );
  const [question] = (await inspectFile(file)).questions;
  assert.deepEqual(
    [question?.option, question?.choices.map(({ value }) => value)],
    ["key", [
      "people",
      "orders",
    ]],
  );
  const { columns, rows } = await see(file, { key: "orders" });
  assert.deepEqual([columns, rows], ["nr:integer lines:text", [[7, '[{"a":1}]']]]);
});
