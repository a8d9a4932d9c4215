/** Translates the column definitions of CREATE TABLE and ALTER TABLE to SQLite syntax. */
import { syntaxFailure } from "../../failure.ts";
import type { ColumnDefinition, ColumnPart, ColumnType } from "../grammar/column_definition.ts";
import type { Token } from "../grammar/statement.ts";
import { tableNameAt } from "../grammar/tables.ts";
import { asName, inBackticks, plainName } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { rawText } from "./query.ts";

export interface SqliteColumn {
  /** The unquoted name. */
  readonly name: string;
  readonly text: string;
  /** Whether the column is AUTO_INCREMENT. */
  readonly counts: boolean;
  /** Whether the column has ON UPDATE CURRENT_TIMESTAMP. */
  readonly updatesTimestamp: boolean;
  /** Whether the column is UNIQUE. Such a column gets a separate index, which clients can drop by name. */
  readonly isUnique: boolean;
}

const IS_TEXT = /CHAR|TEXT$|^(?:ENUM|SET)$/;
const IS_INTEGER = /^(?:\w*INT\w*|SERIAL)\b/;

/**
 * @param key the lowercase column names of a table-level PRIMARY KEY
 * @param collation the table's collation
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
  const updatesTimestamp = has("ON UPDATE");
  // UNIQUE stays inline if a SQLite-only clause such as ON CONFLICT follows it.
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
    // SQLite generates ids only for an INTEGER PRIMARY KEY, and it may reuse ids unless the key has
    // AUTOINCREMENT.
    const others = rest.filter((chunk) => chunk !== "PRIMARY KEY");
    return {
      name,
      text: [quoted, `INTEGER${nameOfType(writer, column.type!)} PRIMARY KEY AUTOINCREMENT`, ...others].join(
        " ",
      ),
      counts: true,
      updatesTimestamp,
      isUnique: false,
    };
  }
  // SQLite allows NULL in a primary key, so add NOT NULL. An INTEGER key does not need NOT NULL, because
  // SQLite replaces a NULL with a generated id.
  const isRowid = column.type?.tokens.length === 1 && column.type.name === "INTEGER" && key.length < 2;
  const isKey = has("PRIMARY KEY") || key.includes(name.toLowerCase());
  if (isKey && !has("NOT NULL") && !isRowid) rest.push("NOT NULL");
  const type = column.type === undefined ? [] : typeText(writer, quoted, column.type);
  if (!has("COLLATE") && ignoresCase(column, collation)) rest.push("COLLATE NOCASE");
  return { name, text: [quoted, ...type, ...rest].join(" "), counts: false, updatesTimestamp, isUnique };
}

/**
 * If a column needs a different type in SQLite, records the original MySQL type in a constraint name. Without
 * this record, a client that reads the schema would see the wrong type and recreate the column, losing its
 * values.
 */
function nameOfType(writer: SqlWriter, { name, size, further }: ColumnType): string {
  const type = name === "SERIAL" ? "bigint" : name === "INTEGER" ? "int" : name.toLowerCase();
  const isUnsigned = name === "SERIAL" || further.includes("UNSIGNED");
  const own = IS_INTEGER.test(name)
    ? `${type}${isUnsigned ? " unsigned" : ""}`
    : type + (size === undefined ? "" : writer.verbatim([size]).trim().replaceAll(", ", ","));
  return own === "int" ? "" : ` CONSTRAINT ${inBackticks(own)}`;
}

/** Text columns are case-insensitive unless the column or the table specifies otherwise. */
function ignoresCase({ type, parts }: ColumnDefinition, collation: string): boolean {
  if (!IS_TEXT.test(type?.name ?? "") || type!.further.includes("BINARY")) return false;
  const charset = parts.find(({ kind }) => kind === "CHARSET")?.value[0]?.text;
  return !isExact(charset ?? collation);
}

/** Whether the collation is case-sensitive, such as `utf8mb4_bin`, `utf8mb4_0900_as_cs` or `binary`. */
export function isExact(collation: string): boolean {
  return /(?:^binary|_bin|_cs)$/i.test(collation);
}

/** Translates a column attribute. Returns an empty list for attributes that SQLite does not need. */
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
      return [rawText(tokens).trim()];
    case "DEFAULT":
      return [defaultText(writer, value)];
    case "CHECK":
    case "GENERATED":
      return [`${rawText(tokens.slice(0, -1)).trim()} (${writer.value(value).sql})`];
  }
  return [writer.verbatim(tokens).trim()];
}

/** Translates the value after DEFAULT. SQLite needs parentheses around anything but a literal or the current time. */
export function defaultText(writer: SqlWriter, tokens: readonly Token[]): string {
  const { sql, constant } = writer.value(tokens);
  const isBare = tokens[0]!.kind !== "group" &&
    (tokens.length === 1 || constant !== undefined || sql.startsWith("CURRENT_"));
  return isBare && !sql.endsWith(")") ? `DEFAULT ${sql}` : `DEFAULT (${sql})`;
}

/**
 * Translates a clause such as `REFERENCES t (a) ON DELETE CASCADE`.
 * @param tokens the tokens after REFERENCES
 */
export function referencesText(writer: SqlWriter, tokens: readonly Token[]): string {
  const { database, table, end } = tableNameAt(tokens, 0);
  // A foreign key can reference only a table in the same database.
  if (database !== undefined) writer.table(database, table);
  const rest = tokens.slice(end).map(({ kind, gap, text, inner }) =>
    kind === "group" ? `${gap}(${rawText(inner)})` : gap + text
  );
  return `REFERENCES ${asName(table.text)}${rest.join("")}`;
}

/** Returns the SQLite type, plus any constraints needed to preserve the MySQL type's meaning. */
function typeText(writer: SqlWriter, column: string, type: ColumnType): readonly string[] {
  const { name, size, further, tokens } = type;
  switch (name) {
    case "ENUM":
      return ["text", `CHECK (${column} IN ${size === undefined ? "()" : writer.verbatim([size]).trim()})`];
    case "SET":
      return [`text${nameOfType(writer, type)} NULL`];
    // Declare these types as `blob`. If a column were declared BINARY or VARBINARY, SQLite would convert
    // strings of digits to numbers.
    case "BINARY":
    case "VARBINARY":
      return [`blob${nameOfType(writer, type)} NULL`];
  }
  const own = tokens[0]!.word === "NATIONAL" ? tokens.slice(1) : tokens;
  const words = own.map((token) => token.kind === "group" ? writer.verbatim([token]).trim() : token.text);
  if (size === undefined || further.length === 0) return [words.join(" ").replaceAll(" (", "(")];
  // SQLite allows no modifiers, such as UNSIGNED, after the size.
  const named = words.slice(0, own.indexOf(size)).join(" ");
  const signs = words.slice(own.indexOf(size) + 1).filter((word) => !/^ZEROFILL$/i.test(word));
  return [/INT$/.test(name) ? [named, ...signs].join(" ") : named + writer.verbatim([size]).trim()];
}
