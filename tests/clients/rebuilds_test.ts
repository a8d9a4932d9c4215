/** Rebuilds a referenced table with each migration tool, through a follower. */
import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { createClient } from "@libsql/client";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { drizzle as libsqlDrizzle } from "drizzle-orm/libsql";
import { migrate as libsqlMigrate } from "drizzle-orm/libsql/migrator";
import { type Dialect, Kysely, Migrator, sql } from "kysely";
import { PERMISSIONS } from "../../net/cli/self_command.ts";
import { connect, type Database } from "../../net/client/mod.ts";
import { drizzle } from "../../net/client/orm/drizzle.ts";
import { migrate } from "../../net/client/orm/drizzle_migrator.ts";
import { WalraftDialect } from "../../net/client/orm/kysely.ts";
import { PRESENT_PROGRAM } from "../cluster/process_cluster.ts";
import { sharedCluster } from "../cluster/shared_cluster.ts";
import { sharedDirectory } from "../support/shared_directory.ts";
import { hasProgram, installWith, run } from "./foreign_programs.ts";
import { createDrizzleProject, drizzleKit } from "./rebuilds/drizzle_kit.ts";

interface Target {
  readonly db: Database;
  readonly url: string;
  /** An empty directory. */
  readonly directory: string;
  /** Runs `walraft migrate`. */
  readonly command: (...args: readonly string[]) => Promise<string>;
}
type Cases = Readonly<Record<string, (target: Target) => Promise<unknown>>>;

const HERE = `${import.meta.dirname}/rebuilds`;
const TABLES = [
  "CREATE TABLE owner (id INTEGER PRIMARY KEY, name TEXT)",
  "CREATE TABLE pet (id INTEGER PRIMARY KEY, owner INTEGER REFERENCES owner (id) ON DELETE CASCADE)",
];
const ROWS = ["INSERT INTO owner VALUES (1, 'a'), (2, 'b')", "INSERT INTO pet VALUES (1, 1), (2, 1), (3, 2)"];
const OFF = "PRAGMA foreign_keys = OFF";
const BARE = [
  "CREATE TABLE next (id INTEGER PRIMARY KEY, name TEXT NOT NULL, CHECK (id > 0))",
  "INSERT INTO next SELECT * FROM owner",
  "DROP TABLE owner",
  "ALTER TABLE next RENAME TO owner",
];
const FULL = [OFF, ...BARE, "PRAGMA foreign_keys = ON"];

/** These send OFF on its own, or the rebuild in several transactions. They must fail, and lose no row. */
const REJECTED: readonly string[] = [
  "@libsql/client, execute()",
  "@libsql/client, execute() over a WebSocket",
  "@libsql/client, OFF before batch()",
  "an embedded replica's migrate()",
  "Kysely over libSQL",
  "Alembic, off-on-connect",
  "goose without a transaction",
];

const textOf = (statements: readonly string[]): string => statements.map((each) => `${each};\n`).join("");

async function withLibsql(
  config: Parameters<typeof createClient>[0],
  work: (client: ReturnType<typeof createClient>) => Promise<unknown>,
): Promise<void> {
  const client = createClient(config);
  await work(client).finally(() => client.close());
}

function executeEach(url: string): Promise<void> {
  return withLibsql({ url }, async (client) => {
    for (const statement of FULL) await client.execute(statement);
  });
}

async function migrateWithKysely(dialect: Dialect): Promise<void> {
  const up = async (db: Kysely<unknown>): Promise<void> => {
    for (const statement of FULL) await sql.raw(statement).execute(db);
  };
  const provider = { getMigrations: () => Promise.resolve({ one: { up } }) };
  const db = new Kysely({ dialect });
  const { error } = await new Migrator({ db, provider }).migrateToLatest();
  if (dialect instanceof LibsqlDialect) await db.destroy();
  if (error !== undefined) throw error;
}

function migrateFile(text: string): Cases[string] {
  return async ({ directory, command }) => {
    await Deno.writeTextFile(`${directory}/1_rebuild.sql`, text);
    await command(directory);
  };
}

