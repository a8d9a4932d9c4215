import { deepEqual, equal, match } from "node:assert/strict";
import { KEPT, REBUILD_CASES, SCHEMA, STATE } from "../../../tests/support/rebuild_cases.ts";
import { sized } from "../../../tests/support/rotation.ts";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { REQUIRE_SETTLED } from "../../sql_text/statement_options.ts";
import { DEFAULT_ENGINE, ENGINE_NAMES, type EngineName } from "../engine.ts";

const DROP = "DROP TABLE author";
const CREATE = "CREATE TABLE author (id INTEGER PRIMARY KEY, name, email)";
const BACKUP = "CREATE TABLE b AS SELECT * FROM author";
const COPY_BACK = "INSERT INTO author SELECT * FROM b";

async function open(setup: readonly string[] = [], schema = SCHEMA, engine?: EngineName) {
  const database = await SqlDatabase.open(engine && { engine });
  database.batch([...schema, ...setup]);
  const run = (...statements: readonly string[]) => {
    if (!database.writer.hasTransaction) database.writer.beginTransaction();
    for (const sql of statements) {
      const statement = { sql, parameters: [] };
      database.writer.runInTransaction({ statement, format: "json", rowShape: "arrays", runMsMax: 10_000 });
    }
  };
  const value = async (sql = STATE) => (await database.rows(sql))[0]![0];
  return { database, run, value, [Symbol.dispose]: () => database.close() };
}

for (const engine of sized(1, 2) === 1 ? [DEFAULT_ENGINE] : ENGINE_NAMES) {
  Deno.test(`a transaction that drops a referenced table leaves the intended rows, or fails (${engine})`, async () => {
    for (const [name, { before, script, intended, fails }] of Object.entries(REBUILD_CASES)) {
      using shop = await open(before, SCHEMA, engine);
      let message = "";
      try {
        shop.run(...script);
        shop.database.commitTransaction();
      } catch (error) {
        message = String(error);
      }
      match(message, fails ? /Cannot rebuild the table/ : /^$/, `${name}: ${message}`);
      equal(await shop.value(), fails ? KEPT : intended, name);
    }
  });
}

Deno.test("an unclear replacement names both remedies, and each gives its result", async () => {
  const { script } = REBUILD_CASES.swap_named!;
  using shop = await open();
  const error = errorOf(() => shop.database.batch(script));
  deepEqual([error.code, error.details.sqlite_code], ["constraint_failed", 787]);
  match(
    error.message,
    /3 rows of book refer to keys .* PRAGMA foreign_keys = OFF .* DELETE the rows of author/,
  );
  shop.database.batch(["PRAGMA foreign_keys = OFF", ...script]);
  equal(await shop.value(), KEPT);
  using other = await open();
  other.database.batch(["DELETE FROM author", ...script]);
  equal(await other.value(), " / null");
});

Deno.test("a copy from an earlier transaction is recognized by its rows", async () => {
  const rows =
    "SELECT value, 'name ' || value, NULL FROM json_each((SELECT json_group_array(i) FROM numbers))";
  using shop = await open([
    "CREATE TABLE numbers AS WITH RECURSIVE n (i) AS (SELECT 3 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) SELECT i FROM n",
    `INSERT INTO author ${rows}`,
    "CREATE TABLE n (id INTEGER PRIMARY KEY, name, email)",
    "INSERT INTO n SELECT id, name, 'new' FROM author",
  ]);
  shop.database.batch([DROP, "ALTER TABLE n RENAME TO author"]);
  equal(await shop.value(), KEPT);
});

Deno.test("a column that has one value, or repeats the key, does not make rows the same", async () => {
  for (const value of ["'active'", "id"]) {
    using shop = await open([`UPDATE author SET email = ${value}`]);
    shop.database.batch([
      CREATE.replace("author", "n"),
      "INSERT INTO n VALUES (1, 'Cy', NULL), (2, 'Di', NULL)",
      `UPDATE n SET email = ${value}`,
      DROP,
      "ALTER TABLE n RENAME TO author",
    ]);
    equal(await shop.value(), " / null", value);
  }
});

