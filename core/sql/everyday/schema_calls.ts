/** Keeps the everyday functions out of schemas, so that other SQLite programs can use the file. */
import { tokensOf, unquote } from "../../sql_text/sql_tokens.ts";
import { schemaStatementOf } from "../../sql_text/temporary_names.ts";
import { EVERYDAY_FUNCTIONS } from "./everyday_signatures.ts";

/** Selects the definitions that mention a function's name, for `rejectStoredCall`. */
export const MENTIONING_DEFINITIONS =
  "SELECT sql FROM sqlite_schema WHERE type IN ('table', 'index') AND instr(lower(sql), ?)";

/** Adds the alternative to SQLite's error for a call in a schema. */
export function withSchemaAdvice(message: string): string {
  const name = /(?:unsafe use of|unknown function:) (\w+)\(\)$/.exec(message)?.[1] ?? "";
  const found = EVERYDAY_FUNCTIONS.get(name.toLowerCase());
  return found === undefined ? message : `${message}; a schema cannot call it, so ${found.alternative}`;
}

/**
 * Returns the reason to reject an ALTER TABLE, because SQLite does not check the functions in its new column.
 * As in CREATE TABLE, a default causes only a warning.
 */
export function rejectAlteration(sql: string): string | undefined {
  const name = storedCalls(sql).find((each) => EVERYDAY_FUNCTIONS.has(each));
  return name && withSchemaAdvice(`unsafe use of ${name}()`);
}

/**
 * Returns a warning if a statement that has succeeded stored a call in a default, trigger or view. SQLite resolves
 * those only when they are used, and allows the call only in a temporary object.
 */
export function warningOfStoredCall(sql: string): string | undefined {
  const { verb = "drop", type, schema, name: object } = schemaStatementOf(sql) ?? {};
  if (verb === "drop" || schema === "temp") return undefined;
  let [before, previous] = ["", ""];
  for (const { text, depth } of tokensOf(sql)) {
    // The query of CREATE TABLE … AS is not stored.
    if (type === "table" && verb === "create" && depth === 0 && /^as$/i.test(text)) return undefined;
    const name = previous === "(" ? unquote(before).toLowerCase() : "";
    const found = EVERYDAY_FUNCTIONS.get(name);
    // In contrast, `uuid(16)` is a type, and `uuid (id)` is a table.
    if (found !== undefined && (found.argumentCount === 0) === (text === ")")) {
      const place = type === "table" ? `A default in table ${object}` : `The ${type} ${object}`;
      return `${place} calls ${name}(), and will fail when it is used; a schema cannot call it, so ${found.alternative}`;
    }
    [before, previous] = [previous, text];
  }
}

/**
 * Returns the reason not to add a function to a connection. An imported schema may call the application's own function
 * of the same name, and SQLite would then maintain its indexes with ours.
 */
export function rejectStoredCall(name: string, definitions: readonly string[]): string | undefined {
  if (!definitions.some((sql) => storedCalls(sql).includes(name))) return undefined;
  return `no such function: ${name}; this database's schema calls its own function of that name, so drop that index, check or generated column`;
}

/** Returns the functions in an index, or in a table's checks and generated columns. */
function storedCalls(sql: string): string[] {
  const isIndex = /^CREATE (?:UNIQUE )?INDEX/.test(sql);
  const names: string[] = [];
  let expressionDepth = Infinity;
  let previous = "";
  for (const { text, depth } of tokensOf(sql)) {
    if (text === "(" && depth >= expressionDepth) names.push(unquote(previous));
    else if (text === "(" && isIndex) expressionDepth = 0;
    else if (text === "(" && /^(?:check|as)$/.test(previous)) expressionDepth = depth + 1;
    else if (depth < expressionDepth) expressionDepth = Infinity;
    previous = text.toLowerCase();
  }
  return names;
}
