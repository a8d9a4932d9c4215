import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { job, SqlDatabase } from "../../../tests/support/sql_database.ts";
import type { Statement } from "../values.ts";
import { RESERVED_ROWID_MAX } from "./reserved_rowids.ts";

const CONFLICT = { code: "transaction_conflict" };
const KEYED = "CREATE TABLE t (Id INTEGER PRIMARY KEY, a)";
const COUNTED = "CREATE TABLE T (Id INTEGER PRIMARY KEY autoincrement, a)";
const ONE = "INSERT INTO t (a) VALUES (1)";
const TWO = "INSERT INTO t (a) VALUES (1), (2)";

const exact = (first: number, series = 1) => ({ first, isExact: true, series });
const atLeast = (first: number) => ({ first, isExact: false, series: 1 });
const jobOf = (sql: string, rowids: Statement["rowids"]) => ({
  ...job(sql),
  statements: [{ sql, parameters: [], rowids }],
});

async function open() {
  const database = await SqlDatabase.open();
  return {
    database,
    /** Replaces the table `t`. */
    reset: (...setup: string[]) => database.batch(["DROP TABLE IF EXISTS t", ...setup]),
    insert: (sql: string, rowids: Statement["rowids"]) => database.run(jobOf(sql, rowids)).last_insert_rowid,
    rowids: () => database.execute("SELECT _rowid_ FROM t ORDER BY 1").rows!.flat(),
    [Symbol.dispose]: () => database.close(),
  };
}

Deno.test("ReservedRowids gives its rowids to a plain INSERT, unless the statement or a trigger could tell", async () => {
  using fixture = await open();
  fixture.database.execute("CREATE TABLE other (a)");
  const trigger = (when: string, body: string) => [KEYED, `CREATE TRIGGER g ${when} ON T BEGIN ${body}; END`];
  const before = (value: string) => `CREATE TRIGGER g BEFORE INSERT ON t BEGIN SELECT ${value}; END`;
  const cases: readonly (readonly [schema: string[], sql: string, rowids: number[]])[] = [
    [[KEYED], TWO, [10, 11]],
    [[KEYED], "INSERT INTO t DEFAULT VALUES RETURNING a", [10]],
    [[KEYED], "INSERT INTO t VALUES (NULL, 1), (null, 2)", [10, 11]],
    [[KEYED], 'INSERT INTO t (a, "ID") VALUES (1, NULL)', [10]],
    [["CREATE TABLE t (a, [b c])"], "INSERT INTO t VALUES (1, 2), (3, 4)", [10, 11]],
    [["CREATE TABLE t (a, b AS (a + 1))"], "INSERT INTO t VALUES (1)", [10]],
    [["CREATE TABLE t (a TEXT PRIMARY KEY)"], "INSERT INTO t VALUES ('x')", [10]],
    [[KEYED], "INSERT INTO t (id, a) VALUES (NULL, 1)", [10]],
    [[KEYED], "INSERT INTO t VALUES (5, 1)", [5]],
    [[KEYED], "INSERT INTO t VALUES (NULL, 1), (5, 2)", [1, 5]],
    [[KEYED], "INSERT INTO t VALUES (NULL IS NULL, 1)", [1]],
    [[KEYED], "INSERT INTO t (RowId, a) VALUES (5, 1)", [5]],
    [["CREATE TABLE t (a)"], "INSERT INTO t (oid, a) VALUES (5, 1)", [5]],
    [[KEYED], "INSERT INTO t (a) SELECT 1", [1]],
    [["CREATE TABLE t (a, OID)"], ONE, [1]],
    [["CREATE TABLE t (a, rowid AS (a))"], ONE, [1]],
    [trigger("BEFORE INSERT", "SELECT NEW.id"), ONE, [1]],
    [trigger("INSERT", 'SELECT new.a, "new" . "id"'), ONE, [1]],
    [trigger("BEFORE INSERT", "SELECT new._rowid_"), ONE, [1]],
    [trigger("BEFORE INSERT", "SELECT new.a"), ONE, [10]],
    [trigger("BEFORE INSERT", "SELECT 'new.id' /* new.id */"), ONE, [10]],
    [trigger("BEFORE INSERT /* AFTER INSERT ON */", "SELECT new /* a */ . -- b\n [id]"), ONE, [1]],
    [trigger("AFTER INSERT /* INSERT ON */", "SELECT new.id"), ONE, [10]],
    [
      [KEYED, 'CREATE TRIGGER IF NOT EXISTS main."after insert on" INSERT ON t BEGIN SELECT new.id; END'],
      ONE,
      [1],
    ],
    [["CREATE TABLE t (номер INTEGER PRIMARY KEY, a)", before("new.номер")], ONE, [1]],
    [['CREATE TABLE t ("#" INTEGER PRIMARY KEY, a)', before('new."#"')], ONE, [1]],
    [["CREATE TABLE t (id INTEGER PRIMARY KEY, a, Code AS ('N' || id))", before("new.code")], ONE, [1]],
    [["CREATE TABLE t (id INTEGER PRIMARY KEY, a, code AS (id) STORED)", before("new.code")], ONE, [1]],
    [["CREATE TABLE t (a, code AS (a))", before("new.code")], ONE, [10]],
    [trigger("BEFORE INSERT", "SELECT new.a"), TWO, [10, 11]],
    [trigger("AFTER INSERT", "SELECT new.id"), ONE, [10]],
    [trigger("BEFORE UPDATE", "SELECT new.id"), ONE, [10]],
    [trigger("AFTER INSERT", "INSERT INTO t (a) VALUES (0)"), TWO, [1, 2, 3, 4]],
    [trigger("AFTER INSERT", "INSERT INTO other VALUES (0)"), TWO, [10, 11]],
    [trigger("AFTER INSERT", "UPDATE t SET a = 0"), TWO, [10, 11]],
  ];
  for (const [schema, sql, rowids] of cases) {
    fixture.reset(...schema);
    fixture.insert(sql, exact(10));
    deepStrictEqual(fixture.rowids(), rowids, `${schema}: ${sql}`);
  }
});

