import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import type { SqlStatement } from "../../client/mod.ts";
import { importIntoNew } from "../../tabular/import_rows.ts";
import { inspectFile } from "../../tabular/inspect_file.ts";
import type { ReadOptions } from "../../tabular/tabular_types.ts";
import { statementsOf } from "../../../core/sql_text/statements.ts";
import { FileWriter } from "./file_writer.ts";

const CSV = "i,r,d,t\n" + [
  '-9223372036854775808,-0.0,31.12.2024,"a\0b"',
  '9007199254740993,Inf,2024-02-29 10:00,""',
  "1'000,3,, 0049",
  " ,1.2345678901234567e-300, ,null",
  '0,"1,234.5",2024-01-31,',
  "-0,-0,2024-01-31,-0",
  ",0.1,31 Jan 2024,😀\n",
].join("\n").repeat(100);

async function imported(options: ReadOptions, binds: boolean): Promise<unknown[]> {
  const path = await Deno.makeTempFile();
  try {
    const file = { name: "t.csv", bytes: undefined, open: () => new Blob([CSV]).stream() };
    using db = new FileWriter(path);
    const batch = (statements: readonly SqlStatement[]) => {
      equal(binds && statements.some(({ params }) => params !== undefined), false);
      for (const statement of statements) db.run(statement);
      return Promise.resolve({ index: 0 });
    };
    const target = binds ? { batch, insert: db.insert.bind(db) } : { batch };
    await importIntoNew(target, "t", file, await inspectFile(file, options));
    db.finish();
    using reader = new DatabaseSync(path);
    return reader.prepare("SELECT quote(i), quote(r), quote(d), typeof(t), hex(t) FROM t").all();
  } finally {
    await Deno.remove(path);
  }
}

Deno.test("an import stores the same values with bound parameters as with JSON", async () => {
  for (const options of [{}, { empty: "text", nullText: "null" }, { types: { i: "real" } }] as const) {
    const rows = await imported(options, true);
    equal(rows.length, 700);
    deepEqual(rows, await imported(options, false));
  }
});

/** Runs a script, and returns its warnings and the first column of a query's result. */
async function loaded(
  script: string,
  query = "SELECT author FROM book",
): Promise<{ values: unknown[]; warnings: string[] }> {
  const path = await Deno.makeTempFile();
  try {
    using db = new FileWriter(path);
    for (const { text } of statementsOf(script)) await db.resultOf({ sql: text });
    const warnings = db.finish();
    using reader = new DatabaseSync(path);
    equal(reader.prepare("PRAGMA integrity_check").get()?.integrity_check, "ok");
    return { values: reader.prepare(query).all().map((row) => Object.values(row)[0]), warnings };
  } finally {
    await Deno.remove(path);
  }
}

const AUTHORS = "CREATE TABLE author (id INTEGER PRIMARY KEY); INSERT INTO author VALUES (1), (2);";
const DELETE = "DELETE FROM author WHERE id = 2;";
const books = (clause = "ON DELETE CASCADE"): string =>
  `CREATE TABLE book (author REFERENCES author ${clause}); INSERT INTO book VALUES (1), (2);`;

Deno.test("a script runs foreign key actions, in any table order and inside a transaction", async () => {
  for (
    const [clause, change, values] of [
      ["ON DELETE CASCADE", DELETE, [1]],
      ["ON DELETE SET NULL", DELETE, [1, null]],
      ["ON UPDATE CASCADE", "INSERT INTO author VALUES (2) ON CONFLICT DO UPDATE SET id = 3;", [1, 3]],
      ["ON DELETE CASCADE", "INSERT OR REPLACE INTO author VALUES (1);", [2]],
      [
        "ON DELETE CASCADE",
        `CREATE TRIGGER t AFTER INSERT ON author BEGIN ${DELETE} END; INSERT INTO author VALUES (3);`,
        [1],
      ],
      ["ON DELETE CASCADE", `SAVEPOINT s; DELETE FROM author; ROLLBACK TO s; ${DELETE} RELEASE s;`, [1]],
      ["ON DELETE CASCADE", `PRAGMA foreign_keys = OFF; PRAGMA foreign_keys = ON; ${DELETE}`, [1]],
    ] as const
  ) {
    for (const body of [AUTHORS + books(clause) + change, books(clause) + AUTHORS + change]) {
      for (const script of [body, `BEGIN; ${body} COMMIT`]) {
        deepEqual(await loaded(script), { values, warnings: [] }, script);
      }
    }
  }
});

Deno.test("a script that assumes foreign keys are off keeps its rows", async () => {
  const rebuild = `CREATE TABLE draft (id INTEGER PRIMARY KEY); INSERT INTO draft SELECT * FROM author;
    DROP TABLE author; ALTER TABLE draft RENAME TO author;`;
  for (
    const script of [
      `PRAGMA foreign_keys = OFF; ${AUTHORS} ${books()} ${DELETE}`,
      `BEGIN; PRAGMA foreign_keys = OFF; ${AUTHORS} ${books()} ${DELETE} COMMIT`,
      `BEGIN; ${AUTHORS} ${books()} ${rebuild} COMMIT`,
      `BEGIN; ${AUTHORS} ${books()} ALTER TABLE book ADD editor REFERENCES author DEFAULT 1; COMMIT`,
      `BEGIN; CREATE TABLE author (id); ${books("(id)")} INSERT INTO author VALUES (1), (2);
        CREATE UNIQUE INDEX i ON author (id); COMMIT`,
      `${AUTHORS} ${books()} BEGIN; INSERT INTO book VALUES (3); ${DELETE} ROLLBACK`,
    ]
  ) deepEqual(await loaded(script), { values: [1, 2], warnings: [] }, script);
});

