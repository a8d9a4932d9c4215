/** Translates string and pattern functions. */
import { isUtf8 } from "node:buffer";
import {
  ASCII_TEXT,
  BIGINT,
  BINARY,
  Coercibility,
  INT,
  isNumeric,
  type MysqlType,
  TEXT,
  UNKNOWN,
  UNSIGNED,
} from "../../values/types.ts";
import { concatenate } from "../expressions/compiler.ts";
import { cast, convert, JSON_TEXT, stringTypeOf, textTypeOf } from "../expressions/conversions.ts";
import { matchesCase } from "../expressions/patterns.ts";
import { added, builtIn, constant, type Context, unrounded, type Value } from "../expressions/value.ts";
import { type CallForm, type CallForms, form, typesOf } from "./call_form.ts";
import {
  computed,
  converted,
  filled,
  implemented,
  inKindOf,
  likeFirst,
  passed,
  scalar,
  stringArgument,
} from "./scalar.ts";
import { withAsciiCase } from "../expressions/portable_text.ts";

/**
 * Generates a version 4 UUID. A subquery cannot be used, because SQLite would evaluate it only once for all
 * rows.
 */
const UUID =
  "lower(hex(randomblob(4)) || '-' || hex(randomblob(2)) || '-4' || substr(hex(randomblob(2)), 2) || " +
  "'-a' || substr(hex(randomblob(2)), 2) || '-' || hex(randomblob(6)))";

function isPositive(value: Value | undefined): boolean {
  return typeof value?.constant === "number" && value.constant > 0;
}

/** SQLite reads a negative length as a count of preceding characters. */
function lengthSql(values: readonly Value[], at: number): string {
  return isPositive(values[at - 1]) ? `$${at}` : `max($${at}, 0)`;
}

function slice(own: string, signature: string, sql: (values: readonly Value[]) => string): CallForm {
  return scalar(signature, "first", { own, sql, isExactForAscii: true, isLinear: true });
}

/** MySQL returns an empty string if the start position is 0 or lies before the beginning of the string. */
const SUBSTRING = slice("substring", "si?i", (values) => {
  const length = values.length > 2 ? `, ${lengthSql(values, 3)}` : "";
  return isPositive(values[1])
    ? `substr($1, $2${length})`
    : `substr($1, iif($2 = 0 OR $2 < -length($1), length($1) + 1, $2)${length})`;
});

function caseChange(name: "lower" | "upper"): CallForm {
  return form(1, (context, given) => {
    const values = converted(context, "s", given);
    const type = likeFirst(values);
    const how = { own: name, sql: type.kind === "binary" ? "($1)" : `${name}($1)` };
    const result = implemented(context, type, { ...how, isExactForAscii: true, isLinear: true }, values);
    return withAsciiCase(context, result, values, name);
  });
}

/** A call with two arguments refers to SQLite's function, which trims any of the given characters. */
function trimming(name: "trim" | "ltrim" | "rtrim"): CallForm {
  return form([1, 2], (context, given) => {
    const values = converted(context, "s", given);
    const type = likeFirst(values);
    const side = constant(context, name.toUpperCase(), ASCII_TEXT);
    const known = given.length === 1 && computed(context, type, "trim", [side, space(context), values[0]!]);
    const plain = builtIn(type, name, ...values);
    return known || (type.kind === "binary" ? cast(plain, "BLOB", type) : plain);
  });
}

function space(context: Context): Value {
  return constant(context, " ", ASCII_TEXT);
}

/**
 * Converts arguments to strings. Next to a text column, a hexadecimal literal is text too. Next to a COLLATE clause, any
 * binary string is.
 */
function joinable(context: Context, given: readonly Value[]): readonly Value[] {
  const has = (coercibility: number): boolean =>
    (!context.isDefinition || context.guards !== undefined) &&
    given.some(({ type }) => type.kind === "text" && type.coercibility === coercibility);
  const [hasColumn, hasCollate] = [has(Coercibility.column), has(Coercibility.explicit)];
  return given.map((value) =>
    (hasCollate && value.type.kind === "binary") ||
      (hasColumn && isHexText(value))
      ? convert(context, value, TEXT)
      : stringArgument(context, value)
  );
}