Deno.test("ReservedRowids leaves inserts alone if their target has no rowids, or hides a permanent table", async () => {
  using fixture = await open();
  const { database, reset, insert, rowids } = fixture;
  reset(
    KEYED,
    "CREATE TABLE clustered (a PRIMARY KEY) WITHOUT ROWID",
    "CREATE VIEW v AS SELECT a FROM t",
    "CREATE TRIGGER g INSTEAD OF INSERT ON v BEGIN INSERT INTO t (a) VALUES (new.a); END",
  );
  for (const table of ["clustered", "v"]) insert(`INSERT INTO ${table} VALUES (1)`, exact(10));
  deepStrictEqual([database.execute("SELECT a FROM clustered").rows, rowids()], [[[1]], [1]]);
  const run = (sql: string, rowids?: Statement["rowids"]) =>
    database.writer.runInTransaction({ ...job(sql), statement: { sql, parameters: [], rowids } });
  database.writer.beginTransaction();
  run("CREATE TEMP TABLE t (a)");
  strictEqual(run(ONE, exact(10)).outcome?.lastInsertRowid, 1);
  database.writer.rollBackTransaction();
});

Deno.test("ReservedRowids raises an inexact reservation above the rowids that SQLite would not reuse", async () => {
  using fixture = await open();
  for (const [schema, next] of [[KEYED, 6], [COUNTED, 9]] as const) {
    for (const [first, expected] of [[1, next], [next - 1, next], [next, next], [next + 1, next + 1]]) {
      fixture.reset(schema, "INSERT INTO t (id) VALUES (2), (5), (8)", "DELETE FROM t WHERE id = 8");
      strictEqual(fixture.insert(ONE, atLeast(first!)), expected);
    }
  }
  fixture.reset(COUNTED, ONE, "UPDATE t SET id = 7");
  strictEqual(fixture.insert(ONE, atLeast(2)), 8);
});