Deno.test("a column named true hides no rows from the decision", async () => {
  const setup = ["author", "book"].map((table) => `ALTER TABLE ${table} ADD "true"`);
  for (const name of ["rows_other_name", "archive_reset"]) {
    const { script, intended } = REBUILD_CASES[name]!;
    using shop = await open(setup);
    shop.database.batch(script);
    equal(await shop.value(), intended, name);
  }
});

Deno.test("emptying a rebuilt table with foreign keys off runs no action", async () => {
  using shop = await open();
  const script = [...REBUILD_CASES.filtered!.script, "PRAGMA foreign_keys = OFF", "DELETE FROM author"];
  equal(errorOf(() => shop.database.batch(script)).code, "constraint_failed");
  equal(await shop.value(), KEPT);
});

Deno.test("a reset from seed tables that inserts the referring rows again has each of them once", async () => {
  using shop = await open([
    "DELETE FROM note",
    BACKUP,
    "CREATE TABLE books AS SELECT author, title FROM book",
  ]);
  shop.database.batch([DROP, CREATE, COPY_BACK, "INSERT INTO book (author, title) SELECT * FROM books"]);
  equal(await shop.value("SELECT group_concat(title) FROM book"), "a1,a2,b1");
});

Deno.test("rows that a statement saw deleted cannot be kept afterward", async () => {
  using shop = await open([BACKUP]);
  const script = [DROP, "SELECT * FROM book", CREATE, COPY_BACK];
  match(errorOf(() => shop.database.batch(script)).message, /needed the rows of book before/);
  equal(await shop.value(), KEPT);
});

Deno.test("changed rows that the application inserts after reading the copy are unclear", async () => {
  using shop = await open();
  const script = [BACKUP, DROP, CREATE, "SELECT * FROM b", "INSERT INTO author VALUES (1, 'x', 'x')"];
  match(errorOf(() => shop.database.batch(script)).message, /may be different rows/);
});

Deno.test("a rollback to a savepoint undoes the actions and their outcome", async () => {
  using shop = await open();
  shop.run(
    BACKUP,
    DROP,
    CREATE,
    "SAVEPOINT s",
    "INSERT INTO author VALUES (1, 'Cy', '')",
    "SELECT * FROM book",
  );
  shop.run("ROLLBACK TO s", COPY_BACK);
  shop.database.commitTransaction();
  equal(await shop.value(), KEPT);
});

Deno.test("replacing the parent and the child together keeps the new children", async () => {
  using shop = await open(["DROP TABLE note"]);
  shop.database.batch([
    "PRAGMA defer_foreign_keys = ON",
    CREATE.replace("author", "author_new"),
    "CREATE TABLE book_new (id INTEGER PRIMARY KEY, author REFERENCES author ON DELETE CASCADE, title)",
    "INSERT INTO author_new VALUES (1, 'Cy', '')",
    "INSERT INTO book_new VALUES (1, 1, 'c1')",
    "DROP TABLE book",
    DROP,
    "ALTER TABLE author_new RENAME TO author",
    "ALTER TABLE book_new RENAME TO book",
  ]);
  equal(await shop.value("SELECT group_concat(title) FROM book"), "c1");
});

Deno.test("a key without an action fails a replacement, unless it is deferred", async () => {
  const script = [BACKUP, DROP, CREATE, "INSERT INTO author VALUES (1, 'Cy', ''), (2, 'Di', '')"];
  const schemaWith = (clause: string) => SCHEMA.map((sql) => sql.replace("ON DELETE CASCADE", clause));
  using strict = await open([], schemaWith(""));
  match(
    errorOf(() => strict.database.batch(script)).message,
    /FOREIGN KEY constraint failed: 3 rows of book/,
  );
  using deferred = await open([], schemaWith("DEFERRABLE INITIALLY DEFERRED"));
  deferred.database.batch(script);
  equal(await deferred.value(), "1:1:a1 2:1:a2 3:2:b1 / null");
});

Deno.test("REQUIRE_SETTLED fails while later statements can change the referring rows", async () => {
  using shop = await open();
  for (const sql of [DROP, CREATE, `${COPY_BACK} WHERE id = 1`]) {
    shop.run(...sql === DROP ? [BACKUP, REQUIRE_SETTLED] : [], sql);
    equal(errorOf(() => shop.run(REQUIRE_SETTLED)).code, "statement_refused", sql);
  }
  shop.run(`${COPY_BACK} WHERE id = 2`, REQUIRE_SETTLED);
});