function isHexText({ isHex, constant, joinsHex }: Value): boolean {
  return joinsHex === true || (isHex === true && isUtf8(constant as Uint8Array));
}

/**
 * Converts the arguments to strings and returns them with the result type, which is binary if any argument is
 * binary.
 */
function together(context: Context, given: readonly Value[]): readonly [MysqlType, readonly Value[]] {
  const values = joinable(context, given);
  const type = stringTypeOf(typesOf(values));
  return [type, values.map((value) => type.kind === "binary" ? convert(context, value, type) : value)];
}

/** Defines a function whose first argument, an integer, selects among the strings that follow. */
function selecting(own: string, count: CallForm["count"], stringsEnd = Infinity): CallForm {
  return form(count, (context, given) => {
    const [type, texts] = together(context, given.slice(1, stringsEnd));
    const [first, ...last] = converted(context, "i", [given[0]!, ...given.slice(stringsEnd)]);
    return added(type, own, first!, ...texts, ...last);
  });
}

/** The collation of `text` alone decides whether case matters. */
function locate(context: Context, given: readonly Value[]): Value {
  const values = converted(context, "ssi", given);
  const [text, part, start] = values;
  const isExact = matchesCase([text!]);
  if (start === undefined && (isExact || context.isPortable)) {
    if (isExact) return filled(INT, "instr($1, $2)", values);
    return withAsciiCase(context, filled(INT, "instr(lower($1), lower($2))", values), [text!, part!], "both");
  }
  return added(INT, "locate", part!, text!, start ?? 1, ...isExact && !context.isPortable ? [1] : []);
}

/**
 * Defines a function that takes a string, a pattern, further arguments, and finally the match type.
 * @param defaults the values of the optional integers that precede the match type
 */
function matching(
  own: string,
  result: MysqlType | "first",
  strings: number,
  defaults: readonly number[],
): CallForm {
  return form([strings, strings + defaults.length + 1], (context, given) => {
    const values = converted(context, `${"a".repeat(strings)}${"i".repeat(defaults.length)}a`, given);
    const [subject, matchType] = [values.slice(0, 2), values[strings + defaults.length]];
    const mode = matchesCase(subject) ? "'c'" : "'i'";
    return added(
      result === "first" ? textTypeOf(typesOf(values)) : result,
      own,
      ...values.slice(0, strings),
      ...defaults.map((fallback, at) => values[strings + at] ?? fallback),
      matchType === undefined ? mode : filled(TEXT, `(${mode} || $1)`, [matchType]),
    );
  });
}

function hex(context: Context, [given]: readonly Value[]): Value {
  const { type } = given!;
  const number = isNumeric(type) ? convert(context, unrounded(given!), UNSIGNED) : undefined;
  if (number !== undefined && !context.isPortable) return added(ASCII_TEXT, "conv", number, 10, 16);
  const value = number ?? converted(context, "b", [given!])[0]!;
  // SQLite's function returns an empty string for NULL.
  if (number === undefined && type.kind !== "unknown") {
    return filled(ASCII_TEXT, "iif($1 IS NULL, NULL, hex($1))", [value]);
  }
  const digits = "format('%X', CAST(round($1) AS INTEGER))";
  const sql = `CASE WHEN typeof($1) IN ('integer', 'real') THEN ${digits} WHEN $1 NOT NULL THEN hex($1) END`;
  return filled(ASCII_TEXT, sql, [value]);
}

/** Defines a function that describes the type of its argument. */
function describing(
  type: MysqlType,
  ofUnknown: string,
  describe: (type: MysqlType) => string | number,
): CallForm {
  return form(1, (context, [value]) => {
    const own = value!.isBinary === true ? BINARY : value!.type;
    if (own.kind === "unknown") return filled(type, ofUnknown, [value!]);
    return constant(context, describe(own.kind === "json" ? JSON_TEXT : own), type);
  });
}

