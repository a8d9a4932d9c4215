/** Migrations. Every new tenant replays them and an applied file cannot be edited, so they must keep working. */
import type { Program } from "../program.ts";

/** Returns a program that applies the files with `walraft migrate` and with `local()`, and records a query's rows. */
function migration(
  name: string,
  files: readonly string[],
  query: string,
): Program {
  return {
    name,
    async run({ db, modules, note, rows, exitCode, file }) {
      for (const [at, text] of files.entries()) file(`migrations/${at + 1}.sql`, text);
      await note("exit code", exitCode("migrate", file("migrations"), "--database", db.name));
      await note("rows", rows(query));
      const local = modules.local();
      await note("local migrations", local.migrate(files));
      await note("local rows", local.query(query, [], { rows: "arrays" }).then(({ rows }) => rows));
      local.close();
    },
  };
}

const PEOPLE =
  "CREATE TABLE person (id INTEGER PRIMARY KEY, email); INSERT INTO person VALUES (1, 'A'), (2, 'B');";
const POSTS =
  "CREATE TABLE post (person REFERENCES person ON DELETE CASCADE); INSERT INTO post VALUES (1), (2);";

export const MIGRATION_PROGRAMS: readonly Program[] = [
  migration(
    "a migration counts its changes with total_changes()",
    [
      PEOPLE,
      `CREATE TABLE audit (changed);
    INSERT INTO audit VALUES (total_changes());
    UPDATE person SET email = lower(email);
    UPDATE audit SET changed = total_changes() - changed - 1;`,
    ],
    "SELECT * FROM audit",
  ),
  migration(
    "a migration drops a column before it replaces a view",
    [
      `CREATE TABLE "person" ("name", "fax"); CREATE VIEW "contact" AS SELECT "name", "fax" FROM "person";`,
      `ALTER TABLE "person" DROP COLUMN "fax";
    DROP VIEW "contact";
    CREATE VIEW "contact" AS SELECT "name" FROM "person";`,
    ],
    "SELECT name FROM pragma_table_info('contact')",
  ),
  migration("a migration rebuilds a table with foreign keys off", [
    PEOPLE + POSTS,
    `PRAGMA foreign_keys=OFF;
    CREATE TABLE __new_person (id INTEGER PRIMARY KEY, email TEXT NOT NULL);
    INSERT INTO __new_person SELECT id, email FROM person;
    DROP TABLE person;
    ALTER TABLE __new_person RENAME TO person;
    PRAGMA foreign_keys=ON;`,
  ], "SELECT email FROM post JOIN person ON id = person"),
  migration("a migration renames, adds and fills columns", [
    PEOPLE + POSTS,
    `ALTER TABLE person RENAME TO account;
    ALTER TABLE account RENAME COLUMN email TO login;
    ALTER TABLE account ADD COLUMN slug AS (lower(login));
    CREATE UNIQUE INDEX by_slug ON account (slug);
    DELETE FROM account WHERE slug = 'a';`,
  ], "SELECT * FROM post LEFT JOIN account ON id = person"),
  migration("a failed migration is undone", [
    PEOPLE,
    "DELETE FROM person WHERE id = 1; INSERT INTO person VALUES (2, 'duplicate');",
    "DELETE FROM person;",
  ], "SELECT * FROM person"),
  {
    name: "migrations are applied again, extended and edited",
    async run({ db, note, rows, exitCode, file }) {
      const migrate = (): Promise<number> => exitCode("migrate", file("m"), "--database", db.name);
      file("m/1.sql", PEOPLE);
      await note("first run", migrate());
      await note("second run", migrate());
      file("m/2.sql", POSTS);
      await note("new file", migrate());
      file("m/1.sql", `${PEOPLE} DELETE FROM person;`);
      await note("edited file", migrate());
      await note("rows", rows("SELECT * FROM post"));
    },
  },
];
