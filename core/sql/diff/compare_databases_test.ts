import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { ComparedFiles, type Counted } from "../../../tests/support/compared_files.ts";
import { ENGINE_NAMES } from "../engine.ts";

/** Compares the database created by `base` with the same database after `change`. */
function changing(base: string, change: string, table?: string): Promise<Counted> {
  return new ComparedFiles(base, `${base}; ${change}`).count(100, table);
}

const rowsOf = ({ tables }: Counted) =>
  tables.flatMap(({ table, rows }) => rows.map(({ before, after }) => [table, before, after]));
const namesOf = ({ schema }: Counted) => schema.map(({ type, name }) => `${type} ${name}`);

const numbers = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

Deno.test("compareDatabases() distinguishes 1, 1.0 and '1', and preserves 64-bit integers", async () => {
  const { tables } = await changing(
    "CREATE TABLE t (id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES (1, 1), (2, 1), (3, 'a'), (4, 9007199254740993), (5, 5)",
    `UPDATE t SET v = CASE id WHEN 1 THEN 1.0 WHEN 2 THEN '1' WHEN 3 THEN x'61' ELSE v - 1 END WHERE id < 5;
     UPDATE t SET id = 9223372036854775807 WHERE id = 5`,
  );
  const changed = (id: number, before: unknown, after: unknown) => ({
    change: "changed",
    before: [id, before],
    after: [id, after],
    differs: [1],
  });
  deepStrictEqual(tables, [{
    table: "t",
    columns: ["id", "v"],
    key: [0],
    added: 1,
    changed: 4,
    removed: 1,
    rows: [
      changed(1, 1, { real: 1 }),
      changed(2, 1, "1"),
      changed(3, "a", Uint8Array.of(0x61)),
      changed(4, 9007199254740993n, 9007199254740992n),
      { change: "removed", before: [5, 5], after: null, differs: [] },
      { change: "added", before: null, after: [9223372036854775807n, 5], differs: [] },
    ],
  }]);
});

Deno.test("compareDatabases() compares long values in full but lists only a prefix", async () => {
  const long = (last: string) => `'a' || printf('%.5000c', 'é') || '${last}'`;
  const found = await changing(
    `CREATE TABLE t (v); INSERT INTO t VALUES (${long("x")})`,
    `UPDATE t SET v = ${long("y")}`,
  );
  const row = [1, { begins: `a${"é".repeat(2047)}`, bytes: 10_002 }];
  deepStrictEqual(found.tables[0]?.rows, [{ change: "changed", before: row, after: row, differs: [1] }]);
});

Deno.test("compareDatabases() lists schema differences and treats a missing column as NULL", async () => {
  const found = await changing(
    `CREATE TABLE t (id INTEGER PRIMARY KEY, old); INSERT INTO t VALUES (1, NULL), (2, 'lost'), (3, NULL);
     CREATE TABLE gone (a); INSERT INTO gone VALUES (7); CREATE TABLE same (a); CREATE INDEX by_a ON same (a);
     CREATE VIEW v AS SELECT 1; CREATE TRIGGER v2 AFTER INSERT ON same BEGIN SELECT 1; END`,
    `ALTER TABLE t DROP old; ALTER TABLE t ADD new; UPDATE t SET new = 'n' WHERE id = 3; DROP TABLE gone;
     DROP INDEX by_a; CREATE UNIQUE INDEX by_a ON same (a); DROP VIEW v; CREATE TABLE v (a); DROP TRIGGER v2;
     PRAGMA user_version = 4`,
  );
  deepStrictEqual(namesOf(found).sort(), [
    "index by_a",
    "pragma user_version",
    "table gone",
    "table t",
    "table v",
    "trigger v2",
    "view v",
  ]);
  deepStrictEqual(found.schema.find(({ name }) => name === "by_a"), {
    type: "index",
    name: "by_a",
    before: "CREATE INDEX by_a ON same (a)",
    after: "CREATE UNIQUE INDEX by_a ON same (a)",
  });
  deepStrictEqual(rowsOf(found), [
    ["gone", [1, 7], null],
    ["t", [2, null, "lost"], [2, null, null]],
    ["t", [3, null, null], [3, "n", null]],
  ]);
});

