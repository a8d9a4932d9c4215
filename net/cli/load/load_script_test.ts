import { deepEqual, rejects } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { buildFile } from "./load_script.ts";
import { openSource } from "../backup/source.ts";

/** Loads a script, and returns the values in the table `book`. */
async function loaded(
  script: string,
  from: "file" | "pipe" = "file",
): Promise<unknown[]> {
  const directory = await Deno.makeTempDir();
  try {
    const context = capturedContext();
    const input = { ...context.input, bytes: () => new Blob([script]).stream() };
    await Deno.writeTextFile(`${directory}/a.sql`, script);
    const source = await openSource(from === "pipe" ? "-" : `${directory}/a.sql`, { ...context, input });
    await buildFile(source, {}, `${directory}/a.db`, context);
    using db = new DatabaseSync(`${directory}/a.db`);
    return db.prepare("SELECT author FROM book").all().map(({ author }) => author);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

const TABLES = `CREATE TABLE author (id INTEGER PRIMARY KEY); INSERT INTO author VALUES (1), (2), (3);
  CREATE TABLE book (author REFERENCES author ON DELETE CASCADE);`;
const add = (author: number | string): string => `INSERT INTO book VALUES (${author});`;

Deno.test("a script can roll back a transaction in which foreign keys were switched", async () => {
  for (
    const change of [
      "CREATE TABLE c (a REFERENCES missing); INSERT INTO c VALUES (1); PRAGMA foreign_key_check(c);",
      "DROP TABLE author;",
      "ALTER TABLE author RENAME TO writer;",
      "PRAGMA user_version = 1; PRAGMA foreign_keys = OFF; DELETE FROM author; PRAGMA foreign_keys = ON;",
      add(`'${"x".repeat(270_000)}'`),
    ]
  ) {
    const undone = add(3) + change;
    for (
      const [from, body] of [
        [
          "pipe",
          `${add(1)} BEGIN; ${undone} ROLLBACK; BEGIN; SAVEPOINT s; ${undone} ROLLBACK TO s; ROLLBACK;`,
        ],
        ["file", `BEGIN; ${add(1)} SAVEPOINT s; ${undone} ROLLBACK TO S; ${undone} ROLLBACK TO s; COMMIT;`],
        [
          "file",
          `SAVEPOINT s; ${add(3)} SAVEPOINT s; ${undone} RELEASE s; ROLLBACK TO s; ${add(1)} RELEASE s;`,
        ],
      ] as const
    ) {
      const script = `${TABLES} ${add(2)} ${body} DELETE FROM author WHERE id = 2`;
      deepEqual(await loaded(script, from), [1], body.slice(0, 200));
    }
  }
});

Deno.test("a script keeps its settings after a rollback, and reports later errors", async () => {
  const script = `${TABLES} BEGIN; ${add(3)} DROP TABLE author; PRAGMA case_sensitive_like = ON; ROLLBACK;\n`;
  deepEqual(await loaded(script + add("'a' LIKE 'A'")), [0]);
  await rejects(loaded(`${script} ROLLBACK TO s`), /a\.sql:3: no such savepoint/);
});

Deno.test("a script's local time is UTC, as on a node", async () => {
  const zone = Deno.env.get("TZ");
  Deno.env.set("TZ", "JST-9");
  try {
    deepEqual(await loaded(TABLES + add("time('2024-01-01 12:00', 'localtime')")), ["12:00:00"]);
  } finally {
    if (zone === undefined) Deno.env.delete("TZ");
    else Deno.env.set("TZ", zone);
  }
});

const NUMBERS = Array.from({ length: 40 }, (_, i) => i + 1);
/** One line for each of `NUMBERS`, which is enough for a merge. */
const INSERTS = NUMBERS.map((number) => `\nINSERT INTO t (a) VALUES (${number});`).join("");

Deno.test("a long run of inserts leaves the rows and counters of its separate statements", async () => {
  const counters = "INSERT INTO book VALUES (changes() || ' ' || last_insert_rowid());";
  const copy = (column: string): string => `CREATE TABLE book AS SELECT ${column} AS author FROM t`;
  deepEqual(await loaded(`CREATE TABLE t (a); ${INSERTS} ${copy("a")}`), NUMBERS);
  deepEqual(await loaded(`CREATE TABLE book (author); CREATE TABLE t (a); ${INSERTS} ${counters}`), ["1 40"]);
  for (
    const schema of [
      "CREATE TABLE t (a, b DEFAULT (total_changes()));",
      `CREATE TABLE t (a, b); CREATE TEMP TRIGGER g AFTER INSERT ON t
       BEGIN UPDATE t SET b = total_changes() WHERE a = new.a; END;`,
    ]
  ) {
    const separate = INSERTS.replaceAll("\n", "\nSELECT 1;");
    deepEqual(await loaded(schema + INSERTS + copy("b")), await loaded(schema + separate + copy("b")));
  }
});

Deno.test("an error in a long run of inserts names its own line", async () => {
  for (const clause of ["", "ON CONFLICT FAIL", "ON CONFLICT ROLLBACK"]) {
    const script = `CREATE TABLE t (a UNIQUE ${clause}); INSERT INTO t VALUES (20); ${INSERTS}`;
    await rejects(loaded(script), /a\.sql:21: UNIQUE constraint failed: t\.a$/);
  }
  // The first row refers to the second one.
  const ahead = "CREATE TABLE t (a INTEGER PRIMARY KEY, b DEFAULT 2 REFERENCES t);";
  await rejects(loaded(`PRAGMA foreign_keys = ON; ${ahead} ${INSERTS}`), /a\.sql:2: FOREIGN KEY/);
});