const JAVASCRIPT: Cases = {
  "@libsql/client, execute()": ({ url }) => executeEach(url),
  "@libsql/client, execute() over a WebSocket": ({ url }) => executeEach(url.replace("http", "ws")),
  "@libsql/client, OFF before batch()": ({ url }) =>
    withLibsql({ url }, (client) => client.execute(OFF).then(() => client.batch(BARE))),
  "@libsql/client, batch()": ({ url }) => withLibsql({ url }, (client) => client.batch(FULL)),
  "@libsql/client, executeMultiple()": ({ url }) =>
    withLibsql({ url }, (client) => client.executeMultiple(textOf(FULL))),
  "@libsql/client, migrate()": ({ url }) => withLibsql({ url }, (client) => client.migrate(BARE)),
  "an embedded replica's migrate()": ({ url, directory }) =>
    withLibsql(
      { url: `file:${directory}/replica.db`, syncUrl: url },
      (client) => client.sync().then(() => client.migrate(BARE)),
    ),
  "Kysely over libSQL": ({ url }) => migrateWithKysely(new LibsqlDialect({ url }) as unknown as Dialect),
  "walraft/kysely": ({ db }) => migrateWithKysely(new WalraftDialect(db)),
  "a file in Prisma's format": migrateFile(
    textOf(["PRAGMA defer_foreign_keys=ON", ...FULL, "PRAGMA defer_foreign_keys=OFF"]),
  ),
  "a dbmate file with OFF": migrateFile(`-- migrate:up\n${textOf(FULL)}-- migrate:down\n`),
  "a dbmate file without OFF": migrateFile(`-- migrate:up\n${textOf(BARE)}-- migrate:down\n`),
};

/** Sends each statement in its own request on one stream, as a driver with real connections does. */
function replay(...statements: readonly string[]): Cases[string] {
  return async ({ url }) => {
    let baton: string | null = null;
    for (const sql of statements) {
      const body: string = JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] });
      const response = await (await fetch(`${url}v2/pipeline`, { method: "POST", body })).json();
      equal(response.results[0].error, undefined, sql);
      baton = response.baton;
    }
  };
}

const NEW_OWNER = BARE[0]!.replace("next", "owner");

/** These follow each tool's known sequence of statements. */
const REPLAYED: Cases = {
  "Django": replay(
    OFF,
    "PRAGMA foreign_keys",
    "BEGIN",
    ...BARE,
    "PRAGMA foreign_key_check",
    "COMMIT",
    FULL.at(-1)!,
  ),
  "GORM": replay("PRAGMA foreign_keys", OFF, "BEGIN", ...BARE, "COMMIT", FULL.at(-1)!),
  "Rails": replay(
    "BEGIN IMMEDIATE",
    "PRAGMA defer_foreign_keys = ON",
    OFF,
    'CREATE TEMPORARY TABLE "aowner" (id INTEGER PRIMARY KEY, name TEXT)',
    'INSERT INTO "aowner" ("id", "name") SELECT "id", "name" FROM "owner"',
    'DROP TABLE "owner"',
    NEW_OWNER,
    'INSERT INTO "owner" ("id", "name") SELECT "id", "name" FROM "aowner"',
    'DROP TABLE "aowner"',
    "PRAGMA defer_foreign_keys = 0",
    "PRAGMA foreign_keys = 1",
    "COMMIT",
  ),
  "a dump of the sqlite3 shell": ({ url }) =>
    withLibsql(
      { url },
      (client) =>
        client.executeMultiple(
          textOf([OFF, "BEGIN TRANSACTION", "DROP TABLE owner", NEW_OWNER, ROWS[0]!, "COMMIT"]),
        ),
    ),
};

function drizzleCases(project: string): Cases {
  const migrationsFolder = `${project}/both`;
  return {
    "Drizzle Kit's migrate": ({ url }) => drizzleKit(project, url, "migrate"),
    "Drizzle Kit's push": ({ url }) => drizzleKit(project, url, "push", "--force"),
    "walraft/drizzle/migrator": ({ db }) => migrate(drizzle(db), { migrationsFolder }),
    "Drizzle Kit's files in walraft migrate": async ({ command }) => {
      await command(migrationsFolder, "--baseline", "0000_first.sql");
      await command(migrationsFolder);
    },
    "Drizzle Kit's file in db.migrate()": ({ db }) =>
      db.migrate([Deno.readTextFileSync(`${migrationsFolder}/0001_second.sql`)]),
  };
}

