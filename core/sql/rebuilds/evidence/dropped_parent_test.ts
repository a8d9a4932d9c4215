import { deepEqual, equal, match, ok } from "node:assert/strict";
import { batchJob, SqlDatabase } from "../../../../tests/support/sql_database.ts";

const NEW = "CREATE TABLE n (id INTEGER PRIMARY KEY, name)";
const COPY = "INSERT INTO n SELECT * FROM author";
const FILTER = `${COPY} WHERE id <> 3`;
const SWAP = ["DROP TABLE author", "ALTER TABLE n RENAME TO author"];
const BOOKS = "INSERT INTO book SELECT id, name FROM author";
const series = (count: number): string =>
  `WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${count})`;
const upsert = (table: string, id: number): string =>
  `INSERT INTO ${table} VALUES (${id}, 'root') ON CONFLICT (id) DO UPDATE SET name = excluded.name`;

/** Each author has one book. */
async function open(setup: readonly string[] = [], count = 20, key = "INTEGER") {
  const database = await SqlDatabase.open();
  database.batch([
    `CREATE TABLE author (id ${key} PRIMARY KEY, name)`,
    `CREATE TABLE book (author ${key} REFERENCES author (id) ON DELETE CASCADE, title UNIQUE)`,
    `${series(count)} INSERT INTO author SELECT i, 'n' || i FROM s`,
    BOOKS,
    ...setup,
  ]);
  return {
    database,
    /** Runs the script on the original rows, and returns the number of books or "rejected". */
    async books(...script: string[]): Promise<unknown> {
      await database.reopenWriter();
      const jobs = [batchJob(script), batchJob(["SELECT count(*) FROM book"])];
      const [result, counted] = database.writer.runBatch(jobs, 1).results;
      ok(result !== undefined && counted?.ok);
      const books = Number(/\[\[(\d+)/.exec(new TextDecoder().decode(counted.fields.bytes))?.[1]);
      if (result.ok) return books;
      match(result.error.message, /Cannot rebuild .* PRAGMA foreign_keys = OFF .* DELETE the rows of author/);
      equal(books, count);
      return "rejected";
    },
  };
}

Deno.test("the source of a text key tells whose row it is", async () => {
  const { books } = await open(["CREATE TABLE label AS SELECT 21 - id AS id, name FROM author"], 20, "TEXT");
  for (
    const columns of [
      "(id TEXT PRIMARY KEY, other UNIQUE)",
      "(other, id TEXT PRIMARY KEY) WITHOUT ROWID",
      "(number INTEGER PRIMARY KEY, id TEXT UNIQUE, other UNIQUE)",
    ]
  ) {
    const rebuild = (values: string) =>
      books(
        `CREATE TABLE n ${columns}`,
        `INSERT INTO n (id, other) SELECT ${values} FROM author a JOIN label l USING (name)`,
        ...SWAP,
      );
    equal(await rebuild("a.id, l.id"), 20, columns);
    equal(await rebuild("l.id, a.name"), "rejected", columns);
  }
});

Deno.test("an upsert or REPLACE may change a row that was copied and not deleted", async () => {
  const { books } = await open();
  const unique = NEW.replace("name", "name UNIQUE");
  const remove = "DELETE FROM n WHERE id = 3";
  const cases: [expected: unknown, ...script: string[]][] = [
    [20, NEW, COPY, upsert("n", 1), upsert("n", 1), upsert("n", 99)],
    [20, NEW, COPY.replace("INSERT", "REPLACE"), "REPLACE INTO n VALUES (1, 'root')"],
    [20, unique, COPY, "REPLACE INTO n VALUES (1, 'root')"],
    [20, NEW, COPY, upsert("n", 1), "INSERT INTO n VALUES (99, 'new')"],
    [19, NEW, FILTER, "REPLACE INTO n SELECT 1, 'root'"],
    [19, unique, FILTER, upsert("n", 1)],
    [19, NEW, COPY, remove, upsert("n", 1)],
    ["rejected", NEW, FILTER, upsert("n", 3)],
    ["rejected", NEW, FILTER, upsert("n", 1), upsert("n", 3)],
    ["rejected", NEW, COPY, remove, upsert("n", 3)],
    ["rejected", NEW, FILTER, FILTER.replace("INSERT", "REPLACE"), upsert("n", 3)],
    ["rejected", unique, FILTER, "REPLACE INTO n VALUES (3, 'n1')"],
    ["rejected", NEW, COPY, `CREATE TRIGGER t BEFORE INSERT ON n BEGIN ${remove}; END`, upsert("n", 3)],
    [
      "rejected",
      NEW,
      "CREATE TABLE b AS SELECT * FROM author WHERE id <> 3",
      "INSERT INTO b VALUES (3, 'root')",
      "INSERT INTO n SELECT * FROM b",
    ],
  ];
  for (const [expected, ...script] of cases) equal(await books(...script, ...SWAP), expected, String(script));
  equal(await books(NEW, FILTER, ...SWAP, upsert("author", 1)), 19);
});

Deno.test("a new row never inherits a key that the copy lost without a DELETE", async () => {
  const { books } = await open(["UPDATE author SET name = 'n1' WHERE id = 3"]);
  const unique = NEW.replace("name", "name UNIQUE");
  const insert = "INSERT INTO n VALUES (1, 'root')";
  const scripts = [
    [unique, COPY.replace("INSERT", "REPLACE"), insert],
    [unique, COPY.replace("INSERT", "REPLACE"), upsert("n", 1)],
    [unique, `${COPY} WHERE true ON CONFLICT (name) DO UPDATE SET name = name`, upsert("n", 3)],
    [unique.replace("UNIQUE", "UNIQUE ON CONFLICT REPLACE"), COPY, insert],
    [unique.replace("UNIQUE", "UNIQUE ON CONFLICT REPLACE"), COPY, upsert("n", 1)],
  ];
  for (const script of scripts) equal(await books(...script, ...SWAP), "rejected", String(script));
});

Deno.test("a filtered rebuild may read the referring tables that its actions do not change", async () => {
  const { books } = await open([
    "CREATE TABLE note (author REFERENCES author ON DELETE CASCADE, body)",
    "CREATE TABLE review (book REFERENCES book (title) ON DELETE CASCADE)",
    "INSERT INTO note VALUES (1, '')",
    "INSERT INTO review VALUES ('n3')",
  ]);
  const cases: [expected: unknown, ...script: string[]][] = [
    [19, "SELECT * FROM note"],
    [19, "DELETE FROM book WHERE author = 99", "CREATE TABLE notes AS SELECT * FROM note"],
    ["rejected", "SELECT * FROM note", "SELECT * FROM book"],
    ["rejected", "SELECT * FROM review"],
    ["rejected", "UPDATE note SET body = (SELECT count(*) FROM book)", "SELECT * FROM note"],
    ["rejected", "SELECT * FROM review", "ALTER TABLE review RENAME TO opinion"],
  ];
  for (const [expected, ...script] of cases) {
    equal(await books(NEW, FILTER, ...SWAP, ...script), expected, String(script));
  }
});

Deno.test("an application may give new keys to more rows than the sample has", async () => {
  const { books } = await open([], 2_049);
  const script = [NEW, `${series(2_049)} INSERT INTO n SELECT -i, 'n' || i FROM s`, ...SWAP]
    .map((sql) => sql.replace(" n ", " new_author "));
  const update = "UPDATE book SET author = -author";
  equal(await books(...script, update), 2_049);
  equal(await books(...script, update, upsert("author", 0)), 2_049);
  // The sample lacks this key.
  equal(await books(...script, `${update} WHERE author <> 2`, upsert("author", 2)), "rejected");
});

Deno.test("a reload must insert every referring row again, however many there are", async () => {
  const { books } = await open([NEW, COPY], 10_001);
  equal(await books(...SWAP, BOOKS, "INSERT INTO book VALUES (1, 'more')"), 10_002);
  equal(
    await books(...SWAP, `${BOOKS} WHERE id <> 10000`, "INSERT INTO book VALUES (1, 'more')"),
    "rejected",
  );
});

Deno.test("a drop warns if it keeps rows because of a table that the transaction did not fill", async () => {
  const { database } = await open([NEW, COPY]);
  const warnings = (...script: string[]) => database.run({ ...batchJob(script), isDry: true }).warnings;
  const reset = [SWAP[0]!, NEW.replace(" n ", " author ")];
  for (const script of [SWAP, [...reset, "INSERT INTO author SELECT * FROM n"]]) {
    match(
      String(warnings(...script)),
      /^DROP TABLE author kept .* rows from n; .* DELETE the rows of author/,
    );
  }
  equal(warnings("DELETE FROM n", COPY, ...SWAP), undefined);
  equal(warnings(...SWAP, "DROP TABLE book"), undefined);
  equal(
    warnings(
      "CREATE TABLE b AS SELECT id, n.name FROM author JOIN n USING (id)",
      ...reset,
      "INSERT INTO author SELECT * FROM b",
    ),
    undefined,
  );
  match(String(warnings(...SWAP, BOOKS)), /^DROP TABLE author deleted [^,]*$/);
  deepEqual(database.runBatch([batchJob(SWAP)]).dropEffects, [{
    table: "author",
    changedRows: 0,
    keptBy: "n",
  }]);
});
