/** Parses a column definition in CREATE TABLE or ALTER TABLE. */
import { syntaxFailure } from "../../failure.ts";
import { isNext } from "./clauses.ts";
import { operandEnd } from "./operators.ts";
import type { Token } from "./statement.ts";
import { nameToken } from "./tables.ts";

type Tokens = readonly Token[];

export interface ColumnType {
  /** The uppercase type name, such as `VARCHAR` or `DOUBLE PRECISION`. */
  readonly name: string;
  /** The size, such as `(10, 2)`, or the values of an ENUM. */
  readonly size: Token | undefined;
  /** The uppercase modifiers after the size, such as `UNSIGNED`. */
  readonly further: readonly string[];
  /** The type as the client wrote it. */
  readonly tokens: Tokens;
}

/**
 * `DEFAULT`, `ON UPDATE`, `COMMENT`, `COLLATE`, `CHARSET`, `GENERATED`, `CHECK`, `REFERENCES` and `AFTER`
 * have a value. `CONSTRAINT` names the next part. `OTHER` is SQLite syntax or an unrecognized word.
 */
type ColumnPartKind =
  | "NOT NULL"
  | "NULL"
  | "DEFAULT"
  | "ON UPDATE"
  | "AUTO_INCREMENT"
  | "PRIMARY KEY"
  | "UNIQUE"
  | "COMMENT"
  | "COLLATE"
  | "CHARSET"
  | "GENERATED"
  | "CHECK"
  | "REFERENCES"
  | "CONSTRAINT"
  | "FIRST"
  | "AFTER"
  | "NEEDLESS"
  | "OTHER";

export interface ColumnPart {
  readonly kind: ColumnPartKind;
  /** All tokens of the part, including its keywords. */
  readonly tokens: Tokens;
  readonly value: Tokens;
}

export interface ColumnDefinition {
  readonly name: Token;
  /** Undefined for an untyped column, which SQLite allows. */
  readonly type: ColumnType | undefined;
  /** The column's attributes in source order. */
  readonly parts: readonly ColumnPart[];
}

const words = (text: string): ReadonlySet<string> => new Set(text.split(" "));

/** Words that can continue a type. */
const TYPE_WORDS = words(
  "ASCII BIG BINARY BYTE CHAR CHARACTER DOUBLE INT INTEGER LARGE NATIVE OBJECT PRECISION SIGNED UNICODE UNSIGNED VARCHAR VARYING ZEROFILL",
);
/** Words that are part of a type name rather than modifiers. */
const NAME_WORDS = words("BIG CHAR CHARACTER INT INTEGER LARGE OBJECT PRECISION VARCHAR VARYING");
/** Words that can follow a type. */
const AFTER_TYPE = words(
  "AFTER AS AUTOINCREMENT AUTO_INCREMENT CHARSET CHECK COLLATE COLUMN_FORMAT COMMENT CONSTRAINT DEFAULT DEFERRABLE FIRST GENERATED " +
    "INVISIBLE KEY NOT NULL ON PRIMARY REFERENCES SRID STORAGE UNIQUE VISIBLE",
);

/**
 * The leading keywords of each kind of part, and a function that finds the end of its value. Longer matches
 * come first.
 */
const PARTS: readonly (readonly [
  words: readonly string[],
  ColumnPartKind,
  valueEnd?: (tokens: Tokens, at: number) => number,
])[] = [
  [["NOT", "NULL"], "NOT NULL"],
  [["NULL"], "NULL"],
  [["DEFAULT"], "DEFAULT", operandEnd],
  [["ON", "UPDATE"], "ON UPDATE", operandEnd],
  [["AUTO_INCREMENT"], "AUTO_INCREMENT"],
  [["AUTOINCREMENT"], "OTHER"],
  [["PRIMARY", "KEY"], "PRIMARY KEY"],
  [["KEY"], "PRIMARY KEY"],
  [["UNIQUE", "KEY"], "UNIQUE"],
  [["UNIQUE"], "UNIQUE"],
  [["COMMENT"], "COMMENT", one],
  [["COLLATE"], "COLLATE", one],
  [["CHARSET"], "CHARSET", one],
  [["CHARACTER", "SET"], "CHARSET", one],
  [["GENERATED", "ALWAYS", "AS"], "GENERATED", one],
  [["AS"], "GENERATED", one],
  [["CHECK"], "CHECK", one],
  [["REFERENCES"], "REFERENCES", referencesEnd],
  [["CONSTRAINT"], "CONSTRAINT", one],
  [["FIRST"], "FIRST"],
  [["AFTER"], "AFTER", one],
  [["VISIBLE"], "NEEDLESS"],
  [["INVISIBLE"], "NEEDLESS"],
  [["ENFORCED"], "NEEDLESS"],
  [["COLUMN_FORMAT"], "NEEDLESS", one],
  [["STORAGE"], "NEEDLESS", one],
  [["SRID"], "NEEDLESS", one],
];

