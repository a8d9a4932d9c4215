import { deepEqual, equal } from "node:assert/strict";
import { DatabaseSync, type SQLInputValue } from "node:sqlite";
import { filterConditions, type FilterOperator, parseNumber } from "./row_filter.ts";
import type { Table } from "./table_schema.ts";

const COLUMNS = { n: "INTEGER", t: "TEXT", any: "" };
const db = new DatabaseSync(":memory:");
db.exec(`
  CREATE TABLE x (id INTEGER PRIMARY KEY, n INTEGER, t TEXT, any);
  INSERT INTO x VALUES (1, 5, '5', 5), (2, 10, '10', '5'), (3, NULL, '50%_\\', x'05'), (4, 7, 'it''s', 7.5);
`);

const table: Table = {
  name: "x",
  kind: "table",
  hasRowid: true,
  isStrict: false,
  foreignKeys: [],
  columns: Object.entries(COLUMNS).map(([name, type]) => ({
    name,
    type,
    isNotNull: false,
    defaultValue: null,
    keyPosition: 0,
    isGenerated: false,
  })),
};

function idsOf(column: string, operator: FilterOperator, text = ""): unknown[] {
  const [{ sql, params }] = filterConditions(table, [{ column, operator, text }]) as [
    { sql: string; params: SQLInputValue[] },
  ];
  const values = params.map((value) => {
    const real = (value as { readonly real?: number } | null)?.real;
    return real ?? value;
  });
  return db.prepare(`SELECT id FROM x WHERE ${sql} ORDER BY id`).all(...values).map(({ id }) => id);
}

Deno.test("filterConditions() compares values according to the column's affinity", () => {
  deepEqual(idsOf("n", "equals", "5"), [1]);
  deepEqual(idsOf("n", "greater", "6"), [2, 4], "10 is greater than 6");
  deepEqual(idsOf("t", "greater", "49"), [1, 3, 4], "as text, 10 sorts before 49");
  deepEqual(idsOf("any", "equals", "5"), [1, 2], "matches both the number and the text");
  deepEqual(idsOf("any", "equals", "x'05'"), [3]);
  deepEqual(idsOf("any", "greater", "6.5"), [2, 3, 4]);
});

Deno.test("filterConditions() treats quotes and wildcards literally", () => {
  deepEqual(idsOf("t", "equals", "it's"), [4]);
  deepEqual(idsOf("t", "contains", "%"), [3]);
  deepEqual(idsOf("t", "contains", "0%_\\"), [3]);
  deepEqual(idsOf("t", "begins", "5"), [1, 3]);
  deepEqual(idsOf("t", "equals", "1' OR 1=1 --"), []);
});

Deno.test("filterConditions() matches NULL and includes it in not-equal results", () => {
  deepEqual(idsOf("n", "null"), [3]);
  deepEqual(idsOf("n", "value"), [1, 2, 4]);
  deepEqual(idsOf("n", "not", "5"), [2, 3, 4]);
  deepEqual(filterConditions(table, [{ column: "dropped", operator: "null", text: "" }]), []);
});

Deno.test("parseNumber() keeps large integers exact", () => {
  equal(parseNumber("9007199254740993"), 9007199254740993n);
  deepEqual(parseNumber("3.0"), { real: 3 });
  deepEqual(parseNumber("9223372036854775808"), { real: 2 ** 63 });
  equal(parseNumber("0x10"), undefined);
  equal(parseNumber(""), undefined);
});

Deno.test("filterConditions() compares a mount's file names as text", () => {
  db.exec("CREATE TABLE files (path BLOB); INSERT INTO files VALUES (CAST('a/é' AS BLOB)), (x'ff')");
  const files: Table = {
    ...table,
    name: "files",
    columns: [{ ...table.columns[0]!, name: "path", type: "BLOB" }],
  };
  for (const [operator, text] of [["equals", "a/é"], ["contains", "/é"], ["equals", "x'ff'"]] as const) {
    const { sql, params } = filterConditions(files, [{ column: "path", operator, text }])[0]!;
    equal(db.prepare(`SELECT 1 FROM files WHERE ${sql}`).all(...params as SQLInputValue[]).length, 1, text);
  }
});
