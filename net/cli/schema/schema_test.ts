import { deepEqual, equal, match } from "node:assert/strict";
import { runCommand } from "../../../tests/support/run_command.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { connect } from "../../client/mod.ts";

/** Creates a temporary directory with these files. Disposing of the result removes it. */
async function directoryOf(files: Readonly<Record<string, string | Uint8Array>>) {
  const path = await Deno.makeTempDir({ prefix: "walraft-schema-" });
  for (const [name, content] of Object.entries(files)) {
    await Deno.mkdir(`${path}/${name}`.replace(/\/[^/]*$/, ""), { recursive: true });
    await Deno.writeFile(`${path}/${name}`, new TextEncoder().encode(String(content)));
  }
  return { path, [Symbol.asyncDispose]: () => Deno.remove(path, { recursive: true }) };
}

Deno.test("migrate applies files in natural order and skips undo files", async () => {
  await using node = new SqliteNode();
  await using directory = await directoryOf({
    "10_add.sql": "INSERT INTO note VALUES ('ten')",
    "9_add.sql": "INSERT INTO note VALUES ('nine');\r\nINSERT INTO note VALUES ('and');\r\n",
    "9_add.down.sql": "DELETE FROM note",
    "11-more-up.sql": "INSERT INTO note VALUES ('more')",
    "11-more-down.sql": "DELETE FROM note",
    "12_drop_down.sql": "INSERT INTO note VALUES ('a list that drops down')",
    "13_last.sql": "INSERT INTO note VALUES ('last')",
    "13_last_down.sql": "DELETE FROM note",
    "1_create/migration.sql": "CREATE TABLE note (text)",
    "meta/journal.json": "{}",
  });
  deepEqual(await runCommand("migrate", "--url", node.url, directory.path, "--databases", "shop"), {
    code: 0,
    out: "shop: applied 6 migrations\ndatabases: 1 changed, 0 unchanged, 0 failed\n",
    err: "",
  });
  deepEqual(
    node.rows("shop", "SELECT text FROM note").map((row) => Object.values(row as object)[0]),
    ["nine", "and", "ten", "more", "a list that drops down", "last"],
  );
  await Deno.writeTextFile(
    `${directory.path}/9_add.sql`,
    "INSERT INTO note VALUES ('nine');\nINSERT INTO note VALUES ('and');\n",
  );
  const again = await runCommand("migrate", "--url", node.url, directory.path, "--databases", "shop");
  equal(
    again.out,
    "databases: 0 changed, 1 unchanged, 0 failed\n",
    "changing line endings does not change a migration",
  );
});

Deno.test("migrate reports the failing database, file and statement, and continues with the other databases", async () => {
  await using node = new SqliteNode();
  await using directory = await directoryOf({
    "1.sql": "CREATE TABLE a (x)",
    "2.sql": "CREATE TABLE b (x); CREATE TABLE c (x)",
  });
  const client = connect(node.url);
  for (const name of ["c-1", "c-2", "other"]) await client.database(name).execute("CREATE TABLE z (x)");
  await client.database("c-2").execute("CREATE TABLE c (x)");
  const { code, out, err } = await runCommand(
    "migrate",
    "--url",
    node.url,
    directory.path,
    "--databases",
    "c-*",
  );
  equal(code, 1);
  match(err, /^c-2: 2\.sql: Cannot apply migration 2, statement 2 of 2: .*already exists.*\n$/);
  match(out, /databases: 1 changed, 0 unchanged, 1 failed \(c-2\)\n$/);
  deepEqual(node.rows("other", "SELECT count(*) AS n FROM sqlite_schema"), [{ n: 1 }]);
});

Deno.test("migrate reports missing databases and files", async () => {
  await using node = new SqliteNode();
  await using directory = await directoryOf({ "notes.txt": "" });
  match(
    (await runCommand("migrate", "--url", node.url, directory.path)).err,
    /specify the databases, such as --database shop/,
  );
  match(
    (await runCommand("migrate", "--url", node.url, directory.path, "--databases", "a")).err,
    /has no \.sql files/,
  );
  match(
    (await runCommand("migrate", "--url", node.url, `${directory.path}/none`, "--databases", "a")).err,
    /Cannot read the migrations: No such file.*none/,
  );
  await Deno.writeTextFile(`${directory.path}/1.sql`, "SELECT 1");
  match(
    (await runCommand("migrate", "--url", node.url, directory.path, "--databases", "a*")).err,
    /^No database matches a\*; a name without \* creates a database\n$/,
  );
  match(
    (await runCommand("migrate", "--url", node.url, directory.path, "--databases", "template", "a*")).err,
    /^Skipped a\*: it matches no database yet\n$/,
  );
});

