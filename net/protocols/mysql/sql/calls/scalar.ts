/** Builds the translation of a string or number function from a description. */
import type { SqlValue } from "../../../../../core/sql/values.ts";
import { MYSQL_FUNCTIONS, PREFIX } from "../../functions/mysql_functions.ts";
import { BIGINT, BINARY, DOUBLE, type MysqlType, TEXT } from "../../values/types.ts";
import { inOwnBytes } from "../expressions/character_sets.ts";
import { asString, cast, convert, textTypeOf } from "../expressions/conversions.ts";
import {
  added,
  type Context,
  isGiven,
  operand,
  precomputed,
  unrounded,
  type Value,
} from "../expressions/value.ts";
import { type CallForm, form, typesOf } from "./call_form.ts";

interface Implementation {
  /** The name of the walraft function. If it is omitted, `sql` must give MySQL's result for all arguments. */
  readonly own?: string;
  /** Built-in SQL, in which `$1` is the first argument. It stands in for `own` wherever SQL must be portable. */
  readonly sql?: string | ((values: readonly Value[]) => string);
  /** Whether `sql` gives MySQL's result when the first argument is ASCII. Built-in SQL is faster than `own`. */
  readonly isExactForAscii?: boolean;
  /** Whether `own` takes linear time, so that it may run during translation. */
  readonly isLinear?: boolean;
}

/**
 * Defines a function.
 * @param signature one letter per argument: `s` for a string that is binary only if the first argument is
 *   binary, `a` for any string, `b` for the bytes of any string, `i` for an integer and `d` for a double. The arguments after `?` are
 *   optional, and `*` repeats the last argument.
 * @param result the result's type, or `first` for a string with the collation of the first argument
 */
export function scalar(signature: string, result: MysqlType | "first", how: Implementation): CallForm {
  const letters = signature.replace(/[?*]/g, "");
  const least = signature.replace(/\?.*|\*/, "").length;
  return form([least, signature.endsWith("*") ? Infinity : letters.length], (context, given) => {
    const values = converted(context, letters, given);
    return implemented(context, result === "first" ? likeFirst(values) : result, how, values);
  });
}

/** Converts arguments according to the letters of a signature. See `scalar`. */
export function converted(context: Context, letters: string, given: readonly Value[]): readonly Value[] {
  const first = letters[0] === "s" ? stringArgument(context, given[0]!) : undefined;
  return given.map((value, at) => {
    const letter = letters[at] ?? letters.at(-1);
    if (letter === "a") return stringArgument(context, value);
    if (letter === "b") return inOwnBytes(context, stringArgument(context, value));
    if (letter === "s") return at === 0 ? first! : inKindOf(context, first!.type, value);
    return value.type.kind === "unknown" || (letter === "d" && value.type.kind === "integer")
      ? value
      : convert(context, unrounded(value), letter === "i" ? BIGINT : DOUBLE);
  });
}

/** Converts a value to a string. SQLite holds a binary string as a blob, and any other string as text. */
export function stringArgument(context: Context, given: Value): Value {
  if (given.isBinary === true) return convert(context, given, BINARY);
  const value = asString(context, given);
  // A binary column of an unmarked table may hold strings.
  const isUncertain = value.type.kind === "binary" && !isGiven(value) && value.column?.isMarked !== true;
  return isUncertain ? cast(value, "BLOB", BINARY) : value;
}

/** Converts a value to a binary string if `model` is binary, and to text otherwise. */
export function inKindOf(context: Context, model: MysqlType, given: Value): Value {
  const value = stringArgument(context, given);
  if (model.kind === "binary") return convert(context, value, BINARY);
  return value.type.kind === "binary" ? convert(context, value, TEXT) : value;
}

/** Returns the type of a string built from the values. The first value determines the collation. */
export function likeFirst(values: readonly Value[]): MysqlType {
  const { type } = values[0]!;
  if (type.kind === "binary") return type;
  return { ...textTypeOf([type]), isAscii: textTypeOf(typesOf(values)).isAscii === true };
}

export function implemented(
  context: Context,
  type: MysqlType,
  { own, sql, isExactForAscii, isLinear }: Implementation,
  values: readonly Value[],
): Value {
  const known = isLinear === true ? computed(context, type, own!, values) : undefined;
  if (known !== undefined) return known;
  if (sql === undefined) return added(type, own!, ...values);
  const plain = (): Value => filled(type, typeof sql === "string" ? sql : sql(values), values);
  if (own === undefined) return plain();
  if (context.isPortable) return type.kind === "binary" ? cast(plain(), "BLOB", type) : plain();
  const exact = added(type, own, ...values);
  // SQLite receives a whole JavaScript number as an integer.
  if (type.kind === "double") return cast(exact, "REAL", type);
  const isRepeatable = values.every((value) => value.column !== undefined || isGiven(value));
  if (isExactForAscii !== true || !isRepeatable || values[0]!.type.kind !== "text") return exact;
  // Equal lengths mean that the string is ASCII and has no NUL, which SQLite's functions would treat as the
  // end.
  return filled(type, "iif(length($1) = octet_length($1), $2, $3)", [values[0]!, plain(), exact]);
}

/**
 * Substitutes values for `$1`, `$2` and so on. The template must be a function call or be enclosed in
 * parentheses.
 */
export function filled(type: MysqlType, template: string, values: readonly Value[]): Value {
  const sql = template.replace(/(?<=\(|, )\$(\d)(?=[,)])|\$(\d)/g, (_, alone?: string, other?: string) => {
    const value = values[Number(alone ?? other) - 1]!;
    return alone === undefined ? operand(value) : value.sql;
  });
  return { sql, type };
}

/** Returns the SQL template of a built-in function that takes the arguments as they are. */
export function passed(name: string): (values: readonly Value[]) => string {
  return (values) => `${name}(${values.map((_, at) => `$${at + 1}`).join(", ")})`;
}

/** These limits bound the work on the main thread, where statements are translated and parameters are bound. */
const COMPUTED_LENGTH_MAX = 1_024;
const COMPUTED_DEPTH_MAX = 3;
/** The number of functions that a parameter has passed through. */
const depths = new WeakMap<object, number>();

/**
 * Evaluates a walraft function during translation. If one argument is a parameter, evaluation happens when
 * that parameter is bound. SQLite then sees a plain value, so it can use an index for
 * `name LIKE CONCAT(?, '%')`.
 * @returns undefined if the function must run in SQLite
 */
export function computed(
  context: Context,
  type: MysqlType,
  name: string,
  values: readonly Value[],
): Value | undefined {
  const [open = values[0]!, second] = values.filter(({ constant }) => constant === undefined);
  const length = values.reduce((sum, { constant }) => sum + ((constant as string | null)?.length ?? 1), 0);
  const depth = (open.parameter && depths.get(open.parameter)) ?? 0;
  const isCheap = length <= COMPUTED_LENGTH_MAX && depth < COMPUTED_DEPTH_MAX;
  const target = MYSQL_FUNCTIONS.get(PREFIX + name)!;
  if (context.isDefinition || second !== undefined || !isCheap || !("run" in target)) return undefined;
  const compute = (given: SqlValue): SqlValue =>
    target.run(values.map((value) => value === open ? given : value.constant!), () => false);
  const result = precomputed(context, open, type, compute);
  if (result?.parameter !== undefined) depths.set(result.parameter, depth + 1);
  return result;
}
