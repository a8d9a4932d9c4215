/**
 * Recognizes the statements in which a literal can be a parameter, and the values for which that changes nothing.
 * Each literal must be compared with, assigned to or added to a column of the statement's only table.
 */
import type { SqlValue } from "../../../../core/sql/values.ts";
import { realDateTime } from "../functions/date_times.ts";
import { isAscii, isNumeric, type MysqlType } from "../values/types.ts";
import { keyOf, plainName } from "./literals.ts";
import { settingOf } from "./setting_effects.ts";
import type { ServerFacts } from "./sql_writer.ts";
import type { Column, TableFacts } from "./table_facts.ts";

export interface LiteralUse {
  readonly role: "compared" | "assigned" | "added";
  /** The column's name as it was written, or its position in an INSERT without a column list. */
  readonly column: string | number;
}

export interface LiteralUses {
  readonly database: string | undefined;
  readonly table: string;
  /** One entry for each placeholder. */
  readonly uses: readonly LiteralUse[];
}

// The patterns below match tokens that are separated by single spaces.
const TOKEN = /(?:`\w+`)+|\w+|'-?[01]'|[<>!]=|<>|[^ \t\r\n]/g;
/** The excluded words are values, even if a column has such a name. */
const NAME = "(?:`\\w+`|(?!(?:NULL|TRUE|FALSE|CURRENT_\\w+|LOCALTIME\\w*|UTC_\\w+)\\b)[a-z_]\\w*)";
const COLUMN = `(?:${NAME} \\. ){0,2}${NAME}`;
const TABLE = `(?:(?<database>${NAME}) \\. )?(?<table>${NAME})`;
const listOf = (item: string, separator = ","): string => `${item}(?: ${separator} ${item})*`;

const OPERAND = "(?:\\?|(?:- )?[01]|'-?[01]'|TRUE|FALSE)";
const TEST = `${COLUMN} (?:(?:[<>!]?=|<>|<|>) ${OPERAND}|BETWEEN ${OPERAND} AND ${OPERAND}|` +
  `IN \\( ${listOf(OPERAND)} \\)|IS (?:NOT )?NULL)`;
const TESTS = listOf(TEST, "AND");
const WHERE = ` WHERE (?<where>${listOf(`(?:${TEST}|\\( ${TESTS} \\))`, "AND")})`;
const ORDER = `(?: ORDER BY ${listOf(`${COLUMN}(?: ASC| DESC)?`)})?(?: LIMIT \\d+(?: (?:,|OFFSET) \\d+)?)?`;
const RESULT = `(?:(?:${NAME} \\. ){0,2}\\*|` +
  `(?:1|${COLUMN}|(?:COUNT|SUM|MIN|MAX) \\( (?:\\*|${COLUMN}) \\))(?: AS ${NAME})?)`;
const VALUE = "(?:\\?|NULL|TRUE|FALSE|DEFAULT|CURRENT_TIMESTAMP|NOW \\( \\))";
const ASSIGNMENT = `${COLUMN} = (?:${VALUE}|${COLUMN} [-+] \\?)`;

const SHAPES: readonly RegExp[] = [
  `SELECT (?:DISTINCT )?${listOf(RESULT)} FROM ${TABLE}(?:(?: AS)? ${NAME})?${WHERE}${ORDER}(?: FOR UPDATE)?`,
  `UPDATE ${TABLE} SET (?<set>${listOf(ASSIGNMENT)})${WHERE}${ORDER}`,
  `DELETE FROM ${TABLE}${WHERE}${ORDER}`,
  `INSERT INTO ${TABLE}(?: \\( (?<columns>${listOf(NAME)}) \\))? ` +
  `VALUES (?<rows>${listOf(`\\( ${listOf(VALUE)} \\)`)})`,
].map((shape) => new RegExp(`^${shape}(?: ;)?$`, "i"));
const EACH_TEST = new RegExp(TEST, "gi");
const FIRST_COLUMN = new RegExp(`^(?:${NAME} \\. )*(${NAME})`, "i");

/**
 * @param template see `templateOf`
 * @returns undefined unless every token belongs to one of the supported shapes
 */