const [CREATE, DROP] = ["CREATE TABLE a (id);", "DROP TABLE IF EXISTS a;"];
const TABLES = "SELECT name FROM sqlite_schema WHERE name <> 'applied_migration' ORDER BY name";

Deno.test("migrate skips the undo files of other tools", async () => {
  await using node = new SqliteNode();
  const layouts = [
    ["1.do.create.sql", "1.undo.drop.sql"],
    ["V1__a.sql", "U1__a.sql"],
    ["1_a/up.sql", "1_a/down.sql"],
    ["1_a.UP.SQL", "1_a.DOWN.SQL"],
    ["1_a.sql", "1_a.rollback.sql"],
    ["1_a.sql", "1_a_undo.sql"],
    ["1_a.sql", "1_rollback.sql"],
    ["1_up_a.sql", "1_down_a.sql"],
    ["1_create_a_up.sql", "1_drop_a_down.sql"],
    ["up.sql", "down.sql"],
    ["1_a.sql", "._1_a.sql"],
  ];
  for (const [i, [up, down]] of layouts.entries()) {
    await using directory = await directoryOf({ [up!]: CREATE, [down!]: DROP });
    const { out, err } = await runCommand(
      "migrate",
      "--url",
      node.url,
      directory.path,
      "--database",
      `d${i}`,
    );
    deepEqual(
      [out.split("\n")[0], err, node.rows(`d${i}`, TABLES)],
      [`d${i}: applied 1 migration`, "", [{
        name: "a",
      }]],
      down,
    );
  }
});

Deno.test("migrate applies files that only resemble undo files, and reports the files it skips", async () => {
  await using node = new SqliteNode();
  await using directory = await directoryOf({
    "1_empty.sql": "-- Nothing to do.\n",
    "2_revert_prices.sql": CREATE,
    "2_taxes.SQL": "-- An old Mac file\rCREATE TABLE b (id);\r",
    "3_seed.go": "package migrations",
    "4_nested/change.sql": DROP,
    "add_down_payment.sql": "CREATE TABLE c (id)",
    "add_payment.sql": "BEGIN;\nCREATE TABLE d (id);\nCOMMIT;\n",
    "README.md": "",
  });
  deepEqual(await runCommand("migrate", "--url", node.url, directory.path, "--database", "shop"), {
    code: 0,
    out: "shop: applied 5 migrations\ndatabases: 1 changed, 0 unchanged, 0 failed\n",
    err: "Skipped 3_seed.go: only .sql files are applied\n" +
      "Skipped 4_nested/change.sql: in a subdirectory, only migration.sql or up.sql is applied\n",
  });
  deepEqual(node.rows("shop", TABLES), [..."abcd"].map((name) => ({ name })));
});

Deno.test("migrate records the whole file, and never rejects a file that is already applied", async () => {
  await using node = new SqliteNode();
  const files = {
    "1.sql": `-- +goose Up\n${CREATE}\n-- +goose Down\n${DROP}\n`,
    "2.sql": "CREATE TABLE b (id);\n-- Undo\nDROP TABLE b;",
  };
  await using directory = await directoryOf(files);
  const migrate = () => runCommand("migrate", "--url", node.url, directory.path, "--database", "shop");
  match(
    (await migrate()).err,
    /^shop: 2\.sql: Cannot apply migration 2: the comment on line 2 may start a section/,
  );
  deepEqual(node.rows("shop", TABLES), [{ name: "a" }]);
  deepEqual(node.rows("shop", "SELECT sql FROM applied_migration"), [{ sql: files["1.sql"] }]);
  await connect(node.url).database("shop").execute("INSERT INTO applied_migration (sql) VALUES (?)", [
    files["2.sql"],
  ]);
  equal((await migrate()).code, 0);
});

Deno.test("migrate --baseline takes over a database that another tool has migrated", async () => {
  await using node = new SqliteNode();
  await using directory = await directoryOf({ "1_a/up.sql": CREATE, "2_b.sql": "CREATE TABLE b (id)" });
  await connect(node.url).database("shop").execute(CREATE);
  const migrate = (...flags: string[]) =>
    runCommand("migrate", "--url", node.url, directory.path, "--database", "shop", ...flags);
  match((await migrate()).err, /already exists.*--baseline FILE\n$/);
  match((await migrate("--baseline", "1")).err, /name one of the migrations, such as 2_b\.sql/);
  match((await migrate("--baseline", "1_a")).out, /^shop: recorded 1 migration as applied\n/);
  deepEqual(node.rows("shop", TABLES), [{ name: "a" }]);
  match(
    (await migrate("--baseline", `${directory.path}/1_a/up.sql`)).out,
    /^databases: 0 changed, 1 unchanged/,
  );
  match((await migrate()).out, /^shop: applied 1 migration\n/);
  deepEqual(node.rows("shop", TABLES), [{ name: "a" }, { name: "b" }]);
});