Deno.test("compareDatabases() handles unusual names, case differences and an empty database", async () => {
  const table = (name: string, column: string) =>
    `CREATE TABLE ${name} ("" , ${column}, rowid, "__proto__", "1"); INSERT INTO ${name} VALUES (1, 2, 3, 4, 5)`;
  const [from, to] = [table(`"a""b; --Ä"`, `"Select"`), table(`"A""B; --Ä"`, `"sELECT"`)];
  const same = await new ComparedFiles(from, to).count();
  deepStrictEqual([namesOf(same), same.tables], [[`table A"B; --Ä`], []]);
  const { tables: [added] } = await new ComparedFiles("", `${to}; CREATE TABLE pragma_table_list (a)`)
    .count();
  deepStrictEqual(added?.columns, ["_rowid_", "", "sELECT", "rowid", "__proto__", "1"]);
  deepStrictEqual(added.rows[0]?.after, [1, 1, 2, 3, 4, 5]);
});

Deno.test("compareDatabases() matches on all values when columns shadow every rowid alias", async () => {
  const found = await changing(
    "CREATE TABLE t (rowid, oid, _rowid_); INSERT INTO t VALUES (1, 1, 1), (1, 1, 1)",
    "INSERT INTO t VALUES (1, 1, 1)",
  );
  deepStrictEqual([found.tables[0]?.key, rowsOf(found)], [[], [["t", null, [1, 1, 1]]]]);
});

Deno.test("compareDatabases() pairs rows that SQLite considers equal: 1 and 1.0 by type, NOCASE up to a NUL", async () => {
  const { tables } = await new ComparedFiles(
    "CREATE TABLE t (a); INSERT INTO t VALUES (1), (1.0)",
    "CREATE TABLE t (a, b PRIMARY KEY); INSERT INTO t (a) VALUES (1.0), (1)",
  ).count();
  deepStrictEqual(tables, []);
  const found = await changing(
    "CREATE TABLE t (k PRIMARY KEY COLLATE NOCASE); INSERT INTO t VALUES (char(97, 0, 98))",
    "UPDATE t SET k = char(65, 0, 99)",
  );
  deepStrictEqual(rowsOf(found), [["t", ["a\0b"], ["A\0c"]]]);
});

Deno.test("compareDatabases() lists the rows of virtual tables but not of their shadow tables", async () => {
  const found = await changing(
    `CREATE VIRTUAL TABLE notes USING fts5(content /*, content = other */); INSERT INTO notes VALUES ('one'), ('two');
     CREATE VIRTUAL TABLE words USING fts5vocab(notes, row); CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1);
     CREATE VIRTUAL TABLE bare USING fts5(body, content='');
     CREATE TABLE docs_content (body)`,
    `UPDATE notes SET content = 'three' WHERE rowid = 2; INSERT INTO notes (notes) VALUES ('optimize');
     INSERT INTO boxes VALUES (4, 0.5, 1.5); INSERT INTO bare VALUES ('a'); INSERT INTO docs_content VALUES ('d');
     CREATE VIRTUAL TABLE docs USING fts5(body, content = 'docs_content')`,
  );
  deepStrictEqual(namesOf(found), ["table docs"]);
  deepStrictEqual(rowsOf(found), [
    ["bare", null, [1, null]],
    ["boxes", null, [4, 4, 0.5, 1.5]],
    ["docs_content", null, [1, "d"]],
    ["notes", [2, "two"], [2, "three"]],
  ]);
});

Deno.test("compareDatabases() skips SQLite and walraft system tables unless a readable one is requested", async () => {
  const base = "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE INDEX i ON t (id)";
  const change = `INSERT INTO t VALUES (3); ANALYZE; DROP INDEX i; CREATE TABLE other (a);
    CREATE TABLE walraft_idempotency (key); INSERT INTO walraft_idempotency VALUES ('secret')`;
  const all = await changing(base, change);
  deepStrictEqual([namesOf(all), rowsOf(all)], [["table other", "index i"], [["t", null, [3]]]]);
  deepStrictEqual(namesOf(await changing(base, change, "T")), ["index i"]);
  deepStrictEqual(rowsOf(await changing(base, change, "sqlite_sequence")), [["sqlite_sequence", null, [
    1,
    "t",
    3,
  ]]]);
  await rejects(changing(base, change, "walraft_idempotency"), { code: "statement_refused" });
  await rejects(changing(base, change, "nothing"), {
    code: "not_found",
    message: /table nothing: neither side/,
  });
});

