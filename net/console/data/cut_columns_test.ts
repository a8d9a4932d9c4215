import { deepEqual, equal, ok } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import type { SqlValue } from "../../client/mod.ts";
import { type Cell, CutValue } from "../grid/cell.ts";
import { cutColumn, fromCutColumn } from "./cut_columns.ts";

function read(expression: string, encoding = "UTF-8"): Cell {
  const db = new DatabaseSync(":memory:");
  db.exec(`PRAGMA encoding = '${encoding}'; CREATE TABLE x (v); INSERT INTO x VALUES (${expression})`);
  const row = db.prepare(`SELECT ${cutColumn("v")} AS v FROM x`).get() as { v: SqlValue };
  db.close();
  return fromCutColumn(row.v);
}

Deno.test("cutColumn() leaves short values unchanged", () => {
  equal(read("'ä'"), "ä");
  equal(read("7"), 7);
  equal(read("NULL"), null);
  deepEqual(read("zeroblob(64)"), new Uint8Array(64));
});

Deno.test("cutColumn() returns the prefix and size of long values in every encoding", () => {
  for (const encoding of ["UTF-8", "UTF-16le", "UTF-16be"]) {
    const text = read("'ä' || format('%.*c', 5000, 'x')", encoding);
    ok(text instanceof CutValue);
    equal(text.beginning, "ä" + "x".repeat(399));
    equal(text.byteCount, encoding === "UTF-8" ? 5002 : 10002);
    const blob = read("CAST(format('%.*c', 65, 't') AS BLOB) || ''", encoding);
    ok(encoding !== "UTF-8" || blob === "t".repeat(65));
  }
  const blob = read("CAST(format('%.*c', 5000, 't') AS BLOB)");
  ok(blob instanceof CutValue);
  deepEqual([blob.kind, blob.byteCount, blob.beginning], ["blob", 5000, new Uint8Array(64).fill(0x74)]);
});
