import { deepEqual, equal, match } from "node:assert/strict";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { modeStatement } from "../../sql_text/foreign_keys_switch.ts";
import { withComments } from "../../sql_text/statement_options.ts";
import { ENGINE_NAMES, type EngineName } from "../engine.ts";

const CREATE = "CREATE TABLE next (id INTEGER PRIMARY KEY, name TEXT NOT NULL)";
const COPY = "INSERT INTO next SELECT * FROM owner";
const DROP = "DROP TABLE owner";
const MARKED_DROP = withComments({ sql: DROP, options: { looksRebuilt: true } });
const RENAME = "ALTER TABLE next RENAME TO owner";
const REBUILD = [CREATE, COPY, DROP, RENAME];
const FILTERED = [CREATE, `${COPY} WHERE id = 1`, DROP, RENAME];
const RECREATE = CREATE.replace("next", "owner");
/** Pet 9 was an orphan from the start. */
const ALL = "1:1 2:1 3:2 9:99";
const NONE = "9:99";

async function open(action = "ON DELETE CASCADE", engine?: EngineName) {
  const database = await SqlDatabase.open(engine && { engine });
  database.batch([
    "CREATE TABLE owner (id INTEGER PRIMARY KEY, name TEXT)",
    `CREATE TABLE pet (id INTEGER PRIMARY KEY, owner DEFAULT 1 REFERENCES Owner ${action})`,
    "CREATE TABLE toy (pet REFERENCES pet ON DELETE CASCADE)",
    "CREATE TABLE other (id, name)",
    "INSERT INTO owner VALUES (1, 'a'), (2, 'b')",
    "INSERT INTO pet VALUES (1, 1), (2, 1), (3, 2), (9, 99)",
    "INSERT INTO toy VALUES (1), (3)",
  ], { client: { foreignKeys: false } });
  const run = (...statements: string[]) => {
    for (const sql of statements) {
      const statement = { sql, parameters: [] };
      database.writer.runInTransaction({ statement, format: "json", rowShape: "arrays", runMsMax: 10_000 });
    }
  };
  const transaction = (statements: string[]) => {
    database.writer.beginTransaction();
    run(...statements);
    database.commitTransaction();
  };
  const pets = async () =>
    (await database.rows("SELECT id, owner FROM pet")).map(([id, owner]) => `${id}:${owner}`).join(" ");
  return { database, run, transaction, pets, [Symbol.dispose]: () => database.close() };
}

const WAYS: Record<string, string[]> = {
  "SQLite's procedure": REBUILD,
  "twice": [...REBUILD, ...REBUILD],
  "Drizzle Kit's second table": ["PRAGMA foreign_keys = ON", ...REBUILD],
  "deferred keys": ["PRAGMA defer_foreign_keys = ON", ...REBUILD],
  "quoted names": [
    CREATE,
    "insert or ignore into `next`(id, name) select id, name from main.[OWNER] o",
    'drop table if exists main."Owner"',
    RENAME,
  ],
  "a temporary copy": [
    "CREATE TEMP TABLE t AS SELECT * FROM owner",
    DROP,
    RECREATE,
    "INSERT INTO owner SELECT * FROM t",
  ],
  "an existing table": [
    "INSERT INTO other SELECT * FROM owner",
    DROP,
    RECREATE,
    "REPLACE INTO owner SELECT * FROM other",
  ],
  "a WITH clause": [CREATE, "WITH o AS (SELECT * FROM owner) INSERT INTO next SELECT * FROM o", DROP, RENAME],
  "a view": [
    "CREATE VIEW v AS SELECT id, upper(name) FROM owner",
    CREATE,
    "INSERT INTO next SELECT * FROM v",
    "DROP VIEW v",
    DROP,
    RENAME,
  ],
  "the application": [
    CREATE,
    "INSERT INTO next VALUES (1, 'a')",
    "INSERT INTO next VALUES (2, 'b')",
    DROP,
    RENAME,
  ],
  "the application, with changed values": [
    CREATE.replace("next", "_owner_new"),
    "INSERT INTO _owner_new VALUES (1, 'A'), (2, 'B')",
    DROP,
    RENAME.replace("next", "_owner_new"),
  ],
  "subqueries": [
    CREATE.replace("next", "owner2"),
    "INSERT INTO owner2 SELECT value, (SELECT upper(name) FROM owner WHERE id = value) FROM json_each('[1,2]')",
    DROP,
    RENAME.replace("next", "owner2"),
  ],
  "a later rename": [...REBUILD, "ALTER TABLE owner RENAME TO person"],
  "a rebuilt child": [
    ...REBUILD,
    "CREATE TABLE pet2 (id INTEGER PRIMARY KEY, owner)",
    "INSERT INTO pet2 SELECT * FROM pet",
    "DROP TABLE pet",
    "ALTER TABLE pet2 RENAME TO pet",
  ],
};

