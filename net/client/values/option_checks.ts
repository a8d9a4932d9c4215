/**
 * Reports options that a call would otherwise ignore silently. TypeScript catches such options only in object
 * literals.
 */
import {
  closestName,
  FIELD_LENGTH_MAX,
  isMistake,
  suggestName,
} from "../../../core/base/json/unknown_fields.ts";
import { warnOnce } from "../../common/warn_once.ts";
import { invalidArgument } from "../walraft_error.ts";
import { plainDate } from "../../common/plain_date.ts";

/**
 * Options that are on by default. A misspelled option is normally tolerated if its value is `false`. A
 * misspelling of one of these options is still rejected, because `false` would have changed the result.
 */
const ON_BY_DEFAULT = /^(?:idempotencyKeys?|discover|foreignKeys)$/;

/** Programs often pass these options to every call. Ignoring them has no effect on the stored data. */
const SHARED = ["signal", "timeoutMs"];

/**
 * Returns the known options. An unknown option that has a value causes a warning, or an error if it is a mistake.
 *
 * @param call names the method in messages
 * @param unsupported see `isMistake`
 * @param lenient the known options whose misspelling causes only a warning
 * @throws WalraftError invalid_argument
 */
export function knownOptions(
  call: string,
  options: unknown,
  known: readonly string[],
  unsupported: readonly string[] = [],
  warn: (warning: string) => void = warnOnce,
  lenient: readonly string[] = [],
): object {
  if (typeof options !== "object" || options === null || plainDate(options) !== undefined) {
    throw invalidArgument(
      `Cannot call ${call}: its options must be an object with any of: ${known.join(", ")}`,
    );
  }
  const entries = Object.entries(options).filter(([, value]) => value !== undefined);
  const given = entries.map(([name]) => name);
  const strict = known.filter((name) => !lenient.includes(name));
  for (const [name, value] of entries) {
    if (known.includes(name) || SHARED.includes(name)) continue;
    const problem = `unknown option ${JSON.stringify(name.slice(0, FIELD_LENGTH_MAX))}; ${
      suggestName(name, known)
    }`;
    const candidates = strict.filter((option) => mayBeValueOf(option, value));
    if (isMistake(name, given, candidates, unsupported)) {
      throw invalidArgument(`Cannot call ${call}: ${problem}`);
    }
    warn(`${call} ignores the ${problem}`);
  }
  return Object.fromEntries(entries.filter(([name]) => known.includes(name)));
}

/**
 * Rejects misspelled options. Unrelated properties are allowed, because programs share one options object
 * among several calls.
 * @param unsupported options, such as `dryRun`, that other methods support but this method must reject
 * @throws WalraftError invalid_argument
 */
export function rejectMisspelled(
  call: string,
  options: object,
  known: readonly string[],
  unsupported: readonly string[] = [],
): void {
  for (const [name, value] of Object.entries(options ?? {})) {
    if (value === undefined || value === null || known.includes(name)) continue;
    const meant = closestName(name, [...known, ...unsupported], typosMax);
    if (meant === undefined) continue;
    const isSupported = known.includes(meant);
    if (value === false && !(isSupported && ON_BY_DEFAULT.test(meant))) continue;
    // Without the key, a call still has the right result.
    if (!isSupported && meant === "idempotencyKey") {
      warnOnce(`${call} ignores the option "${name}", so calling it again repeats its changes`);
      continue;
    }
    if (!isSupported) {
      throw invalidArgument(`Cannot call ${call}: it does not support the option "${name}"; remove it`);
    }
    if ((options as { readonly [name: string]: unknown })[meant] !== undefined) continue;
    if (!mayBeValueOf(meant, value)) {
      warnMisspelled(call, { [name]: value }, known);
      continue;
    }
    throw invalidArgument(`Cannot call ${call}: unknown option "${name}"; did you mean "${meant}"?`);
  }
}

/** Distinguishes an application's own property, such as `foreignKey: "user_id"`, from a misspelled option. */
function mayBeValueOf(option: string, value: unknown): boolean {
  if (option !== "guard" && option !== "foreignKeys") return true;
  return typeof value !== "object" && /^(?:true|false|1|0|on|off|unchecked)$/i.test(String(value));
}

/** Warns about a misspelling of an option that protects no data, and that earlier releases did not have. */
export function warnMisspelled(call: string, options: object, known: readonly string[]): void {
  for (const [name, value] of Object.entries(options ?? {})) {
    if (value === undefined || value === null || known.includes(name)) continue;
    const meant = closestName(name, known, typosMax);
    if (meant !== undefined) {
      warnOnce(`${call} ignores the unknown option "${name}"; did you mean "${meant}"?`);
    }
  }
}

/**
 * Returns an option's value if it is valid. Otherwise, it only warns, because earlier releases ignored the option.
 * @param allowed the valid values, or their type
 */
export function validOrIgnored<Value>(
  call: string,
  name: string,
  value: Value | undefined,
  allowed: readonly Value[] | "function",
): Value | undefined {
  if (value === undefined || value === null) return undefined;
  if (allowed === "function" ? typeof value === "function" : allowed.includes(value)) return value;
  const expected = allowed === "function" ? "a function" : `one of ${allowed.join(", ")}`;
  warnOnce(`${call} ignores the option "${name}": it must be ${expected}`);
  return undefined;
}

/**
 * Returns how many typos a name may contain and still count as a misspelled option. Short names allow none,
 * because one letter can turn them into an unrelated word, as with `rows` and `row`.
 */
function typosMax(length: number): number {
  return length < 5 ? 0 : length < 12 ? 1 : 2;
}
