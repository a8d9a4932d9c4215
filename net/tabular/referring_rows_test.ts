import assert from "node:assert/strict";
import { ClientCluster } from "../../tests/support/client_cluster.ts";
import { memoryFile } from "../../tests/support/memory_file.ts";
import { importRows } from "./import_rows.ts";
import { inspectFile } from "./inspect_file.ts";

interface Case {
  readonly schema: string;
  /** The CSV file that replaces the table `author`. */
  readonly file: string;
  /** The expected rows of each table afterward. */
  readonly rows: Readonly<Record<string, string>>;
  readonly error?: RegExp;
}

const AUTHORS = `CREATE TABLE author (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE UNIQUE);
  INSERT INTO author VALUES (1, 'a'), (2, 'b')`;
const LIBRARY = `${AUTHORS};
  CREATE TABLE book (id INTEGER PRIMARY KEY, author REFERENCES Author ON DELETE CASCADE);
  CREATE TABLE review (book REFERENCES book ON DELETE CASCADE);
  CREATE TABLE loan (book REFERENCES book ON DELETE SET NULL);
  INSERT INTO book VALUES (10, 1), (20, '2'), (30, NULL);
  INSERT INTO review VALUES (10), (20), (20);
  INSERT INTO loan VALUES (10), (20)`;
const UNCHANGED = { book: "10,1 20,2 30,", review: "10 20 20", loan: "10 20" };
const WITHOUT_SECOND = {
  rows: UNCHANGED,
  error: /1 row of book refers to keys of author \(id\) that the file lacks/,
};

const CASES: Record<string, Case> = {
  "keeps the rows that refer to keys in the file": {
    schema: LIBRARY,
    file: "ID,name\n2,a\n1,b\n3,c\n",
    rows: { ...UNCHANGED, author: "1,b 2,a 3,c" },
  },
  "fails if a referenced key is missing": {
    schema: LIBRARY,
    file: "id,name\n1,a\n",
    ...WITHOUT_SECOND,
  },
  "gives no referring rows to a row whose key is assigned": {
    schema: LIBRARY,
    file: "id,name\n1,a\n,new\n",
    ...WITHOUT_SECOND,
  },
  "fails if the file has no key": {
    schema: LIBRARY,
    file: "name\na\nb\n",
    rows: UNCHANGED,
    error: /2 rows of book refer to keys/,
  },
  "compares keys with their collation": {
    schema: `${AUTHORS};
      CREATE TABLE quote (name REFERENCES author (name) ON DELETE RESTRICT);
      INSERT INTO quote VALUES ('A')`,
    file: "name\na\nc\n",
    rows: { quote: "A", author: "1,a 2,c" },
  },
  "handles composite keys and self-references": {
    schema: `CREATE TABLE author (a, b, boss, PRIMARY KEY (b, a),
        FOREIGN KEY (boss, a) REFERENCES author ON DELETE CASCADE) WITHOUT ROWID;
      CREATE TABLE book (x, y, PRIMARY KEY (x, y), FOREIGN KEY (y, x) REFERENCES author ON DELETE CASCADE) WITHOUT ROWID;
      INSERT INTO author VALUES (1, 2, NULL), (1, 3, 2);
      INSERT INTO book VALUES (1, 2), (1, 3)`,
    file: "a,b,boss\n1,3,4\n1,4,\n1,2,\n",
    rows: { book: "1,2 1,3" },
  },
  "leaves rows that had no parent before": {
    schema: `${LIBRARY}; INSERT INTO book VALUES (40, 99)`,
    file: "id,name\n1,a\n2,b\n",
    rows: { book: "10,1 20,2 30, 40,99" },
  },
  "fails if a row without an action would lose its parent": {
    schema: `${AUTHORS}; CREATE TABLE prize (author REFERENCES author); INSERT INTO prize VALUES (2)`,
    file: "name\nb\na\n",
    rows: { author: "1,a 2,b" },
    error: /1 row of prize refers.*nothing was imported/,
  },
  "checks the references of the new rows": {
    schema: `${LIBRARY}; ALTER TABLE author ADD debut REFERENCES book`,
    file: "id,name,debut\n1,a,10\n2,b,99\n",
    rows: UNCHANGED,
    error: /FOREIGN KEY constraint failed/,
  },
};

Deno.test("replacing a referenced table", (test) =>
  ClientCluster.with(1, "CREATE TABLE unused (a)", async ({ client }) => {
    for (const [i, [title, { schema, file, rows, error }]] of Object.entries(CASES).entries()) {
      await test.step(title, async () => {
        const database = client.database(`case${i}`);
        await database.batch(schema.split(";"), { foreignKeys: "unchecked" });
        const read = async (sql: string) =>
          (await database.query(sql, [], { rows: "arrays" })).rows.join(" ");
        const objects = await read("SELECT name FROM sqlite_schema");
        // A large file must not be inserted directly, which would run the foreign key actions.
        const source = { ...memoryFile(file, "author.csv"), bytes: 1e9 };
        const plan = await inspectFile(source, { header: true });
        const imported = importRows(database, "author", source, plan, { replace: true });
        if (error !== undefined) await assert.rejects(imported, error);
        else await imported;
        for (const [table, expected] of Object.entries(rows)) {
          assert.equal(await read(`SELECT * FROM ${table}`), expected);
        }
        assert.equal(await read("SELECT name FROM sqlite_schema"), objects);
      });
    }
  }));
