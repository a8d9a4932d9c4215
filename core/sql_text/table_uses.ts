/** Finds the tables that SQL refers to. A column, alias, string or common table expression is not a table. */
import { foldCase, nameOf } from "./sql_tokens.ts";
import { type QualifiedName, TokenReader } from "./token_reader.ts";

export interface TableUse extends QualifiedName {
  readonly action: "read" | "insert" | "update" | "delete";
}

/** After these tokens, a comma no longer separates tables. */
const ENDS_LIST = /^(?:select|values|set|where|group|order|limit|returning|;)$/;
const TABLE_PRAGMA = /^(?:table_x?info|index_(?:list|x?info)|foreign_key_(?:list|check)|\w+_check)$/;

export function* tableUsesOf(sql: string): Generator<TableUse, undefined> {
  const reader = new TokenReader(sql);
  const command = reader.take("pragma", "analyze", "reindex");
  if (command === undefined) return yield* usesInClauses(reader);
  const first = reader.takeQualifiedName();
  const table = first && command === "pragma" ? pragmaArgument(reader, first) : first;
  if (table !== undefined) yield { ...table, action: "read" };
}

function pragmaArgument(reader: TokenReader, pragma: QualifiedName): QualifiedName | undefined {
  const name = TABLE_PRAGMA.test(pragma.name) && reader.take("(", "=") ? reader.takeName() : undefined;
  return name === undefined
    ? undefined
    : { name, schema: reader.take(",") ? reader.takeName() : pragma.schema };
}

function* usesInClauses(reader: TokenReader): Generator<TableUse, undefined> {
  /** The clause that a comma continues, by parenthesis depth. */
  const lists = new Map<number, "from" | "with">();
  /** The common table expressions in scope, outermost first. */
  const queries: { readonly name: string; readonly depth: number }[] = [];
  const queryNames = new Set<string>();
  let inserted: QualifiedName | undefined;
  let word = "";
  for (let token = reader.next(); token !== undefined; token = reader.next()) {
    const { text, depth } = token;
    const previous = word;
    word = (text === "," ? lists.get(depth) : undefined) ?? text.toLowerCase();
    let action: TableUse["action"] = "read";
    if (word === ")" || word === ";") {
      lists.delete(depth + 1);
      while (queries.length > 0 && (word === ";" || queries.at(-1)!.depth > depth)) {
        queryNames.delete(queries.pop()!.name);
      }
    }
    switch (word) {
      case "with": {
        reader.take("recursive");
        // WITH can also be a column name or an alias.
        if (!/^(?:as|\()$/i.test(reader.peek(1)?.text ?? "") || !/^(?:[(),;]|as|)$/.test(previous)) continue;
        lists.set(depth, "with");
        const name = foldCase(nameOf(reader.peek()!));
        if (!queryNames.has(name)) queries.push({ name, depth });
        queryNames.add(name);
        continue;
      }
      case "from":
      case "join":
        if (previous === "distinct") continue;
        if (previous === "delete") action = "delete";
        lists.set(depth, "from");
        while (reader.peek()?.text === "(") lists.set(reader.next()!.depth + 1, "from");
        break;
      case "into":
        action = "insert";
        break;
      case "update":
        if (previous === "do" && inserted !== undefined) yield { ...inserted, action: "update" };
        if (reader.take("or")) reader.next();
        action = "update";
        break;
      case "in":
        break;
      default:
        if (ENDS_LIST.test(word)) lists.delete(depth);
        continue;
    }
    word = "";
    if (/^(?:select|values|with|set)$/i.test(reader.peek()?.text ?? "")) continue;
    let table = reader.takeQualifiedName();
    if (table === undefined) continue;
    const { schema, name } = table;
    if (action === "insert") inserted = table;
    if (name.startsWith("pragma_") && reader.peek(1)?.text.startsWith("'")) {
      table = pragmaArgument(reader, { schema: undefined, name: name.slice("pragma_".length) }) ?? table;
    }
    const isQuery = action === "read" && schema === undefined && queryNames.has(name);
    if (!isQuery) yield { ...table, action };
  }
}