function one(_tokens: Tokens, at: number): number {
  return at + 1;
}

/**
 * Returns the end of a clause such as `REFERENCES t (a) MATCH FULL ON DELETE SET NULL ON UPDATE CASCADE`.
 * `start` is at the table name.
 */
function referencesEnd(tokens: Tokens, start: number): number {
  let at = start + 1;
  if (tokens[at]?.word === ".") at += 2;
  if (tokens[at]?.kind === "group") at += 1;
  for (;;) {
    if (tokens[at]?.word === "MATCH") at += 2;
    else if (isNext(tokens, at, "ON", "DELETE") || isNext(tokens, at, "ON", "UPDATE")) {
      const isLong = /^(?:SET|NO)$/.test(tokens[at + 2]?.word ?? "");
      at += isLong ? 4 : 3;
    } else return at;
  }
}

/** @throws MysqlFailure if the type contains an unknown word */
export function columnOf(tokens: Tokens): ColumnDefinition {
  const [name] = tokens;
  if (name === undefined || !/^(?:name|word|string)$/.test(name.kind)) {
    throw syntaxFailure(`A column needs a name: found ${name?.text ?? "nothing"}`);
  }
  const typeEnd = endOfType(tokens, name);
  const parts: ColumnPart[] = [];
  for (let at = typeEnd; at < tokens.length;) {
    const [heads, kind, valueEnd] = PARTS.find(([heads]) => isNext(tokens, at, ...heads)) ??
      [["?"], "OTHER"] as const;
    const valueStart = at + heads.length;
    const end = Math.min(valueEnd?.(tokens, valueStart) ?? valueStart, tokens.length);
    parts.push({ kind, tokens: tokens.slice(at, end), value: tokens.slice(valueStart, end) });
    at = end;
  }
  return { name: nameToken(name), type: typeOf(tokens.slice(1, typeEnd)), parts };
}

/**
 * Returns the end of the column type. Unknown words are rejected, because SQLite would accept any word as
 * part of the type. If that word contained INT, SQLite would treat the column as an integer.
 */
function endOfType(tokens: Tokens, name: Token): number {
  for (let at = 1;; at += 1) {
    const token = tokens[at];
    const isEnd = token === undefined || AFTER_TYPE.has(token.word) ||
      (token.word === "CHARACTER" && tokens[at + 1]?.word === "SET" && at > 1);
    if (isEnd) return at;
    if (at > 1 && token.kind !== "group" && !TYPE_WORDS.has(token.word)) {
      throw syntaxFailure(
        `Unexpected ${token.text} in the type of column ${name.text}`,
      );
    }
  }
}

function typeOf(tokens: Tokens): ColumnType | undefined {
  if (tokens.length === 0) return undefined;
  const own = tokens[0]!.word === "NATIONAL" || tokens[0]!.word === "NATIVE" ? tokens.slice(1) : tokens;
  let end = 1;
  while (NAME_WORDS.has(own[end]?.word ?? "")) end += 1;
  const name = own.slice(0, end).map(({ text }) => text.toUpperCase()).join(" ");
  const size = own[end]?.kind === "group" ? own[end] : undefined;
  const further = own.slice(size === undefined ? end : end + 1).map(({ text }) => text.toUpperCase());
  return { name, size, further, tokens };
}

/** Returns the first part of the given kind. */
export function partOf({ parts }: ColumnDefinition, kind: ColumnPartKind): ColumnPart | undefined {
  return parts.find((part) => part.kind === kind);
}
