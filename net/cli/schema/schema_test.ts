import { deepEqual, equal, match } from "node:assert/strict";
import { runCommand } from "../../../tests/support/run_command.ts";
import { SqliteNode } from "../../../tests/support/sqlite_node.ts";
import { connect } from "../../client/mod.ts";

/** A folder with these files, which is removed at the end. */
async function folderOf(files: Readonly<Record<string, string | Uint8Array>>) {
  const path = await Deno.makeTempDir({ prefix: "walraft-schema-" });
  for (const [name, content] of Object.entries(files)) {
    await Deno.mkdir(`${path}/${name}`.replace(/\/[^/]*$/, ""), { recursive: true });
    await Deno.writeFile(`${path}/${name}`, new TextEncoder().encode(String(content)));
  }
  return { path, [Symbol.asyncDispose]: () => Deno.remove(path, { recursive: true }) };
}

Deno.test("migrate applies the files of a folder in the order that people read, without those that undo", async () => {
  await using node = new SqliteNode();
  await using folder = await folderOf({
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
  deepEqual(await runCommand("migrate", node.url, folder.path, "--databases", "shop"), {
    code: 0,
    out: "shop: applied 6 migrations\ndatabases: 1 changed, 0 unchanged, 0 failed\n",
    err: "",
  });
  deepEqual(
    node.rows("shop", "SELECT text FROM note").map((row) => Object.values(row as object)[0]),
    ["nine", "and", "ten", "more", "a list that drops down", "last"],
  );
  await Deno.writeTextFile(
    `${folder.path}/9_add.sql`,
    "INSERT INTO note VALUES ('nine');\nINSERT INTO note VALUES ('and');\n",
  );
  const again = await runCommand("migrate", node.url, folder.path, "--databases", "shop");
  equal(
    again.out,
    "databases: 0 changed, 1 unchanged, 0 failed\n",
    "other line ends make no other migration",
  );
});

Deno.test("migrate names the database, the file and the statement that failed, and does the others", async () => {
  await using node = new SqliteNode();
  await using folder = await folderOf({
    "1.sql": "CREATE TABLE a (x)",
    "2.sql": "CREATE TABLE b (x); CREATE TABLE c (x)",
  });
  const client = connect(node.url);
  for (const name of ["c-1", "c-2", "other"]) await client.database(name).execute("CREATE TABLE z (x)");
  await client.database("c-2").execute("CREATE TABLE c (x)");
  const { code, out, err } = await runCommand("migrate", node.url, folder.path, "--databases", "c-*");
  equal(code, 1);
  match(err, /^c-2: 2\.sql: Cannot apply migration 2, statement 2 of 2: .*already exists.*\n$/);
  match(out, /databases: 1 changed, 0 unchanged, 1 failed\n$/);
  deepEqual(node.rows("other", "SELECT count(*) AS n FROM sqlite_schema"), [{ n: 1 }]);
});

Deno.test("migrate needs databases and files, and says so", async () => {
  await using node = new SqliteNode();
  await using folder = await folderOf({ "notes.txt": "" });
  match(
    (await runCommand("migrate", node.url, folder.path)).err,
    /say which databases, such as --databases shop/,
  );
  match((await runCommand("migrate", node.url, folder.path, "--databases", "a")).err, /has no \.sql files/);
  match(
    (await runCommand("migrate", node.url, `${folder.path}/none`, "--databases", "a")).err,
    /Cannot read the migrations: No such file.*none/,
  );
  await Deno.writeTextFile(`${folder.path}/1.sql`, "SELECT 1");
  match(
    (await runCommand("migrate", node.url, folder.path, "--databases", "a*")).err,
    /^No database is called a\*: a name without \* makes one\n$/,
  );
});

Deno.test("types prints what the client gives for the rows of each table and view", async () => {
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
  const { out } = await runCommand("types", node.url, "shop", "--integers", "bigint");
  equal(
    out,
    `// The rows of shop, as \`walraft types shop\` prints them.
import type { SqlValue } from "walraft";

export interface OrderItem {
  id: bigint;
  "the name": string;
  photo: Uint8Array | null;
  any_value: SqlValue;
  at: string | null;
  price: number | null;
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