/** Defines a function that counts bytes. In `latin1`, each character is one byte, so a schema needs no guard. */
function byteCount(sql: string): CallForm {
  return form(1, (context, given) => {
    const values = converted(context, context.isPortable ? "a" : "b", given);
    const { type } = values[0]!;
    const isLatin1 = context.isPortable && !context.isKey && type.kind === "text" && type.order === "latin1";
    return filled(INT, isLatin1 ? sql.replace("octet_", "") : sql, values);
  });
}

const CHAR_LENGTH = scalar("a", INT, { own: "char_length", sql: "length($1)", isExactForAscii: true });
const LENGTH = byteCount("octet_length($1)");
const SHA1 = scalar("b", ASCII_TEXT, { own: "sha1" });

export const TEXT_CALLS: CallForms = {
  ASCII: scalar("b", INT, { own: "ascii" }),
  BIN_TO_UUID: scalar("a?i", ASCII_TEXT, { own: "bin_to_uuid" }),
  BIT_LENGTH: byteCount("(octet_length($1) * 8)"),
  CHAR: form([1, Infinity], (context, given) => {
    const values = converted(context, "i", given);
    return context.isPortable ? builtIn(TEXT, "char", ...values) : added(BINARY, "char_bytes", ...values);
  }),
  CHAR_LENGTH,
  CHAR_OF_BYTES: form([1, Infinity], (context, given) => {
    const values = converted(context, "i", given);
    return context.isPortable ? added(TEXT, "char", ...values) : added(BINARY, "char_bytes", ...values);
  }),
  CHAR_OF_CODE: scalar("i", TEXT, { sql: "iif($1 IS NULL, '', char($1))" }),
  CHARACTER_LENGTH: CHAR_LENGTH,
  CHARSET: describing(
    ASCII_TEXT,
    "iif(typeof($1) = 'text', 'utf8mb4', 'binary')",
    ({ kind }) => kind === "text" ? "utf8mb4" : "binary",
  ),
  COERCIBILITY: describing(INT, "iif($1 IS NULL, 6, 4)", (type) => {
    if (type.kind === "text") return type.coercibility;
    return type.kind === "null" ? 6 : type.kind === "binary" ? Coercibility.literal : 5;
  }),
  COLLATION: describing(
    ASCII_TEXT,
    "iif(typeof($1) = 'text', 'utf8mb4_general_ci', 'binary')",
    (type) =>
      type.kind !== "text" ? "binary" : type.collation === "sensitive" ? "utf8mb4_bin" : "utf8mb4_general_ci",
  ),
  CONCAT: form([1, Infinity], (context, given) => {
    const values = joinable(context, given);
    const type = stringTypeOf(typesOf(values));
    const result = computed(context, type, "concat", values) ?? concatenate(context, values);
    const joinsHex = type.kind === "binary" &&
      values.every((value, at) => value.type.kind !== "binary" || isHexText(given[at]!));
    return joinsHex ? { ...result, joinsHex } : result;
  }),
  CONCAT_WS: form([2, Infinity], (context, given) => {
    const [type, values] = together(context, given);
    // Some versions of SQLite's function omit empty strings.
    return context.isPortable
      ? convert(context, builtIn(TEXT, "concat_ws", ...values), type)
      : added(type, "concat_ws", ...values);
  }),
  CRC32: scalar("b", { ...UNSIGNED, bits: 32 }, { own: "crc32" }),
  ELT: selecting("elt", [2, Infinity]),
  EXPORT_SET: selecting("export_set", [3, 5], 4),
  FIND_IN_SET: form(2, (context, given) => {
    const [, values] = together(context, given);
    return added(INT, "find_in_set", ...values, ...matchesCase(values) && !context.isPortable ? [1] : []);
  }),
  FROM_BASE64: scalar("a", BINARY, { own: "from_base64" }),
  HEX: form(1, hex),
  INSERT: scalar("siis", "first", { own: "insert" }),
  INSTR: form(2, locate),
  IS_UUID: scalar("a", INT, { own: "is_uuid" }),
  LCASE: caseChange("lower"),
  LEFT: slice("left", "si", (values) => `substr($1, 1, ${lengthSql(values, 2)})`),
  LENGTH,
  LOCATE: form([2, 3], (context, [part, text, ...start]) => locate(context, [text!, part!, ...start])),
  LOWER: caseChange("lower"),
  LPAD: scalar("si?s", "first", { own: "lpad" }),
  LTRIM: trimming("ltrim"),
  MAKE_SET: selecting("make_set", [2, Infinity]),
  MD5: scalar("b", ASCII_TEXT, { own: "md5" }),
  OCTET_LENGTH: LENGTH,
  ORD: scalar("b", BIGINT, { own: "ord" }),
  QUOTE: scalar("s", "first", { own: "quote", sql: "quote($1)" }),
  RANDOM_BYTES: scalar("i", BINARY, { sql: "randomblob($1)" }),
  // This is SQLite's function form of the operator.
  REGEXP: form(2, (_, [pattern, text]) => added(UNKNOWN, "regexp_like", text!, pattern!)),
  REGEXP_INSTR: matching("regexp_instr", INT, 2, [1, 1, 0]),
  REGEXP_LIKE: matching("regexp_like", INT, 2, []),
  REGEXP_REPLACE: matching("regexp_replace", "first", 3, [1, 0]),
  REGEXP_SUBSTR: matching("regexp_substr", "first", 2, [1, 1]),
  REPEAT: scalar("si", "first", { own: "repeat" }),
  REPLACE: form(3, (context, given) => {
    const values = converted(context, "s", given);
    const sql = passed("replace");
    // SQLite's function returns a string, and does nothing if the old value is empty or begins with a NUL.
    const isPlain = typeof values[1]!.constant === "string" && /^[^\0]/.test(values[1]!.constant);
    return implemented(context, likeFirst(values), isPlain ? { sql } : { own: "replace", sql }, values);
  }),
  REVERSE: scalar("s", "first", { own: "reverse" }),
  RIGHT: slice("right", "si", (values) => `substr($1, -$2, ${lengthSql(values, 2)})`),
  RPAD: scalar("si?s", "first", { own: "rpad" }),
  RTRIM: trimming("rtrim"),
  SHA: SHA1,
  SHA1,
  SHA2: scalar("bi", ASCII_TEXT, { own: "sha2" }),
  SOUNDEX: scalar("a", TEXT, { own: "soundex" }),
  SPACE: scalar("i", ASCII_TEXT, { own: "space" }),
  SUBSTRING,
  SUBSTRING_INDEX: scalar("ssi", "first", { own: "substring_index" }),
  TO_BASE64: scalar("b", ASCII_TEXT, { own: "to_base64" }),
  TRIM: trimming("trim"),
  TRIM_TEXT: form(3, (context, [side, part, given]) => {
    const text = stringArgument(context, given!);
    return added(likeFirst([text]), "trim", side!, inKindOf(context, text.type, part!), text);
  }),
  UCASE: caseChange("upper"),
  UNHEX: form([1, 2], (context, given) => {
    const values = converted(context, "a", given);
    // A call with two arguments refers to SQLite's function, which ignores the given characters.
    if (values.length > 1) return builtIn(UNKNOWN, "unhex", ...values);
    return context.isPortable ? builtIn(BINARY, "unhex", ...values) : added(BINARY, "unhex", ...values);
  }),
  UPPER: caseChange("upper"),
  UUID: scalar("", ASCII_TEXT, { sql: UUID }),
  UUID_TO_BIN: scalar("a?i", BINARY, { own: "uuid_to_bin" }),
};
