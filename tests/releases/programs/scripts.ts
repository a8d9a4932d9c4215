/** Scripts that the generator does not produce. Each runs through `load`, the shell and one batch. */
import type { Program } from "../program.ts";

const COLUMNS = "(id INTEGER PRIMARY KEY, name TEXT)";
const LIBRARY: readonly string[] = [
  `CREATE TABLE author ${COLUMNS}`,
  "CREATE TABLE book (author REFERENCES author ON DELETE CASCADE, title)",
  "CREATE TABLE log (line)",
  "INSERT INTO author VALUES (1, 'Ann'), (2, 'Bob')",
  "INSERT INTO book VALUES (1, 'by Ann'), (2, 'by Bob')",
];
const CONTENTS = `SELECT 'author', id, name FROM author UNION ALL SELECT 'book', * FROM book
  UNION ALL SELECT 'log', count(*), max(line) FROM log`;

/** Returns a program that runs the statements on the library's tables, and records the outcome and the rows. */
function script(name: string, statements: readonly string[]): Program {
  const text = statements.map((sql) => `${sql};\n`).join("");
  return {
    name,
    async run({ db, modules, url, note, rows, exitCode, command, file }) {
      const client = new modules.Client(url);
      const ways: Record<string, (database: string) => Promise<unknown>> = {
        load: (database) => exitCode("load", database, file("script.sql", text)),
        shell: (database) => command(["shell", "--database", database, "--mode", "csv"], text),
        batch: (database) => client.database(database).batch(statements).then(() => "committed"),
      };
      for (const [way, run] of Object.entries(ways)) {
        const database = `${db.name}-${way}`;
        await client.database(database).batch(LIBRARY);
        await note(way, run(database));
        await note(`rows after ${way}`, rows(CONTENTS, database));
      }
    },
  };
}

export const SCRIPT_PROGRAMS: readonly Program[] = [
  script("a script rebuilds a parent table", [
    "PRAGMA foreign_keys = OFF",
    `CREATE TABLE author_new ${COLUMNS}`,
    "INSERT INTO author_new SELECT id, upper(name) FROM author",
    "DROP TABLE author",
    "ALTER TABLE author_new RENAME TO author",
  ]),
  script("a script swaps in a parent table with other rows", [
    "DELETE FROM author",
    `CREATE TABLE author_new ${COLUMNS}`,
    "INSERT INTO author_new VALUES (1, 'Cy')",
    "DROP TABLE author",
    "ALTER TABLE author_new RENAME TO author",
    "INSERT INTO book VALUES (1, 'by Cy')",
  ]),
  script("a script archives a parent table and starts again", [
    "CREATE TABLE archive AS SELECT * FROM author",
    "DELETE FROM author",
    "DROP TABLE author",
    `CREATE TABLE author ${COLUMNS}`,
    "INSERT INTO author (name) VALUES ('Cy')",
  ]),
  script("a script uses triggers, views, JSON and full-text search", [
    "CREATE VIRTUAL TABLE search USING fts5(title)",
    "CREATE TRIGGER added AFTER INSERT ON book BEGIN INSERT INTO search VALUES (new.title); END",
    "CREATE VIEW found AS SELECT title FROM search WHERE search MATCH 'sea'",
    `INSERT INTO book SELECT 1, value FROM json_each('["the sea", "the sky"]')`,
    "INSERT INTO log SELECT json_group_array(title) FROM found",
    "SELECT title, rank() OVER (PARTITION BY author ORDER BY title) AS place FROM book",
  ]),
  script("a script violates a foreign key", [
    "INSERT INTO log VALUES ('before')",
    "INSERT INTO book VALUES (9, 'orphan')",
    "INSERT INTO log VALUES ('later')",
  ]),
  {
    name: "a long script ends with total_changes()",
    async run({ db, note, rows, exitCode, file }) {
      await db.execute("CREATE TABLE t (x)");
      const inserts = Array.from({ length: 30 }, (_, n) => `INSERT INTO t VALUES (${n});\n`).join("");
      const path = file("script.sql", `${inserts}SELECT total_changes();\n`);
      await note("exit code", exitCode("load", db.name, path, "--batch-statements=20"));
      await note("rows", rows("SELECT count(*) FROM t"));
    },
  },
  {
    name: "a dump of the sqlite3 shell is loaded",
    async run({ db, note, rows, exitCode, file }) {
      const dump = `PRAGMA foreign_keys=OFF;
        BEGIN TRANSACTION;
        CREATE TABLE child (parent REFERENCES parent, data);
        INSERT INTO child VALUES(5,X'00ff'),(5,replace('a\\nb','\\n',char(10))),(5,9.0e+999);
        CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT);
        INSERT INTO parent VALUES(5);
        DELETE FROM sqlite_sequence;
        INSERT INTO sqlite_sequence VALUES('parent',40);
        COMMIT;`;
      await note("exit code", exitCode("load", db.name, file("dump.sql", dump)));
      await note(
        "next ID",
        db.execute("INSERT INTO parent DEFAULT VALUES RETURNING id").then(({ rows }) => rows),
      );
      await note("rows", rows("SELECT * FROM child"));
    },
  },
];
