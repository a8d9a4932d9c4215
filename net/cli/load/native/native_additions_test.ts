import { deepEqual, throws } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import {
  CORRELATED_SEARCHES,
  CORRELATED_SETUP,
  formatResult,
} from "../../../../tests/support/correlated_searches.ts";
import { SqlDatabase } from "../../../../tests/support/sql_database.ts";
import { MATH_FUNCTIONS } from "./math_functions.ts";
import { NativeAdditions } from "./native_additions.ts";
import { rowsOf, type Sqlite } from "./native_sqlite.ts";

const SETUP = [
  "CREATE TABLE n (x)",
  "INSERT INTO n VALUES (NULL), (0), (1), (-7), (0.5), (-2.5), (100), (' 8 '), ('2.5'), ('a'), (''), (x'ff')",
  "CREATE TABLE doc (v F32_BLOB(5))",
  "CREATE INDEX doc_v ON doc (libsql_vector_idx(v, 'metric=l2'))",
  "INSERT INTO doc VALUES (vector32('[0.1,2,3,4,5.7]')), (vector('[5,4,3,2,1]')), (zeroblob(20))",
];
const NUMBERS = "FROM n WHERE typeof(x) NOT IN ('text', 'blob')";
const QUERIES = [
  ...MATH_FUNCTIONS.map(([name, { length }]) =>
    `SELECT typeof(y), printf('%.13g', y) FROM (SELECT ${name}(${
      ["a.x", "b.x"].slice(0, length)
    }) y FROM n a, n b)`
  ),
  `SELECT json_array(median(x), percentile(x, 30), percentile_cont(x, 0.9), percentile_disc(x, 0.5)) ${NUMBERS}`,
  `SELECT quote(median(x) OVER (ORDER BY rowid ROWS 2 PRECEDING)) ${NUMBERS}`,
  "SELECT json_array(vector_extract(v), vector_distance_cos(v, '[1,1,2,3,5]'), vector_distance_l2(v, v)) FROM doc",
  "SELECT id FROM vector_top_k('doc_v', '[5,4,3,2,2]', 2)",
  "SELECT sql FROM sqlite_schema",
];

function openNative() {
  const db = new DatabaseSync(":memory:") as unknown as Sqlite;
  const additions = new NativeAdditions(db);
  const run = ({ sql }: { sql: string }) =>
    additions.run(sql, (text) => ({
      columns: db.prepare(text).columns().map(({ name }) => name),
      rows: rowsOf(db, text).map((row) =>
        row.map((value) => typeof value === "bigint" ? Number(value) : value)
      ),
    }));
  return { run, close: () => db.close() };
}

Deno.test("native SQLite has a node's functions and returns the same results", async () => {
  const [node, native] = [await SqlDatabase.open(), openNative()];
  node.batch(SETUP);
  for (const sql of SETUP) native.run({ sql });
  for (const sql of QUERIES) deepEqual(native.run({ sql }).rows, await node.rows(sql), sql);
  const sql = "SELECT DISTINCT name FROM pragma_function_list ORDER BY name";
  const present: unknown[] = native.run({ sql }).rows.flat();
  // These two functions are for debugging SQLite.
  deepEqual((await node.rows(sql)).flat().filter((name) => !present.includes(name)), [
    "sqlite_offset",
    "unknown",
  ]);
  throws(() => native.run({ sql: "SELECT vector32('[a]')" }), /invalid float at position 0/);
  throws(() => native.run({ sql: "SELECT median(x) FROM n" }), /input to median\(\) is not/);
  throws(() => native.run({ sql: "ALTER TABLE doc ADD w AS (vector32(v))" }), /unsafe use of vector32/);
  node.close();
  native.close();
});

Deno.test("native SQLite runs correlated vector searches", () => {
  const native = openNative();
  for (const sql of CORRELATED_SETUP) native.run({ sql });
  for (const [sql, expected] of CORRELATED_SEARCHES) {
    deepEqual(formatResult(native.run({ sql })), expected, sql);
  }
  throws(() => native.run({ sql: "SELECT * FROM probe, vector_top_k(name, at, 1)" }), /got NULL/);
  native.close();
});
