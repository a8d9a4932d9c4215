/** Internal functions that implement conversions and operators. They have no MySQL names. */
import { isUtf8 } from "node:buffer";
import { RecentMap } from "../../../../core/base/collections/recent_map.ts";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure, nullRejected, otherSpelling, unsupported } from "../failure.ts";
import { type Assign, assignerOf, type Destination, validPrefix } from "../values/assignment.ts";
import { convertValue, unsignedValue } from "../values/convert.ts";
import {
  type Decimal,
  decimalOf,
  digitsOf,
  isInt64,
  NUMERIC_PREFIX,
  unpaddedResult,
} from "../values/decimals.ts";
import { isTemporal, type MysqlType, typeOfDeclared } from "../values/types.ts";
import {
  bitsOf,
  bytesOf,
  flag,
  type Functions,
  type Given,
  lenient,
  numberOf,
  strict,
  textOf,
  wholeOf,
} from "./arguments.ts";
import {
  beforeLetter,
  misplacedCode,
  misplacedGeneralCode,
  nextSpellings,
  rangeStart,
} from "../values/collation.ts";
import { misplacedRanges } from "../values/misplaced_ranges.ts";

const TYPES_MAX = 200;
/** Caches parsed type arguments, because a statement passes the same types for every row. */
const types = new RecentMap<string, MysqlType>(TYPES_MAX);

/** Parses a type argument that `typeArgument` in `sql/expressions/conversions.ts` wrote. */
function typeOfArgument(argument: SqlValue | undefined): MysqlType {
  const text = textOf(argument);
  let type = types.get(text);
  if (type === undefined) {
    const [kind, scale, ...flags] = text.split(" ");
    type = {
      kind,
      scale: scaleArgument(scale),
      ...Object.fromEntries(flags.map((name) => [name, true])),
    } as MysqlType;
    types.set(text, type);
  }
  return type;
}

/** Bounds a scale, because any client can call these functions with arguments of its own. */
function scaleArgument(scale: SqlValue | undefined): number {
  return Math.max(0, Math.min(wholeOf(scale), 81));
}

/** Defines an exact operator. Its third argument is the scale of the result. */
function exact(operate: (a: Decimal, b: Decimal) => Decimal): Functions[string] {
  return strict(
    3,
    "inline",
    ([a, b, scale]) => digitsOf(operate(decimalOf(a!), decimalOf(b!)), scaleArgument(scale)),
  );
}

/**
 * Defines an exact operator that returns NULL for a zero divisor, and truncates its result. Its cost grows with the
 * difference between the exponents, even if the operands are short.
 */
function dividing(operate: (a: Decimal, b: Decimal) => Decimal): Functions[string] {
  return strict(3, "executor", ([a, b, scale]) => {
    const divisor = decimalOf(b!);
    return divisor.isZero() ? null : digitsOf(operate(decimalOf(a!), divisor), scaleArgument(scale), true);
  });
}

function shifted(value: Given, count: Given, shift: (bits: bigint, count: bigint) => bigint): SqlValue {
  return bitsOf(count) >= 64n ? 0 : BigInt.asIntN(64, shift(bitsOf(value), bitsOf(count)));
}

/** Rejects the result of integer arithmetic if it is out of range. SQLite signals an overflow by returning a double. */
function checkedInteger(value: Given, isUnsigned: boolean): SqlValue {
  const isNegative = typeof value === "string" ? value.startsWith("-") : (value as number) < 0;
  const hasOverflowed = typeof value === "string"
    ? !isInt64(BigInt(value))
    : typeof value === "number" && Math.abs(value) >= 2 ** 63;
  if (!hasOverflowed && !(isUnsigned && isNegative)) return typeof value === "string" ? BigInt(value) : value;
  if (isUnsigned && !isNegative && Number(value) <= 2 ** 64) {
    throw new MysqlFailure(
      1235,
      "42000",
      "Unsigned arithmetic beyond 63 bits is not supported; cast to DECIMAL",
    );
  }
  throw new MysqlFailure(
    1690,
    "22003",
    `BIGINT${isUnsigned ? " UNSIGNED" : ""} value is out of range: ${value}`,
  );
}

