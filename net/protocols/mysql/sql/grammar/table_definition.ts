/** Parses CREATE TABLE. */
import { syntaxFailure } from "../../failure.ts";
import { definitionsOf, isNext, NO_TOKENS } from "./clauses.ts";
import { type ColumnDefinition, columnOf } from "./column_definition.ts";
import { type KeyDefinition, keyOf } from "./key_definition.ts";
import type { Token } from "./statement.ts";
import { type TableName, tableNameAt } from "./tables.ts";

type Tokens = readonly Token[];

export interface TableOption {
  /** The uppercase option name, such as `ENGINE`, `CHARSET` or `AUTO_INCREMENT`. */
  readonly name: string;
  readonly value: Token;
}

export interface TableDefinition {
  readonly isTemporary: boolean;
  /** Whether the statement has IF NOT EXISTS. */
  readonly isConditional: boolean;
  readonly name: TableName;
  readonly columns: readonly ColumnDefinition[];
  readonly keys: readonly KeyDefinition[];
  readonly options: readonly TableOption[];
  /** SQLite table options, such as `STRICT, WITHOUT ROWID`. */
  readonly ownOptions: Tokens;
  /** The query of CREATE TABLE … SELECT. */
  readonly query: Tokens;
  /** The source table of CREATE TABLE … LIKE. */
  readonly like: TableName | undefined;
}

const OPTIONS: ReadonlySet<string> = new Set(
  ("AUTOEXTEND_SIZE AUTO_INCREMENT AVG_ROW_LENGTH CHARSET CHECKSUM COLLATE COMMENT COMPRESSION CONNECTION DELAY_KEY_WRITE ENCRYPTED " +
    "ENCRYPTION ENGINE INSERT_METHOD KEY_BLOCK_SIZE MAX_ROWS MIN_ROWS PACK_KEYS PAGE_CHECKSUM PASSWORD ROW_FORMAT STATS_AUTO_RECALC " +
    "STATS_PERSISTENT STATS_SAMPLE_PAGES TABLESPACE TRANSACTIONAL TYPE UNION").split(" "),
);

/** @param start the position after CREATE [TEMPORARY] TABLE */
export function tableOf(tokens: Tokens, start: number, isTemporary: boolean): TableDefinition {
  const isConditional = isNext(tokens, start, "IF", "NOT", "EXISTS");
  const name = tableNameAt(tokens, isConditional ? start + 3 : start);
  let at = name.end;
  const [group] = tokens.slice(at, at + 1);
  const inner = group?.kind === "group" ? group.inner : NO_TOKENS;
  const likes = inner[0]?.word === "LIKE"
    ? inner
    : tokens[at]?.word === "LIKE"
    ? tokens.slice(at)
    : undefined;
  const like = likes === undefined ? undefined : tableNameAt(likes, 1);
  const extra = like && (likes![like.end] ?? (likes === inner ? tokens[at + 1] : undefined));
  if (extra !== undefined) throw syntaxFailure(`Unexpected ${extra.text} after CREATE TABLE … LIKE`);
  const isQuery = inner[0]?.word === "SELECT" || inner[0]?.word === "WITH";
  const columns: ColumnDefinition[] = [];
  const keys: KeyDefinition[] = [];
  if (group?.kind === "group" && like === undefined && !isQuery) {
    at += 1;
    for (const part of definitionsOf(inner)) {
      const key = keyOf(part);
      if (key === undefined) columns.push(columnOf(part));
      else keys.push(key);
    }
  }
  const query = tokens.findIndex((token, place) =>
    place >= at && (/^(?:AS|SELECT|WITH|IGNORE|REPLACE)$/.test(token.word) || (isQuery && place === at)) &&
    token.word !== "WITHOUT"
  );
  const end = like !== undefined ? at : query < 0 ? tokens.length : query;
  return {
    isTemporary,
    isConditional,
    name,
    columns,
    keys,
    ...tableOptionsOf(tokens.slice(at, end)),
    query: query < 0 || like !== undefined ? NO_TOKENS : withoutAs(tokens.slice(query)),
    like,
  };
}

function withoutAs(tokens: Tokens): Tokens {
  const start = tokens.findIndex(({ word }) => !/^(?:AS|IGNORE|REPLACE)$/.test(word));
  const own = tokens.slice(start);
  return own.length === 1 && own[0]!.kind === "group" ? own[0]!.inner : own;
}

/** Parses table options in any order. Commas and `=` are optional. */
export function tableOptionsOf(tokens: Tokens): Pick<TableDefinition, "options" | "ownOptions"> {
  const options: TableOption[] = [];
  const ownOptions: Token[] = [];
  for (let at = 0; at < tokens.length;) {
    const token = tokens[at]!;
    if (token.word === ",") {
      at += 1;
      continue;
    }
    if (token.word === "STRICT" || isNext(tokens, at, "WITHOUT", "ROWID")) {
      const end = at + (token.word === "STRICT" ? 1 : 2);
      if (ownOptions.length > 0) ownOptions.push(tokens[at - 1]!);
      for (const token of tokens.slice(at, end)) ownOptions.push(token);
      at = end;
      continue;
    }
    // Partitioning is ignored because it affects only where rows are stored.
    if (isNext(tokens, at, "PARTITION", "BY")) break;
    if (token.word === "DEFAULT") at += 1;
    const isSet = isNext(tokens, at, "CHARACTER", "SET");
    const isDirectory = /^(?:DATA|INDEX)$/.test(tokens[at]?.word ?? "") &&
      tokens[at + 1]?.word === "DIRECTORY";
    const name = isSet ? "CHARSET" : isDirectory ? "DIRECTORY" : tokens[at]?.word ?? "";
    if (!isDirectory && !OPTIONS.has(name)) {
      throw syntaxFailure(`Unknown table option ${tokens[at]?.text ?? "after DEFAULT"}`);
    }
    at += isSet || isDirectory ? 2 : 1;
    if (tokens[at]?.word === "=") at += 1;
    const value = tokens[at++];
    if (value === undefined) throw syntaxFailure(`The table option ${name} needs a value`);
    options.push({ name, value });
  }
  return { options, ownOptions };
}
