import { withoutBlank } from "./blank_text.ts";

/**
 * `CALL module.procedure(argument)`: a statement that SQLite has not. It runs a user's procedure beside the data, wherever a
 * statement may stand, and has one row: what the procedure has returned, as JSON, and what it has printed.
 */
export interface ProcedureCall {
  readonly module: string;
  readonly procedure: string;
  /** An expression of SQL with its parentheses, which gives the input as JSON: `(?)`, `('{"item":7}')`, `()`. */
  readonly argument: string;
  /** Input and result are plain JSON, not tagged JSON: `CALL module.procedure(input, 'plain')`. */
  readonly isPlain?: true;
}

const HEAD = /^\s*CALL\s+([A-Za-z_]\w*)\s*\.\s*([A-Za-z_]\w*)\s*(?=\()/i;
/** Libraries that trace statements add a comment at the end. */
const COMMENT = /^\/\*[^*()]*\*\/$/;
/** The optional second argument, which is always a literal. */
const JSON_MODE = /,\s*'(plain|tagged)'\s*\)$/i;
const BEGINS_WITH_CALL = /^\s*CALL\b/i;
const BEGINS_WITH_COMMENT = /^\s*(?:--|\/\*)/;

/** Cheap: it is asked of every statement. */
export function isCall(sql: string): boolean {
  return BEGINS_WITH_CALL.test(withoutComment(sql));
}

function withoutComment(sql: string): string {
  return BEGINS_WITH_COMMENT.test(sql) ? withoutBlank(sql) : sql;
}

/** @returns undefined for a text that is no such statement, or not a whole one */
export function parseCall(text: string): ProcedureCall | undefined {
  const sql = withoutComment(text);
  const [head, module, procedure] = HEAD.exec(sql) ?? [];
  if (head === undefined || module === undefined || procedure === undefined) return undefined;
  // Not by one pattern: it would try each way to share out a run of spaces.
  const end = sql.lastIndexOf(")") + 1;
  const rest = sql.slice(end).trim().replace(/^;/, "").trim();
  if (end <= head.length || (rest !== "" && !COMMENT.test(rest))) return undefined;
  const list = sql.slice(head.length, end);
  const [suffix, mode] = JSON_MODE.exec(list) ?? [];
  if (suffix === undefined) return { module, procedure, argument: list };
  const argument = `${list.slice(0, -suffix.length).trimEnd()})`;
  return { module, procedure, argument, ...(mode?.toLowerCase() === "plain" && { isPlain: true }) };
}

/** With the input as its only parameter. */
export function callText(module: string, procedure: string, json?: "plain" | "tagged"): string {
  return `CALL ${module}.${procedure}(${json === "plain" ? "?, 'plain'" : "?"})`;
}

/** Modules that every database has, and the right that their procedures need which write. */
export const BUILT_IN_PERMISSIONS: ReadonlyMap<string, "write" | "schema"> = new Map([
  ["modules", "schema"],
  ["timers", "schema"],
  ["jobs", "write"],
  ["cache", "write"],
  ["writes", "write"],
]);
