import { unquote } from "./sql_tokens.ts";
import { TokenReader } from "./token_reader.ts";

export interface Pragma {
  /** In lowercase. */
  readonly name: string;
  /** Without quotes. Undefined if the PRAGMA has no value. */
  readonly value: string | undefined;
}

/** Returns undefined unless every token of `sql` belongs to one PRAGMA on the main schema. */
export function parsePragma(sql: string): Pragma | undefined {
  const reader = new TokenReader(sql);
  const { schema = "main", name } = (reader.take("pragma") && reader.takeQualifiedName()) ?? {};
  if (schema !== "main" || name === undefined) return undefined;
  const opening = reader.take("= =", "=", "(");
  if (opening === undefined) return reader.takeEnd() ? { name, value: undefined } : undefined;
  const sign = reader.take("-", "+") === "-" ? "-" : "";
  const token = reader.next();
  if (token === undefined || (opening === "(" && !reader.take(")")) || !reader.takeEnd()) return undefined;
  return { name, value: sign + unquote(token.text) };
}
