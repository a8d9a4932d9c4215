/** Indicates a bug in walraft. Bad input and disk or network failures never cause this error. */
export class AssertionError extends Error {
  override name = "AssertionError";
}

/**
 * Checks an invariant. Assertions stay enabled in production.
 *
 * @param message a string, or a function if the string is expensive to build
 */
export function assert(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new AssertionError(typeof message === "string" ? message : message());
}

/** Marks a branch that no value can reach. */
export function assertNever(value: never, what: string): never {
  throw new AssertionError(`Unreachable ${what}: ${JSON.stringify(value)}`);
}

/**
 * Asserts that `value` is present and returns it. Use it when the type is optional but an invariant
 * guarantees a value.
 */
export function assertDefined<T>(value: T | undefined | null, what: string | (() => string)): T {
  if (value === undefined || value === null) {
    throw new AssertionError(`Missing ${typeof what === "string" ? what : what()}`);
  }
  return value;
}
