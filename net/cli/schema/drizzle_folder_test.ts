import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { drizzle as proxy } from "drizzle-orm/sqlite-proxy";
import { migrate as stockMigrate } from "drizzle-orm/sqlite-proxy/migrator";
import { withMigrations } from "../../../tests/support/migration_scene.ts";
import type { Database } from "../../client/mod.ts";
import { drizzle } from "../../client/orm/drizzle.ts";
import { migrate } from "../../client/orm/drizzle_migrator.ts";

/** The journal's order differs from name order, and two files have the same text. */
const FILES = {
  z_create: "CREATE TABLE t (a);--> statement-breakpoint\r\nINSERT INTO t VALUES (0);\r\n",
  b_add: "UPDATE t SET a = a + 1;\r\n",
  a_add: "UPDATE t SET a = a + 1;\r\n",
};

function journaled(count: number, files: Readonly<Record<string, string>> = FILES): Record<string, string> {
  const listed = Object.entries(files).slice(0, count);
  const entries = listed.map(([tag], at) => ({ tag, when: 1_700_000_000_000 + at }));
  return {
    ...Object.fromEntries(listed.map(([tag, text]) => [`${tag}.sql`, text])),
    "meta/_journal.json": JSON.stringify({ entries }),
  };
}

const rowsOf = async (db: Database, sql: string) => (await db.query(sql, [], { rows: "arrays" })).rows;

/** Drizzle's own migrator, which `drizzle-kit migrate` also uses. */
function applyWithDrizzle(db: Database, migrationsFolder: string): Promise<void> {
  const orm = proxy(async (sql, params) => ({ rows: (await db.run(sql, params, { rows: "arrays" })).rows }));
  return stockMigrate(orm, async (statements) => {
    if (statements.length > 0) await db.batch(statements);
  }, { migrationsFolder });
}

Deno.test("a Drizzle folder has one history, in every order of the three migrators", () =>
  withMigrations(async ({ client, path, write, run }) => {
    const tools: Record<string, (db: Database) => Promise<unknown>> = {
      c: async ({ name }) => equal((await run({ databases: [name] })).err, ""),
      w: (db) => migrate(drizzle(db), { migrationsFolder: path }),
      d: (db) => applyWithDrizzle(db, path),
    };
    const orders = ["ddd", "cwd", "cdw", "wcd", "wdc", "dcw", "dwc"];
    for (const step of [0, 1, 2]) {
      write(journaled(step + 1));
      for (const order of orders) await tools[order[step]!]!(client.database(order));
    }
    const state = "SELECT *, (SELECT a FROM t) FROM __drizzle_migrations";
    const expected = await rowsOf(client.database("ddd"), state);
    deepEqual(expected.map((row) => row.at(-1)), [2, 2, 2]);
    for (const order of orders) deepEqual(await rowsOf(client.database(order), state), expected, order);
  }));

Deno.test("both migrators copy a Drizzle folder's rows from applied_migration, and leave it unchanged", () =>
  withMigrations(async ({ client, path, write, run, runUnchanged }) => {
    const early = [FILES.z_create, FILES.b_add].map((text) => text.replaceAll("\r", ""));
    const [byCli, byOrm, unrelated] = ["org-c", "org-w", "other"].map((name) => client.database(name));
    for (const db of [byCli!, byOrm!]) await db.migrate(early);
    await unrelated!.migrate(["CREATE TABLE u (a)"]);
    const before = await rowsOf(byCli!, "SELECT * FROM applied_migration");
    write(journaled(3));
    match((await runUnchanged({ status: true })).out, /org-c: 1 pending: a_add\.sql\n/);
    match((await runUnchanged({ dryRun: true })).out, /org-c: would apply 1 migration\n/);
    equal((await run({ databases: ["org-c", "other"] })).code, 0);
    await Promise.all([1, 2].map(() => migrate(drizzle(byOrm!), { migrationsFolder: path })));
    for (const db of [byCli!, byOrm!, unrelated!]) {
      await applyWithDrizzle(db, path);
      deepEqual(await rowsOf(db, "SELECT a, (SELECT count(*) FROM __drizzle_migrations) FROM t"), [[2, 3]]);
    }
    deepEqual(await rowsOf(byCli!, "SELECT * FROM applied_migration"), before);
  }));

Deno.test("migrate rejects a Drizzle folder's edited and unlisted files, but accepts other line endings", () =>
  withMigrations(async ({ client, path, write, run, runUnchanged }) => {
    write(journaled(2));
    await run({ databases: ["org-new"] });
    const old = client.database("org-old");
    await old.migrate([FILES.z_create, FILES.b_add]);
    write({ "b_add.sql": FILES.b_add.replace("\r", "") });
    equal((await runUnchanged({ status: true })).code, 0);
    write({ "b_add.sql": "UPDATE t SET a = a + 5;" });
    const status = await runUnchanged({ status: true });
    deepEqual([status.code, status.out.match(/1 edited: b_add\.sql/g)?.length], [3, 2]);
    const { err } = await runUnchanged({});
    match(err, /org-old: .*different SQL for migration 2/);
    await rejects(migrate(drizzle(old), { migrationsFolder: path }), /different SQL for migration 2/);
    await client.database("org-new").execute(/UPDATE __.*/.exec(err)![0]);
    equal((await run({ databases: ["org-new"], status: true })).code, 0);
    write({ "manual.sql": "SELECT 1" });
    await rejects(run({}), /Drizzle would ignore .*manual\.sql/);
  }));

Deno.test("migrate continues Drizzle 0's history with a Drizzle 1 folder, and sets a baseline", () =>
  withMigrations(async ({ client, path, write, run, runUnchanged }) => {
    write(journaled(1));
    await run({ databases: ["org-a"] });
    await client.database("org-b").batch(["CREATE TABLE t (a)", "INSERT INTO t VALUES (0)"]);
    Deno.removeSync(path, { recursive: true });
    write({
      "20231114221320_create/migration.sql": FILES.z_create,
      "20231114221320_create/snapshot.json": "{}",
      "20240102030405_add/migration.sql": FILES.b_add,
    });
    match((await runUnchanged({ dryRun: true })).out, /org-a: would apply 1 migration/);
    match(
      (await run({ databases: ["org-b"], baseline: "20231114221320_create" })).out,
      /recorded 1 migration/,
    );
    equal((await run({})).code, 0);
    for (const name of ["org-a", "org-b"]) {
      deepEqual(
        await rowsOf(client.database(name), "SELECT name, created_at, a FROM __drizzle_migrations, t"),
        [
          ["20231114221320_create", 1_700_000_000_000, 1],
          ["20240102030405_add", Date.UTC(2024, 0, 2, 3, 4, 5), 1],
        ],
      );
    }
  }));
