import { deepEqual, equal } from "node:assert/strict";
import type { SqlValue } from "../../../client/mod.ts";
import type { Table, TableColumn } from "../table_schema.ts";
import { checkChoices } from "../../../../core/sql_text/check_choices.ts";
import { editorOf, storedText } from "./editor_kind.ts";
import { compactJson, indentJson } from "./json_text.ts";
import { timeFormatOf } from "./time_format.ts";

function editorFor(facts: Partial<TableColumn>, value: SqlValue, neighbor: SqlValue = null) {
  const column = {
    name: "c",
    type: "",
    isNotNull: false,
    defaultValue: null,
    keyPosition: 0,
    isGenerated: false,
    ...facts,
  };
  const table: Table = {
    name: "t",
    kind: "table",
    columns: [column],
    hasRowid: true,
    isStrict: false,
    foreignKeys: [],
  };
  return editorOf(table, column, value, [{ key: [1n], cells: [neighbor], storedHex: new Map() }]);
}

Deno.test("checkChoices() finds only constraints that list all allowed values", () => {
  const choices = checkChoices(`CREATE TABLE t(
    a TEXT CHECK (a IN ('x', 'it''s, (ok)')) DEFAULT 'CHECK (z IN (1))', -- CHECK (y IN (1))
    "B b" INT, c CHECK(c IS NULL OR c in(-1,2.5)), größe CHECK (größe IN ('S') OR größe IS NULL),
    d CHECK (d NOT IN (1)), e CHECK (e IN (1) OR e > 5), f CHECK (f IN (a, 1)), g CHECK (lower(g) IN ('a')),
    CONSTRAINT named CHECK ("t"."B b" IN (0, 1)))`);
  deepEqual(Object.fromEntries(choices), {
    "a": ["x", "it's, (ok)"],
    "b b": ["0", "1"],
    "c": ["-1", "2.5"],
    "größe": ["S"],
  });
});

Deno.test("a picked time keeps the stored format, including its fraction and time zone", () => {
  const cases: [stored: string | bigint, shown: string, picked: string, saved: string][] = [
    ["2026-01-02", "2026-01-02", "2027-03-04", "2027-03-04"],
    ["2026-01-02 03:04:05", "2026-01-02T03:04:05", "2027-03-04T05:06", "2027-03-04 05:06:00"],
    ["2026-01-02T03:04", "2026-01-02T03:04", "2027-03-04T05:06", "2027-03-04T05:06"],
    ["2026-01-02T03:04:05.678Z", "2026-01-02T03:04:05", "2027-03-04T05:06:07", "2027-03-04T05:06:07.678Z"],
    [
      "2026-01-02 03:04:05 +02:00",
      "2026-01-02T03:04:05",
      "2027-03-04T05:06:07",
      "2027-03-04 05:06:07 +02:00",
    ],
    ["03:04:05", "03:04:05", "05:06", "05:06:00"],
    [1_700_000_000n, "2023-11-14T22:13:20", "2023-11-14T22:14", "1700000040"],
    [1_700_000_000_123n, "2023-11-14T22:13:20", "2023-11-14T22:14", "1700000040123"],
  ];
  for (const [stored, shown, picked, saved] of cases) {
    const format = timeFormatOf(stored)!;
    equal(format.toPicker(String(stored)), shown);
    equal(format.fromPicker(shown, String(stored)), String(stored));
    equal(format.fromPicker(picked, String(stored)), saved);
  }
  for (const other of ["", "31.12.2026", "2026-01-02 noon", 2_460_000.5, 20_260_102n]) {
    equal(timeFormatOf(other), undefined, String(other));
  }
});

Deno.test("the editor follows the value, then other rows, then the default, then the declared type", () => {
  const saved = (...given: Parameters<typeof editorFor>) => {
    const editor = editorFor(...given);
    return editor?.kind === "time" ? editor.format.fromPicker("2023-11-14T22:14", "") : editor;
  };
  const column = { type: "DATETIME", defaultValue: "unixepoch()" };
  equal(saved(column, "2020-01-01T00:00", "2020-01-01 00:00:00.5Z"), "2023-11-14T22:14");
  equal(saved(column, null, "2020-01-01 00:00:00.5Z"), "2023-11-14 22:14:00.0Z");
  equal(saved(column, null), "1700000040");
  equal(saved({ type: "DATETIME" }, null), "2023-11-14 22:14:00");
  equal(saved({ type: "DATETIME", defaultValue: "julianday()" }, null), undefined);
  equal(saved({ type: "INTEGER", name: "createdAt" }, 1_600_000_000n), "1700000040");
  equal(saved({ type: "INTEGER", name: "population" }, 1_600_000_000n), undefined);
  deepEqual(saved({ type: "BOOLEAN" }, null), { kind: "boolean", pair: ["0", "1"] });
  deepEqual(saved({ type: "BOOLEAN" }, null, "t"), { kind: "boolean", pair: ["f", "t"] });
  equal(saved({ type: "BOOLEAN" }, -1n), undefined);
  equal(saved({ type: "JSONB" }, new Uint8Array(1)), undefined);
});

Deno.test("indenting JSON changes only white space, and compact JSON is stored compact", () => {
  const json = String.raw`{"2":9007199254740993,"1":[1.50,{},"a \" ,\u00e9"],"1":null}`;
  equal(compactJson(indentJson(json)), json);
  equal(indentJson('{"a":[1,[]]}'), '{\n  "a": [\n    1,\n    []\n  ]\n}');
  equal(storedText(editorFor({ type: "TEXT" }, json), indentJson(json)), json);
  equal(storedText(editorFor({ type: "TEXT" }, json), "{ broken "), "{ broken ");
  equal(storedText(editorFor({ type: "JSON" }, '{"a": 1}'), '{"a": 2}'), '{"a": 2}');
});
