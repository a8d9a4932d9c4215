/** The table that the bulk workloads move, and its files. */
import { sqlLiteral } from "../../net/common/value_text.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";

/** SQLite, PostgreSQL and MySQL all accept this definition. */
export const CREATE_TABLE = "CREATE TABLE ticket (id INTEGER PRIMARY KEY, account INTEGER NOT NULL, " +
  "email VARCHAR(200), subject VARCHAR(255), price DOUBLE PRECISION, opened VARCHAR(20), state VARCHAR(20), note TEXT)";

export type Ticket = Record<string, string | number | null>;

export interface BulkData {
  readonly rows: readonly Ticket[];
  /** The directory with `ticket.csv`, `ticket.ndjson`, `ticket.sql` and `ticket.db`. */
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

/** Writes every file but `ticket.db`. The SQL has the format of sqlite3's `.dump`. */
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
}
