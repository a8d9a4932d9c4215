/**
 * Translates MySQL function calls. Where possible, a call becomes a plain SQLite expression, so that views,
 * triggers and defaults can use it and any SQLite program can open the file. Other calls use walraft's
 * functions, which cannot be used in a schema.
 */
import { MYSQL_FUNCTIONS, PREFIX } from "../functions/mysql_functions.ts";
import { asOperand } from "./top_level.ts";

/**
 * Builds a SQLite expression from the arguments of a SQL call. The number of SQL arguments must equal the
 * number of parameters that the JavaScript function declares. If the function declares no parameters, any
 * number is allowed.
 */
export type Rewrite = (...values: readonly string[]) => string;

/** Returns a call to one of walraft's MySQL functions. */
export function own(name: string, values: readonly string[]): string {
  return `${PREFIX}${name}(${values.join()})`;
}

const WHOLE = /^\s*\d+\s*$/;
/** A random number in [0, 1) with 53 bits, the precision of a double. */
export const RANDOM = "((random() & 9007199254740991) / 9007199254740992.0)";
/** A version 4 UUID as a 36-character string. */
export const UUID =
  "(SELECT substr(h, 1, 8) || '-' || substr(h, 9, 4) || '-4' || substr(h, 14, 3) || '-a' || substr(h, 18, 3) || '-' || substr(h, 21) FROM (SELECT lower(hex(randomblob(16))) AS h))";

/** HEX() treats numbers and strings differently, and the type is known only at run time. */
function hex(value: string): string {
  const digits = `format('%X', CAST(round(${value}) AS INTEGER))`;
  return `CASE WHEN typeof(${value}) IN ('integer', 'real') THEN ${digits} WHEN (${value}) NOT NULL THEN hex(${value}) END`;
}

/** MySQL returns an empty string if the start position is 0 or points before the beginning of the string. */
function substring(...[text = "", start = "", ...length]: readonly string[]): string {
  const call = `substr(${[text, start, ...length].join()})`;
  if (/^\s*[1-9]\d*\s*$/.test(start)) return call;
  const position = asOperand(start);
  return `iif(${position} = 0 OR ${position} < -length(${text}), '', ${call})`;
}

const EXPRESSIONS: Readonly<Record<string, Rewrite>> = {
  BENCHMARK: (count, value) => `iif((${count}) IS NULL OR (${value}) IS NULL, 0, 0)`,
  BIT_LENGTH: (text) => `(octet_length(${text}) * 8)`,
  CEILING: (value) => `ceil(${value})`,
  CHAR_OF_BYTES: (...bytes) => own("char", bytes),
  CHARACTER_LENGTH: (text) => `length(${text})`,
  CHARSET: (value) => `iif(typeof(${value}) = 'text', 'utf8mb4', 'binary')`,
  COERCIBILITY: (value) => `iif((${value}) IS NULL, 6, 4)`,
  COLLATION: (value) => `iif(typeof(${value}) = 'text', 'utf8mb4_general_ci', 'binary')`,
  COT: (value) => `(1 / tan(${value}))`,
  HEX: hex,
  INSTR: (text, part) => `instr(lower(${text}), lower(${part}))`,
  INSERT: (...values) => own("insert", values),
  LOG: (...[first = "", value]) => value === undefined ? `ln(${first})` : `log(${first}, ${value})`,
  OCTET_LENGTH: (text) => `octet_length(${text})`,
  RAND: (seed) => seed === undefined ? RANDOM : own("rand", [seed]),
  RANDOM_BYTES: (count) => `randomblob(${count})`,
  ROUND: (...[value = "", decimals = "0"]) =>
    WHOLE.test(decimals) ? `round(${value}, ${decimals})` : own("round", [value, decimals]),
  SHA: (text) => own("sha1", [text]),
  SUBSTR: substring,
  SUBSTRING: substring,
  TRIM: (...values) => `trim(${values.join()})`,
  TRIM_TEXT: (side, removed, text) => own("trim", [side, removed, text]),
};

/** Internal helper functions. Some share a name with a MySQL function but take different arguments. */
const INNER =
  /^(?:group_\w+|json_\w+|json|char|insert|trim|extract|rand|round|convert|decimal_\w+|integer|signed|unsigned|bits_xor|shift_\w+|fold_case|nocase|glob_of)$/;
const OWN = [...MYSQL_FUNCTIONS.keys()].filter((key) => key.startsWith(PREFIX)).map((key) =>
  key.slice(PREFIX.length)
).filter((name) => !INNER.test(name));

export const FUNCTION_FORMS: readonly (readonly [name: string, form: Rewrite])[] = [
  ...OWN.map((name) => [name.toUpperCase(), (...values: readonly string[]) => own(name, values)] as const),
  ...Object.entries(EXPRESSIONS),
];
