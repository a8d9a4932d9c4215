/** Parses the statements that define, fill and repair an FTS5 index. All names are in lowercase. */
import { foldCase, tokensOf, unquote } from "./sql_tokens.ts";
import { keywordOf } from "./statements.ts";
import { TokenReader } from "./token_reader.ts";
import { argumentsOf, virtualTableOf } from "./virtual_table.ts";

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
  const { module, options } = virtualTableOf(sql) ?? {};
  if (module !== "fts5" || options === undefined) return undefined;
  const columns = argumentsOf(sql, module).filter(({ option }) => option === undefined)
    .map(({ tokens }) => foldCase(unquote(tokens[0]!.text)));
  const table = foldCase(options.get("content") ?? "");
  const key = foldCase(options.get("content_rowid") ?? "rowid");
  return {
    content: table === "" ? undefined : { table, key, columns },
    hasSizes: options.get("columnsize") !== "0",
  };
}

/** Returns the arguments of a contentless index that has the same columns and words as the one that `sql` creates. */
export function contentlessArgumentsOf(sql: string): string {
  const kept = argumentsOf(sql, "fts5").filter(({ option }) => !option?.startsWith("content"));
  return [...kept.map(({ tokens }) => tokens.map(({ text }) => text).join(" ")), "content = ''"].join(", ");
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
