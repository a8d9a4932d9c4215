/** Random writes to tables with every kind of key and storage that the change feed must handle. */
import type { SeededRandom } from "./seeded_random.ts";

/** Maps each table to its definition, and to SQL for its key columns' values, given an integer `i`. */
const TABLES: Readonly<Record<string, readonly [definition: string, key: string, values: string]>> = {
  plain: ["(id INTEGER PRIMARY KEY, v)", "id", "i"],
  huge: ["(id INTEGER PRIMARY KEY, v)", "id", "(i - 200) * 46116860184273879 + i % 7"],
  keyless: ["(k, v)", "k", "i % 50"],
  named: [
    "(g AS (length(v)), v, k TEXT PRIMARY KEY COLLATE NOCASE, r REAL DEFAULT 2)",
    "k",
    "iif(i % 41, iif(SALT % 3, 'é-k', 'é-K') || i, NULL)",
  ],
  clustered: [
    "(v, a, b TEXT, s AS (typeof(v)) STORED, PRIMARY KEY (b COLLATE RTRIM DESC, a)) WITHOUT ROWID",
    "b, a",
    `char(65 + i % 3, 250 + i % 2 * 10) || iif(SALT % 4, '', ' '),
     CASE i % 5 WHEN 0 THEN i - 200 WHEN 1 THEN i + 0.5 WHEN 2 THEN 't' || i WHEN 3 THEN CAST(i AS BLOB)
       ELSE i * 18014398509481985 END`,
  ],
  long_keys: [
    "(k TEXT PRIMARY KEY COLLATE NOCASE, v) WITHOUT ROWID",
    "k",
    "printf('%.*c', i % 4 * 400, iif(i % 3, 'x', 'Y')) || i",
  ],
};
const KEY_COUNT = 400;

export const WORKLOAD_SCHEMA: readonly string[] = [
  ...Object.entries(TABLES).map(([name, [definition]]) => `CREATE TABLE ${name} ${definition}`),
  "CREATE INDEX plain_by_value ON plain (v)",
];

/** Returns a statement that changes rows. The same seed gives the same database. */
export function randomWrite(random: SeededRandom): string {
  const table = random.pick(Object.keys(TABLES));
  const [, key, values] = TABLES[table]!;
  const salt = random.integer(0, 999);
  const first = random.integer(0, KEY_COUNT - 1);
  const last = Math.min(KEY_COUNT - 1, first + random.pick([0, 0, 3, 30, 150]));
  const numbers = `WITH RECURSIVE n(i) AS (SELECT ${first} UNION ALL SELECT i + 1 FROM n WHERE i < ${last})`;
  const keys = values.replaceAll("SALT", `${salt}`);
  const selected = `(${key}) IN (SELECT ${keys} FROM n)`;
  const value = random.pick([
    ...["NULL", `${salt}`, `${salt}.0`, "-0.5", "9007199254740993", `'text ${salt}'`, `x'${salt + 1000}'`],
    ...[
      `printf('%.${salt}c', 'a')`,
      `zeroblob(${salt})`,
      `printf('%.${last - first > 30 ? 1500 : 9000}c', 'b')`,
    ],
  ]);
  return random.pick([
    `${numbers} INSERT OR REPLACE INTO ${table} (${key}, v) SELECT ${keys}, ${value} FROM n`,
    `${numbers} INSERT OR IGNORE INTO ${table} (${key}, v) SELECT ${keys}, ${value} FROM n`,
    `${numbers} INSERT OR IGNORE INTO ${table} (${key}, v) SELECT ${keys}, printf('%.1500c', 'c') FROM n`,
    `${numbers} UPDATE ${table} SET v = ${value} WHERE ${selected}`,
    // The record keeps its size, so SQLite writes only the last overflow page.
    `${numbers} UPDATE ${table} SET v = substr(v, 1, length(v) - 4) || '${salt + 1000}'
       WHERE typeof(v) = 'text' AND length(v) > 1000 AND (${selected} OR ${salt % 2})`,
    `${numbers} DELETE FROM ${table} WHERE ${selected}`,
    salt % 4 === 0 ? `DELETE FROM ${table}` : "PRAGMA incremental_vacuum",
  ]);
}

/** Returns a statement that changes the tables. `count` is the number of earlier such statements. */
export function schemaChange(random: SeededRandom, count: number): string {
  const table = random.pick(Object.keys(TABLES));
  return [
    `ALTER TABLE ${table} ADD COLUMN c${count} REAL DEFAULT ${count}`,
    `CREATE TABLE extra AS SELECT ${count} AS n`,
    `ALTER TABLE ${table} ADD COLUMN c${count} TEXT DEFAULT 'default'`,
    "DROP TABLE extra",
  ][count % 4]!;
}
