/** Gives advice for scripts that SQLite cannot run, such as MySQL dumps. */

const MYSQL =
  /^-- (?:MySQL|MariaDB) dump|^-- phpMyAdmin SQL Dump|^-- Adminer [\d.]+ MySQL|^\/\*!\d{5,6} SET |^\/\*M!/m;
const POSTGRES = /^-- PostgreSQL database (?:cluster )?dump/m;
/** How much of a script is examined to identify the program that wrote it. */
export const ORIGIN_CHARACTERS_MAX = 4_096;

/**
 * Returns advice for a dump from a database system other than SQLite. Returns undefined if the start of the
 * script is not recognized.
 */
export function adviceFor(beginning: string): string | undefined {
  if (MYSQL.test(beginning)) {
    return "it is a MySQL or MariaDB dump: start a node with --listen mysql=HOST:PORT and load it " +
      "with mysql -h HOST -P PORT DATABASE < FILE";
  }
  if (POSTGRES.test(beginning)) {
    return "it is a PostgreSQL dump, which SQLite cannot run: convert the database to a SQLite file, for example with " +
      "db-to-sqlite, and load that";
  }
  return undefined;
}

/**
 * Matches the errors that occur when a foreign key refers to a row or table that does not exist yet. For a
 * missing parent table, SQLite's message prefixes the table name with `main.`.
 */
const REFERS_AHEAD = /FOREIGN KEY constraint failed|no such table: main\./;

/** Returns advice for a failed statement, or undefined if the error needs none. */
export function adviceForError(message: string): string | undefined {
  // A rejected DROP TABLE names its own remedies, and turning foreign keys off would orphan its rows.
  if (!REFERS_AHEAD.test(message) || message.includes("Cannot drop the table")) return undefined;
  return "if the script inserts rows before the rows they reference, start it with PRAGMA foreign_keys=OFF;";
}

/** Returns the dot command, such as `.headers on`, at the start of a statement, if there is one. */
export function dotLineOf(sql: string): string | undefined {
  return /^\.[A-Za-z][^\r\n]*/.exec(sql)?.[0].slice(0, 100);
}
