/**
 * Translations of the MySQL functions that clients commonly use. Any other function is passed to SQLite
 * unchanged.
 */
import { unsupported } from "../failure.ts";
import { FUNCTION_FORMS, own, RANDOM, type Rewrite, UUID } from "./function_forms.ts";

/** Translations of calls without arguments. */
export const CALLS: ReadonlyMap<string, string> = new Map([
  ["RAND", RANDOM],
  ["UUID", UUID],
]);

/** Translations of calls with arguments. The arguments are already in SQLite syntax. */
export const FUNCTIONS: ReadonlyMap<string, Rewrite> = new Map<string, Rewrite>([
  ...FUNCTION_FORMS,
  ["CHAR_LENGTH", (text) => `length(${text})`],
  ["FORMAT", format],
  ["LCASE", (text) => `lower(${text})`],
  ["LEFT", (text, count) => `substr(${text}, 1, ${count})`],
  ["LENGTH", (text) => `octet_length(${text})`],
  ["LOCATE", locate],
  ["RIGHT", (text, count) => `substr(${text}, -(${count}), ${count})`],
  ["UCASE", (text) => `upper(${text})`],
]);

/**
 * No SQLite build accepts more arguments than this. The limit also prevents a stack overflow, which would
 * occur with several times as many arguments.
 */
const ARGUMENTS_MAX = 32_767;

/** @param name a key of `FUNCTIONS` */
export function rewritten(name: string, values: readonly string[]): string {
  const rewrite = FUNCTIONS.get(name)!;
  if (values.length > ARGUMENTS_MAX) throw unsupported(`${name} with ${values.length} arguments`);
  if (rewrite.length === 0 || rewrite.length === values.length) return rewrite(...values);
  throw unsupported(`${name} with ${values.length} arguments instead of ${rewrite.length}`);
}

/**
 * MySQL's FORMAT adds thousands separators to a number, whereas SQLite's FORMAT is `printf`. If the first
 * argument is a string, the call is assumed to use SQLite's function.
 */
function format(...values: readonly string[]): string {
  if (values[0]?.trim().startsWith("'")) return `format(${values.join()})`;
  return own("format", values);
}

/** The search is case-insensitive. */
function locate(...[part = "", whole = "", start]: readonly string[]): string {
  return start === undefined ? `instr(lower(${whole}), lower(${part}))` : own("locate", [part, whole, start]);
}
