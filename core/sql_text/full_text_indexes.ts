/** Parses the statements that define, fill and repair an FTS5 index. All names are in lowercase. */
import { foldCase, tokensOf, unquote } from "./sql_tokens.ts";
import { keywordOf } from "./statements.ts";
import { TokenReader } from "./token_reader.ts";

/** The rows that an index's rowids refer to. */
export interface IndexedRows {
  readonly table: string;
  readonly key: string;
  /** The indexed columns, if the index reads them from the table. */
  readonly columns: readonly string[];
}

export interface FullTextIndex {
  /** Set for an external content table. */
  readonly content: IndexedRows | undefined;
  /** Whether the shadow table `_docsize` lists the indexed rows. */
  readonly hasSizes: boolean;
}

/** Returns a statement's tokens in lowercase, without their quotes. */
export function wordsOf(sql: string): string[] {
  return Array.from(tokensOf(sql), ({ text }) => foldCase(unquote(text)));
}

/** Returns undefined unless the statement creates an FTS5 table. */
export function fullTextIndexOf(sql: string): FullTextIndex | undefined {
  const reader = new TokenReader(sql);
  if (!reader.take("create virtual table")) return undefined;
  reader.take("if not exists");
  reader.takeQualifiedName();
  if (!reader.take("using") || reader.takeName() !== "fts5" || !reader.take("(")) return undefined;
  const parts: string[][] = [[]];
  for (let token = reader.next(); token !== undefined && token.depth > 0; token = reader.next()) {
    if (token.text === ",") parts.push([]);
    else parts.at(-1)!.push(foldCase(unquote(token.text)));
  }
  const option = (name: string): string | undefined =>
    parts.find(([first, second]) => first === name && second === "=")?.[2];
  const columns = parts.flatMap(([name, second]) => name === undefined || second === "=" ? [] : name);
  const table = option("content");
  return {
    content: table ? { table, key: option("content_rowid") ?? "rowid", columns } : undefined,
    hasSizes: option("columnsize") !== "0",
  };
}

/** Returns the arguments of a contentless index that has the same columns and words as the one that `sql` creates. */
export function contentlessArgumentsOf(sql: string): string {
  const parts: string[][] = [[]];
  for (const { text, depth } of tokensOf(sql)) {
    if (depth > 0 && text === ",") parts.push([]);
    else if (depth > 0) parts.at(-1)!.push(text);
  }
  const kept = parts.filter(([name = "", second]) => second !== "=" || !foldCase(name).startsWith("content"));
  return [...kept.map((words) => words.join(" ")), "content = ''"].join(", ");
}

/** Returns the column that a trigger stores as the index's rowid, as in `INSERT INTO i (rowid, a) VALUES (new.id, …)`. */
export function keyInTrigger(words: readonly string[], index: string): string | undefined {
  const start = words.findIndex((word, at) =>
    word === index && words.slice(at + 1, at + 3).join("") === "(rowid"
  );
  if (start < 0) return undefined;
  const [row, point, column] = words.slice(words.indexOf(")", start) + 2).filter((word) => word !== "(");
  return row === "new" && point === "." ? column : undefined;
}

/** Returns the table whose entries the statement discards, if it is a command such as `rebuild` or deletes all rows. */
export function clearedIndexOf(sql: string): string | undefined {
  if (!/^(?:INSERT|DELETE)$/.test(keywordOf(sql))) return undefined;
  const reader = new TokenReader(sql);
  const verb = reader.take("insert into", "insert or replace into", "insert or ignore into", "delete from");
  const name = verb && reader.takeQualifiedName()?.name;
  if (verb === "delete from") return reader.takeEnd() ? name : undefined;
  if (!reader.take("(") || reader.takeName() !== name) return undefined;
  reader.take(", rank");
  const isCommand = reader.take(") values (", ") select");
  return isCommand && /^(?:rebuild|delete-all)$/i.test(unquote(reader.next()?.text ?? "")) ? name : undefined;
}
