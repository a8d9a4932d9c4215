/** The table that the bulk workloads move, and its files. */
import { sqlLiteral } from "../../net/common/value_text.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";

/** SQLite, PostgreSQL and MySQL all accept this definition. */
export const CREATE_TABLE = "CREATE TABLE ticket (id INTEGER PRIMARY KEY, account INTEGER NOT NULL, " +
  "email VARCHAR(200), subject VARCHAR(255), price DOUBLE PRECISION, opened VARCHAR(20), state VARCHAR(20), note TEXT)";

/** mysqldump's statements have about 1 MiB. */
const ROWS_PER_INSERT = 7_000;

export type Ticket = Record<string, string | number | null>;

export interface BulkData {
  readonly rows: readonly Ticket[];
  /** The directory with `ticket.csv`, `ticket.ndjson`, `ticket.sql`, `ticket.mysql` and `ticket.db`. */
  readonly directory: string;
}

export function makeRows(count: number, seed: number): Ticket[] {
  const random = new SeededRandom(seed);
  const words = [...Array.from({ length: 500 }, () => random.word().toString(36)), "Müller", "it's"];
  const text = (length: number): string => Array.from({ length }, () => random.pick(words)).join(" ");
  return Array.from({ length: count }, (_, at) => ({
    id: at + 1,
    account: random.integer(1, 50_000),
    email: `user${at}@example.com`,
    subject: text(6),
    price: random.integer(0, 100_000) / 100,
    opened: `2025-03-${random.integer(10, 28)} 10:${random.integer(10, 59)}:00`,
    state: random.pick(["open", "closed"]),
    note: random.chance(0.3) ? text(8) : null,
  }));
}

/** Writes every file but `ticket.db`. `ticket.sql` has the format of sqlite3's `.dump`, and `ticket.mysql` is like mysqldump's. */
export function writeFiles({ rows, directory }: BulkData): void {
  const write = (extension: string, lines: readonly string[]): void =>
    Deno.writeTextFileSync(`${directory}/ticket.${extension}`, `${lines.join("\n")}\n`);
  const literals = (row: Ticket): string[] =>
    Object.values(row).map((value) => typeof value === "number" ? String(value) : sqlLiteral(value));
  write("ndjson", rows.map((row) => JSON.stringify(row)));
  write("csv", [Object.keys(rows[0]!), ...rows.map(Object.values)].map((cells) => cells.join(",")));
  write("sql", [
    "PRAGMA foreign_keys=OFF;",
    "BEGIN TRANSACTION;",
    `${CREATE_TABLE};`,
    ...rows.map((row) => `INSERT INTO ticket VALUES(${literals(row)});`),
    "COMMIT;",
  ]);
  const inserts = Map.groupBy(rows, (_, at) => Math.floor(at / ROWS_PER_INSERT)).values()
    .map((some) => `INSERT INTO ticket VALUES ${some.map((row) => `(${literals(row)})`)};`);
  write("mysql", [
    "/*!40101 SET NAMES utf8mb4 */;",
    "/*!40014 SET UNIQUE_CHECKS=0, FOREIGN_KEY_CHECKS=0, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */;",
    `${CREATE_TABLE};`,
    "LOCK TABLES ticket WRITE;",
    ...inserts,
    "UNLOCK TABLES;",
  ]);
}
