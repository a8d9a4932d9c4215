import assert from "node:assert/strict";
import { ClientCluster } from "../../tests/support/client_cluster.ts";
import { memoryFile } from "../../tests/support/memory_file.ts";
import { SqliteNode } from "../../tests/support/sqlite_node.ts";
import { connect, type Database, type SqlValue } from "../client/mod.ts";
import { exportRows } from "./export_rows.ts";
import { type ImportOptions, importRows } from "./import_rows.ts";
import { inspectFile } from "./inspect_file.ts";
import { newStagingName } from "./staging_tables.ts";
import type { ReadOptions } from "./tabular_types.ts";

async function withDatabase(run: (database: Database) => Promise<void>): Promise<void> {
  await using node = new SqliteNode();
  await run(connect(node.url).database("main"));
}

async function bring(
  database: Database,
  content: string,
  { read, ...options }: ImportOptions & { read?: ReadOptions } = {},
) {
  const file = memoryFile(content);
  return await importRows(database, "people", file, await inspectFile(file, read), options);
}

/** Too much data for a single request. */
const MANY = `id,text\n${Array.from({ length: 6_000 }, (_, i) => `${i},${"x".repeat(1_000)}`).join("\n")}\n`;

const rowsOf = async (database: Database, sql = "SELECT * FROM people"): Promise<(readonly SqlValue[])[]> =>
  (await database.query(sql, [], { rows: "arrays", integers: "bigint" })).rows;
const tablesOf = async (database: Database) =>
  (await rowsOf(
    database,
    "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' ORDER BY name",
  )).flat();

Deno.test("importRows() creates a typed table and appends to it by column name", async () => {
  await withDatabase(async (database) => {
    const first = await bring(database, "id,name,height\n1,Zoë,1.5\n9007199254740993,,2\n");
    assert.deepEqual([first.rows, first.isAppended], [2, false]);
    const second = await bring(database, "NAME;id\n0049;3\n");
    assert.deepEqual([second.rows, second.isAppended], [1, true]);
    assert.deepEqual(await rowsOf(database), [
      [1n, "Zoë", 1.5],
      [9007199254740993n, null, 2],
      [3n, "0049", null],
    ]);
    const [schema] = await rowsOf(database, "SELECT sql FROM sqlite_schema WHERE name = 'people'");
    assert.match(String(schema?.[0]), /"id" INTEGER, "name" TEXT, "height" REAL/);
    await bring(database, "id\n7\n", { replace: true });
    assert.deepEqual(await rowsOf(database), [[7n, null, null]]);
  });
});

Deno.test("importRows() changes nothing if a row, a column or the file is invalid", async () => {
  await withDatabase(async (database) => {
    await database.execute("CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT NOT NULL)");
    await assert.rejects(bring(database, "id,nickname\n1,a\n"), /no column "nickname"; it has id, name/);
    await assert.rejects(
      bring(database, "id,name\nx1,a\n"),
      /id of people holds numbers, but line 2 has "x1"/,
    );
    await assert.rejects(bring(database, "id,name\n1,a\n1,b\n"), /UNIQUE constraint failed/);
    await assert.rejects(bring(database, "id,name\n1,a\n2,\n"), /NOT NULL constraint failed/);
    const read = { types: { id: "integer" } } as const;
    await assert.rejects(
      bring(database, "id,name\n1,a\nx,b\n", { read }),
      /line 3: "x" is not a number.*nothing was imported/,
    );
    const stop = () => Promise.reject(new Error("changed meanwhile"));
    await assert.rejects(bring(database, "id,name\n1,a\n", { beforeEnd: stop }), /changed meanwhile/);
    assert.deepEqual(await rowsOf(database), []);
    assert.deepEqual(await tablesOf(database), ["people"]);
  });
});

Deno.test("importRows() fails early if a broken view prevents renaming tables", async () => {
  await withDatabase(async (database) => {
    await database.batch(["CREATE TABLE t (a)", "CREATE VIEW broken AS SELECT * FROM t", "DROP TABLE t"]);
    const beforeEnd = () => Promise.reject(new Error("too late"));
    await assert.rejects(
      bring(database, MANY, { beforeEnd }),
      /Cannot import people\.csv: fix or drop the broken view or trigger in the database: error in view broken/,
    );
  });
});

