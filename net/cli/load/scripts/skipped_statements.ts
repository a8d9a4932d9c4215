/** Recognizes the statements of dumps that are skipped. Each must be complete, or it could hide another statement. */
import { TokenReader } from "../../../../core/sql_text/token_reader.ts";

/** Storage and connection PRAGMAs. The cluster controls these settings, so they are skipped. */
export const FILE_SETTINGS: ReadonlySet<string> = new Set([
  "auto_vacuum",
  "busy_timeout",
  "cache_size",
  "cache_spill",
  "encoding",
  "journal_mode",
  "journal_size_limit",
  "locking_mode",
  "mmap_size",
  "page_size",
  "secure_delete",
  "synchronous",
  "temp_store",
  "threads",
  "wal_autocheckpoint",
  "wal_checkpoint",
]);

export function isVacuum(sql: string): boolean {
  const reader = new TokenReader(sql);
  if (!reader.take("vacuum")) return false;
  // After a missing semicolon, the schema's name would be the next statement.
  if (reader.take("begin", "commit", "end", "rollback", "analyze", "reindex", "vacuum", "into")) return false;
  reader.takeName();
  return reader.takeEnd();
}

/** Returns the lowercase name of the table, if the statement is a plain CREATE TABLE. */
export function createdTable(sql: string): string | undefined {
  const reader = new TokenReader(sql);
  if (!reader.take("create table if not exists", "create table")) return undefined;
  const name = reader.takeName();
  if (!reader.take("(")) return undefined;
  while (reader.peek()?.depth) reader.next();
  return reader.take(") without rowid", ")") && reader.takeEnd() ? name : undefined;
}

/** `.schema` and `.dump` define these tables, although only SQLite itself may create them. */
export function isInternalTable(name: string | undefined): boolean {
  return /^sqlite_(?:sequence|stat[134])$/.test(name ?? "");
}
