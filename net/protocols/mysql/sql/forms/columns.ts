/** Columns of CREATE TABLE and ALTER TABLE as SQLite declares them. */
import { syntaxFailure } from "../../failure.ts";
import type { ColumnDefinition, ColumnPart, ColumnType } from "../grammar/column_definition.ts";
import type { Token } from "../grammar/statement.ts";
import { tableNameAt } from "../grammar/tables.ts";
import { asName, inBackticks, plainName } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { wordsOf } from "./query.ts";

export interface SqliteColumn {
  /** Without quotes. */
  readonly name: string;
  readonly text: string;
  /** It gives out its own numbers. */
  readonly counts: boolean;
  /** It keeps the time of the row's last change. */
  readonly keepsTime: boolean;
  /** It is a key, too: an index of its own, which clients can drop by its name. */
  readonly isUnique: boolean;
}

const IS_TEXT = /CHAR|TEXT$|^(?:ENUM|SET)$/;
const IS_INTEGER = /^(?:\w*INT\w*|SERIAL)\b/;

/**
 * @param key the columns of the primary key, in small letters, where it is a part of its own
 * @param collation that of the table
 */
export function columnText(
  writer: SqlWriter,
  column: ColumnDefinition,
  key: readonly string[] = [],
  collation = "",
): SqliteColumn {
  const quoted = column.name.kind === "string" ? `'${column.name.text}'` : asName(column.name.text);
  const name = plainName(column.name.text);
  const has = (kind: ColumnPart["kind"]): boolean => column.parts.some((part) => part.kind === kind);
  const keepsTime = has("ON UPDATE");
  // What SQLite has more than MySQL follows it: ON CONFLICT.
  const isUnique = column.parts.some(({ kind }, at) =>
    kind === "UNIQUE" && column.parts[at + 1]?.kind !== "OTHER"
  );
  const rest = column.parts.flatMap((part) =>
    part.kind === "UNIQUE" && isUnique ? [] : partText(writer, part)
  );
  if (has("AUTO_INCREMENT") || column.type?.name === "SERIAL") {
    if (!IS_INTEGER.test(column.type?.name ?? "")) {
      throw syntaxFailure(`AUTO_INCREMENT needs an integer: ${name} ${column.type?.name ?? ""}`);
    }
    // Only a key of this very type counts by itself, and only with the last word it gives no number twice.
    const others = rest.filter((chunk) => chunk !== "PRIMARY KEY");
    return {
      name,
      text: [quoted, `INTEGER${nameOfType(writer, column.type!)} PRIMARY KEY AUTOINCREMENT`, ...others].join(
        " ",
      ),
      counts: true,
      keepsTime,
      isUnique: false,
    };
  }
  // SQLite gives values to a key of this type, and lets all others be NULL.
  const isRowid = column.type?.tokens.length === 1 && column.type.name === "INTEGER" && key.length < 2;
  const isKey = has("PRIMARY KEY") || key.includes(name.toLowerCase());
  if (isKey && !has("NOT NULL") && !isRowid) rest.push("NOT NULL");
  const type = column.type === undefined ? [] : typeText(writer, quoted, column.type);
  if (!has("COLLATE") && ignoresCase(column, collation)) rest.push("COLLATE NOCASE");
  return { name, text: [quoted, ...type, ...rest].join(" "), counts: false, keepsTime, isUnique };
}

/**
 * A client that finds another type than it has written makes the column anew, and its values are lost. Where SQLite needs another
 * one, the client's is the name of a constraint.
 */
function nameOfType(writer: SqlWriter, { name, size, further }: ColumnType): string {
  const type = name === "SERIAL" ? "bigint" : name === "INTEGER" ? "int" : name.toLowerCase();
  const isUnsigned = name === "SERIAL" || further.includes("UNSIGNED");
  const own = IS_INTEGER.test(name)
    ? `${type}${isUnsigned ? " unsigned" : ""}`
    : type + (size === undefined ? "" : writer.group(size).replaceAll(", ", ","));
  return own === "int" ? "" : ` CONSTRAINT ${inBackticks(own)}`;
}

/** Texts do, unless the column or its table say otherwise. */
function ignoresCase({ type, parts }: ColumnDefinition, collation: string): boolean {
  if (!IS_TEXT.test(type?.name ?? "") || type!.further.includes("BINARY")) return false;
  const charset = parts.find(({ kind }) => kind === "CHARSET")?.value[0]?.text;
  return !isExact(charset ?? collation);
}

/** `utf8mb4_bin`, `utf8mb4_0900_as_cs`, `binary` */
export function isExact(collation: string): boolean {
  return /(?:^binary|_bin|_cs)$/i.test(collation);
}

/** As SQLite says it; nothing for what it has no word for, and needs none. */
function partText(writer: SqlWriter, { kind, tokens, value }: ColumnPart): readonly string[] {
  switch (kind) {
    case "AUTO_INCREMENT":
    case "ON UPDATE":
    case "COMMENT":
    case "CHARSET":
    case "FIRST":
    case "AFTER":
    case "NEEDLESS":
      return [];
    case "PRIMARY KEY":
      return ["PRIMARY KEY"];
    case "UNIQUE":
      return ["UNIQUE"];
    case "REFERENCES":
      return [referencesText(writer, value)];
    case "COLLATE": {
      const name = value[0]?.text ?? "";
      if (/^(?:NOCASE|RTRIM)$/i.test(name)) return [`COLLATE ${name}`];
      return [`COLLATE ${isExact(name) ? "BINARY" : "NOCASE"}`];
    }
    case "CONSTRAINT":
      return [wordsOf(tokens).trim()];
  }
  return [writer.expression(tokens).trim()];
}

/** `REFERENCES t (a) ON DELETE CASCADE`. @param tokens behind the first word */
export function referencesText(writer: SqlWriter, tokens: readonly Token[]): string {
  const { database, table, end } = tableNameAt(tokens, 0);
  // A table refers to others of its database only.
  if (database !== undefined) writer.table(database, table);
  const rest = tokens.slice(end).map(({ kind, gap, text, inner }) =>
    kind === "group" ? `${gap}(${wordsOf(inner)})` : gap + text
  );
  return `REFERENCES ${asName(table.text)}${rest.join("")}`;
}

/** The type, and what makes up for what it does not say. */
function typeText(writer: SqlWriter, column: string, type: ColumnType): readonly string[] {
  const { name, size, further, tokens } = type;
  switch (name) {
    case "ENUM":
      return ["text", `CHECK (${column} IN ${size === undefined ? "()" : writer.group(size)})`];
    case "SET":
      return [`text${nameOfType(writer, type)} NULL`];
    // SQLite would take a text of digits for a number.
    case "BINARY":
    case "VARBINARY":
      return [`blob${nameOfType(writer, type)} NULL`];
  }
  const own = tokens[0]!.word === "NATIONAL" ? tokens.slice(1) : tokens;
  const words = own.map((token) => token.kind === "group" ? writer.group(token) : token.text);
  if (size === undefined || further.length === 0) return [words.join(" ").replaceAll(" (", "(")];
  // Nothing can follow the size.
  const named = words.slice(0, own.indexOf(size)).join(" ");
  const signs = words.slice(own.indexOf(size) + 1).filter((word) => !/^ZEROFILL$/i.test(word));
  return [/INT$/.test(name) ? [named, ...signs].join(" ") : named + writer.group(size)];
}
