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

async function deploy(migrations: string[][], query = "SELECT b FROM t"): Promise<void> {
  const db = local({ shop: { default: procedures({ one: () => 1 }, { migrations }) } });
  await db.query(query).finally(() => db.close());
}

Deno.test("a module's migration cannot lose a trigger", async () => {
  match(await deploy([FIRST, REBUILD]).then(() => "", String), LOST);
  await deploy([FIRST, REBUILD, [TRIGGER]]);
});

const POSTS = [
  "CREATE TABLE post (id TEXT PRIMARY KEY, body TEXT)",
  "INSERT INTO post (rowid, id, body) VALUES (2, 'b', 'banana'), (3, 'c', 'cherry')",
  "CREATE VIRTUAL TABLE search USING fts5 (body, content = 'post')",
  "INSERT INTO search (search) VALUES ('rebuild')",
];
const BOTS = ["CREATE TABLE bot (id INTEGER PRIMARY KEY)", "CREATE TABLE message (bot REFERENCES bot)"];
const BROKEN_REBUILDS = [
  {
    first: POSTS,
    rebuild: [
      "CREATE TABLE n (id TEXT PRIMARY KEY, body TEXT NOT NULL)",
      "INSERT INTO n SELECT * FROM post",
      "DROP TABLE post",
      "ALTER TABLE n RENAME TO post",
    ],
    problem:
      /index search pointing at other rows of post.*\nINSERT INTO "search" \("search"\) VALUES \('rebuild'\);$/,
    repair: [POSTS[3]!],
  },
  {
    first: BOTS,
    rebuild: [
      "ALTER TABLE bot RENAME TO old_bot",
      BOTS[0]!,
      "INSERT INTO bot SELECT * FROM old_bot",
      "DROP TABLE old_bot",
    ],
    problem: /leave message referring to old_bot.*drop bot, and then rename.*rebuilds message$/,
    repair: ["DROP TABLE message", BOTS[1]!],
  },
];

Deno.test("a migrator rejects a rebuild that breaks an index or a foreign key, until a later migration repairs it", () =>
  ClientCluster.with(1, "CREATE TABLE unused (a)", async ({ client }) => {
    for (const [at, { first, rebuild, problem, repair }] of BROKEN_REBUILDS.entries()) {
      for (const [name, run] of Object.entries(MIGRATORS)) {
        const db = client.database(`${name}${at}`);
        await run(db, [first]);
        const schema = async () => (await db.query("SELECT sql FROM sqlite_schema")).rows;
        const before = await schema();
        await rejects(run(db, [first, rebuild]), problem, name);
        deepEqual(await schema(), before, name);
        await run(db, [first, rebuild, repair]);
      }
      match(await deploy([first, rebuild], "SELECT 1").then(() => "", String), problem);
      await deploy([first, rebuild, repair], "SELECT 1");
    }
  }));

const NOTES = ["CREATE TABLE note (id INTEGER PRIMARY KEY, body)", "INSERT INTO note VALUES (5, 'apple')"];
const externalIndex = (column: string): string[] => [
  `CREATE VIRTUAL TABLE search USING fts5 (${column}, content = note, content_rowid = id)`,
  POSTS[3]!,
];
const feedIndex = (key: string): string =>
  `CREATE TRIGGER feed AFTER INSERT ON note BEGIN INSERT INTO search (rowid, body) VALUES (new.${key}, new.body); END`;
const FED = [NOTES[0]!, "CREATE VIRTUAL TABLE search USING fts5 (body)", feedIndex("id"), NOTES[1]!];
const copyNotes = (columns = "id INTEGER PRIMARY KEY, body"): string[] => [
  `CREATE TABLE n (${columns})`,
  "INSERT INTO n SELECT * FROM note",
  "DROP TABLE note",
  "ALTER TABLE n RENAME TO note",
];
const RENAME_KEY = "ALTER TABLE note RENAME id TO number";
const CORRECT_REBUILDS: Record<string, string[][]> = {
  "a later migration replaces the rows": [
    FED,
    [...copyNotes(), feedIndex("id")],
    ["DELETE FROM note", "DELETE FROM search WHERE rowid = 5", "INSERT INTO note VALUES (1, 'apple')"],
    [RENAME_KEY],
  ],
  "an earlier migration renames the key": [
    FED,
    [RENAME_KEY],
    [...copyNotes("number INTEGER PRIMARY KEY, body"), feedIndex("number")],
  ],
  "an earlier migration drops the trigger": [FED, ["DROP TRIGGER feed"], copyNotes("name, body")],
  "a column is renamed before the index is replaced": [
    [...NOTES, ...externalIndex("body")],
    [
      "ALTER TABLE note RENAME body TO text",
      ...copyNotes("id INTEGER PRIMARY KEY, text"),
      "DROP TABLE search",
      ...externalIndex("text"),
    ],
  ],
};

Deno.test("all migrators accept a correct rebuild, whatever the surrounding migrations change", () =>
  ClientCluster.with(1, "CREATE TABLE unused (a)", async ({ client }) => {
    for (const [at, [label, migrations]] of Object.entries(CORRECT_REBUILDS).entries()) {
      for (const [name, run] of Object.entries(MIGRATORS)) {
        const problem = await run(client.database(`${name}${at}`), migrations).then(() => "", String);
        equal(problem, "", `${name}: ${label}`);
      }
    }
  }));

Deno.test("an error's position in a migration does not count the checks of its rebuild", () =>
  ClientCluster.with(1, "CREATE TABLE unused (a)", async ({ db }) => {
    const migrations = [POSTS, [...BROKEN_REBUILDS[0]!.rebuild, "SELECT missing"]];
    const place = /migration 2, statement 5 of 5: .*missing/;
    await rejects(db.migrate(migrations), place);
    match(await deploy(migrations).then(() => "", String), place);
  }));
