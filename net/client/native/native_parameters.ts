import type { EngineStatement } from "../../../core/sql/engine.ts";
import { bindParameters } from "../../../core/sql/parameters.ts";
import { tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import type { SqliteValue } from "./native_sqlite.ts";

/**
 * Checks the values against a statement's parameters as a node does. `node:sqlite` would bind NULL for a missing one.
 * @returns the arguments for a `node:sqlite` statement
 * @throws NodeError parameter_mismatch
 */
export function nativeArguments(
  sql: string,
  values: readonly SqliteValue[] | { readonly [name: string]: SqliteValue },
): readonly unknown[] {
  const names = parameterNamesOf(sql);
  const bound: unknown[] = [];
  const bind = (index: number, value: unknown = null): void => void (bound[index] = value);
  const statement = {
    parameterCount: names.length,
    parameterName: (index: number) => names[index] ?? "",
    bindNull: bind,
    bindInteger: bind,
    bindReal: bind,
    bindText: bind,
    bindBlob: bind,
  };
  bindParameters(statement as unknown as EngineStatement, values);
  const isNamed = (name = ""): boolean => name !== "" && !name.startsWith("?");
  const named = names.flatMap((name, index) => isNamed(name) ? [[name, bound[index]]] : []);
  const positional = bound.filter((_, index) => !isNamed(names[index]));
  return named.length === 0 ? positional : [Object.fromEntries(named), ...positional];
}

/** Numbers the parameters as SQLite does. A gap before `?NNN` is a hole in the array. */
function parameterNamesOf(sql: string): (string | undefined)[] {
  const names: (string | undefined)[] = [];
  for (const { text } of tokensOf(sql)) {
    if (text === "?") names.push("");
    else if (text.startsWith("?")) names[Number(text.slice(1)) - 1] ??= text;
    else if (/^[:@$#]./.test(text) && !names.includes(text)) names.push(text);
  }
  return names;
}
