/** Parses an INSERT whose rows are all written out, so that their rowids can be chosen in advance. */
import { RecentMap } from "../base/collections/recent_map.ts";
import type { SqlToken } from "./sql_tokens.ts";
import { keywordOf } from "./statements.ts";
import { TokenReader } from "./token_reader.ts";

export interface PlainInsert {
  /** Unquoted and in lowercase. */
  readonly table: string;
  readonly columns: List | undefined;
  /** The offsets of `VALUES` or `DEFAULT VALUES`. */
  readonly values: { readonly start: number; readonly end: number };
  /** Empty for `DEFAULT VALUES`. */
  readonly rows: readonly List[];
  readonly rowCount: number;
  /** Whether a conflict clause may skip the row or update another one. Such a statement has only one row. */
  readonly mayNotInsert: boolean;
}

export interface List {
  readonly items: readonly (readonly SqlToken[])[];
  /** The offset of the closing parenthesis. */
  readonly end: number;
}

/** The leader parses statements on its main thread, so longer ones are not considered. */
const LENGTH_MAX = 8_192;
const parsed = new RecentMap<string, PlainInsert | null>(256);

export function plainInsertOf(sql: string): PlainInsert | undefined {
  if (sql.length > LENGTH_MAX || !/^(?:INSERT|REPLACE)$/.test(keywordOf(sql))) return undefined;
  let insert = parsed.get(sql);
  if (insert === undefined) parsed.set(sql, insert = parse(new TokenReader(sql)) ?? null);
  return insert ?? undefined;
}

function parse(reader: TokenReader): PlainInsert | undefined {
  const ignores =
    reader.take("insert or ignore", "insert or replace", "replace", "insert") === "insert or ignore";
  if (!reader.take("into")) return undefined;
  const { schema = "main", name: table } = reader.takeQualifiedName() ?? {};
  if (schema !== "main" || table === undefined) return undefined;
  if (reader.take("as")) reader.takeName();
  const columns = readList(reader);
  const [first, second] = [reader.peek(), reader.peek(1)];
  const keywords = reader.take("values", "default values");
  if (keywords === undefined) return undefined;
  const values = { start: first!.start, end: (keywords === "values" ? first : second)!.end };
  const rows: List[] = [];
  for (let hasRow = keywords === "values"; hasRow; hasRow = reader.take(",") !== undefined) {
    const row = readList(reader);
    if (row === undefined) return undefined;
    rows.push(row);
  }
  const isUpsert = reader.take("on conflict") !== undefined;
  if (!isUpsert && !reader.take("returning") && !reader.takeEnd()) return undefined;
  const [rowCount, mayNotInsert] = [Math.max(1, rows.length), ignores || isUpsert];
  return mayNotInsert && rowCount > 1 ? undefined : { table, columns, values, rows, rowCount, mayNotInsert };
}

function readList(reader: TokenReader): List | undefined {
  if (!reader.take("(")) return undefined;
  const items: SqlToken[][] = [[]];
  for (let token = reader.next(); token !== undefined; token = reader.next()) {
    if (token.depth === 0) return { items, end: token.start };
    if (token.depth === 1 && token.text === ",") items.push([]);
    else items.at(-1)!.push(token);
  }
  return undefined;
}
