import { deepEqual, equal, ok } from "node:assert/strict";
import { DatabaseSync, type SQLInputValue } from "node:sqlite";
import type { SqlParameter, SqlStatement, SqlValue } from "../../client/mod.ts";
import { CutValue } from "../grid/cell.ts";
import { changedColumns, deleteStatements, insertRow, type Row, selectRow, updateRow } from "./row_edit.ts";
import {
  countRows,
  FIRST_PAGE,
  type PagePosition,
  readPage,
  type ReadRows,
  readTable,
  readTableNames,
  type RowChoice,
  toRow,
  withStoredBytes,
} from "./table_reader.ts";
import type { Table } from "./table_schema.ts";

const db = new DatabaseSync(":memory:");
db.exec(`
  CREATE TABLE "or""der; 'x" ("select" INTEGER PRIMARY KEY, "a""b" TEXT COLLATE NOCASE, rowid, long TEXT);
  INSERT INTO "or""der; 'x" VALUES (1, 'Same', 'r', 'short'), (2, 'b', 'r', format('%.*c', 5000, 'x'));
  CREATE TABLE pair (b INTEGER, a TEXT, note REAL, PRIMARY KEY (a, b)) WITHOUT ROWID;
  INSERT INTO pair VALUES (1, 'x', 3.0), (2, 'x', NULL), (1, 'y', 9e999);
  CREATE TABLE child (id INTEGER PRIMARY KEY, a, b, FOREIGN KEY (a, b) REFERENCES pair ON DELETE CASCADE);
  CREATE TABLE many (id INTEGER PRIMARY KEY, v);
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1200)
  INSERT INTO many SELECT i * 3, i % 5 FROM n;
  CREATE VIEW sums AS SELECT v, count(*) AS n FROM many GROUP BY v;
`);

function toSqlite(value: SqlParameter): SQLInputValue {
  if (typeof value === "boolean") return value ? 1 : 0;
  return value !== null && typeof value === "object" && "real" in value ? value.real : value;
}

const run = ({ sql, params = [] }: SqlStatement): SqlValue[][] => {
  const statement = db.prepare(sql);
  statement.setReadBigInts(true);
  const rows = statement.all(...(params as readonly SqlParameter[]).map(toSqlite));
  return rows.map((row) => Object.values(row) as SqlValue[]);
};
const read: ReadRows = (statement) => Promise.resolve(run(statement));

const ALL: RowChoice = { sort: undefined, filters: [] };

async function open(name: string): Promise<{ readonly table: Table; readonly rows: readonly Row[] }> {
  const table = await readTable(read, name) as Table;
  const { rows } = await readPage(read, table, ALL, FIRST_PAGE, 100);
  return { table, rows };
}

Deno.test("readTable() finds the row key and resolves implicit foreign key columns", async () => {
  equal(await readTable(read, "missing"), undefined);
  const { table, rows } = await open("pair");
  deepEqual([table.kind, table.hasRowid], ["table", false]);
  deepEqual(rows.map(({ key }) => key), [["x", 1n], ["x", 2n], ["y", 1n]]);
  const { foreignKeys: [key] } = (await open("child")).table;
  deepEqual([key?.columns, key?.table, key?.toColumns], [["a", "b"], "pair", ["a", "b"]]);
  deepEqual((await readTableNames(read)).map(({ name }) => name), [
    "child",
    "many",
    `or"der; 'x`,
    "pair",
    "sums",
  ]);
});

Deno.test("updateRow() does not overwrite a concurrent change", async () => {
  const { table, rows: [row, long] } = await open(`or"der; 'x`);
  ok(row !== undefined && long !== undefined);
  const update = { column: `a"b`, before: undefined, after: "Other" };
  db.exec(`UPDATE "or""der; 'x" SET "a""b" = 'SAME' WHERE "select" = 1`);
  deepEqual(run(updateRow(table, row, update)), [], "a change of case is a conflict");
  const [found] = run(selectRow(table, row));
  const now = toRow(table, found ?? []);
  deepEqual(changedColumns(table, row, now), [`a"b`]);
  const [changed] = run(updateRow(table, now, update));
  equal(toRow(table, changed ?? []).cells[1], "Other");

  ok(long.cells[3] instanceof CutValue);
  db.exec(`UPDATE "or""der; 'x" SET long = substr(long, 1, 4999) || 'y' WHERE "select" = 2`);
  const seen = { column: "long", before: "x".repeat(5000), after: null };
  deepEqual(run(updateRow(table, long, seen)), [], "the end of a long value is compared too");
});