Deno.test("a rebuild keeps the rows that refer to the table", async () => {
  for (
    const action of [
      "ON DELETE CASCADE",
      "ON DELETE SET NULL",
      "ON DELETE RESTRICT",
      "DEFERRABLE INITIALLY DEFERRED",
    ]
  ) {
    for (const [name, statements] of Object.entries(WAYS)) {
      using family = await open(action);
      if (action.includes("NULL")) family.transaction(statements);
      else family.database.batch(statements);
      equal(await family.pets(), ALL, `${name}, ${action}`);
      deepEqual(await family.database.rows("SELECT * FROM toy"), [[1], [3]]);
    }
  }
});

for (const engine of ENGINE_NAMES) {
  Deno.test(`only rows that newly lack a parent get their action (${engine})`, async () => {
    const cases = {
      "CASCADE": "1:1 2:1 9:99",
      "SET NULL": "1:1 2:1 3:null 9:99",
      "SET DEFAULT": "1:1 2:1 3:1 9:99",
    };
    for (const [action, expected] of Object.entries(cases)) {
      using family = await open(`ON DELETE ${action}`, engine);
      family.transaction(FILTERED);
      equal(await family.pets(), expected);
      deepEqual(await family.database.rows("SELECT count(*) FROM toy"), [[action === "CASCADE" ? 1 : 2]]);
    }
  });

  Deno.test(`an action does not hide a deferred violation (${engine})`, async () => {
    using family = await open("ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED", engine);
    const error = errorOf(() => family.database.batch([...REBUILD, "INSERT INTO pet VALUES (4, 7)"]));
    match(error.message, /FOREIGN KEY constraint failed/);
  });
}

Deno.test("without an action, lost rows fail the commit and leave the transaction open", async () => {
  using family = await open("");
  const error = errorOf(() => family.transaction(FILTERED));
  deepEqual([error.code, error.details.sqlite_code], ["constraint_failed", 787]);
  match(
    error.message,
    /owner: FOREIGN KEY constraint failed: 1 row of pet refers to rows that the new owner lacks/,
  );
  family.run("INSERT INTO owner VALUES (2, 'b')");
  family.database.commitTransaction();
  equal(await family.pets(), ALL);
});

Deno.test("a rebuild fails if the referenced table or key is missing at its end", async () => {
  using family = await open();
  const renameFirst = [
    "ALTER TABLE owner RENAME TO old",
    RECREATE,
    "INSERT INTO owner SELECT * FROM old",
    "DROP TABLE old",
  ];
  const swap = [CREATE, COPY, "ALTER TABLE owner RENAME TO old", RENAME, "DROP TABLE old"];
  for (const statements of [[CREATE, COPY, DROP], renameFirst, swap, [MARKED_DROP]]) {
    match(
      errorOf(() => family.database.batch(statements)).message,
      /3 rows of pet refer to it, but it was copied/,
    );
  }
  match(errorOf(() => family.database.execute(MARKED_DROP)).message, /not replaced/);
  const keyless = ["CREATE TABLE next AS SELECT name FROM owner", DROP, RENAME];
  match(errorOf(() => family.database.batch(keyless)).message, /a key that the new owner lacks/);
  equal(await family.pets(), ALL);
  family.database.batch([CREATE, COPY, DROP, "DROP TABLE toy", "DROP TABLE pet"]);
});

