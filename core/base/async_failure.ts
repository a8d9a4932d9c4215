/** Why a procedure call with asynchronous work fails. A node and `local()` use the same messages. */

export const PENDING_WORK = "It returned while asynchronous work was still waiting for a promise; " +
  "remove async and await (db methods are synchronous), or add a job for work that must wait";

/** An unhandled rejection, in the form in which a module reports an error. */
export function describeRejection(reason: unknown): object {
  const { name, message, stack, code, statement } = Object(reason) as { [field: string]: unknown };
  const isError = typeof message === "string" && typeof stack === "string";
  const text = isError ? message : typeof reason === "object" ? toJson(reason) : String(reason);
  return {
    message: `Unhandled promise rejection: ${text}`,
    ...(isError && { name, stack, statement }),
    ...((typeof code === "string" || typeof code === "number") && { code }),
  };
}

function toJson(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    return "an object that cannot be shown as JSON";
  }
}
