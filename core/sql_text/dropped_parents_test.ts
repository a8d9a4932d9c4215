/** Rebuilds that involve several tables, names or savepoints. `tests/support/rebuild_cases.ts` has the kinds of copies. */
import { deepEqual, match, throws } from "node:assert/strict";
import { SqlDatabase } from "../../tests/support/sql_database.ts";
import { statementsOf } from "./statements.ts";

const COLUMNS = "(id INTEGER PRIMARY KEY, v)";
const SCHEMA = [
  `CREATE TABLE a ${COLUMNS}`,
  `CREATE TABLE b ${COLUMNS}`,
  "CREATE TABLE c (a REFERENCES a ON DELETE CASCADE, b REFERENCES b ON DELETE SET NULL)",
  "INSERT INTO a VALUES (1, 'a1'), (2, 'a2')",
  "INSERT INTO b VALUES (1, 'b1'), (2, 'b2')",
  "INSERT INTO c VALUES (1, 2), (2, 1)",
];
const JOINED = "SELECT a.v, b.v FROM c JOIN a ON a.id = c.a JOIN b ON b.id = c.b ORDER BY 1";

const copy = (
  from: string,
  to: string,
) => [`CREATE TABLE ${to} ${COLUMNS}`, `INSERT INTO ${to} SELECT * FROM ${from}`];
const replace = (
  table: string,
  by: string,
) => [`DROP TABLE ${table}`, `ALTER TABLE ${by} RENAME TO ${table}`];
const refill = (
  table: string,
) => [`CREATE TABLE ${table} ${COLUMNS}`, `INSERT INTO ${table} VALUES (1, 'x'), (2, 'y')`];

const ACCEPTED = {
  "two tables together": [
    ...copy("a", "m"),
    ...copy("b", "n"),
    "DROP TABLE a",
    ...replace("b", "n"),
    "ALTER TABLE m RENAME TO a",
  ],
  "a copy that is renamed twice": [
    ...copy("a", "m"),
    "DROP TABLE a",
    "ALTER TABLE m RENAME TO n",
    "ALTER TABLE n RENAME TO a",
  ],
  "a released savepoint": ["SAVEPOINT s", ...copy("a", "m"), "RELEASE s", ...replace("a", "m")],
  "a drop that is rolled back": ["SAVEPOINT s", "DROP TABLE a", "ROLLBACK TO s"],
  "a temporary table of the same name": [`CREATE TEMP TABLE a ${COLUMNS}`, "DROP TABLE a"],
  "a temporary copy": [
    "CREATE TEMP TABLE m AS SELECT * FROM a",
    "DROP TABLE a",
    ...copy("m", "a"),
    "DROP TABLE m",
  ],
  "other spellings": [
    ...copy("main.A", '"M"'),
    "DROP TABLE IF EXISTS main.[a]",
    "ALTER TABLE `m` RENAME TO A",
  ],
};

const REJECTED = {
  "one of two tables is not replaced": [
    ...copy("b", "n"),
    ...copy("a", "m"),
    "DROP TABLE a",
    ...replace("b", "n"),
  ],
  "the copies are swapped": [
    ...copy("a", "m"),
    ...copy("b", "n"),
    ...replace("a", "n"),
    ...replace("b", "m"),
  ],
  "another table takes the name": [...copy("a", "m"), ...refill("n"), ...replace("a", "n")],
  "another table takes the copy's name": [
    ...copy("a", "m"),
    "ALTER TABLE m RENAME TO old",
    ...refill("m"),
    ...replace("a", "m"),
  ],
  "the copy is created again": [
    ...copy("a", "m"),
    "DROP TABLE a",
    "DROP TABLE m",
    ...refill("m"),
    "ALTER TABLE m RENAME TO a",
  ],
  "CREATE TABLE IF NOT EXISTS copies nothing": [
    ...refill("m"),
    "CREATE TABLE IF NOT EXISTS m AS SELECT * FROM a",
    ...replace("a", "m"),
  ],
  "a temporary table hides the source": [
    "CREATE TEMP TABLE a AS SELECT * FROM b",
    ...copy("a", "m"),
    "DROP TABLE temp.a",
    ...replace("a", "m"),
  ],
  "a temporary table hides the copy": [
    ...refill("m"),
    `CREATE TEMP TABLE m ${COLUMNS}`,
    "INSERT INTO m SELECT * FROM a",
    "DROP TABLE temp.m",
    ...replace("a", "m"),
  ],
  "a common table expression hides the source": [
    `CREATE TABLE m ${COLUMNS}`,
    "WITH a AS (SELECT * FROM b) INSERT INTO m SELECT * FROM a",
    ...replace("a", "m"),
  ],
  "the copy is refilled after the drop": [
    ...copy("a", "m"),
    "DROP TABLE a",
    "REPLACE INTO m VALUES (1, 'x')",
    "ALTER TABLE m RENAME TO a",
  ],
};