Deno.test("ReservedRowids lets SQLite choose rowids above the largest exact one", async () => {
  using fixture = await open();
  fixture.reset(KEYED);
  strictEqual(fixture.insert(ONE, atLeast(RESERVED_ROWID_MAX + 1)), 1);
  strictEqual(fixture.insert(ONE, atLeast(RESERVED_ROWID_MAX)), 2 ** 52);
  fixture.reset(KEYED, `INSERT INTO t (id) VALUES (${2n ** 60n + 1n})`);
  fixture.insert(ONE, atLeast(1));
  deepStrictEqual(fixture.database.execute("SELECT max(id) - min(id) FROM t").rows, [[1]]);
});

Deno.test("ReservedRowids reports a conflict instead of overwriting a row that has a reserved rowid", async () => {
  using fixture = await open();
  const sql = "REPLACE INTO t (a) VALUES (1), (2)";
  fixture.reset(KEYED, "INSERT INTO t (id) VALUES (10)");
  for (const first of [9, 10]) throws(() => fixture.insert(sql, exact(first)), CONFLICT);
  for (const first of [11, 8]) fixture.insert(sql, exact(first));
  deepStrictEqual(fixture.rowids(), [8, 9, 10, 11, 12]);
});

Deno.test("ReservedRowids never reuses the rowid of an AUTOINCREMENT table's deleted row", async () => {
  using fixture = await open();
  const { database, reset, insert } = fixture;
  const setup = ["INSERT INTO t (id) VALUES (5)", "DELETE FROM t"];
  reset(COUNTED, ...setup);
  throws(() => insert(ONE, exact(5)), CONFLICT);
  deepStrictEqual([20, 6].map((first) => insert(ONE, exact(first))), [20, 6]);
  throws(() => insert(ONE, exact(7, 2)), CONFLICT);
  strictEqual(insert(ONE, exact(21, 2)), 21);
  database.execute("CREATE TABLE newer (id INTEGER PRIMARY KEY AUTOINCREMENT, a)");
  database.batch(["INSERT INTO newer (id) VALUES (30)", "DELETE FROM newer"]);
  insert(ONE, exact(22, 2));
  reset("ALTER TABLE newer RENAME TO T");
  throws(() => insert(ONE, exact(30, 2)), CONFLICT);
  reset(KEYED, ...setup);
  strictEqual(insert(ONE, exact(5)), 5);
});

Deno.test("ReservedRowids notices every write that can take a reserved rowid of an AUTOINCREMENT table", async () => {
  using fixture = await open();
  const { database, reset, insert } = fixture;
  database.execute("CREATE TABLE other (a)");
  reset(
    COUNTED,
    "CREATE TABLE copied (a)",
    "CREATE TRIGGER copy AFTER INSERT ON copied BEGIN INSERT INTO t (a) VALUES (1); END",
  );
  const trigger = "CREATE TRIGGER g AFTER DELETE ON other BEGIN INSERT INTO t (a) VALUES (1); END";
  const cases: readonly (readonly [sql: string, rowids: Statement["rowids"], conflicts: boolean])[] = [
    [ONE, undefined, true],
    [ONE, atLeast(3), true],
    ["INSERT INTO t (id) VALUES (3)", atLeast(30), true],
    ["UPDATE t SET ID = 3", undefined, true],
    ["UPDATE t SET rowid = 3", undefined, true],
    ["DELETE FROM other", undefined, true],
    ["INSERT INTO t (a) VALUES (1) ON CONFLICT DO UPDATE SET id = 3", exact(30), true],
    ["INSERT INTO copied VALUES (1)", exact(30), true],
    [ONE, atLeast(30), false],
    ["UPDATE t SET a = 3", undefined, false],
    ["DELETE FROM t", undefined, false],
    ["INSERT INTO other VALUES (1)", undefined, false],
    ["CREATE TABLE IF NOT EXISTS unrelated (a)", undefined, false],
  ];
  const deletions = ["DELETE FROM t", "UPDATE OR REPLACE t SET a = 0"];
  for (const [at, [sql, rowids, conflicts]] of cases.entries()) {
    reset("DROP TRIGGER IF EXISTS g", COUNTED, trigger);
    insert(ONE, exact(20));
    insert(sql, rowids);
    strictEqual(insert(ONE, exact(11)), 11, `${sql} has deleted no such row yet`);
    insert(deletions[at % deletions.length]!, undefined);
    if (conflicts) throws(() => insert(ONE, exact(10)), CONFLICT, sql);
    else strictEqual(insert(ONE, exact(10)), 10, sql);
  }
});