Deno.test("foreign key violations are warnings, unless the script turns foreign keys on", async () => {
  for (const clause of ["", "ON DELETE RESTRICT", "DEFERRABLE INITIALLY DEFERRED"]) {
    const script = AUTHORS + books(clause) + DELETE;
    match((await loaded(script)).warnings.join(), /^book has 1 row that violates its foreign key to author/);
    await rejects(loaded(`PRAGMA foreign_keys = ON; ${script}`), /FOREIGN KEY constraint failed/);
  }
  match((await loaded(AUTHORS + books("(name)"))).warnings.join(), /foreign key mismatch/);
});

Deno.test("a vector index gives its reason for rejecting a row, as on a node", async () => {
  const table = "CREATE TABLE t (v F32_BLOB(2));";
  const [index, row] = ["CREATE INDEX i ON t (libsql_vector_idx(v));", "INSERT INTO t VALUES ('[1]');"];
  for (const script of [table + index + row, table + row + index]) {
    await rejects(loaded(script), /dimensions are different: 1 != 2/);
  }
});

Deno.test("a script can use ALTER COLUMN, CALL, REGEXP and vector indexes", async () => {
  const script = `PRAGMA journal_mode = WAL; CALL jobs.add('{"name":"mail"}'); BEGIN;
    CREATE TABLE t (a TEXT, v F32_BLOB(2)); CREATE INDEX i ON t (libsql_vector_idx(v));
    INSERT INTO t VALUES ('7', vector32('[1,0]')); ALTER TABLE t ALTER COLUMN a TO a INTEGER;
    CALL jobs.add('{"name":"mail"}');
    INSERT INTO t (a) SELECT id FROM vector_top_k('i', '[1,1]', 1) WHERE 'abc' REGEXP 'b+';
    INSERT INTO t (a) SELECT count(*) FROM sqlite_walraft_jobs WHERE name = 'mail';`;
  deepEqual((await loaded(`${script} COMMIT`, "SELECT a FROM t")).values, [7, 1, 2]);
  deepEqual((await loaded(`${script} ROLLBACK`, "SELECT id FROM sqlite_walraft_jobs")).values, [1]);
});

Deno.test("a script's settings last until it changes them again", async () => {
  const like = "INSERT INTO t VALUES ('a' LIKE 'A');";
  const script = `CREATE TABLE t (a); PRAGMA case_sensitive_like = ON; ${like}
    PRAGMA case_sensitive_like = OFF; ${like}`;
  deepEqual((await loaded(script, "SELECT a FROM t")).values, [0, 1]);
});

Deno.test("a script can choose the page size, but not the use of memory", async () => {
  const pageSize = async (script: string): Promise<unknown[]> =>
    (await loaded(`${script} CREATE TABLE t (a)`, "PRAGMA page_size")).values;
  deepEqual([await pageSize(""), await pageSize("PRAGMA page_size = 1024;")], [[4096], [1024]]);
  const cacheSize = async (script: string): Promise<unknown[]> =>
    (await loaded(`${script} CREATE TABLE t AS SELECT * FROM pragma_cache_size`, "SELECT * FROM t")).values;
  deepEqual(await cacheSize("PRAGMA cache_size = 1000000;"), await cacheSize(""));
});

Deno.test("a script can write to the schema table after ANALYZE and ALTER COLUMN", async () => {
  for (const change of ["ANALYZE", "ALTER TABLE t ALTER COLUMN a TO a TEXT"]) {
    const script = `CREATE TABLE t (a); ${change}; PRAGMA writable_schema = ON;
      INSERT INTO sqlite_schema VALUES ('view', 'v', 'v', 0, 'CREATE VIEW v AS SELECT 7')`;
    deepEqual((await loaded(script, "SELECT * FROM v")).values, [7]);
  }
});

Deno.test("a foreign key that ALTER COLUMN adds runs its action", async () => {
  const reference = "ALTER TABLE book ALTER COLUMN author TO author REFERENCES author ON DELETE CASCADE;";
  const script =
    `${AUTHORS} CREATE TABLE book (author); INSERT INTO book VALUES (1), (2); ${reference} ${DELETE}`;
  deepEqual(await loaded(script), { values: [1], warnings: [] });
});

Deno.test("an insert runs the actions of a trigger that a rollback has restored", async () => {
  const script = `${AUTHORS} ${books()} CREATE TRIGGER t AFTER INSERT ON author BEGIN ${DELETE} END;
    BEGIN; DROP TRIGGER t; INSERT INTO author VALUES (3); ROLLBACK; INSERT INTO author VALUES (3);`;
  deepEqual(await loaded(script), { values: [1], warnings: [] });
});

Deno.test("a script with foreign keys on cannot drop a table that rows refer to", async () => {
  const script = `PRAGMA foreign_keys = ON; ${AUTHORS} ${books()} DROP TABLE author`;
  await rejects(loaded(script), /Cannot drop the table author/);
});

Deno.test("a script can roll back more changes than fit in memory", async () => {
  const script = `CREATE TABLE t AS SELECT zeroblob(20000000) AS a;
    BEGIN; UPDATE t SET a = randomblob(20000000); ROLLBACK`;
  deepEqual((await loaded(script, "SELECT a = zeroblob(20000000) FROM t")).values, [1]);
});
