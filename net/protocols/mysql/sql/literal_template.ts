/** Replaces a statement's literals with placeholders. `literal_uses.ts` decides whether the result may be used. */
import type { SqlValue } from "../../../../core/sql/values.ts";
import { numberOfDigits } from "../values/decimals.ts";
import { type MysqlType, typeOfValue } from "../values/types.ts";
import { toText } from "./literals.ts";
import { MysqlTokens } from "./mysql_tokens.ts";

export interface Template {
  /** The statement with `?` for each value. */
  readonly text: string;
  readonly values: readonly SqlValue[];
  /** The MySQL types of the literals. Equal types are the same object. */
  readonly types: readonly MysqlType[];
}

/** Longer statements are mostly bulk inserts, whose number of rows varies. */
export const TEMPLATE_LENGTH_MAX = 4_096;
const COMMAND = /^\s*(?:SELECT|INSERT|UPDATE|DELETE)\b/i;

/** Quoted names, the result of an existence test and the LIMIT clause stay as they are. */
const SKIPPED = /`[^`]*`|^\s*SELECT 1 |\bLIMIT\b[^]*/;
const STRING = /'(?:[^'\\]|\\[^]|'')*('?)/;
const NUMBER = /(?<![\w.])(?:(?<=[=<>(,] ?)-)?\d+(?:\.\d+)?(?![\w.])/;
const PARTS = new RegExp(`${SKIPPED.source}|(\\bWHERE\\b)|(${STRING.source})|(${NUMBER.source})`, "gi");

/** SQLite's planner assumes that more rows equal these literals than any other value, including a parameter. */
const FLAG = /^'?(?:0|-?1)'?$/;
const INTEGER = /^(?:0|-?[1-9]\d{0,17})$/;
/** A double holds a decimal of this length exactly enough to print it again. */
const DECIMAL_LENGTH_MAX = 15;

/** Adding a number of up to 18 digits needs a range check for the same columns, whatever its size. */
const NEGATIVE: MysqlType = { kind: "integer", bits: 60, isUnsigned: false };
const NATURAL: MysqlType = { ...NEGATIVE, isNatural: true };
const DECIMALS = Array.from(
  { length: DECIMAL_LENGTH_MAX },
  (_, scale): MysqlType => ({ kind: "decimal", scale }),
);

type Literal = readonly [value: SqlValue, type: MysqlType];

/**
 * This scan does not know comments, double quotes or string prefixes. They remain in the template, where
 * `literalUses` rejects them.
 * @param sql a binary string
 * @returns undefined if a parameter cannot stand for one of the literals
 */
export function templateOf(sql: string): Template | undefined {
  if (sql.length > TEMPLATE_LENGTH_MAX || !COMMAND.test(sql)) return undefined;
  const values: SqlValue[] = [];
  const types: MysqlType[] = [];
  let text = "";
  let end = 0;
  let isFilter = false;
  PARTS.lastIndex = 0;
  for (let match = PARTS.exec(sql); match !== null; match = PARTS.exec(sql)) {
    const [part, where, string, closingQuote, number] = match;
    isFilter ||= where !== undefined;
    if (closingQuote === "") return undefined;
    if ((string ?? number) === undefined || (isFilter && FLAG.test(part))) continue;
    const literal = string === undefined ? numberOf(part) : stringOf(part);
    if (literal === undefined) return undefined;
    values.push(literal[0]);
    types.push(literal[1]);
    text += `${sql.slice(end, match.index)}?`;
    end = PARTS.lastIndex;
  }
  return { text: text + sql.slice(end), values, types };
}

function numberOf(digits: string): Literal | undefined {
  if (INTEGER.test(digits)) return [numberOfDigits(digits), digits.startsWith("-") ? NEGATIVE : NATURAL];
  const point = digits.indexOf(".");
  if (point < 0 || digits.length > DECIMAL_LENGTH_MAX) return undefined;
  return [Number(digits), DECIMALS[digits.length - point - 1]!];
}

function stringOf(quoted: string): Literal | undefined {
  const inner = quoted.slice(1, -1);
  const value = toText(/['\\]/.test(inner) ? new MysqlTokens(quoted).next()!.text : inner);
  return value === undefined || value.includes("\0") ? undefined : [value, typeOfValue(value)];
}
