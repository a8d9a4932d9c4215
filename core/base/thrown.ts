/** JavaScript can throw any value. These functions convert a caught value to a known type. */

export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown);
}

/** Returns the message of an error's cause, if it has one. `fetch` wraps every reason in a generic error. */
export function causeOf(thrown: unknown): string {
  return messageOf(thrown instanceof Error ? thrown.cause ?? thrown : thrown);
}

export function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}
