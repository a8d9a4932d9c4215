import { unquote } from "./sql_tokens.ts";
import { keywordOf } from "./statements.ts";
import { TokenReader } from "./token_reader.ts";

export interface Pragma {
  /** In lowercase. */
  readonly name: string;
  /** Without quotes. Undefined if the PRAGMA has no value. */
  readonly value: string | undefined;
}

const NUMBER = /^(?:0x[\da-f]+|(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?)$/i;

/** Returns undefined unless every token of `sql` belongs to one PRAGMA on the main schema. */
export function parsePragma(sql: string): Pragma | undefined {
  if (keywordOf(sql) !== "PRAGMA") return undefined;
  const reader = new TokenReader(sql);
  const { schema = "main", name } = (reader.take("pragma") && reader.takeQualifiedName()) ?? {};
  if (schema !== "main" || name === undefined) return undefined;
  const opening = reader.take("= =", "=", "(");
  if (opening === undefined) return reader.takeEnd() ? { name, value: undefined } : undefined;
  const value = readValue(reader);
  const isWhole = value !== undefined && (opening !== "(" || reader.take(")")) && reader.takeEnd();
  return isWhole ? { name, value } : undefined;
}

/** The bits of PRAGMA optimize's mask. `allTables` includes tables that the connection has not queried. */
const OPTIMIZE = { defaultMask: 0xfffe, onlyLists: 0x1, analyzes: 0x2, allTables: 0x10000 };
const LISTS_ALL = OPTIMIZE.onlyLists | OPTIMIZE.analyzes | OPTIMIZE.allTables;

/**
 * Whether `sql` is PRAGMA optimize. As a query, it can succeed without effect. Run `listingOptimize` first, and send the
 * statement as a write if that returns rows.
 */
export function isOptimize(sql: string): boolean {
  return parsePragma(sql)?.name === "optimize";
}

/** Returns the mask of a PRAGMA optimize, or undefined for any other SQL. */
function optimizeMask(sql: string): number | undefined {
  const pragma = parsePragma(sql);
  return pragma?.name === "optimize" ? Number(pragma.value ?? OPTIMIZE.defaultMask) : undefined;
}

/** Makes PRAGMA optimize consider every table, because queries run on other connections than the writer's. */
export function optimizingAllTables(sql: string): string {
  const mask = optimizeMask(sql);
  return mask === undefined ? sql : `PRAGMA main.optimize = ${mask | OPTIMIZE.allTables}`;
}

/** Returns the query that lists the work of a PRAGMA optimize. */
export function listingOptimize(sql: string): string {
  return `PRAGMA main.optimize = ${(optimizeMask(sql) ?? 0) | OPTIMIZE.onlyLists | OPTIMIZE.allTables}`;
}

/** Whether `sql` is a PRAGMA optimize that only lists the tables to analyze, and considers all of them. */
export function listsTablesToAnalyze(sql: string): boolean {
  return ((optimizeMask(sql) ?? 0) & LISTS_ALL) === LISTS_ALL;
}

/** Whether `sql` is a PRAGMA that can change the database file. */
export function isWritingPragma(sql: string): boolean {
  const { name, value } = parsePragma(sql) ?? {};
  if (/^(?:user_version|application_id|concurrent_transactions)$/.test(name ?? "")) {
    return value !== undefined;
  }
  return name === "optimize" || name === "incremental_vacuum";
}

function readValue(reader: TokenReader): string | undefined {
  const { text = "" } = reader.peek() ?? {};
  if (reader.take("on", "delete", "default") || reader.takeIdentifier() !== undefined) return unquote(text);
  const sign = reader.take("-", "+") === "-" ? "-" : "";
  let number = (reader.take(".") ?? "") + reader.next()?.text;
  if (/^[\d.]+e$/i.test(number)) number += `${reader.take("-", "+")}${reader.next()?.text}`;
  return NUMBER.test(number) ? sign + number : undefined;
}