Deno.test("compareDatabases() names the table that cannot be read", async () => {
  const found = changing(
    "CREATE TABLE t (a); INSERT INTO t VALUES ('{')",
    "ALTER TABLE t ADD b AS (a ->> 'b')",
  );
  await rejects(found, { code: "sql_error", message: "Cannot compare table t: malformed JSON" });
});

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: compareDatabases() does not sort when both sides have the same key`, async () => {
    const shapes = [
      "(k INTEGER PRIMARY KEY, v)",
      "(k, v)",
      "(k TEXT COLLATE NOCASE, v, PRIMARY KEY (k DESC, v))",
      "(k TEXT COLLATE RTRIM, v, PRIMARY KEY (v, k DESC)) WITHOUT ROWID",
    ];
    const made = (count: number) =>
      shapes.map((shape, i) =>
        `CREATE TABLE t${i} ${shape}; ${
          numbers(count)
        } INSERT INTO t${i} SELECT i, printf('%.900c', 'x') FROM n`
      ).join(";");
    const limits = { temporaryBytesMax: 0, heapBytesMax: 1_000_000, cacheKib: 64 };
    const { tables } = await new ComparedFiles(made(2_000), made(2_001), engine, { limits }).count();
    deepStrictEqual(tables.map(({ added, changed }) => [added, changed]), shapes.map(() => [1, 0]));
    // Confirm that these limits are too small for a sort.
    const otherKey = made(2_000).replace("(k, v)", "(k PRIMARY KEY, v)");
    await rejects(
      new ComparedFiles(made(2_000), otherKey, engine, { limits }).count(),
      /table t1: .*_bytes/,
    );
  });
}

Deno.test("compareDatabases() keeps counting when the response is full, and can be canceled", async () => {
  const made = ["a", "b"].map((name) => `CREATE TABLE ${name} AS ${numbers(1_000)} SELECT i FROM n`).join(
    ";",
  );
  const { tables, unlisted } = await new ComparedFiles("", made, undefined, { rowBytesMax: 1_000 }).count();
  const listed = tables[0]!.rows.length;
  ok(listed > 0 && listed < 20, `${listed}`);
  deepStrictEqual(tables.map(({ added, rows }) => [added, rows.length]), [[1_000, listed], [1_000, 0]]);
  deepStrictEqual(unlisted.map(({ table, from, to }) => [table, from.passed, to.passed]), [
    ["a", 0, listed],
    ["b", 0, 0],
  ]);
  let looks = 0;
  const cancel = { isCancelled: () => ++looks > 40 };
  await rejects(new ComparedFiles(made, made, undefined, { cancel }).count(), { code: "cancelled" });
  strictEqual(looks, 41);
});

Deno.test("compareDatabases() resumes a listing without reading the earlier rows again", async () => {
  for (const key of ["", ", PRIMARY KEY (b COLLATE NOCASE)", ", PRIMARY KEY (c, a)"]) {
    const base = `CREATE TABLE t (a, b, c, v${key}); ${numbers(400)}
      INSERT INTO t SELECT i, format('k%03d', i), unhex(format('%04x', i / 2)), zeroblob(3000) FROM n`;
    for (const change of ["UPDATE t SET v = 1", "DELETE FROM t"]) {
      const files = new ComparedFiles(base, `${base}; ${change} WHERE a = 400`);
      const { answer } = await files.run({ kind: "list", start: (await files.count(0)).unlisted[0]! });
      strictEqual("rows" in answer && answer.rows.length, 1);
      ok(files.readCount < 20, `${key}: read ${files.readCount} pages`);
    }
  }
});