interface Assigner {
  readonly assign: Assign | undefined;
  /** Whether it converts values from a time zone other than UTC. */
  readonly usesZone: boolean;
}

/**
 * Caches each column's conversion function. The cache is cleared when the total length of its keys exceeds
 * the limit.
 */
const assigners = new Map<string, Assigner>();
const DESTINATIONS_LENGTH_MAX = 1024 * 1024;
let destinationsLength = 0;

/** @param text a `Destination` as JSON */
function assignerFor(text: string): Assigner {
  if (!assigners.has(text)) {
    if ((destinationsLength += text.length) > DESTINATIONS_LENGTH_MAX) {
      assigners.clear();
      destinationsLength = text.length;
    }
    const to = JSON.parse(text) as Destination;
    const usesZone = to.zone !== undefined && isTemporal(typeOfDeclared(to.declared, "sensitive"));
    assigners.set(text, { assign: assignerOf(to), usesZone });
  }
  return assigners.get(text)!;
}

export const VALUE_FUNCTIONS: Functions = {
  /** Converts a value for a column. The last argument is the number of the first row, for error messages. */
  assign: {
    ...lenient(5, "inline", ([rowsBefore, destination, value = null, from, firstRow]) => {
      const row = Number(firstRow) + Number(rowsBefore);
      return assignerFor(textOf(destination)).assign?.(value, typeOfArgument(from), row) ?? value;
    }),
    countsRows: true,
    // Loading a time zone is slow, and a time that becomes a datetime gets the current date.
    needsExecutor: ([, destination, , from]) =>
      assignerFor(textOf(destination)).usesZone || typeOfArgument(from).kind === "time",
  },
  /** With `check` 1, a string must be a number. With 2, it must start with one. */
  convert: lenient(
    [3, 4],
    "inline",
    ([value = null, from, to, check]) =>
      convertValue(
        value,
        typeOfArgument(from),
        typeOfArgument(to),
        check === 1 || (check === 2 && !NUMERIC_PREFIX.test(textOf(value))),
      ),
  ),
  decimal_add: exact((a, b) => a.plus(b)),
  decimal_subtract: exact((a, b) => a.minus(b)),
  decimal_multiply: exact((a, b) => a.times(b)),
  decimal_divide: dividing((a, b) => a.dividedBy(b)),
  decimal_remainder: dividing((a, b) => a.modulo(b)),
  decimal_compare: strict(2, "inline", ([a, b]) => decimalOf(a!).comparedTo(decimalOf(b!))),
  decimal_unpadded: strict(
    4,
    "executor",
    ([a, sign, b, increment]) => unpaddedResult(textOf(a), textOf(sign), textOf(b), scaleArgument(increment)),
  ),
  decimal_negate: strict(
    1,
    "inline",
    ([value]) => numberOf(value) > 0 ? `-${value}` : textOf(value).replace("-", ""),
  ),
  /** Returns the largest number as it is written, or the smallest if the first argument is -1. */
  decimal_extreme: strict(
    [2, Infinity],
    "executor",
    ([sign, ...values]) =>
      values.reduce((a, b) => decimalOf(b).lessThan(decimalOf(a)) === (sign === -1) ? b : a),
  ),
  /** Adds up a comma-separated list of numbers. */
  decimal_sum: strict(2, "executor", ([list, scale]) => {
    const sum = textOf(list).split(",").reduce((total, each) => total.plus(decimalOf(each)), decimalOf(0));
    return digitsOf(sum, scaleArgument(scale));
  }),
  /** For invalid UTF-8, returns null in strict mode, and otherwise the valid prefix. */
  valid_text: strict(2, "inline", ([value, isStrict]) => {
    if (!(value instanceof Uint8Array) || isUtf8(value)) return textOf(value);
    return isStrict === 1 ? null : validPrefix(value);
  }),
  /** Returns the divisor. Dividing NULL by zero is not an error. */
  divisor: strict(2, "inline", ([, divisor]) => {
    if (numberOf(divisor) === 0) throw new MysqlFailure(1365, "22012", "Division by 0");
    return divisor!;
  }),
  /** Applies `group_concat_max_len`. The last argument makes a longer result an error. */
  group_prefix: strict(3, "executor", ([value, length, isStrict]) => {
    const bytes = bytesOf(value!);
    if (bytes.length <= wholeOf(length)) return value!;
    if (isStrict === 1) {
      throw new MysqlFailure(1260, "HY000", "A row was cut by GROUP_CONCAT(); raise group_concat_max_len");
    }
    const prefix = bytes.slice(0, wholeOf(length));
    // A streaming decoder omits an incomplete last character.
    return value instanceof Uint8Array ? prefix : new TextDecoder().decode(prefix, { stream: true });
  }),
  reject_duplicate: strict(3, "inline", ([value, key, isError]) => {
    throw otherSpelling(textOf(value).slice(0, 64), textOf(key), isError === 1);
  }),
  next_spellings: strict(
    2,
    "executor",
    ([text, done]) => JSON.stringify(nextSpellings(textOf(text), wholeOf(done))),
  ),
  range_start: strict(2, "executor", ([low, high]) => rangeStart(textOf(low), textOf(high))),
  misplaced_code: strict(
    3,
    "executor",
    ([low, high, at]) => misplacedCode(textOf(low), textOf(high), wholeOf(at)),
  ),
  before_letter: strict(
    3,
    "executor",
    ([low, high, count]) => beforeLetter(textOf(low), textOf(high), wholeOf(count)),
  ),
  misplaced_general_code: strict(
    3,
    "executor",
    ([low, high, at]) => misplacedGeneralCode(textOf(low), textOf(high), wholeOf(at)),
  ),
  misplaced_ranges: lenient(
    4,
    "executor",
    ([order, above, next, below]) =>
      misplacedRanges(order === "unicode" ? order : "general", above, next, below),
  ),
  reject_null: strict(1, "inline", ([column]) => {
    throw nullRejected(textOf(column));
  }),
  reject_orphan: strict(2, "inline", ([parent]) => {
    throw new MysqlFailure(
      1452,
      "23000",
      `Cannot add or update a child row: a foreign key constraint fails (no such row in table ${
        textOf(parent)
      })`,
    );
  }),
  reject_cascade: strict(2, "inline", ([table]) => {
    throw unsupported(
      `ON DELETE CASCADE within ${
        textOf(table)
      }, which has a delete trigger (delete the referencing rows first),`,
    );
  }),
  reject_key_change: strict(2, "inline", ([table]) => {
    throw new MysqlFailure(
      1451,
      "23000",
      "Cannot delete or update a parent row: a foreign key constraint fails " +
        `(ON UPDATE cannot cascade within table ${textOf(table)}; clear the references to the row first)`,
    );
  }),
  reject_parent: strict(2, "inline", ([child]) => {
    throw new MysqlFailure(
      1451,
      "23000",
      "Cannot delete or update a parent row: a foreign key constraint fails " +
        `(table ${textOf(child)} references the replaced row; use ON DUPLICATE KEY UPDATE)`,
    );
  }),
  /** Fails like a foreign key's RESTRICT action. See `isRestricted`. */
  restrict: strict(2, "inline", () => {
    throw new Error("FOREIGN KEY constraint failed");
  }),
  too_many_rows: strict(1, "inline", () => {
    throw new MysqlFailure(1242, "21000", "Subquery returns more than 1 row");
  }),
  integer: strict(2, "inline", ([value, isUnsigned]) => checkedInteger(value!, isUnsigned === flag(true))),
  unsigned: strict(1, "inline", ([value]) => unsignedValue(bitsOf(value!))),
  signed: strict(1, "inline", ([value]) => BigInt.asIntN(64, bitsOf(value!))),
  bits_xor: strict(2, "inline", ([a, b]) => BigInt.asIntN(64, bitsOf(a!) ^ bitsOf(b!))),
  shift_left: strict(2, "inline", ([value, count]) => shifted(value!, count!, (bits, by) => bits << by)),
  shift_right: strict(2, "inline", ([value, count]) => shifted(value!, count!, (bits, by) => bits >> by)),
};
