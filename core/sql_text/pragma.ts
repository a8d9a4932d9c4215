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

/** Whether `sql` is PRAGMA optimize. Send it as a write if permitted, because as a query it can succeed without effect. */
export function isOptimize(sql: string): boolean {
  return parsePragma(sql)?.name === "optimize";
}

/** Whether `sql` is a PRAGMA that can change the database file. */
export function isWritingPragma(sql: string): boolean {
  const { name, value } = parsePragma(sql) ?? {};
  if (name === "user_version" || name === "application_id") return value !== undefined;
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