for (const [isAccepted, cases] of [[true, ACCEPTED], [false, REJECTED]] as const) {
  for (const [name, script] of Object.entries(cases)) {
    Deno.test(`a rebuild ${isAccepted ? "succeeds" : "fails"}, and each row keeps its parents: ${name}`, async () => {
      const database = await SqlDatabase.open();
      database.batch(SCHEMA);
      let failure = "";
      try {
        database.inside(...script);
        database.commitTransaction();
      } catch (error) {
        failure = String(error);
        database.writer.rollBackTransaction();
      }
      match(failure, isAccepted ? /^$/ : /Cannot drop the table/);
      deepEqual(await database.rows(JOINED), [["a1", "b2"], ["a2", "b1"]]);
      database.close();
    });
  }
}

Deno.test("DROP TABLE changes no table that refers to a shadow table, a temporary table or an odd name", async () => {
  const database = await SqlDatabase.open();
  const parent = (name: string) => [
    `CREATE TABLE ${name} (id INTEGER PRIMARY KEY)`,
    `INSERT INTO ${name} VALUES (1)`,
  ];
  const cases: readonly (readonly [dropped: string, referenced: string, setUp: string[]])[] = [
    ["Doc", "doc_content", [
      "CREATE VIRTUAL TABLE doc USING fts5 (a)",
      "INSERT INTO doc (rowid, a) VALUES (1, 'a')",
    ]],
    ["a_box", "a_box_rowid", [
      "CREATE VIRTUAL TABLE a_box USING rtree (id, x, y)",
      "INSERT INTO a_box VALUES (1, 0, 1)",
    ]],
    ["\u00a0p", "\u00a0p", parent("\u00a0p")],
    ["\u3000", "\u3000", parent("\u3000")],
    ["\ufeffq", "q", parent("q")],
    ["t", "t", parent("temp.t")],
  ];
  for (const [dropped, referenced, setUp] of cases) {
    const child = [
      `CREATE ${dropped === "t" ? "TEMP" : ""} TABLE child (id REFERENCES ${referenced} ON DELETE CASCADE)`,
      "INSERT INTO child VALUES (1)",
    ];
    throws(
      () => database.batch([...setUp, ...child, `DROP TABLE ${dropped}`]),
      /rows of child refer/,
      dropped,
    );
    database.batch([...setUp, ...child, "DELETE FROM child", `DROP TABLE ${dropped}`, "DROP TABLE child"]);
  }
  deepEqual([...statementsOf("DROP TABLE p\u00a0 ;")].map(({ text }) => text), ["DROP TABLE p\u00a0"]);
});

Deno.test("DROP TABLE fires no trigger through a cascade within the table", async () => {
  const database = await SqlDatabase.open();
  database.batch(["CREATE TABLE kept (a)", "INSERT INTO kept VALUES (1)"]);
  for (const kind of ["", "TEMP"]) {
    database.batch([
      `CREATE ${kind} TABLE tree (id INTEGER PRIMARY KEY, parent REFERENCES tree ON DELETE CASCADE)`,
      "INSERT INTO tree VALUES (1, NULL), (2, 1)",
      `CREATE ${kind} TRIGGER pruned AFTER DELETE ON tree BEGIN DELETE FROM kept; END`,
      "DROP TABLE tree",
    ]);
    deepEqual(await database.rows("SELECT * FROM kept"), [[1]], kind);
  }
});