export function literalUses(template: string): LiteralUses | undefined {
  const spaced = template.match(TOKEN)!.join(" ");
  const parts = SHAPES.values().map((shape) => shape.exec(spaced)?.groups).find((groups) => groups);
  if (parts === undefined) return undefined;
  const { database, table, set, where = "", columns, rows } = parts;
  const written = rows !== undefined ? insertedUses(columns, rows) : set !== undefined ? setUses(set) : [];
  if (written === undefined) return undefined;
  const uses = [...written, ...comparedUses(where)];
  return { database: database && plainName(database), table: plainName(table!), uses };
}

function columnAtStart(text: string): string {
  return keyOf(FIRST_COLUMN.exec(text)![1]!);
}

function insertedUses(columns: string | undefined, rows: string): readonly LiteralUse[] {
  const names = columns?.split(" , ").map(keyOf);
  return rows.replaceAll("( )", "").split(" ) , ").flatMap((row) =>
    row.split(",").flatMap((value, at) =>
      value.includes("?") ? [{ role: "assigned", column: names === undefined ? at : names[at] ?? "" }] : []
    )
  );
}

/** No assignment may read or replace the value of an earlier one. */
function setUses(set: string): readonly LiteralUse[] | undefined {
  const uses: LiteralUse[] = [];
  const assigned = new Set<string>();
  for (const assignment of set.split(" , ")) {
    const [target, value] = assignment.split(" = ") as [string, string];
    const column = columnAtStart(target);
    const isSum = value.endsWith(" ?");
    if (assigned.has(column) || (isSum && columnAtStart(value) !== column)) return undefined;
    assigned.add(column);
    if (value.endsWith("?")) uses.push({ role: isSum ? "added" : "assigned", column });
  }
  return uses;
}

function comparedUses(where: string): readonly LiteralUse[] {
  const uses: LiteralUse[] = [];
  for (const test of where.match(EACH_TEST) ?? []) {
    const column = columnAtStart(test);
    for (const _ of test.matchAll(/\?/g)) uses.push({ role: "compared", column });
  }
  return uses;
}

/** Whether SQLite plans a parameter like a literal, and the table converts both to the same stored form. */
export function allowsParameters({ columns, schema }: TableFacts): boolean {
  return schema[0]?.type === "table" && columns[0]!.isMarked &&
    !schema.some(({ type, sql }) => type === "index" && /\bWHERE\b/i.test(sql));
}

/** Tests whether a parameter with this value has the same effect as the literal. */
type ValueTest = (value: SqlValue, facts: ServerFacts) => boolean;

const ANY: ValueTest = () => true;
/** Drivers that emulate prepared statements quote numbers. For 0, 1 and -1, see `FLAG` in `literal_template.ts`. */
const QUOTED_INTEGER: ValueTest = (value) => /^(?!-?1$)-?[1-9]\d{0,14}$/.test(String(value));
/** MySQL treats an invalid date differently in a parameter. */
const VALID_DATE: ValueTest = (value, facts) =>
  /^[1-9]\d{3}-\d\d-\d\d(?: \d\d:\d\d:\d\d(?:\.\d{1,6})?)?$/.test(String(value)) &&
  realDateTime(value) !== undefined && settingOf(facts, "time_zone") === undefined;
/** `character_set_connection` can make a non-ASCII literal an error. */
const ENCODABLE: ValueTest = (value, facts) =>
  isAscii(String(value)) || settingOf(facts, "character_set_connection") === undefined;
const JSON_DOCUMENT: ValueTest = (value, facts) => /^[[{]/.test(String(value)) && ENCODABLE(value, facts);

/** @returns undefined if no literal of this type can be a parameter here */
export function valueTest(
  role: LiteralUse["role"],
  { type }: Column,
  literal: MysqlType,
): ValueTest | undefined {
  if (literal.kind !== "text") {
    const isAllowed = role === "assigned"
      ? isNumeric(type) || type.kind === "text"
      : isNumeric(type) && (role === "compared" || literal.kind === "integer" || type.kind === "decimal");
    return isAllowed ? ANY : undefined;
  }
  if (role === "assigned") return type.kind === "json" ? JSON_DOCUMENT : ENCODABLE;
  if (role === "added" || literal.isAscii !== true) return undefined;
  if (isNumeric(type)) return QUOTED_INTEGER;
  if (type.kind === "date" || type.kind === "datetime") return VALID_DATE;
  return type.kind === "text" ? ANY : undefined;
}
