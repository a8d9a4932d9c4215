import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { batchJob, decodeJson, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { LIMITS } from "../../base/limits.ts";
import type { QueryJob } from "../reader_session.ts";
import type { JournalEntry } from "./journal_entry.ts";
import type { Rehearsal } from "./rehearser.ts";

const CONFLICT = { code: "transaction_conflict" };
const AS_ROWS = { format: "json", rowShape: "arrays" } as const;
const FRESH = { changes: 0, lastInsertRowid: 0 };
const SCHEMA = [
  "CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE)",
  "INSERT INTO t VALUES (1, 'first')",
  "CREATE TABLE child (parent REFERENCES t ON DELETE CASCADE)",
  "INSERT INTO child VALUES (1)",
  "CREATE TABLE other (a)",
];
const INSERT = "INSERT INTO t (a) VALUES ('second')";
const ROWIDS = { first: 1, isExact: false, series: 1 };
const COUNT = "SELECT count(*) FROM t";

type Options = Partial<Rehearsal & Pick<QueryJob, "parameters" | "wallMs" | "deadlineMs" | "rowShape">>;

async function open(...more: string[]) {
  const database = await SqlDatabase.open();
  database.batch([...SCHEMA, ...more]);
  const reader = await database.openRehearser();
  const run = (sql: string, options: Options = {}) => {
    const isWrite = !sql.startsWith("SELECT");
    const rehearsal = {
      isWrite,
      counters: FRESH,
      foreignKeys: true,
      earlier: [],
      isNewView: false,
      rowids: ROWIDS,
      ...options,
    };
    const job = { ...AS_ROWS, sql, parameters: [], wallMs: 0, deadlineMs: 1_000, ...options, rehearsal };
    const { fields } = reader.query({ ...job, viewIndex: database.pages.tip });
    if (fields.footprint?.lockReason !== undefined) {
      throw Object.assign(new Error(), needsLock(fields.footprint.lockReason));
    }
    return fields;
  };
  /** Rehearses a statement, and returns its journal entry. */
  const record = (sql: string, options: Options = {}): JournalEntry => {
    const { bytes, outcome } = run(sql, options);
    const { parameters = [], wallMs = 0, counters = FRESH, rowids = ROWIDS, rowShape = "arrays" } = options;
    const expected = { size: bytes.length, bytes: bytes.slice(), counters: outcome };
    return { sql, parameters, rowids, recorded: { format: "json", rowShape, wallMs, counters, expected } };
  };
  const rows = (sql: string, options?: Options) => decodeJson(run(sql, options).bytes).rows;
  const close = () => [reader, database].forEach((each) => each.close());
  return { database, reader, run, record, rows, [Symbol.dispose]: close };
}

const needsLock = (reason: string) => ({ code: "read_only", message: reason });
const control = (sql: string): JournalEntry => ({
  sql,
  parameters: [],
  recorded: { ...AS_ROWS, wallMs: undefined, counters: FRESH },
});

Deno.test("a rehearsal sees its transaction's earlier writes, and leaves nothing behind", async () => {
  using fixture = await open();
  const { record, rows, run } = fixture;
  deepStrictEqual(rows(COUNT), [[1]]);
  const earlier = [record(INSERT)];
  deepStrictEqual(rows(COUNT), [[1]]);
  deepStrictEqual(rows(COUNT, { earlier }), [[2]]);
  deepStrictEqual(rows(COUNT), [[1]]);
  for (const sql of [INSERT, "INSERT OR ROLLBACK INTO t (a) VALUES ('second')"]) {
    throws(() => run(sql, { earlier }), needsLock("error"));
    deepStrictEqual(rows(COUNT), [[1]]);
  }
  // A savepoint alone is rolled back too.
  deepStrictEqual(rows(COUNT, { earlier: [control("SAVEPOINT s")], isNewView: true }), [[1]]);
  throws(() => run(COUNT, { earlier: [control("RELEASE s")], isNewView: true }), CONFLICT);
});

Deno.test("a rehearsal repeats each write with its parameters, time, counters, rowids and row shape", async () => {
  using fixture = await open();
  const sql = "INSERT INTO t (a) VALUES (json_array(?, unixepoch(), changes(), last_insert_rowid(), " +
    "total_changes())) RETURNING a";
  const entry = fixture.record(sql, {
    parameters: ["p"],
    wallMs: 5_000,
    counters: { changes: 2, lastInsertRowid: 3, totalChanges: 4 },
    rowids: { first: 10, isExact: true, series: 1 },
    rowShape: "objects",
  });
  const query = "SELECT id, a, unixepoch(), changes(), total_changes() FROM t WHERE id > 1";
  deepStrictEqual(fixture.rows(query, { earlier: [entry], wallMs: 9_000 }), [[10, '["p",5,2,3,4]', 9, 0, 0]]);
});

Deno.test("a rehearsal reports the counters that the writer reports in the replay", async () => {
  using fixture = await open();
  const { database, record } = fixture;
  const client = { foreignKeys: true, changes: 5, lastInsertRowid: 6, totalChanges: 7 };
  const earlier: JournalEntry[] = [];
  let counters: Rehearsal["counters"] = client;
  for (
    const [sql, rowCount, changes, lastInsertRowid, totalChanges] of [
      ["SELECT * FROM t", 1, 0, 6, 7],
      ["INSERT INTO t (a) VALUES (2), (3) RETURNING id", 2, 2, 3, 9],
      ["UPDATE t SET a = 0 WHERE id = 9", 0, 0, 3, 9],
      ["DELETE FROM t WHERE id = 1", 0, 1, 3, 11],
      ["SELECT * FROM t", 2, 0, 3, 11],
    ] as const
  ) {
    const entry = record(sql, { earlier, counters });
    deepStrictEqual(entry.recorded.expected?.counters, { rowCount, changes, lastInsertRowid, totalChanges });
    if (earlier.push(entry) > 1) counters = { changes, lastInsertRowid, totalChanges };
  }
  deepStrictEqual(fixture.run(INSERT).outcome, { rowCount: 0, changes: 1, lastInsertRowid: 2 });
  strictEqual(fixture.run(INSERT).format, "json");
  database.run({ ...batchJob([]), statements: earlier, client });
  deepStrictEqual(await database.rows("SELECT id FROM t ORDER BY id"), [[2], [3]]);
});

Deno.test("a commit stores nothing if one result of its journal has changed", async () => {
  using fixture = await open();
  const { database, record } = fixture;
  const statements = [record("INSERT INTO other VALUES (1)"), record("UPDATE t SET a = a || '!'")];
  database.execute(INSERT);
  throws(() => database.run({ ...batchJob([]), statements }), CONFLICT);
  deepStrictEqual(await database.rows("SELECT a FROM other UNION ALL SELECT a FROM t"), [
    ["first"],
    ["second"],
  ]);
});

Deno.test("a rehearsal checks the whole journal on a new view, and otherwise only the writes that it needs", async () => {
  using fixture = await open();
  const { database, record, rows, run } = fixture;
  const { bytes } = await database.openReader().then((reader) => {
    const job = { ...AS_ROWS, sql: COUNT, parameters: [], deadlineMs: 1_000, viewIndex: database.pages.tip };
    const { fields } = reader.query(job);
    reader.close();
    return fields;
  });
  const recorded = { ...AS_ROWS, wallMs: 0, expected: { size: bytes.length, bytes } };
  const [query, write] = [{ sql: COUNT, parameters: [], recorded }, record("UPDATE t SET a = a || '!'")];
  const unrelated = "SELECT count(*) FROM other";
  deepStrictEqual(rows(unrelated, { earlier: [query, write], isNewView: true }), [[0]]);
  database.execute(INSERT);
  for (const entry of [query, write]) {
    throws(() => run(unrelated, { earlier: [entry], isNewView: true }), CONFLICT);
  }
  deepStrictEqual(rows(unrelated, { earlier: [write] }), [[0]]);
  throws(() => run(COUNT, { earlier: [write] }), CONFLICT);
});

Deno.test("a rehearsal follows each transaction's foreign key mode", async () => {
  using fixture = await open();
  for (const foreignKeys of [true, false, true, false]) {
    const earlier = [fixture.record("DELETE FROM t WHERE id = 1", { foreignKeys })];
    deepStrictEqual(fixture.rows("SELECT count(*) FROM child", { earlier, foreignKeys }), [[
      foreignKeys ? 0 : 1,
    ]]);
  }
  using other = await open();
  for (const foreignKeys of [false, true]) {
    const earlier = [other.record("DELETE FROM t WHERE id = 1", { foreignKeys })];
    deepStrictEqual(other.rows("SELECT count(*) FROM child", { earlier, foreignKeys }), [[
      foreignKeys ? 0 : 1,
    ]]);
  }
});

Deno.test("a rehearsal follows schema changes", async () => {
  using fixture = await open();
  const { database, record, rows } = fixture;
  const rowids = { first: 10, isExact: true, series: 1 };
  const copied = () => rows("SELECT a FROM other", { earlier: [record(INSERT, { rowids })] });
  deepStrictEqual(copied(), []);
  database.execute("CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO other VALUES (new.id); END");
  deepStrictEqual(copied(), [[10]]);
  database.execute("CREATE TRIGGER h BEFORE INSERT ON t BEGIN SELECT new.id; END");
  throws(copied, needsLock("statement"));
});

Deno.test("a rehearsal asks for the write lock if a replay could not repeat the statement", async () => {
  using fixture = await open(
    "CREATE TABLE lottery (a DEFAULT (random()))",
    "CREATE VIRTUAL TABLE search USING fts5(a)",
    "ANALYZE",
  );
  const cases: readonly (readonly [sql: string, reason: string, options?: Options])[] = [
    ["CREATE TABLE u (a)", "statement"],
    ["PRAGMA user_version", "statement", { isWrite: false }],
    ["DELETE FROM sqlite_stat1", "statement"],
    [INSERT, "statement", { isWrite: false }],
    [COUNT, "statement", { isWrite: true }],
    ["SELECT random() FROM other", "random"],
    ["INSERT INTO lottery DEFAULT VALUES", "random"],
    ["INSERT INTO search VALUES ('x')", "virtual_table"],
    ["SELECT * FROM missing", "error"],
    ["SELECT * FROM missing", "error", { earlier: [fixture.record(INSERT)] }],
    ["INSERT INTO t VALUES ('text', 1)", "error"],
  ];
  for (const [sql, reason, options] of cases) {
    throws(() => fixture.run(sql, options), needsLock(reason), sql);
    deepStrictEqual(fixture.rows("SELECT count(*) FROM t, lottery UNION ALL SELECT count(*) FROM search"), [
      [0],
      [0],
    ]);
  }
  throws(
    () => fixture.run("INSERT INTO lottery VALUES (abs(-1)), (abs(-9223372036854775807 - 1))"),
    needsLock("error"),
  );
  throws(() => fixture.run("INSERT INTO lottery (rowid) VALUES (1), (1)"), needsLock("error"));
  strictEqual(fixture.run(INSERT).outcome?.changes, 1, "a failed statement's randomness does not count");
});

Deno.test("a rehearsal asks for the write lock if it changes too many rows or needs too much memory", async () => {
  using fixture = await open("CREATE TABLE keyed (i PRIMARY KEY ON CONFLICT REPLACE, a) WITHOUT ROWID");
  const insert = (
    count: number,
    value = "i",
  ) => `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${count})
      INSERT INTO keyed SELECT i, ${value} FROM n`;
  const counters = { ...FRESH, totalChanges: 5_000 };
  const earlier = [fixture.record(insert(LIMITS.rehearsedRowsMax), { counters })];
  strictEqual(fixture.run(insert(LIMITS.rehearsedRowsMax), { earlier }).outcome?.changes, 1_000);
  throws(() => fixture.run(insert(LIMITS.rehearsedRowsMax + 1)), needsLock("size"));
  throws(() => fixture.run(insert(1_000, "zeroblob(40000)")), needsLock("size"));
  deepStrictEqual(fixture.rows("SELECT count(*) FROM keyed"), [[0]]);
});

Deno.test("a rehearsal that is canceled or times out does not ask for the write lock", async () => {
  using fixture = await open();
  const endless =
    "SELECT count(*) FROM (WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT i FROM n)";
  throws(() => fixture.run(endless, { deadlineMs: 0 }), { code: "statement_timeout" });
  fixture.database.isCancelled = true;
  throws(() => fixture.run(endless), { code: "cancelled" });
});

Deno.test("a rehearsal notices the writes that foreign keys add to a statement that ran without them", async () => {
  using fixture = await open(
    "CREATE VIRTUAL TABLE search USING fts5(a)",
    "CREATE TRIGGER g AFTER DELETE ON child BEGIN DELETE FROM search; END",
  );
  const sql = "DELETE FROM t WHERE id = 1";
  strictEqual(fixture.run(sql, { foreignKeys: false }).outcome?.changes, 1);
  throws(() => fixture.run(sql), needsLock("virtual_table"));
});

Deno.test("the first rehearsal can follow another use of its connection", async () => {
  using fixture = await open();
  fixture.reader.inspect(fixture.database.pages.tip);
  strictEqual(fixture.run(INSERT).outcome?.changes, 1);
  deepStrictEqual(fixture.rows(COUNT), [[1]]);
});

Deno.test("a rehearsal keeps a reserved rowid on a view in which a later reservation has committed", async () => {
  using fixture = await open("CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT)");
  const rowids = { first: 10, isExact: true, series: 1 };
  const earlier = [fixture.record("INSERT INTO counted DEFAULT VALUES", { rowids })];
  fixture.database.execute("INSERT INTO counted VALUES (20)");
  deepStrictEqual(fixture.rows("SELECT id FROM counted", { earlier, isNewView: true }), [[10], [20]]);
});
