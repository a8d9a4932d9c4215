/** The `--json` option of `status` and the listing commands. */
import type { OptionSpec } from "../../options/option_spec.ts";

export const JSON_OPTION = {
  kind: "boolean",
  name: "json",
  default: false,
  help: "print the result as JSON",
} as const satisfies OptionSpec;

/**
 * The fields that hold a job's data or a module's timers. The keys inside them are user-defined and must not
 * be converted to snake_case.
 */
const USER_FIELDS: ReadonlySet<string> = new Set(["data", "timers"]);

/**
 * Formats a result as one line of JSON. As in the HTTP API, field names are in snake_case, missing values are null, and
 * large integers and blobs are tagged objects. Dates are ISO 8601 strings.
 */
export function formatJson(result: object): string {
  return `${JSON.stringify(withSnakeCase(result), encodeValue)}\n`;
}

function withSnakeCase(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSnakeCase);
  if (typeof value !== "object" || value === null || value instanceof Date) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [
      name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      USER_FIELDS.has(name) ? field : withSnakeCase(field),
    ]),
  );
}

function encodeValue(_name: string, value: unknown): unknown {
  if (typeof value === "bigint") return { int64: String(value) };
  return value instanceof Uint8Array ? { base64: value.toBase64() } : value ?? null;
}
