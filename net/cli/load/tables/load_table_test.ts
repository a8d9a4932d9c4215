import assert from "node:assert/strict";
import { memoryFile, utf16 } from "../../../../tests/support/memory_file.ts";
import { inspectFile } from "../../../tabular/inspect_file.ts";
import { headerAdvice, isTableFile } from "./load_table.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

Deno.test("isTableFile() distinguishes rows from SQL in a .txt file", () => {
  for (const rows of ["id\tname\n1\tAnn\n", "select;update\n", "2024-01-01,3\n", '"id","name"\n', "name\n"]) {
    assert.equal(isTableFile("people.txt", bytes(rows)), true, rows);
    assert.equal(isTableFile("people.TXT", utf16(`\ufeff${rows}`, true)), true, rows);
  }
  for (
    const sql of [
      "CREATE TABLE t (a, b);\n",
      "-- a, b\n",
      "/* a */",
      "\n\ninsert into t\tVALUES (1)",
      "BEGIN;\n",
    ]
  ) {
    assert.equal(isTableFile("people.txt", bytes(sql)), false, sql);
    assert.equal(isTableFile("people.txt", utf16(`\ufeff${sql}`, true)), false, sql);
  }
});

Deno.test("isTableFile() accepts workbook extensions", () => {
  for (const name of ["a.xlsx", "a.xls", "a.ods"]) assert.equal(isTableFile(name, bytes("PK\x03\x04")), true);
  assert.equal(isTableFile("a.zip", bytes("PK\x03\x04")), false);
});

Deno.test("headerAdvice() reports a header that could also be data", async () => {
  const advice = async (text: string, options = {}) =>
    headerAdvice(await inspectFile(memoryFile(text), options));
  assert.match((await advice("red\ngreen\n")).join(), /row 1 is read as the column names.*--header false/);
  assert.deepEqual(await advice("red\ngreen\n", { header: true }), []);
  assert.deepEqual(await advice("name,inf\nAnn,3\n"), []);
});