Deno.test("every other DROP TABLE acts immediately", async () => {
  const earlier = [
    [],
    [CREATE],
    ["INSERT INTO other SELECT count(*), 'owners' FROM owner"],
    ["INSERT INTO other SELECT id, 'x' FROM pet WHERE owner IN (SELECT id FROM owner)"],
    ["INSERT INTO pet VALUES (4, (SELECT max(id) FROM owner))"],
    [CREATE, "INSERT INTO next VALUES (1, 'x'), (2, 'y')"],
    ["CREATE TABLE owner_note (id, note)", "INSERT INTO owner_note VALUES (1, 'x'), (2, 'y')"],
    ["CREATE TABLE owners (id, name)", "INSERT INTO owners VALUES (1, 'x'), (2, 'y')"],
    [CREATE, "SAVEPOINT s", COPY, "ROLLBACK TO s"],
    REBUILD,
  ];
  for (const statements of earlier) {
    using family = await open();
    family.transaction([...statements, DROP, "INSERT INTO other SELECT count(*), 'left' FROM pet"]);
    deepEqual(
      await family.database.rows("SELECT id FROM other WHERE name = 'left'"),
      [[1]],
      String(statements),
    );
  }
  using family = await open();
  family.database.batch([CREATE, COPY]);
  family.database.execute(DROP);
  equal(await family.pets(), NONE);
});

Deno.test("a rebuild that was partly rolled back can be repeated", async () => {
  using family = await open();
  family.transaction([CREATE, COPY, "SAVEPOINT s", DROP, RENAME, "ROLLBACK TO s", DROP, RENAME]);
  equal(await family.pets(), ALL);
});

Deno.test("a new table that refers to itself keeps its rows", async () => {
  using family = await open();
  const definition = "(id INTEGER PRIMARY KEY, up REFERENCES tree ON DELETE CASCADE)";
  family.database.batch([
    `CREATE TABLE tree ${definition}`,
    "INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 2)",
  ]);
  const copy = [`CREATE TABLE next ${definition}`, "INSERT INTO next SELECT * FROM tree"];
  family.database.batch([...copy, "DROP TABLE tree", "ALTER TABLE next RENAME TO tree"]);
  deepEqual(await family.database.rows("SELECT count(*) FROM tree"), [[3]]);
});

Deno.test("a composite key uses the parent's affinity and collation", async () => {
  using family = await open();
  const definition = "(a INTEGER, b TEXT COLLATE NOCASE, PRIMARY KEY (b, a))";
  family.database.batch([
    `CREATE TABLE p ${definition}`,
    "CREATE TABLE c (id PRIMARY KEY, x TEXT, y TEXT, FOREIGN KEY (x, y) REFERENCES p ON DELETE CASCADE) WITHOUT ROWID",
    "INSERT INTO p VALUES (1, 'a'), (2, 'b')",
    "INSERT INTO c VALUES (1, 'A', '1'), (2, 'b', '2'), (3, 'z', NULL)",
  ]);
  const copy = [`CREATE TABLE next ${definition}`, "INSERT INTO next SELECT * FROM p WHERE a = 1"];
  family.database.batch([...copy, "DROP TABLE p", "ALTER TABLE next RENAME TO p"]);
  deepEqual(await family.database.rows("SELECT id FROM c"), [[1], [3]]);
});

Deno.test("a client that asked for foreign keys to be off gets no action", async () => {
  using family = await open();
  match(
    errorOf(() => family.transaction([modeStatement("guarded"), ...FILTERED])).message,
    /new owner lacks/,
  );
  family.database.writer.rollBackTransaction();
  const deletion = ["PRAGMA foreign_keys = OFF", "DELETE FROM owner WHERE id = 2"];
  match(errorOf(() => family.database.batch([...REBUILD, ...deletion])).message, /FOREIGN KEY/);
  family.database.execute(DROP, [], { client: { foreignKeys: true, guardsForeignKeys: true } });
  equal(await family.pets(), ALL);
});

