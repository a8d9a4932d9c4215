/**
 * Rejects options that a call would otherwise ignore silently. TypeScript catches such options only in object
 * literals.
 */
import { closestName, FIELD_LENGTH_MAX, suggestName } from "../../../core/base/unknown_fields.ts";
import { invalidArgument } from "../walraft_error.ts";

/**
 * Options that are on by default. A misspelled option is normally tolerated if its value is `false`. A
 * misspelling of one of these options is still rejected, because `false` would have changed the result.
 */
const ON_BY_DEFAULT = /^(?:idempotencyKeys?|discover|foreignKeys)$/;

/**
 * Rejects every unknown option that has a value.
 *
 * @param call names the method in errors
 * @throws WalraftError invalid_argument
 */
export function rejectUnknown(
  call: string,
  options: unknown,
  known: readonly string[],
  ignored: readonly string[] = [],
): void {
  if (typeof options !== "object" || options === null || options instanceof Date) {
    throw invalidArgument(
      `Cannot call ${call}: its options must be an object with any of: ${known.join(", ")}`,
    );
  }
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name) || ignored.includes(name)) continue;
    const shown = JSON.stringify(name.slice(0, FIELD_LENGTH_MAX));
    throw invalidArgument(`Cannot call ${call}: unknown option ${shown}; ${suggestName(name, known)}`);
  }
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
 * Returns how many typos a name may contain and still count as a misspelled option. Short names allow none,
 * because one letter can turn them into an unrelated word, as with `rows` and `row`.
 */
function typosMax(length: number): number {
  return length < 5 ? 0 : length < 12 ? 1 : 2;
}
