/** Reads identifiers and string literals from SQL text. */
import { QUOTED, unquote, WORD } from "../../../../core/sql_text/sql_tokens.ts";

const NAME = new RegExp(`${QUOTED}|${WORD}`, "y");

/** Returns the identifier at `position`, without its quotes. */
export function nameAt(sql: string, position: number | undefined): string | undefined {
  if (position === undefined) return undefined;
  NAME.lastIndex = position;
  const [name] = NAME.exec(sql) ?? [];
  return name === undefined ? undefined : unquote(name);
}

/** Returns the value of the string literal at `position`. */
export function textAt(sql: string, position: number): string | undefined {
  const start = Math.max(0, position);
  return sql[start] === "'" ? nameAt(sql, start) : undefined;
}
