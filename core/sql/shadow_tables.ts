import { quoteName } from "../sql_text/quote_name.ts";
import { TokenReader } from "../sql_text/token_reader.ts";
import { SqliteError } from "./engine.ts";

/**
 * The output of `.schema` has a CREATE TABLE IF NOT EXISTS for each shadow table of a virtual table. In defensive mode,
 * SQLite rejects that name even if the table exists.
 * @param error the reason why `sql` did not compile
 * @returns an equivalent no-op, which names the virtual table instead, or undefined for any other error
 */
export function standInForShadowTable(
  error: unknown,
  sql: string,
  hasTable: (name: string) => boolean,
): string | undefined {
  if (!(error instanceof SqliteError) || !error.message.includes("object name reserved")) return undefined;
  const reader = new TokenReader(sql);
  if (!reader.take("create table if not exists")) return undefined;
  const start = reader.peek()?.start;
  const { schema = "main", name = "" } = reader.takeQualifiedName() ?? {};
  const virtualTable = name.slice(0, name.lastIndexOf("_"));
  if (schema !== "main" || !hasTable(name) || !hasTable(virtualTable)) return undefined;
  return `${sql.slice(0, start)}${quoteName(virtualTable)} ${sql.slice(reader.peek()?.start)}`;
}