async function alembicCases(): Promise<Cases> {
  const packages = [
    "sqlalchemy-libsql==0.2.0",
    "libsql-experimental==0.0.55",
    "SQLAlchemy==2.1.11",
    "alembic==1.21.0",
  ];
  // libsql-experimental has no build for a later Python.
  const python = await installWith("python3.13", ...packages);
  if (python === undefined) return {};
  return Object.fromEntries(["default", "off-on-connect", "off-after-update"].map((mode) => [
    `Alembic, ${mode}`,
    ({ url }: Target) => run(python, `${HERE}/alembic_batch.py`, url.replace("http", "sqlite+libsql"), mode),
  ]));
}

async function goCases(): Promise<Cases> {
  if (!await hasProgram("go", "golang")) return {};
  const built = await sharedDirectory(
    "rebuilds-go",
    (directory) => run("env", "CGO_ENABLED=0", "go", "build", "-C", HERE, "-o", `${directory}/tools`, "."),
  );
  const tool = (name: string, text = "", scheme = "http"): Cases[string] => async ({ url, directory }) => {
    await Deno.writeTextFile(`${directory}/1_rebuild.up.sql`, text);
    await run(`${built}/tools`, name, url.replace("http", scheme), directory);
  };
  return {
    "goose without OFF": tool("goose", `-- +goose Up\n${textOf(BARE)}`),
    "goose with OFF": tool("goose", `-- +goose Up\n${textOf(FULL)}`),
    "goose without a transaction": tool("goose", `-- +goose NO TRANSACTION\n-- +goose Up\n${textOf(FULL)}`),
    "golang-migrate without OFF": tool("migrate", textOf(BARE)),
    "golang-migrate with OFF": tool("migrate", textOf(FULL)),
    "golang-migrate without a transaction": tool("migrate-no-transaction", textOf(FULL)),
    "Atlas": tool("atlas"),
    "Atlas over a WebSocket": tool("atlas", "", "ws"),
  };
}

Deno.test("migration tools keep the rows that refer to a rebuilt table", async (test) => {
  const [project, alembic, go] = await Promise.all([createDrizzleProject(), alembicCases(), goCases()]);
  await using cluster = await sharedCluster(3);
  const follower = (await cluster.followers())[0]!;
  let count = 0;
  const check = async (cases: Cases, create: (target: Target) => Promise<unknown>): Promise<void> => {
    for (const [name, rebuild] of Object.entries(cases)) {
      const database = `d${++count}`;
      const db = connect(follower.url, { database });
      const target: Target = {
        db,
        url: `${follower.url}/v1/databases/${database}/`,
        directory: await Deno.makeTempDir({ dir: cluster.directory }),
        command: (...args) =>
          run(
            Deno.execPath(),
            "run",
            ...PERMISSIONS,
            PRESENT_PROGRAM,
            "migrate",
            ...args,
            "--url",
            follower.url,
            "--database",
            database,
          ),
      };
      await test.step(name, async () => {
        await create(target);
        await db.batch(ROWS);
        const isRejected = REJECTED.includes(name);
        await (isRejected ? rejects(rebuild(target), /one transaction or batch/) : rebuild(target));
        deepStrictEqual((await db.query("SELECT * FROM pet", [], { rows: "arrays" })).rows, [
          [1, 1],
          [2, 1],
          [3, 2],
        ]);
        match(
          (await db.first<{ sql: string }>("SELECT sql FROM sqlite_schema WHERE name = 'owner'"))!.sql,
          isRejected ? /name TEXT\)/ : /CHECK/,
        );
        await db.execute("DELETE FROM owner WHERE id = 1");
        equal((await db.query("SELECT * FROM pet")).rows.length, 1, "the foreign key must still cascade");
      });
    }
  };
  await check({ ...JAVASCRIPT, ...REPLAYED, ...alembic, ...go }, ({ db }) => db.batch(TABLES));
  await check(
    drizzleCases(project),
    ({ url }) =>
      withLibsql(
        { url },
        (client) => libsqlMigrate(libsqlDrizzle(client), { migrationsFolder: `${project}/first` }),
      ),
  );
});