Deno.test("a DROP TABLE reports the rows that it changed in other tables", async () => {
  const cases: [script: readonly string[], rows: string | undefined][] = [
    [[DROP], "4 rows"],
    [REBUILD_CASES.archive_reset!.script, "4 rows"],
    [REBUILD_CASES.archive_reset_then_book!.script, "4 rows"],
    [REBUILD_CASES.filtered!.script, "1 row"],
    [REBUILD_CASES.plain!.script, undefined],
    [["DROP TABLE book"], undefined],
  ];
  for (const [script, rows] of cases) {
    using shop = await open();
    const statements = script.map((sql) => ({ sql, parameters: [] }));
    const kind = script.length === 1 ? "execute" : "batch";
    deepEqual(
      shop.database.run({ kind, statements, format: "json", rowShape: "arrays", runMsMax: 10_000 }).warnings,
      rows && [`DROP TABLE author deleted or changed ${rows} in other tables through their foreign keys`],
    );
  }
});

Deno.test("scripts whose new rows are only partly the old ones fail", async () => {
  const [create, rename] = [CREATE.replace("author", "n"), "ALTER TABLE n RENAME TO author"];
  const scripts = [
    [create, "INSERT INTO n VALUES (1, 'Anne', ''), (2, 'Bob', ''), (3, 'Ed', '')", DROP, rename],
    [
      create,
      "INSERT INTO n SELECT id, name, (SELECT email FROM author WHERE name = i.name) FROM i",
      DROP,
      rename,
    ],
    [
      BACKUP,
      DROP,
      CREATE,
      "INSERT INTO author VALUES (1, 'Ann', 'A@x')",
      "INSERT INTO book (author, title) VALUES (1, 'x')",
      "INSERT INTO author VALUES (2, 'Di', 'd')",
    ],
  ];
  using shop = await open([
    "INSERT INTO author VALUES (3, 'Ed', 'E@x')",
    "CREATE TABLE i AS SELECT 1 id, 'Cy' name",
  ]);
  for (const script of scripts) {
    match(errorOf(() => shop.database.batch(script)).message, /may be different rows/, String(script));
  }
});

Deno.test("a late cascade fails if a row without an action refers to a row that it deletes", async () => {
  for (
    const script of [
      [DROP],
      REBUILD_CASES.filtered!.script.map((sql) => sql.replace("id = 1", "id = 2")),
    ]
  ) {
    using shop = await open([
      BACKUP,
      "CREATE TABLE review (book REFERENCES book)",
      "INSERT INTO review VALUES (1)",
    ]);
    match(errorOf(() => shop.database.batch(script)).message, /FOREIGN KEY constraint failed/);
  }
});

Deno.test("an old backup does not keep a script from dropping both parents of a table", async () => {
  for (const action of ["", "ON DELETE SET NULL"]) {
    using shop = await open([
      "CREATE TABLE publisher AS SELECT 1 AS id",
      "CREATE UNIQUE INDEX ids ON publisher (id)",
      `ALTER TABLE book ADD publisher REFERENCES publisher (id) ${action}`,
      "UPDATE book SET publisher = 1",
      BACKUP,
    ]);
    shop.database.batch([DROP, "DROP TABLE publisher"]);
    equal(await shop.value(), " / null");
  }
});

Deno.test("two lookup tables with the same sort order are not copies of each other", async () => {
  const reset = (table: string) => [
    `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, name, position)`,
    `INSERT INTO ${table} VALUES (1, 'first ${table}', 10), (2, 'second ${table}', 20)`,
  ];
  using shop = await open([], [
    ...["size", "color"].flatMap(reset),
    "CREATE TABLE item (size REFERENCES size ON DELETE SET NULL, color REFERENCES color ON DELETE SET NULL)",
    "INSERT INTO item VALUES (1, 1)",
  ]);
  shop.database.batch(["size", "color"].flatMap((table) => [`DROP TABLE ${table}`, ...reset(table)]));
  equal(await shop.value("SELECT coalesce(size, color) FROM item"), null);
});
