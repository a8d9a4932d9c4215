import assert from "node:assert/strict";
import { DEFAULT_ENGINE, ENGINE_NAMES, type EngineName } from "../engine.ts";
import { batchJob, errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";

/** Creates three child rows with ON DELETE CASCADE, plus orphan rows inserted with foreign keys off. */
async function openFamily(engine: EngineName = DEFAULT_ENGINE): Promise<SqlDatabase> {
  const database = await SqlDatabase.open({ engine });
  database.batch([
    "CREATE TABLE parent(id INTEGER PRIMARY KEY, name TEXT)",
    "CREATE TABLE child(id INTEGER PRIMARY KEY, parent_id INTEGER REFERENCES parent(id) ON DELETE CASCADE)",
    'CREATE TABLE "odd ""child"(code TEXT PRIMARY KEY, p REFERENCES parent ON DELETE SET NULL) WITHOUT ROWID',
    "INSERT INTO parent VALUES (1, 'a'), (2, 'b')",
    "INSERT INTO child VALUES (1, 1), (2, 1), (3, 2)",
    'INSERT INTO "odd ""child" VALUES (\'x\', 2)',
  ]);
  const unchecked = { client: { foreignKeys: false } };
  database.batch(["INSERT INTO child VALUES (9, 99)"], unchecked);
  database.batch(['INSERT INTO "odd ""child" VALUES (\'y\', 98)'], unchecked);
  return database;
}

const checked = { client: { foreignKeys: false, checksForeignKeys: true } };

const rebuild = (rows: string): string[] => [
  "CREATE TABLE new_parent(id INTEGER PRIMARY KEY, name TEXT NOT NULL)",
  `INSERT INTO new_parent SELECT id, name FROM parent ${rows}`,
  "DROP TABLE parent",
  "ALTER TABLE new_parent RENAME TO parent",
];

for (const engine of ENGINE_NAMES) {
  Deno.test(`rebuilding a table with foreign keys off keeps the rows that reference it (${engine})`, async () => {
    const database = await openFamily(engine);
    database.batch(rebuild(""), checked);
    assert.deepEqual(await database.rows("SELECT id, parent_id FROM child"), [
      [1, 1],
      [2, 1],
      [3, 2],
      [9, 99],
    ]);
    assert.deepEqual(await database.rows('SELECT * FROM "odd ""child"'), [["x", 2], ["y", 98]]);
    // Foreign keys are enforced again for later requests.
    database.execute("DELETE FROM parent WHERE id = 1");
    assert.deepEqual(await database.rows("SELECT id FROM child"), [[3], [9]]);
  });

  Deno.test(`a batch that leaves dangling references is rejected (${engine})`, async () => {
    const database = await openFamily(engine);
    const error = errorOf(() => database.batch(rebuild("WHERE id <> 2"), checked));
    assert.equal(error.code, "constraint_failed");
    assert.match(
      error.message,
      /^Cannot commit the batch: FOREIGN KEY constraint failed: rows of child \(1\) and odd "child \(1\) refer to rows that were deleted/,
    );
    assert.equal(error.details.sqlite_code, 787);
    assert.deepEqual(await database.rows("SELECT id FROM parent"), [[1], [2]]);
    assert.deepEqual(await database.rows("SELECT count(*) FROM child"), [[4]]);
  });
}

Deno.test("PRAGMA foreign_keys=OFF works at any position in a batch", async () => {
  const scripts = {
    drizzle: ["PRAGMA foreign_keys=OFF;", ...rebuild(""), "PRAGMA foreign_keys=ON;"],
    prisma: [
      "-- RedefineTables\nPRAGMA defer_foreign_keys=ON",
      "\nPRAGMA foreign_keys=OFF",
      ...rebuild(""),
      "\nPRAGMA foreign_keys=ON",
      "\nPRAGMA defer_foreign_keys=OFF",
    ],
    late: ["CREATE TABLE other(a)", "/* now */ pragma main.foreign_keys('off')", ...rebuild("")],
  };
  for (const [name, statements] of Object.entries(scripts)) {
    const database = await openFamily();
    const results = database.batch(statements);
    assert.equal(results.length, statements.length);
    assert.deepEqual(await database.rows("SELECT count(*) FROM child"), [[4]], name);
    const lossy = statements.map((sql) => sql.replace("FROM parent ", "FROM parent WHERE id = 1"));
    const second = lossy.filter((sql) => !sql.includes("other"));
    assert.equal(errorOf(() => database.batch(second)).code, "constraint_failed", name);
  }
});

Deno.test("SQL that continues after PRAGMA foreign_keys is rejected rather than partly run", async () => {
  const database = await openFamily();
  for (const rest of ["; DELETE FROM child", " DELETE FROM child", "; -- now\n DELETE FROM child"]) {
    const error = errorOf(() => database.batch([`PRAGMA foreign_keys = OFF${rest}`]));
    assert.match(error.code, /^(?:statement_refused|sql_error)$/, rest);
  }
  database.batch(["PRAGMA foreign_keys = OFF; -- now", "PRAGMA foreign_keys(on) /* again */ ;"]);
  assert.deepEqual(await database.rows("SELECT count(*) FROM child"), [[4]]);
});

Deno.test("only new violations fail a batch that runs with foreign keys off", async () => {
  const database = await openFamily();
  const ok = (...statements: string[]) => database.batch(statements, checked);
  const rejected = (...statements: string[]) =>
    assert.equal(errorOf(() => ok(...statements)).code, "constraint_failed", statements.join("; "));
  // Rebuild the child table itself, with different rowids and a different column type.
  ok(
    "CREATE TABLE new_child(note TEXT, parent_id TEXT REFERENCES parent(id))",
    "INSERT INTO new_child SELECT 'n' || id, parent_id FROM child ORDER BY id DESC",
    "DROP TABLE child",
    "ALTER TABLE new_child RENAME TO child",
  );
  // A batch that adds a violation is rejected even if it also fixes another violation.
  rejected("DELETE FROM child WHERE parent_id = 99", "DELETE FROM parent WHERE id = 2");
  rejected("INSERT INTO child VALUES ('n', 77)");
  rejected("UPDATE parent SET id = 3 WHERE id = 2");
  rejected("ALTER TABLE parent RENAME TO mother", "DELETE FROM mother");
  rejected("DROP TABLE parent");
  ok("DELETE FROM child WHERE parent_id = 2", 'DELETE FROM "odd ""child"', "DELETE FROM parent WHERE id = 2");
  // SQLite ignores case in names only for ASCII letters.
  ok("CREATE TABLE Été(id INTEGER PRIMARY KEY)", "CREATE TABLE jour(e REFERENCES ÉTÉ, f REFERENCES Été)");
  ok("INSERT INTO Été VALUES (1)", "INSERT INTO jour(f) VALUES (1)");
  rejected("DELETE FROM Été");
  rejected("UPDATE Jour SET f = 2");
  // A client can opt out of the check.
  const unchecked = { client: { foreignKeys: false } };
  database.batch(["PRAGMA foreign_keys = OFF", "DELETE FROM Été"], unchecked);
  // New tables are not checked, because a dump may come from a database that already had dangling references.
  ok("CREATE TABLE pet(owner REFERENCES person)", "INSERT INTO pet VALUES (1)");
  ok("CREATE TABLE person(id INTEGER PRIMARY KEY)", "INSERT INTO person VALUES (5)");
});

Deno.test("existing violations are still tolerated after a batch renames their table", async () => {
  const rename = "ALTER TABLE child RENAME TO kid";
  const columns = "(id INTEGER PRIMARY KEY, parent_id REFERENCES parent(id))";
  const taken: Record<string, string[]> = {
    "renamed alone": [rename],
    "checked under the old name": ["UPDATE parent SET name = 'c'", rename],
    "checked under the new name": [rename, "UPDATE parent SET name = 'c'", "UPDATE kid SET id = id + 100"],
    "renamed back": [rename, "UPDATE parent SET name = 'c'", "ALTER TABLE kid RENAME TO child"],
    "names exchanged": [
      `CREATE TABLE other${columns}`,
      rename,
      "ALTER TABLE other RENAME TO child",
      "ALTER TABLE kid RENAME TO other",
      "UPDATE parent SET name = 'c'",
    ],
    "rebuilt the old way": [
      "UPDATE parent SET name = 'c'",
      "ALTER TABLE child RENAME TO old_child",
      `CREATE TABLE child${columns}`,
      "INSERT INTO child SELECT * FROM old_child",
      "DROP TABLE old_child",
    ],
    "rebuilt with the table that it refers to": [
      ...rebuild(""),
      `CREATE TABLE new_child${columns}`,
      "INSERT INTO new_child SELECT * FROM child",
      "DROP TABLE child",
      "ALTER TABLE new_child RENAME TO child",
    ],
  };
  for (const [name, statements] of Object.entries(taken)) {
    const database = await openFamily();
    assert.doesNotThrow(() => database.batch(statements, checked), name);
  }
  const lossy = [
    [rename, "INSERT INTO kid VALUES (10, 77)"],
    [rename, "INSERT INTO kid VALUES (10, 99)"],
    [rename, "INSERT INTO kid VALUES (10, 77)", "UPDATE parent SET name = 'c'"],
    [rename, "DELETE FROM parent WHERE id = 2"],
    ["DELETE FROM parent WHERE id = 2", rename],
    [...taken["rebuilt the old way"] ?? [], "UPDATE child SET parent_id = 77 WHERE id = 1"],
    [
      `CREATE TABLE new_child${columns}`,
      "INSERT INTO new_child VALUES (1, 77)",
      "UPDATE parent SET name = 'c'",
      "DROP TABLE child",
      "ALTER TABLE new_child RENAME TO child",
    ],
  ];
  const database = await openFamily();
  for (const statements of lossy) {
    const error = errorOf(() => database.batch(statements, checked));
    assert.equal(error.code, "constraint_failed", statements.join("; "));
  }
});

Deno.test("the foreign key check obeys the batch's time limit", async () => {
  const database = await SqlDatabase.open({ limits: { progressOperations: 200 } });
  database.batch([
    "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
    "CREATE TABLE child(p REFERENCES parent)",
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000) INSERT INTO parent SELECT i FROM n",
    "INSERT INTO child SELECT id FROM parent",
  ]);
  database.clock.stepMs = 1;
  const job = { ...batchJob(["DELETE FROM parent WHERE id = 0"]), ...checked, runMsMax: 20 };
  assert.equal(errorOf(() => database.run(job)).code, "statement_timeout");
});