Deno.test("a dry run reports the rows that a rebuild would delete", async () => {
  using family = await open();
  const { would_change: changes } = family.database.run({
    kind: "batch",
    statements: FILTERED.map((sql) => ({ sql, parameters: [] })),
    isDry: true,
    format: "json",
    rowShape: "arrays",
    runMsMax: 10_000,
  }) as { would_change: { table: string; removed: number }[] };
  equal(changes.find(({ table }) => table === "pet")?.removed, 1);
  equal(await family.pets(), ALL);
});

const SAVE_PETS = "CREATE TEMP TABLE pets AS SELECT * FROM pet WHERE id < 9";
const RESTORE_PETS = "INSERT INTO pet SELECT * FROM pets";

Deno.test("a rebuild that expects the cascade, and restores the child rows from a copy, has each row once", async () => {
  const saveToys = ["CREATE TABLE toys (pet)", "INSERT INTO toys SELECT * FROM toy"];
  const scripts = [
    [SAVE_PETS, ...saveToys, ...REBUILD, RESTORE_PETS, "INSERT INTO toy SELECT * FROM toys"],
    [SAVE_PETS, ...REBUILD, RESTORE_PETS],
    [SAVE_PETS, ...REBUILD, `${RESTORE_PETS} WHERE id = 1`, `${RESTORE_PETS} WHERE id > 1`],
    [SAVE_PETS, ...saveToys, ...REBUILD],
    [SAVE_PETS, CREATE, COPY, "SAVEPOINT s", DROP, "ROLLBACK TO s", `${RESTORE_PETS} WHERE 0`],
    [...REBUILD, SAVE_PETS, `${RESTORE_PETS} WHERE 0`],
    ["CREATE TABLE ids AS SELECT id FROM pet", ...REBUILD, "INSERT INTO pet SELECT id, 1 FROM ids WHERE 0"],
  ];
  for (const statements of scripts) {
    using family = await open();
    family.transaction(statements);
    equal(await family.pets(), ALL, String(statements));
    deepEqual(await family.database.rows("SELECT pet FROM toy"), [[1], [3]], String(statements));
  }
});

Deno.test("restoring child rows never deletes a row that was added after the drop", async () => {
  using family = await open();
  family.transaction([
    SAVE_PETS,
    ...REBUILD,
    "INSERT INTO pet VALUES (10, 1)",
    `${RESTORE_PETS} WHERE 1 ON CONFLICT DO NOTHING`,
  ]);
  equal(await family.pets(), `${ALL} 10:1`);
});

Deno.test("after a rebuild, the application can insert a kept row again, but not a different one", async () => {
  const guardedDrop = [
    modeStatement("guarded"),
    CREATE,
    "INSERT INTO next VALUES (1, 'x'), (2, 'y')",
    DROP,
    RENAME,
  ];
  for (const rebuild of [REBUILD, guardedDrop]) {
    using family = await open();
    family.database.writer.beginTransaction();
    const fails = (sql: string): void =>
      match(errorOf(() => family.run(sql)).message, /UNIQUE constraint failed/);
    fails("INSERT INTO pet VALUES (1, 1)");
    family.run(
      ...rebuild,
      "INSERT INTO pet VALUES (1, 1);",
      "INSERT INTO pet (owner, id) VALUES (1, 2), (1, 10)",
    );
    fails("INSERT INTO pet VALUES (1, 1), (3, 1)");
    fails("INSERT INTO owner SELECT * FROM owner");
    family.database.commitTransaction();
    equal(await family.pets(), `${ALL} 10:1`);
    deepEqual(await family.database.rows("SELECT pet FROM toy"), [[1], [3]]);
  }
});