Deno.test("insertRow() applies defaults, and deleteStatements() deletes only an unchanged row", async () => {
  const { table } = await open("many");
  const [added] = run(insertRow(table, new Map([["v", "new"]])));
  const row = toRow(table, added ?? []);
  deepEqual(row.cells, [3601n, "new"]);
  run(deleteStatements(table, [{ ...row, cells: [3601n, "old"] }])[0]!);
  equal(run(selectRow(table, row)).length, 1);
  run(deleteStatements(table, [row])[0]!);
  equal(run(selectRow(table, row)).length, 0);
  const pair = await open("pair");
  for (const row of pair.rows) equal(run(selectRow(pair.table, row)).length, 1);
});

Deno.test("readPage() pages through a sort column with many ties", async () => {
  const { table } = await open("many");
  const choice: RowChoice = { ...ALL, sort: { column: "v", isDescending: true } };
  const ids: unknown[] = [];
  for (let position: PagePosition = FIRST_PAGE;;) {
    const { rows, hasMore } = await readPage(read, table, choice, position, 250);
    ids.push(...rows.map(({ key }) => key[0]));
    if (!hasMore) break;
    position = { direction: "forward", row: rows.at(-1), offset: undefined };
  }
  deepEqual(ids, run({ sql: "SELECT id FROM many ORDER BY v DESC, id DESC" }).map(([id]) => id));
  const last = await readPage(read, table, choice, { direction: "backward", row: undefined, offset: 0 }, 3);
  deepEqual(last.rows.map(({ key }) => key[0]), ids.slice(-3));
});

Deno.test("countRows() counts small tables exactly and marks estimates", async () => {
  const { table } = await open("many");
  deepEqual(await countRows(read, table, []), { count: 1200, precision: "exact" });
  const view = await readTable(read, "sums") as Table;
  deepEqual(await countRows(read, view, []), { count: 5, precision: "exact" });
  // Simulate a table that is too large to create in a test.
  const pretend: ReadRows = (statement) => {
    if (/min\(rowid\)/.test(statement.sql)) return Promise.resolve([[1n, 9_000_000_000n]]);
    return /IN \(/.test(statement.sql) ? Promise.resolve([[500n]]) : Promise.reject(new Error("counted"));
  };
  deepEqual(await countRows(pretend, table, []), { count: 4_500_000_000, precision: "about" });
  const filter = { column: "v", operator: "equals", text: "1" } as const;
  const fitting = await countRows(() => Promise.resolve([[100_001n]]), table, [filter]);
  deepEqual(fitting, { count: 100_000, precision: "least" });
});

Deno.test("rows with invalid UTF-8 in a value or a key can be updated and deleted", async () => {
  const latin = (hex: string) => `CAST(x'${hex}' AS TEXT)`;
  for (const suffix of ["", "WITHOUT ROWID"]) {
    // Both keys decode to the same text.
    db.exec(`CREATE TABLE latin (k TEXT PRIMARY KEY, note TEXT, long TEXT, n INTEGER) ${suffix};
      INSERT INTO latin VALUES (${latin("4df6")}, ${latin("a941")}, ${latin("e4".repeat(500))}, 1),
        (${latin("4dfc")}, ${latin("a941")}, NULL, 1)`);
    const { table, rows: [first, second] } = await open("latin");
    ok(first !== undefined && second !== undefined);
    const update = async (row: Row, column: string, before?: string) =>
      run(updateRow(table, await withStoredBytes(read, table, row), { column, before, after: 7n }));
    const [changed = []] = await update(first, "n");
    equal((await update(toRow(table, changed), "long", "\ufffd".repeat(500))).length, 1);
    db.exec(`UPDATE latin SET note = ${latin("a942")} WHERE n = 1`);
    deepEqual(await update(second, "n"), [], "a concurrent change is still detected");
    const now = toRow(table, run(selectRow(table, second))[0] ?? []);
    run(deleteStatements(table, [await withStoredBytes(read, table, now)])[0]!);
    deepEqual(run({ sql: "SELECT hex(k), hex(note), long, n FROM latin" }), [["4DF6", "A941", "7", 7n]]);
    db.exec("DROP TABLE latin");
  }
});
