import { foldCase, nameOf } from "./sql_tokens.ts";
import { TokenReader } from "./token_reader.ts";

export interface VirtualTable {
  /** Unquoted, and in its original case. */
  readonly name: string;
  /** In lowercase. */
  readonly module: string;
  /** The unquoted values of the arguments that have the form `key = value`, by lowercase key. */
  readonly options: ReadonlyMap<string, string>;
}

/** Parses CREATE VIRTUAL TABLE. Returns undefined for any other statement. */
export function virtualTableOf(sql: string): VirtualTable | undefined {
  const reader = new TokenReader(sql);
  if (!reader.take("create virtual table if not exists", "create virtual table")) return undefined;
  const first = reader.next();
  const name = reader.take(".") ? reader.next() : first;
  const module = reader.take("using") && reader.takeName();
  if (name === undefined || module === undefined) return undefined;
  const options = new Map<string, string>();
  for (let token = reader.next(); token !== undefined; token = reader.next()) {
    const startsArgument = token.text === "(" ? token.depth === 0 : token.text === "," && token.depth === 1;
    if (!startsArgument || reader.peek(1)?.text !== "=") continue;
    const value = reader.peek(2);
    const isEmpty = value === undefined || value.text === "," || value.text === ")";
    options.set(foldCase(reader.peek()!.text), isEmpty ? "" : nameOf(value));
  }
  return { name: nameOf(name), module, options };
}
