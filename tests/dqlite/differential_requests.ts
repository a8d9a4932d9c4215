/** Generates the requests that `differential_test.ts` sends to both servers. To cover more SQL, add templates. */
import type { Parameter } from "../../net/protocols/dqlite/codec/parameters.ts";
import type { SeededRandom } from "../support/seeded_random.ts";

export interface Step {
  readonly kind: "exec" | "query";
  readonly sql: string;
  readonly parameters: readonly Parameter[];
  readonly isPrepared: boolean;
}

export const SCHEMA = `
  CREATE TABLE shelf (id INTEGER PRIMARY KEY, name TEXT UNIQUE, width INTEGER NOT NULL DEFAULT 1 CHECK (width > 0));
  CREATE TABLE book (id INTEGER PRIMARY KEY AUTOINCREMENT, shelf REFERENCES shelf ON DELETE CASCADE, title);
  CREATE TABLE tag (name TEXT PRIMARY KEY, uses) WITHOUT ROWID;
  CREATE TABLE history (what);
  CREATE VIEW label AS SELECT id, name || "!" AS text FROM shelf;
  CREATE TRIGGER moved AFTER UPDATE ON book BEGIN INSERT INTO history VALUES ("moved"); END;
  CREATE TRIGGER narrow BEFORE UPDATE ON shelf WHEN new.width > 6 BEGIN SELECT raise(ABORT, 'too wide'); END`;

export const CONTENTS = ["shelf", "book", "tag", "history", "sqlite_sequence"].map((table) =>
  `SELECT * FROM ${table} ORDER BY 1`
);

/** In a template, `#n` is an integer, `#t` a string, `#p` a LIKE pattern and `#v` any value. */
const WRITES = [
  "INSERT INTO shelf VALUES (#n, #t, #n)",
  "INSERT INTO shelf (name) VALUES (#t), (#t)",
  "INSERT OR IGNORE INTO shelf VALUES (#n, #t, #n), (#n, #t, 1)",
  "REPLACE INTO shelf VALUES (#n, #t, 2)",
  "INSERT INTO shelf VALUES (#v, NULL, #v)",
  "INSERT INTO book (shelf, title) VALUES (#n, #v)",
  "INSERT INTO book (shelf, title) SELECT id, #v FROM shelf WHERE name LIKE #p ORDER BY id",
  "INSERT INTO tag VALUES (#t, 1) ON CONFLICT DO UPDATE SET uses = uses + 1",
  'UPDATE "shelf" SET "width" = width + #n WHERE name NOT LIKE #p',
  "UPDATE book SET shelf = #n WHERE id % 3 = #n",
  "WITH old AS (SELECT #n) DELETE FROM book WHERE shelf IN old",
  "DELETE FROM shelf WHERE id = #n",
  "DELETE FROM history",
  "INSERT INTO history VALUES (last_insert_rowid())",
  "INSERT INTO missing VALUES (#v)",
  "UPDATE shelf SET missing = 1",
  "DELETE shelf",
];
const COMMANDS = [
  "BEGIN",
  "BEGIN IMMEDIATE",
  "COMMIT",
  "COMMIT",
  "ROLLBACK",
  "SAVEPOINT s",
  "RELEASE s",
  "ROLLBACK TO s",
  'CREATE TABLE extra (a DEFAULT "none", b CHECK (b <> "x"))',
  "DROP TABLE extra",
  "ALTER TABLE extra ADD c DEFAULT 0 CHECK (c > 0)",
  "INSERT INTO extra (b) VALUES (1)",
  "PRAGMA user_version = 7",
];
/** SQLite applies these PRAGMAs when it prepares them, so they are sent only as text. */
const SETTINGS = [
  "PRAGMA case_sensitive_like = ON",
  "PRAGMA case_sensitive_like(0)",
  "PRAGMA ignore_check_constraints = yes",
  "PRAGMA ignore_check_constraints = OFF",
  "PRAGMA query_only = 1",
  "PRAGMA query_only = 0",
  "PRAGMA query_only = false",
  "PRAGMA main.query_only = OFF",
];
const SCRIPTS = [
  // Outside a transaction, walraft keeps none of the rows of a failed statement.
  "BEGIN; INSERT OR FAIL INTO shelf VALUES (#n, #t, 1), (#n, #t, #n)",
  "UPDATE book SET title = #v WHERE id > #n; INSERT INTO history VALUES (changes())",
];
const QUERIES = [
  ...CONTENTS,
  "SELECT * FROM label ORDER BY id",
  'SELECT "name", "other" AS b, #v AS c FROM shelf ORDER BY id',
  "SELECT id FROM shelf WHERE name LIKE #p OR id = #n ORDER BY id",
  "SELECT #t LIKE #p ESCAPE '!' AS a, #t NOT LIKE #p || '%' AS b",
  "SELECT last_insert_rowid()",
  "SELECT count(*), sum(width) FROM shelf JOIN book ON shelf.id = book.shelf",
  "SELECT missing FROM shelf",
  "PRAGMA query_only",
  "PRAGMA ignore_check_constraints",
  "PRAGMA user_version",
];

const INTEGERS = [0, 1, 2, 3, 4, 5];
const STRINGS = ["ab", "Ab", "AB", "a%", "a*", "b", "é", "x", ""];
const VALUES: Readonly<Record<string, readonly (number | string | null)[]>> = {
  n: INTEGERS,
  t: STRINGS,
  p: ["a%", "A%", "_b", "%B", "a*", "a!%", "%"],
  v: [...INTEGERS, "ab", "7", 1.5, null],
};

export function textStep(kind: Step["kind"], sql: string): Step {
  return { kind, sql, parameters: [], isPrepared: false };
}

export function nextStep(random: SeededRandom): Step {
  const share = random.next();
  if (share < 0.1) return textStep("exec", random.pick(SETTINGS));
  if (share < 0.14) return textStep("exec", fill(random.pick(SCRIPTS), random));
  const exec = (): string => random.pick(random.chance(0.7) ? WRITES : COMMANDS);
  if (share < 0.25) {
    // Debian's dqlite cannot divide parameters among several statements.
    const script = Array.from({ length: random.integer(2, 4) }, exec).join("; ");
    return textStep("exec", fill(script, random));
  }
  const kind = share < 0.7 ? "exec" : "query";
  const parameters: Parameter[] = [];
  const sql = fill(kind === "exec" ? exec() : random.pick(QUERIES), random, parameters);
  return { kind, sql, parameters, isPrepared: !sql.startsWith("PRAGMA") && random.chance(0.4) };
}

/** Replaces each placeholder with a literal, or with a parameter whose value is added to `parameters`. */
function fill(template: string, random: SeededRandom, parameters?: Parameter[]): string {
  return template.replace(/#(\w)/g, (_, type: string) => {
    const value = random.pick(VALUES[type]!);
    if (parameters !== undefined && random.chance(0.4)) {
      parameters.push(value);
      return "?";
    }
    if (typeof value !== "string") return String(value);
    return random.chance(0.5) ? `"${value}"` : `'${value}'`;
  });
}
