/** The error message for a procedure that leaves asynchronous work pending. Nodes and `local()` share it. */

export const PENDING_WORK = "It returned while asynchronous work was still waiting for a promise; " +
  "remove async and await (db methods are synchronous), or add a job for work that must wait";

/** Converts an unhandled rejection to the format in which modules report errors. */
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
