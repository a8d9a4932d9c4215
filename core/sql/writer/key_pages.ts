/**
 * Counts the pages that idempotency keys occupy. Counting reads all of them, so the result is stored in a row of
 * the key table. See "Idempotency keys" in ../README.md. All functions must run inside a transaction.
 */
import type { EngineStatement } from "../engine.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import { KEY_TABLES, type KeyTable } from "./key_table.ts";

/** The key of that row is its format version. A blob never equals a client's key. */
const ROW_KEY = "x'01'";

/** The counts are taken before their own row is stored, which can split pages of the table and of its index. */
const ROW_PAGES_MAX = 4;

const firstNumber = (row: EngineStatement): number => Number(row.columnInteger(0));

export function pragmaNumber(
  session: SqlSession,
  name: "page_count" | "freelist_count" | "schema_version",
): number {
  return session.internal(`PRAGMA ${name}`, [], firstNumber)!;
}

export function usedPages(session: SqlSession): number {
  return pragmaNumber(session, "page_count") - pragmaNumber(session, "freelist_count");
}

export function keyPages(session: SqlSession, tables: readonly KeyTable[]): number {
  if (tables[0] === undefined) return 0;
  const find = `SELECT answer FROM ${tables[0].name} WHERE key = ${ROW_KEY} AND request_hash = ?`;
  return session.internal(find, [stampOf(session, tables)], firstNumber) ??
    storeKeyPages(session, tables, countPages(session, tables), addedPages(session, tables));
}

/** Returns the number of pages by which keys have made the file grow beyond the quota. */
export function addedPages(session: SqlSession, tables: readonly KeyTable[]): number {
  if (tables[0] === undefined) return 0;
  const find = `SELECT substr(answer, 12) FROM ${tables[0].name} WHERE key = ${ROW_KEY}`;
  return Math.max(0, session.internal(find, [], firstNumber) ?? 0);
}

/**
 * Returns how many of a file's pages are due to keys, including those that expired keys freed. It only reads the
 * stored counts, so it works on any session, and needs no transaction.
 */
export function storedKeyPages(session: SqlSession): number {
  const counts = Object.values(KEY_TABLES).map(({ name }) => {
    const exists = session.internal(
      "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?",
      [name],
      firstNumber,
    );
    const find =
      `SELECT max(answer + 0, substr(answer, 12) + 0) + ${ROW_PAGES_MAX} FROM ${name} WHERE key = ${ROW_KEY}`;
    return exists === undefined ? 0 : session.internal(find, [], firstNumber) ?? 0;
  });
  return counts.reduce((most, count) => Math.max(most, count), 0);
}

/** @returns the count, including any page that its own row needed */
export function storeKeyPages(
  session: SqlSession,
  tables: readonly KeyTable[],
  count: number,
  added: number,
): number {
  const store = `INSERT INTO ${tables[0]!.name} VALUES (${ROW_KEY}, ?1, format('%010d %010d', ?2, ?3), 0)
    ON CONFLICT (key) DO UPDATE SET request_hash = ?1, answer = excluded.answer`;
  const stamp = stampOf(session, tables);
  const before = usedPages(session);
  session.internal(store, [stamp, count, added]);
  const total = count + usedPages(session) - before;
  if (total !== count) session.internal(store, [stamp, total, added]);
  return total;
}

/** Returns a value that changes when a key is added, or when VACUUM may have repacked the tables. */
function stampOf(session: SqlSession, tables: readonly KeyTable[]): string {
  const newest = tables.map(({ name }) =>
    session.internal(`SELECT max(created_at_ms) FROM ${name}`, [], firstNumber)
  );
  return [pragmaNumber(session, "schema_version"), ...newest].join(" ");
}

/** Measures what deleting all keys would free, because only one of the SQLite builds has `dbstat`. */
function countPages(session: SqlSession, tables: readonly KeyTable[]): number {
  const before = usedPages(session);
  // Overwriting the pages would be wasted, because the deletion is rolled back.
  const setMode = (mode: string): unknown =>
    session.examine(`PRAGMA main.secure_delete = ${mode}`, [], () => {});
  const [mode] = session.examine("PRAGMA main.secure_delete", [], firstNumber);
  setMode("OFF");
  session.internal("SAVEPOINT walraft_keys");
  const count = (): number => {
    for (const { name } of tables) session.examine(`DELETE FROM ${name}`, [], () => undefined);
    // Each table and its index keep their root pages.
    return before - usedPages(session) + 2 * tables.length;
  };
  return finishing(count, () => {
    if (session.connection.failure !== undefined) return;
    session.withDeadline(Infinity, () => setMode(["OFF", "ON", "FAST"][mode!]!));
    if (session.connection.isAutocommit()) return;
    session.internal("ROLLBACK TO walraft_keys");
    session.internal("RELEASE walraft_keys");
  });
}
