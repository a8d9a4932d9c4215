/**
 * Records facts that translation would lose, such as the MySQL text of a view. A note is a SQL comment in the stored
 * definition, so SQLite ignores it. It holds base64-encoded JSON.
 */
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import type { DefinitionSettings } from "./definition_settings.ts";
import { TABLE_MARKER } from "../table_facts.ts";
import { definitionTokens } from "./definition_tokens.ts";

export interface Note {
  /** The MySQL text of the expression, query or trigger body. */
  readonly source?: string | undefined;
  /**
   * The checksum of the SQL after the note. A rename makes SQLite rewrite that SQL, so a mismatch means that
   * `source` is out of date.
   */
  readonly checksum?: number;
  /** The columns of a view. */
  readonly columns?: readonly ViewColumn[];
  /** The lowercase names of the columns that a trigger sets with SET NEW. */
  readonly assigns?: readonly string[];
  /** The settings that a view or trigger was translated with, unless they were the defaults. */
  readonly settings?: DefinitionSettings | undefined;
  /** The COMMENT of a table, column or key. */
  readonly comment?: string | undefined;
  /** Set for a FULLTEXT key: the name after WITH PARSER, or an empty string. */
  readonly parser?: string | undefined;
}

export interface ViewColumn {
  readonly name: string;
  readonly declared: string;
  readonly collation?: string | undefined;
  readonly order?: string | undefined;
  /** Set if the view selects a table column unchanged. */
  readonly stored?: { readonly isMarked: boolean; readonly isIndexed: boolean } | undefined;
}

const NOTE = new RegExp(`/\\* ${TABLE_MARKER} ([\\w+/=]+) \\*/`);

export function noteText(note: Note): string {
  return `/* ${TABLE_MARKER} ${Buffer.from(JSON.stringify(note)).toString("base64")} */`;
}

/** Returns the note for a table, column or key, followed by a space, or an empty string if it has no content. */
export function optionsNote({ comment, parser }: Pick<Note, "comment" | "parser">): string {
  return comment || parser !== undefined ? `${noteText({ comment, parser })} ` : "";
}

/** Returns the note that precedes the column list of a CREATE INDEX statement. */
export function keyNoteOf(sql: string): Note | undefined {
  const tokens = definitionTokens(sql);
  const list = tokens.findIndex(({ inner }) => inner !== undefined);
  return list < 1 ? undefined : noteOf(sql.slice(tokens[list - 1]!.end, tokens[list]!.start));
}

/** @param sql a binary string */
export function checksumOf(sql: string): number {
  return crc32(Buffer.from(sql.trim(), "latin1"));
}

/** Returns the first note in a definition. A malformed note counts as an ordinary comment. */
export function noteOf(sql: string): Note | undefined {
  const { note, isCurrent } = readNote(sql) ?? {};
  return note === undefined || isCurrent ? note : { ...note, source: undefined };
}

/** Returns the MySQL text as the client wrote it, even if a rename has since changed the definition. */
export function writtenSourceOf(sql: string): string | undefined {
  return readNote(sql)?.note.source;
}

function readNote(sql: string): { readonly note: Note; readonly isCurrent: boolean } | undefined {
  const found = NOTE.exec(sql);
  if (found === null) return undefined;
  try {
    const note: Note = JSON.parse(Buffer.from(found[1]!, "base64").toString());
    const strings = [
      note.source ?? "",
      note.comment ?? "",
      note.parser ?? "",
      ...note.assigns?.map((name) => name) ?? [],
      ...note.columns?.flatMap(({ name, declared }) => [name, declared]) ?? [],
    ];
    if (strings.some((each) => typeof each !== "string")) return undefined;
    const rest = Buffer.from(sql.slice(found.index + found[0].length).trim());
    return { note, isCurrent: note.checksum === undefined || note.checksum === crc32(rest) };
  } catch {
    return undefined;
  }
}

/** Returns the SQL that follows the first top-level occurrence of a keyword, without any note. */
export function textAfter(sql: string, keyword: string): string {
  const tokens = definitionTokens(sql);
  return sql.slice(tokens[tokens.findIndex(({ word }) => word === keyword) + 1]?.start);
}
