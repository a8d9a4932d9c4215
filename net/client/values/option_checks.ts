/**
 * Rejects options that a call would otherwise ignore silently. TypeScript catches such options only in object
 * literals.
 */
import { closestName, FIELD_LENGTH_MAX, suggestName } from "../../../core/base/json/unknown_fields.ts";
import { invalidArgument } from "../walraft_error.ts";
import { plainDate } from "../../common/plain_date.ts";

/**
 * Options that are on by default. A misspelled option is normally tolerated if its value is `false`. A
 * misspelling of one of these options is still rejected, because `false` would have changed the result.
 */
const ON_BY_DEFAULT = /^(?:idempotencyKeys?|discover|foreignKeys|socket)$/;

/** Programs often pass these options to every call. Ignoring them has no effect on the stored data. */
const SHARED = ["signal", "timeoutMs"];

/**
 * Returns the known options.
 * @param call names the method in messages
 * @throws WalraftError invalid_argument if an unknown option has a value
 */
export function knownOptions(call: string, options: unknown, known: readonly string[]): object {
  if (typeof options !== "object" || options === null || plainDate(options) !== undefined) {
    throw invalidArgument(
      `Cannot call ${call}: its options must be an object with any of: ${known.join(", ")}`,
    );
  }
  const entries = Object.entries(options).filter(([, value]) => value !== undefined);
  for (const [name] of entries) {
    if (known.includes(name) || SHARED.includes(name)) continue;
    const option = JSON.stringify(name.slice(0, FIELD_LENGTH_MAX));
    throw invalidArgument(`Cannot call ${call}: unknown option ${option}; ${suggestName(name, known)}`);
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
    if (!isSupported) {
      throw invalidArgument(`Cannot call ${call}: it does not support the option "${name}"; remove it`);
    }
    if ((options as { readonly [name: string]: unknown })[meant] !== undefined) continue;
    throw invalidArgument(`Cannot call ${call}: unknown option "${name}"; did you mean "${meant}"?`);
  }
}

/**
 * Returns an option's value, or undefined if it is not set.
 * @param allowed the valid values, or their type
 * @throws WalraftError invalid_argument
 */
export function validOption<Value>(
  call: string,
  name: string,
  value: Value | undefined,
  allowed: readonly Value[] | "function",
): Value | undefined {
  if (value === undefined || value === null) return undefined;
  if (allowed === "function" ? typeof value === "function" : allowed.includes(value)) return value;
  const expected = allowed === "function" ? "a function" : `one of ${allowed.join(", ")}`;
  const given = typeof value === "string" ? JSON.stringify(value) : `a value of type ${typeof value}`;
  throw invalidArgument(`Cannot call ${call} with ${given} as the option "${name}": it must be ${expected}`);
}

/**
 * Returns how many typos a name may contain and still count as a misspelled option. Short names allow none,
 * because one letter can turn them into an unrelated word, as with `rows` and `row`.
 */
function typosMax(length: number): number {
  return length < 5 ? 0 : length < 12 ? 1 : 2;
}
