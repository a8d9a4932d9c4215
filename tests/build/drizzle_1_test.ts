/** Type-checks and runs a program that uses the npm package with Drizzle 1. The repository itself uses Drizzle 0. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { TSC } from "../../net/cli/packaging/build_package.ts";
import { connect } from "../../net/client/client.ts";
import { sharedCluster } from "../cluster/shared_cluster.ts";
import { sharedPackage } from "./shared_builds.ts";

const MIGRATIONS = {
  "20240101000000_first": "CREATE TABLE author (id INTEGER PRIMARY KEY, photo BLOB);",
  "20240301000000_third": `CREATE TABLE book (author INTEGER NOT NULL REFERENCES author ON DELETE CASCADE);
--> statement-breakpoint
INSERT INTO author VALUES (1, NULL); INSERT INTO book VALUES (1);`,
  "20240401000000_rebuild": `PRAGMA foreign_keys=ON; CREATE TABLE new (id INTEGER PRIMARY KEY, photo BLOB);
INSERT INTO new SELECT * FROM author; DROP TABLE author; ALTER TABLE new RENAME TO author;`,
};
const FIRST = MIGRATIONS["20240101000000_first"];

const PROGRAM = `
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { defineRelations, eq, getColumns, sql, TransactionRollbackError } from "drizzle-orm";
import { blob, integer, numeric, real, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { connect } from "walraft";
import { drizzle, type WalraftDatabase, type WalraftTransaction } from "walraft/drizzle";
import { migrate } from "walraft/drizzle/migrator";

const author = sqliteTable("author", { id: integer().primaryKey(), photo: blob({ mode: "buffer" }) });
const book = sqliteTable("book", { author: integer().notNull() });
const kinds = sqliteTable("kinds", {
  id: integer(), ratio: real(), flag: integer({ mode: "boolean" }), json: text({ mode: "json" }),
  seconds: integer({ mode: "timestamp" }), ms: integer({ mode: "timestamp_ms" }),
  bytes: blob({ mode: "buffer" }), blobJson: blob({ mode: "json" }), blobBig: blob({ mode: "bigint" }),
  decimal: numeric(), number: numeric({ mode: "number" }), big: numeric({ mode: "bigint" }),
});
const relations = defineRelations({ author, book, kinds }, (r) => ({
  author: { books: r.many.book({ from: r.author.id, to: r.book.author }) },
  kinds: { same: r.one.kinds({ from: r.kinds.id, to: r.kinds.id }) },
}));
const open = (database: string): WalraftDatabase<typeof relations> =>
  drizzle(connect(process.argv[2]!, { database }), { relations, jit: true });
const [orm, upgraded] = [open("new"), open("upgraded")];
assert.deepEqual(await orm.all(sql\`SELECT name FROM sqlite_master\`), []);

const config = { migrationsFolder: "drizzle" };
await Promise.all([orm, orm, upgraded, upgraded].map((each) => migrate(each, config)));
mkdirSync("drizzle/20240201000000_second");
writeFileSync("drizzle/20240201000000_second/migration.sql", "CREATE TABLE merged (x)");
for (const each of [orm, upgraded]) {
  await migrate(each, config);
  const names = await each.values(sql\`SELECT substr(name, 16) FROM __drizzle_migrations ORDER BY rowid\`);
  assert.deepEqual(names.flat(), ["first", "third", "rebuild", "second"]);
  assert.equal(await each.$count(book), 1);
}

const row = { id: 2, photo: Buffer.of(7) };
const { changes, lastInsertRowid } = await orm.insert(author).values(row);
assert.deepEqual([changes, lastInsertRowid], [1, 2]);
const queries = [
  orm.select().from(author).where(eq(author.id, 2)),
  orm.query.author.findFirst({ where: { id: 1 }, with: { books: true } }),
  orm.query.author.findFirst({ where: { id: 3 } }),
  orm.update(author).set(row).where(eq(author.id, 2)).returning(),
  orm.all(sql\`SELECT 1 AS a\`),
  orm.get(sql\`SELECT 1 AS a\`),
  orm.values(sql\`SELECT 1\`),
] as const;
const expected = [[row], { id: 1, photo: null, books: [{ author: 1 }] }, undefined, [row], [{ a: 1 }], { a: 1 }, [[1]]];
assert.deepEqual(await Promise.all(queries), expected);
const results = await orm.batch(queries);
assert.deepEqual(results, expected);
results[1]?.books[0]?.author satisfies number | undefined;
// @ts-expect-error no such column
results[1]?.missing;

const values = {
  id: 1, ratio: 0.5, flag: true, json: { a: [1] }, seconds: new Date(1000), ms: new Date(1001), bytes: Buffer.of(0, 255),
  blobJson: { b: 2 }, blobBig: 2n ** 70n, decimal: "1.5", number: 2.5, big: 2n ** 62n + 1n,
};
const nulls = Object.fromEntries(Object.keys(values).map((name) => [name, null]));
await orm.run(\`CREATE TABLE kinds (\${Object.values(getColumns(kinds)).map((c) => c.name + " " + c.getSQLType())})\`);
assert.deepEqual(await orm.insert(kinds).values([values, {}]).returning(), [values, nulls]);
assert.deepEqual(await orm.query.kinds.findFirst({ with: { same: true } }), { ...values, same: values });

async function addAuthor(tx: WalraftTransaction<typeof relations>): Promise<void> {
  await tx.insert(author).values({ id: (await tx.query.author.findMany()).length + 1 });
  const nested = tx.transaction((inner) => inner.delete(author).then(() => inner.rollback()));
  await assert.rejects(nested, TransactionRollbackError);
}
await Promise.all([{}, { rerun: true }].map((options) => orm.transaction(addAuthor, options)));
await assert.rejects(orm.transaction((tx) => tx.delete(author).then(() => tx.rollback())), TransactionRollbackError);
assert.equal(await orm.$count(author), 4);
`;

Deno.test("walraft/drizzle and its migrator work with Drizzle 1", async () => {
  const directory = await Deno.makeTempDir();
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.removeSync(directory, { recursive: true }));
  const run = async (program: string, ...args: string[]): Promise<void> => {
    const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd: directory }).output();
    assert.ok(success, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join(""));
  };
  await Deno.writeTextFile(`${directory}/package.json`, '{ "type": "module" }');
  await Deno.writeTextFile(`${directory}/program.ts`, PROGRAM);
  for (const [name, text] of Object.entries(MIGRATIONS)) {
    await Deno.mkdir(`${directory}/drizzle/${name}`, { recursive: true });
    await Deno.writeTextFile(`${directory}/drizzle/${name}/migration.sql`, text);
  }
  const packages = [await sharedPackage(), "drizzle-orm@1.0.0-rc.6", "@types/node@26.6.13"];
  await run("npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", ...packages);
  const options = "--ignoreConfig --strict --skipLibCheck --target es2022 --module nodenext --types node";
  await run(Deno.execPath(), ...TSC, ...options.split(" "), "program.ts");

  await using cluster = await sharedCluster(1);
  const { url } = cluster.nodes[0]!;
  // Drizzle 0 applied the first migration to this database.
  await connect(url, { database: "upgraded" }).batch([
    FIRST,
    "CREATE TABLE __drizzle_migrations (id SERIAL PRIMARY KEY, hash text NOT NULL, created_at numeric)",
    {
      sql: "INSERT INTO __drizzle_migrations VALUES (NULL, ?, ?)",
      params: [createHash("sha256").update(FIRST).digest("hex"), Date.UTC(2024, 0) + 123],
    },
  ]);
  await run("node", "program.js", url);
});
