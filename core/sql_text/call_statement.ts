import { foldCase, startOfStatement, tokensOf } from "./sql_tokens.ts";

/**
 * A parsed `CALL module.procedure(argument)` statement, which is walraft's extension to SQLite. It runs a
 * stored procedure and is allowed wherever other statements are. The result is one row with the return value
 * as JSON and the printed output.
 */
export interface ProcedureCall {
  readonly module: string;
  readonly procedure: string;
  /** The SQL expression that yields the JSON input, including its parentheses: `(?)`, `('{"item":7}')`, `()`. */
  readonly argument: string;
  /** Input and result are plain JSON, not tagged JSON: `CALL module.procedure(input, 'plain')`. */
  readonly isPlain?: true;
}

const HEAD = /^\s*CALL\s+([A-Za-z_]\w*)\s*\.\s*([A-Za-z_]\w*)\s*(?=\()/i;
/** Matches the trailing comment that tracing libraries append to statements. */
const COMMENT = /^\/\*[^*()]*\*\/$/;
/** The optional second argument, which is always a literal. */
const JSON_MODE = /,\s*'(plain|tagged)'\s*\)$/i;
const MAY_BE_CALL = /^[\s/C-]/i;
const BEGINS_WITH_CALL = /^\s*CALL\b/i;
const BEGINS_WITH_COMMENT = /^\s*(?:--|\/\*)/;

/** Whether the statement starts with CALL. This check runs for every statement, so it must be cheap. */
export function isCall(sql: string): boolean {
  return MAY_BE_CALL.test(sql) && BEGINS_WITH_CALL.test(withoutComment(sql));
}

/** Whether the statement starts with `SELECT call(`, which libSQL's protocol runs as a CALL. */
export function isSelectCall(sql: string): boolean {
  const tokens = tokensOf(sql.slice(startOfStatement(sql)));
  return ["select", "call", "("].every((word) => foldCase(tokens.next().value?.text ?? "") === word);
}

function withoutComment(sql: string): string {
  return BEGINS_WITH_COMMENT.test(sql) ? sql.slice(startOfStatement(sql)) : sql;
}

/**
 * Never widen this grammar without a new peer protocol version. An older node forwards a CALL that it cannot parse
 * without checking the permission for its module.
 * @returns undefined unless the text is a complete CALL statement
 */
export function parseCall(text: string): ProcedureCall | undefined {
  const sql = withoutComment(text);
  const [head, module, procedure] = HEAD.exec(sql) ?? [];
  if (head === undefined || module === undefined || procedure === undefined) return undefined;
  // Find the end with string operations, because a regular expression for the whole statement would backtrack
  // badly on long runs of spaces.
  const end = sql.lastIndexOf(")") + 1;
  const rest = sql.slice(end).trim().replace(/^;/, "").trim();
  if (end <= head.length || (rest !== "" && !COMMENT.test(rest))) return undefined;
  const list = sql.slice(head.length, end);
  const [suffix, mode] = JSON_MODE.exec(list) ?? [];
  if (suffix === undefined) return { module, procedure, argument: list };
  const argument = `${list.slice(0, -suffix.length).trimEnd()})`;
  return { module, procedure, argument, ...(mode?.toLowerCase() === "plain" && { isPlain: true }) };
}

/** Returns a CALL statement that takes the input as its only parameter. */
export function callText(module: string, procedure: string, json?: "plain" | "tagged"): string {
  return `CALL ${module}.${procedure}(${json === "plain" ? "?, 'plain'" : "?"})`;
}

/**
 * The modules that are built into every database. Each module maps to the permission that a caller needs for
 * the module's write procedures.
 */
export const BUILT_IN_PERMISSIONS: ReadonlyMap<string, "write" | "schema"> = new Map([
  ["modules", "schema"],
  ["timers", "schema"],
  ["jobs", "write"],
  ["cache", "write"],
  ["writes", "write"],
]);
