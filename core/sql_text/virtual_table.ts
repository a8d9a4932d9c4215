import { foldCase, nameOf, type SqlToken, tokensOf } from "./sql_tokens.ts";
import { TokenReader } from "./token_reader.ts";

export interface VirtualTable {
  /** Unquoted, and in its original case. */
  readonly name: string;
  /** In lowercase. */
  readonly module: string;
  /** The unquoted values of the arguments that have the form `key = value`, by `Argument.option`. */
  readonly options: ReadonlyMap<string, string>;
}

export interface Argument {
  /** The key of `key = value`, in lowercase and not abbreviated. Undefined for another form, such as a column. */
  readonly option: string | undefined;
  readonly tokens: readonly SqlToken[];
}

/** FTS5 accepts any prefix of an option's name, and takes the first match in this order. */
const FTS5_OPTIONS: readonly string[] = [
  "prefix",
  "tokenize",
  "content",
  "contentless_delete",
  "contentless_unindexed",
  "content_rowid",
  "columnsize",
  "locale",
  "detail",
  "tokendata",
];

/** Parses CREATE VIRTUAL TABLE. Returns undefined for any other statement. */
export function virtualTableOf(sql: string): VirtualTable | undefined {
  const reader = new TokenReader(sql);
  if (!reader.take("create virtual table if not exists", "create virtual table")) return undefined;
  const first = reader.next();
  const name = reader.take(".") ? reader.next() : first;
  const module = reader.take("using") && reader.takeName();
  if (name === undefined || module === undefined) return undefined;
  const options = new Map<string, string>();
  for (const { option, tokens: [, , value] } of argumentsOf(sql, module)) {
    if (option !== undefined) options.set(option, value === undefined ? "" : nameOf(value));
  }
  return { name: nameOf(name), module, options };
}

/** Returns the arguments that a CREATE VIRTUAL TABLE statement passes to its module. */
export function argumentsOf(sql: string, module: string): Argument[] {
  const parts: SqlToken[][] = [[]];
  for (const token of tokensOf(sql)) {
    if (token.depth === 1 && token.text === ",") parts.push([]);
    else if (token.depth > 0) parts.at(-1)!.push(token);
  }
  const names = module === "fts5" ? FTS5_OPTIONS : [];
  return parts.filter((tokens) => tokens.length > 0).map((tokens) => {
    if (tokens[1]?.text !== "=") return { option: undefined, tokens };
    const key = foldCase(tokens[0]!.text);
    return { option: names.find((name) => name.startsWith(key)) ?? key, tokens };
  });
}
