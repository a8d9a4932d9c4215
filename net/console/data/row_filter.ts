import type { SqlParameter } from "../../client/mod.ts";
import { caselessGlob } from "./caseless_glob.ts";
import { type Affinity, affinityOf, type Table } from "./table_schema.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { FILE_NAME_COLUMNS } from "../grid/cell.ts";

/** Maps each operator's name in the URL to its label. */
export const FILTER_OPERATORS = {
  equals: "=",
  not: "≠",
  contains: "contains",
  begins: "starts with",
  greater: ">",
  least: "≥",
  less: "<",
  most: "≤",
  null: "is NULL",
  value: "is not NULL",
} as const;

export type FilterOperator = keyof typeof FILTER_OPERATORS;

export interface RowFilter {
  readonly column: string;
  readonly operator: FilterOperator;
  /** The operand as typed. The `null` and `value` operators ignore it. */
  readonly text: string;
}

export interface Condition {
  readonly sql: string;
  readonly params: readonly SqlParameter[];
}

const COMPARISONS: Readonly<Partial<Record<FilterOperator, string>>> = {
  greater: ">",
  least: ">=",
  less: "<",
  most: "<=",
};

export function takesText(operator: FilterOperator): boolean {
  return operator !== "null" && operator !== "value";
}

/** Converts filters to WHERE conditions, skipping columns that no longer exist. */
export function filterConditions(table: Table, filters: readonly RowFilter[]): Condition[] {
  return filters.flatMap((filter) => {
    const column = table.columns.find(({ name }) => name === filter.column);
    if (column === undefined) return [];
    const name = quoteName(column.name);
    // A mount's file names are shown as text, so they are compared as text.
    const isFileName = table.name === "files" && column.type === "BLOB" &&
      FILE_NAME_COLUMNS.includes(column.name) &&
      !/^x'/i.test(filter.text);
    if (isFileName) return [toCondition(`CAST(${name} AS TEXT)`, filter, "text")];
    return [toCondition(name, filter, affinityOf(column.type, table.isStrict))];
  });
}

/** @param name the SQL for the column's value */
function toCondition(name: string, { operator, text }: RowFilter, affinity: Affinity): Condition {
  const values = toOperands(text, affinity);
  const marks = values.map(() => "?").join(", ");
  switch (operator) {
    case "null":
      return { sql: `${name} IS NULL`, params: [] };
    case "value":
      return { sql: `${name} IS NOT NULL`, params: [] };
    case "equals":
      return { sql: `${name} IN (${marks})`, params: values };
    case "not":
      return { sql: `(${name} IS NULL OR ${name} NOT IN (${marks}))`, params: values };
    case "contains":
      return { sql: `${name} GLOB ?`, params: [`*${caselessGlob(text)}*`] };
    case "begins":
      return { sql: `${name} GLOB ?`, params: [`${caselessGlob(text)}*`] };
    default:
      return { sql: `${name} ${COMPARISONS[operator]} ?`, params: values.slice(-1) };
  }
}

/**
 * Returns the values that the input could stand for, starting with the text itself. SQLite normally converts
 * text to the column's type. A column without affinity does no conversion, so it may hold `5` as either text
 * or a number.
 */
function toOperands(text: string, affinity: Affinity): SqlParameter[] {
  const hex = /^x'((?:[0-9a-f]{2})*)'$/i.exec(text)?.[1];
  if (hex !== undefined) return [text, Uint8Array.fromHex(hex)];
  const number = affinity === "none" ? parseNumber(text) : undefined;
  return number === undefined ? [text] : [text, number];
}

/** Parses a SQL INTEGER or REAL literal. Returns undefined for anything else. */
export function parseNumber(text: string): SqlParameter | undefined {
  const trimmed = text.trim();
  if (/^[+-]?\d+$/.test(trimmed)) {
    const integer = BigInt(trimmed.replace(/^\+/, ""));
    return BigInt.asIntN(64, integer) === integer ? integer : { real: Number(trimmed) };
  }
  return /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(trimmed) ? { real: Number(trimmed) } : undefined;
}