Deno.test("types covers the values that SQLite lets a column store, and skips a broken view", async () => {
  await using node = new SqliteNode();
  await connect(node.url, { database: "shop" }).batch([
    "CREATE TABLE gone (a)",
    "CREATE VIEW broken AS SELECT a FROM gone",
    "DROP TABLE gone",
    "CREATE TABLE t (k TEXT PRIMARY KEY, j JSON, done BOOLEAN NOT NULL DEFAULT 'false', n INT NOT NULL DEFAULT '0')",
    "CREATE TABLE pair (a INT, b INT NOT NULL, PRIMARY KEY (a, b))",
    "CREATE TABLE exact (k TEXT PRIMARY KEY) STRICT",
  ]);
  const { code, out, err } = await runCommand("types", "--url", node.url, "shop");
  deepEqual(out.match(/\w+: [^;]+/g), [
    "k: string | null",
    "j: string | number | null",
    "done: number | string",
    "n: number",
    "a: number | null",
    "b: number",
    "k: string",
  ]);
  match(err, /^Skipped view broken, .*no such table: main\.gone/);
  equal(code, 0);
});

Deno.test("types prints the row type of each table and view", async () => {
  await using node = new SqliteNode();
  const db = connect(node.url, { database: "shop" });
  await db.batch([
    `CREATE TABLE "order item" (id INTEGER PRIMARY KEY, "the name" VARCHAR(9) NOT NULL, photo BLOB, any_value,
      at DATETIME, price DECIMAL(9, 2), twice INT AS (id * 2))`,
    `CREATE TABLE order_item (code TEXT, PRIMARY KEY (code)) WITHOUT ROWID`,
    `CREATE VIEW "2024" AS SELECT id FROM "order item"`,
    "CREATE VIRTUAL TABLE search USING fts5 (body)",
    ...["applied_migration", "applied_migration_bank", "applied_migrations"].map((name) =>
      `CREATE TABLE ${name} (a)`
    ),
  ]);
  const { out } = await runCommand("types", "--url", node.url, "shop", "--integers", "bigint");
  equal(
    out,
    `// Row types generated by \`walraft types\`. Do not edit this file.
import type { SqlValue } from "walraft";

export interface OrderItem {
  id: bigint;
  "the name": string;
  photo: Uint8Array | null;
  any_value: SqlValue;
  at: string | number | bigint | null;
  price: number | bigint | null;
  twice: bigint | null;
}

export interface OrderItem2 {
  code: string;
}

export interface Table2024 {
  id: bigint | null;
}

export interface Search {
  body: SqlValue;
}

export interface AppliedMigrations {
  a: SqlValue;
}
`,
  );
});

Deno.test("migrate applies Flyway's repeatable files last, and again when they change", async () => {
  await using node = new SqliteNode();
  await using directory = await directoryOf({
    "V1__a.sql": CREATE,
    "B1__a.sql": CREATE,
    "R__seed.sql": "INSERT INTO a VALUES (1)",
    "afterMigrate.sql": "INSERT INTO a VALUES (2)",
    "afterMigrateError.sql": DROP,
  });
  const run = () => runCommand("migrate", "--url", node.url, directory.path, "--database", "shop");
  match((await run()).err, /^Skipped afterMigrateError\.sql: .*\nSkipped B1__a\.sql: .*\n$/);
  await Deno.writeTextFile(`${directory.path}/V2__b.sql`, "INSERT INTO a VALUES (3)");
  await Deno.writeTextFile(`${directory.path}/R__seed.sql`, "INSERT INTO a VALUES (4)");
  match((await run()).out, /applied 2 migrations/);
  match((await run()).out, /1 unchanged/);
  deepEqual(node.rows("shop", "SELECT group_concat(id) AS ids FROM a"), [{ ids: "1,2,3,4" }]);
});

Deno.test("migrate keeps name order for a database in which a repeatable file ran first", async () => {
  await using node = new SqliteNode();
  const view = "CREATE VIEW v AS SELECT * FROM a";
  await connect(node.url).database("shop").migrate([view, CREATE]);
  await using directory = await directoryOf({
    "R__v.sql": view,
    "V1__a.sql": CREATE,
    "V2__b.sql": "SELECT 1",
  });
  const { out, err } = await runCommand("migrate", "--url", node.url, directory.path, "--database", "shop");
  match(out, /applied 1 migration\n/);
  match(err, /R__v\.sql was applied as a versioned migration/);
  equal((await runCommand("migrate", "--url", node.url, directory.path, "--databases", "none-*")).code, 0);
});
