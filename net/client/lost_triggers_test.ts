import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { Kysely, sql } from "kysely";
import { Migrator } from "kysely/migration";
import { ClientCluster } from "../../tests/support/client_cluster.ts";
import type { Database } from "./database.ts";
import { drizzle } from "./orm/drizzle.ts";
import { migrate } from "./orm/drizzle_migrator.ts";
import { WalraftDialect } from "./orm/kysely.ts";
import { local, procedures } from "./procedures/mod.ts";

const TRIGGER = "CREATE TRIGGER logged AFTER INSERT ON t BEGIN SELECT 1; END";
const FIRST = ["CREATE TABLE t (a)", TRIGGER];
const REBUILD = [
  "CREATE TABLE n (a, b)",
  "INSERT INTO n (a) SELECT a FROM t",
  "DROP TABLE t",
  "ALTER TABLE n RENAME TO t",
];
const LOST =
  /would lose the trigger logged on t.*\nCREATE TRIGGER logged.*\n.*\nDROP TRIGGER IF EXISTS "logged";/;

type Migrate = (db: Database, migrations: readonly string[][]) => Promise<unknown>;

const MIGRATORS: Record<string, Migrate> = {
  client: (db, migrations) => db.migrate(migrations),
  async kysely(db, migrations) {
    const list = migrations.map((statements, i) => [`m${i}`, {
      async up(kysely: Kysely<unknown>) {
        for (const text of statements) await sql.raw(text).execute(kysely);
      },
    }]);
    const provider = { getMigrations: () => Promise.resolve(Object.fromEntries(list)) };
    const kysely = new Kysely({ dialect: new WalraftDialect(db) });
    const { error } = await new Migrator({ db: kysely, provider }).migrateToLatest();
    if (error !== undefined) throw error;
  },
  async drizzle(db, migrations) {
    const migrationsFolder = Deno.makeTempDirSync();
    try {
      Deno.mkdirSync(`${migrationsFolder}/meta`);
      const entries = migrations.map((statements, i) => {
        Deno.writeTextFileSync(
          `${migrationsFolder}/m${i}.sql`,
          statements.join(";\n--> statement-breakpoint\n"),
        );
        return { tag: `m${i}`, when: i + 1 };
      });
      Deno.writeTextFileSync(`${migrationsFolder}/meta/_journal.json`, JSON.stringify({ entries }));
      await migrate(drizzle(db), { migrationsFolder });
    } finally {
      Deno.removeSync(migrationsFolder, { recursive: true });
    }
  },
};

Deno.test("a migrator rejects a rebuild that loses a trigger, until a later migration creates it", () =>
  ClientCluster.with(1, "CREATE TABLE unused (a)", async ({ client }) => {
    for (const [name, run] of Object.entries(MIGRATORS)) {
      const db = client.database(name);
      const count = async () =>
        (await db.query("SELECT 1 FROM sqlite_schema WHERE name = 'logged'")).rows.length;
      await run(db, [FIRST]);
      await rejects(run(db, [FIRST, REBUILD]), LOST, name);
      equal(await count(), 1, name);
      await run(db, [FIRST, REBUILD, [TRIGGER]]);
      deepEqual([await count(), (await db.query("SELECT * FROM t")).columns], [1, ["a", "b"]], name);
    }
  }));

Deno.test("a module's migration cannot lose a trigger", async () => {
  const deploy = async (migrations: string[][]) => {
    const db = local({ shop: { default: procedures({ one: () => 1 }, { migrations }) } });
    await db.query("SELECT b FROM t").finally(() => db.close());
  };
  match(await deploy([FIRST, REBUILD]).then(() => "", String), LOST);
  await deploy([FIRST, REBUILD, [TRIGGER]]);
});