Deno.test("ReservedRowids passes its knowledge of unreserved rowids to the next writer session", async () => {
  using fixture = await open();
  const { database, reset, insert } = fixture;
  reset(COUNTED, "INSERT INTO t (id) VALUES (5)", "DELETE FROM t");
  strictEqual(database.runBatch([job("UPDATE t SET a = 1")]).unreserved, undefined);
  const { unreserved } = database.runBatch([jobOf(ONE, exact(20, 3))]);
  deepStrictEqual(unreserved?.map(({ name, series, largest }) => [name, series, largest]), [["T", 3, 5]]);
  database.writer.close();
  await database.reopenWriter();
  database.writer.continueFrom(unreserved!);
  strictEqual(insert(ONE, exact(6, 3)), 6);
  throws(() => insert(ONE, exact(5, 3)), CONFLICT);
});

Deno.test("ReservedRowids treats a NULL parameter as an omitted rowid, unless another row has one", async () => {
  using fixture = await open();
  for (
    const [sql, parameters, rowids] of [
      ["INSERT INTO t VALUES (?, ?), (?, ?)", [null, 1, null, 2], [10, 11]],
      ["INSERT INTO t VALUES (?, ?), (?, ?)", [null, null, 5, null], [1, 5]],
      ["INSERT INTO t (a, id) VALUES (?3, ?1), (?, ?2)", [null, null, 7, 7], [10, 11]],
      ["INSERT INTO t (a, id) VALUES (:a, :id), (:a, ?)", [1, null, 4], [1, 4]],
      ["INSERT INTO t (a, id) VALUES (:a, $id)", { a: 1, id: null }, [10]],
      ["INSERT INTO t (a, id) VALUES (:a, $id)", { a: null, $id: 5 }, [5]],
    ] as const
  ) {
    fixture.reset(KEYED);
    fixture.database.run({ ...job(sql), statements: [{ sql, parameters, rowids: exact(10) }] });
    deepStrictEqual(fixture.rowids(), rowids, `${sql} with ${JSON.stringify(parameters)}`);
  }
});

Deno.test("ReservedRowids starts any other INSERT after the reserved rowids, and keeps the client's counters", async () => {
  using fixture = await open();
  const sql = "INSERT INTO t (a) SELECT json_array(changes(), last_insert_rowid(), total_changes())";
  const client = { foreignKeys: true, changes: 7, lastInsertRowid: 8, totalChanges: 9 };
  fixture.reset(COUNTED);
  for (const first of [10, 20, 5]) fixture.database.run({ ...jobOf(sql, atLeast(first)), client });
  throws(() => fixture.insert("INSERT INTO t (id) SELECT 10", atLeast(40)), { code: "constraint_failed" });
  deepStrictEqual(
    fixture.database.execute("SELECT id, a, seq FROM t, sqlite_sequence").rows,
    [10, 20, 21].map((id) => [id, "[7,8,9]", 21]),
  );
  strictEqual(fixture.insert(ONE, exact(3)), 3);
});

Deno.test("ReservedRowids finds AUTOINCREMENT only as a keyword", async () => {
  using fixture = await open();
  for (
    const rest of ["-- AUTOINCREMENT\n", "DEFAULT 'autoincrement'", ', "autoincrement"', ", éautoincrement"]
  ) {
    fixture.reset(`CREATE TABLE t (id INTEGER PRIMARY KEY, a ${rest})`);
    fixture.insert(ONE, atLeast(10));
    fixture.insert("INSERT INTO t (a) SELECT 1", atLeast(20));
    deepStrictEqual(fixture.rowids(), [10, 11], rest);
  }
});
