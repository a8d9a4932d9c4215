/** To SQLite, `$2` is a name, and names take an array's values in order of appearance. PostgreSQL uses the number. */
import { tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { invalidArgument } from "../walraft_error.ts";

const NUMBERED_NAME = /[$:@]\d/;

/** @throws WalraftError invalid_argument if a parameter such as `$2` would not get the array's value with that number */
export function rejectMisnumbered(sql: string): void {
  if (!NUMBERED_NAME.test(sql)) return;
  const names = new Set<string>();
  let position = 0;
  for (const { text } of tokensOf(sql)) {
    if (!/^[?$:@#]/.test(text) || names.has(text)) continue;
    const number = /^.\d+$/.test(text) ? Number(text.slice(1)) : undefined;
    if (text.startsWith("?")) {
      position = Math.max(position, number ?? position + 1);
      continue;
    }
    names.add(text);
    position++;
    if (number === undefined || number === position) continue;
    const start = sql.trim().slice(0, 60);
    throw invalidArgument(
      `Cannot bind ${text} in "${start}": it would get value ${position} of the array, because SQLite numbers ` +
        "parameters in order of appearance; write ?1, ?2 and so on to bind by number",
    );
  }
}
