/** Tests importing and exporting rows with the real CLI and a real node. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { gzipSync } from "node:zlib";
import { tablePages } from "../../net/cli/export/write_export.ts";
import type { ExportOptions } from "../../net/cli/export/export.ts";
import { connect, type Database } from "../../net/client/mod.ts";
import { sharedCluster } from "./shared_cluster.ts";
import { walraft } from "./run_walraft.ts";

interface Scene extends AsyncDisposable {
  readonly url: string;
  readonly directory: string;
  database(name: string): Database;
}

async function openScene(): Promise<Scene> {
  const cluster = await sharedCluster(1);
  const url = cluster.nodes[0]?.url ?? "";
  return {
    url,
    directory: cluster.directory,
    database: (name) => connect(url, { database: name, discover: false }),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

const rowsOf = async (database: Database, sql: string) =>
  (await database.query(sql, [], { rows: "arrays" })).rows;

const ODD = `
CREATE TABLE "odd ""name" ("a b" INTEGER PRIMARY KEY AUTOINCREMENT, "select" TEXT, g AS ("a b" * 2) STORED, r REAL, b BLOB);
INSERT INTO "odd ""name" ("a b", "select", r, b) VALUES (5, 'it''s', 1e999, x'00ff'), (9, 'gone', 0, 0),
  (7, 'two' || char(13) || char(10) || 'lines', 0.1, 9223372036854775807), (8, CAST(x'610062' AS TEXT), -1.5e-300, '');
DELETE FROM "odd ""name" WHERE "a b" = 9;
CREATE TABLE child (id INTEGER PRIMARY KEY, parent INTEGER REFERENCES parent (id));
CREATE TABLE parent (id INTEGER PRIMARY KEY, child INTEGER REFERENCES child (id));
CREATE TABLE gaps (x);
INSERT INTO gaps (rowid, x) VALUES (3, 'a'), (9, 'b');
CREATE TABLE pairs (k TEXT PRIMARY KEY, v) WITHOUT ROWID;
INSERT INTO pairs VALUES ('a', -9223372036854775807 - 1), ('b', 3.0);
CREATE VIRTUAL TABLE search USING fts5 (title, body);
INSERT INTO search VALUES ('hello', 'big world');
CREATE VIEW seen AS SELECT * FROM gaps;
CREATE TABLE log (n);
CREATE TRIGGER noted AFTER INSERT ON gaps BEGIN INSERT INTO log VALUES (new.x); END;
CREATE INDEX by_x ON gaps (x);
PRAGMA foreign_keys=OFF;
INSERT INTO child VALUES (1, 1);
INSERT INTO parent VALUES (1, 1);
`;

Deno.test("tables are imported and exported", async (test) => {
  await using scene = await openScene();

  await test.step("CSV is imported atomically from files and pipes into new and existing databases", async () => {
    const people = "id;name;born;height\n1;Zoë;31.12.1990;1,75\n2;Ann;01.02.2000;\n";
    const file = `${scene.directory}/people.csv`;
    await Deno.writeTextFile(file, people);
    const loaded = await walraft(["load", "--url", scene.url, "shop", file]);
    match(loaded.stdout, /people\.csv loaded into shop: 2 rows as table people, index \d+/);
    match(loaded.stderr, /born +date +1990-12-31 +all values are dates/);
    const piped = await walraft(["load", "--url", scene.url, "shop", "-", "--table", "people"], {
      input: gzipSync(people),
    });
    match(piped.stdout, /2 rows into table people/);
    const shop = scene.database("shop");
    const sql = "SELECT count(*), sum(height), min(strftime('%Y', born)) FROM people";
    deepStrictEqual(await rowsOf(shop, sql), [[4, 3.5, "1990"]]);

    const unclear = await walraft(["load", "--url", scene.url, "shop", "-", "--table", "day"], {
      input: "d,n\n01/02/2024,1\n",
    });
    strictEqual(unclear.code, 1);
    match(unclear.stderr, /line 2 has "01\/02\/2024".*use --dates dmy \(day, month, year\) or --dates mdy/);
    const wrong = await walraft(["load", "--url", scene.url, "shop", "-", "--table", "people"], {
      input: "id,name\nx,1\n",
    });
    match(wrong.stderr, /column id of people holds numbers, but line 2 has "x"/);
    deepStrictEqual(await rowsOf(shop, sql), [[4, 3.5, "1990"]]);
    deepStrictEqual(
      await rowsOf(shop, "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'"),
      [[
        "people",
      ]],
    );

    // This input is so large that the CLI first builds a local database file from it.
    const many = `id,text\n${
      Array.from({ length: 90_000 }, (_, i) => `${i},${"x".repeat(100)}`).join("\n")
    }\n`;
    match(
      (await walraft(["load", "--url", scene.url, "many", "-", "--table", "t"], { input: many })).stdout,
      /90000 rows as table t/,
    );
    match(
      (await walraft(["load", "--url", scene.url, "many", "-", "--table", "t"], { input: many })).stdout,
      /90000 rows into table t/,
    );
    deepStrictEqual(await rowsOf(scene.database("many"), "SELECT count(*), sum(id) FROM t"), [[
      180_000,
      8_099_910_000,
    ]]);

    // The last row changes a column's type, so the CLI builds that file again.
    const late = await walraft(["load", "--url", scene.url, "late", "-", "--table", "t"], {
      input: `${many}007,x`,
    });
    match(late.stdout, /90001 rows as table t/);
    deepStrictEqual(
      await rowsOf(scene.database("late"), "SELECT typeof(id), count(*), sum(id = '007') FROM t GROUP BY 1"),
      [["text", 90_001, 1]],
    );
  });

  await test.step("an SQL export recreates the same database in walraft and in SQLite", async () => {
    strictEqual((await walraft(["load", "--url", scene.url, "odd", "-"], { input: ODD })).code, 0);
    const { stdout: dump } = await walraft(["export", "--url", scene.url, "odd"]);
    const shell = await walraft(["shell", "--url", scene.url, "odd", "-c", ".dump"]);
    strictEqual(shell.stdout, dump);

    strictEqual((await walraft(["load", "--url", scene.url, "new", "-"], { input: dump })).code, 0);
    strictEqual((await walraft(["export", "--url", scene.url, "new"])).stdout, dump);

    await scene.database("old").execute("CREATE TABLE other (a)");
    const intoOld = await walraft(["load", "--url", scene.url, "old", "-"], { input: dump });
    strictEqual(intoOld.code, 0, intoOld.stderr);
    const check =
      `SELECT (SELECT count(*) FROM search WHERE search MATCH 'world'), (SELECT hex("select") FROM "odd ""name"
    WHERE "a b" = 8), (SELECT seq FROM sqlite_sequence), (SELECT group_concat(rowid) FROM gaps), (SELECT count(*) FROM log)`;
    const expected = [1, "610062", 9, "3,9", 0];
    deepStrictEqual(await rowsOf(scene.database("old"), check), [expected]);

    const path = `${scene.directory}/native.db`;
    new DatabaseSync(path, { defensive: false } as object).exec(dump);
    using native = new DatabaseSync(path);
    deepStrictEqual(Object.values(native.prepare(check).get() ?? {}), expected);
  });

  await test.step("an export larger than one response is complete, and a failed export leaves no file", async () => {
    await scene.database("big").execute("CREATE TABLE t (id INTEGER PRIMARY KEY)");
    await scene.database("big").execute("INSERT INTO t VALUES (1)");
    const rows = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 70)";
    const query = `${rows} SELECT i AS id, printf('%.*c', 1000000, 'x') AS text FROM n`;
    const file = `${scene.directory}/t.csv`;
    const { code, stderr } = await walraft(["export", "--url", scene.url, "big", file, "--query", query]);
    strictEqual(code, 0, stderr);
    strictEqual((await Deno.stat(file)).size, 8 + 70 * 1_000_002 + 70 + 61);
    const again = await walraft(["export", "--url", scene.url, "big", file, "--table", "t"]);
    match(again.stderr, /t\.csv: it already exists; use --replace/);
    const missing = await walraft([
      "export",
      "--url",
      scene.url,
      "big",
      `${scene.directory}/none.csv`,
      "--table",
      "none",
    ]);
    match(missing.stderr, /no such table: none/);
    deepStrictEqual(
      [...Deno.readDirSync(scene.directory)].filter(({ name }) => /none|partial/.test(name)),
      [],
    );
  });

  await test.step("tablePages() yields each row of a large table once, and stops when its consumer does", async () => {
    const database = scene.database("paged");
    const rows = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 12000)";
    await database.batch([
      "CREATE TABLE numbered (x)",
      `INSERT INTO numbered (rowid, x) ${rows} SELECT i - 6000, i FROM n`,
      "CREATE TABLE named (k TEXT COLLATE NOCASE, n REAL, x, PRIMARY KEY (k, n)) WITHOUT ROWID",
      `INSERT INTO named ${rows} SELECT iif(i % 2, 'A', 'b') || i / 3000, i / 4.0, i FROM n`,
    ]);
    const options = { format: "csv", header: false, delimiter: ",", spreadsheet: false } as const;
    const read = (table: string) =>
      tablePages(database, table, options as unknown as ExportOptions, new AbortController().signal);
    for (const table of ["numbered", "named"]) {
      const lines = (await Array.fromAsync(read(table))).join("").trimEnd().split("\n");
      const values = lines.map((line) => Number(line.split(",").pop())).sort((a, b) => a - b);
      deepStrictEqual(values, Array.from({ length: 12_000 }, (_, i) => i + 1), table);
    }
    // Stop reading early, as a consumer would when the disk is full.
    for await (const text of read("numbered")) if (text !== "") break;
    await rejects(Array.fromAsync(read("missing")), /there is no such table/);
  });
});
