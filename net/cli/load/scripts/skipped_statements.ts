/** Recognizes the statements of dumps that are skipped. Each must be complete, or it could hide another statement. */
import { TokenReader } from "../../../../core/sql_text/token_reader.ts";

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
