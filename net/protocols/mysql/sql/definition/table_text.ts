/** Parses a table definition stored by SQLite into its parts, and reassembles it. */
import { unquote } from "../../../../../core/sql_text/sql_tokens.ts";
import { quoteName } from "../../../../../core/sql_text/quote_name.ts";
import { type DefinitionToken, definitionTokens, partsOf, textOf } from "./definition_tokens.ts";
import { formerNamesAt, formerNamesText } from "./former_names.ts";
import { noteOf, optionsNote } from "./notes.ts";

type PartKind =
  | "PRIMARY"
  | "NOT"
  | "NULL"
  | "UNIQUE"
  | "CHECK"
  | "DEFAULT"
  | "COLLATE"
  | "REFERENCES"
  | "GENERATED"
  | "FOREIGN";

/** A column constraint or table constraint. */
export interface Part {
  /** The constraint's first keyword. `AS` is reported as GENERATED. */
  readonly kind: PartKind;
  /** The name given with CONSTRAINT. */
  readonly name: string | undefined;
  readonly text: string;
  /** The names that it had before its table was renamed, oldest first. */
  readonly formerNames?: readonly string[];
  /** The offset after the constraint in the SQL that was parsed. */
  readonly end?: number;
}

export interface ColumnText {
  readonly name: string;
  readonly type: string;
  readonly parts: readonly Part[];
  /** The COMMENT, which is stored in a note after the name. */
  readonly comment?: string | undefined;
}

/** A table constraint with its key columns. A CHECK has no columns. */
export interface ConstraintText extends Part {
  readonly columns: readonly string[];
}

export interface TableText {
  readonly columns: readonly ColumnText[];
  readonly constraints: readonly ConstraintText[];
  /** Table options such as `STRICT` and `WITHOUT ROWID`. */
  readonly options: string;
  /** The COMMENT, which is stored in a note before the first column. */
  readonly comment?: string | undefined;
}

type Tokens = readonly DefinitionToken[];

const STARTS: ReadonlySet<string> = new Set(
  "CONSTRAINT PRIMARY NOT NULL UNIQUE CHECK DEFAULT COLLATE REFERENCES GENERATED AS".split(" "),
);
const CONSTRAINTS = /^(?:CONSTRAINT|PRIMARY|UNIQUE|CHECK|FOREIGN)$/;

/** @param sql a CREATE TABLE statement */
export function tableText(sql: string): TableText {
  const tokens = definitionTokens(sql);
  const at = tokens.findIndex(({ inner }) => inner !== undefined);
  const columns: ColumnText[] = [];
  const constraints: ConstraintText[] = [];
  for (const part of partsOf(tokens[at]?.inner ?? [])) {
    if (CONSTRAINTS.test(part[0]!.word)) constraints.push(constraintOf(sql, part));
    else columns.push(columnOf(sql, part));
  }
  const comment = noteOf(sql.slice(tokens[at]?.start, tokens[at]?.inner?.[0]?.start))?.comment;
  return { columns, constraints, options: textOf(sql, tokens.slice(at + 1)), comment };
}

/** @param text a column definition as written in CREATE TABLE */
export function columnText(text: string): ColumnText {
  return columnOf(text, definitionTokens(text));
}

/** @param text a table constraint as written in CREATE TABLE */
export function constraintText(text: string): ConstraintText {
  return constraintOf(text, definitionTokens(text));
}

function columnOf(text: string, tokens: Tokens): ColumnText {
  const starts = tokens.flatMap((_, at) => at > 0 && beginsPart(tokens, at) ? [at] : []);
  const parts: Part[] = [];
  let name: string | undefined;
  for (const [index, start] of starts.entries()) {
    const part = tokens.slice(start, starts[index + 1]);
    const { word } = part[0]!;
    if (word === "CONSTRAINT") name = unquote(part[1]?.text ?? "");
    else {
      const kind = word === "AS" ? "GENERATED" : word as PartKind;
      parts.push({ kind, name, ...contentOf(text, part) });
      name = undefined;
    }
  }
  const comment = noteOf(text.slice(tokens[0]!.end, tokens[1]?.start ?? 0))?.comment;
  return { name: unquote(tokens[0]!.text), type: textOf(text, tokens.slice(1, starts[0])), parts, comment };
}

/**
 * Whether a constraint starts at `at`. Some keywords that can start a constraint also occur in the middle of
 * one, as in `SET NULL`, `SET DEFAULT`, `NOT DEFERRABLE` and `ALWAYS AS`.
 */
function beginsPart(tokens: Tokens, at: number): boolean {
  const { word } = tokens[at]!;
  const before = at === 1 ? "" : tokens[at - 1]!.word;
  if (!STARTS.has(word) || before === "CONSTRAINT") return false;
  if (word === "NOT") return tokens[at + 1]?.word === "NULL";
  if (word === "NULL") return !/^(?:NOT|SET|DEFAULT)$/.test(before);
  return before !== "SET" && before !== "ALWAYS";
}

function constraintOf(text: string, tokens: Tokens): ConstraintText {
  const isNamed = tokens[0]!.word === "CONSTRAINT";
  const own = isNamed ? tokens.slice(2) : tokens;
  const kind = own[0]!.word as PartKind;
  const list = kind === "CHECK" ? undefined : own.find(({ inner }) => inner !== undefined)?.inner;
  return {
    kind,
    name: isNamed ? unquote(tokens[1]!.text) : undefined,
    ...contentOf(text, own),
    columns: partsOf(list ?? []).map(([column]) => unquote(column!.text)),
  };
}

function contentOf(text: string, tokens: Tokens): Omit<Part, "kind" | "name"> {
  const { end } = tokens.at(-1)!;
  return { text: textOf(text, tokens), formerNames: formerNamesAt(text, end), end };
}

/** Returns the column constraints and the table constraints, in their written order. */
export function allParts(
  { columns, constraints }: Pick<TableText, "columns" | "constraints">,
): readonly Part[] {
  return [...columns.flatMap(({ parts }) => parts), ...constraints];
}

/** Returns the part of CREATE TABLE that follows the table name. */
export function definitionOf({ columns, constraints, options, comment }: TableText): string {
  const own = columns.map(({ name, type, parts, comment }) =>
    [quoteName(name), optionsNote({ comment }) + type, ...parts.map(partText)].filter((text) => text !== "")
      .join(" ")
  );
  const list = [...own, ...constraints.map(partText)].join(",\n");
  return `(${optionsNote({ comment })}${list})${options === "" ? "" : ` ${options}`}`;
}

export function partText({ name, text, formerNames }: Part): string {
  return (name === undefined ? text : `CONSTRAINT ${quoteName(name)} ${text}`) +
    formerNamesText(formerNames);
}