Deno.test("importRows() splits many rows over several requests and reveals the table with the last one", async () => {
  await withDatabase(async (database) => {
    const seen: SqlValue[][] = [];
    const beforeEnd = async () => void seen.push(await tablesOf(database) as SqlValue[]);
    await bring(database, MANY, { beforeEnd });
    assert.match(String(seen[0]), /^importing_[0-9a-f]{16}_people$/);
    assert.deepEqual(await tablesOf(database), ["people"]);
    assert.deepEqual(await rowsOf(database, "SELECT count(*), sum(id), max(length(text)) FROM people"), [
      [6_000n, 17_997_000n, 1_000n],
    ]);
  });
});

Deno.test("importRows() fails and changes nothing if its staged rows are incomplete", async () => {
  await ClientCluster.with(1, "CREATE VIEW other AS SELECT 1", async ({ db: database }) => {
    // A rollback to a time during the import has the same effect.
    const beforeEnd = async () => {
      const staging = (await tablesOf(database)).find((name) => String(name).startsWith("importing_"));
      await database.execute(`DELETE FROM ${staging} WHERE rowid BETWEEN 100 AND 200`);
    };
    const lost = /lost rows that were already uploaded; nothing was imported/;
    await assert.rejects(bring(database, MANY, { beforeEnd }), lost);
    assert.deepEqual(await tablesOf(database), []);

    await database.batch([
      "CREATE TABLE people (id INTEGER PRIMARY KEY, text)",
      "CREATE TABLE pets (owner REFERENCES people)",
      "INSERT INTO people VALUES (1, 'kept')",
    ]);
    await assert.rejects(bring(database, MANY, { beforeEnd, replace: true }), lost);
    assert.deepEqual(
      [await tablesOf(database), await rowsOf(database)],
      [["people", "pets"], [[1n, "kept"]]],
    );
  });
});

Deno.test("clearLeftovers() drops staging tables older than a day and keeps newer ones", async () => {
  await withDatabase(async (database) => {
    const dead = newStagingName("old", Date.UTC(2024, 0, 31));
    const alive = newStagingName("new", Date.now() - 3_600_000);
    for (const name of [dead, alive, "importing_mine"]) await database.execute(`CREATE TABLE ${name} (a)`);
    const { notes } = await bring(database, "id\n1\n");
    assert.equal(
      notes[0],
      `removed ${dead}, left over from an import that began at 2024-01-31T00:00:00.000Z`,
    );
    assert.match(notes[1] ?? "", new RegExp(`^${alive} belongs to an import that began at `));
    assert.deepEqual(await tablesOf(database), [alive, "importing_mine", "people"]);
  });
});

Deno.test("importRows() succeeds even if cleaning up old staging tables fails", async () => {
  await withDatabase(async (database) => {
    const broken = {
      query: (sql: string, ...others: never[]) =>
        sql.includes("GLOB") ? Promise.reject(new Error("lost")) : database.query(sql, ...others),
      batch: database.batch.bind(database),
      transaction: database.transaction.bind(database),
      lastIndex: 0,
    };
    assert.deepEqual((await bring(broken as unknown as Database, "id\n1\n")).notes, []);
  });
});

Deno.test("exportRows() writes a query result in each format", async () => {
  await withDatabase(async (database) => {
    await database.execute("CREATE TABLE t (a)");
    const sql = "SELECT 9007199254740993 AS n, 3.0 AS r, x'00ff' AS b, '' AS e, NULL AS e, '=1' AS f";
    const write = async (format: Parameters<typeof exportRows>[2]) => {
      let text = "";
      await exportRows(database, { sql }, format, (chunk) => void (text += chunk), { guardsFormulas: true });
      return text;
    };
    assert.equal(await write("csv"), "\ufeffn,r,b,e,e,f\n9007199254740993,3.0,x'00ff',\"\",,'=1\n");
    const object = '{"n":9007199254740993,"r":3.0,"b":{"base64":"AP8="},"e":"","e_2":null,"f":"=1"}';
    assert.equal(await write("json"), `[${object}]\n`);
    assert.equal(await write("ndjson"), `${object}\n`);
    assert.match(await write("sql"), /VALUES \(9007199254740993,3\.0,x'00ff','',NULL,'=1'\);\n$/);
  });
});
