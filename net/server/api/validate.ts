import { z } from "zod";
import { NodeError } from "../../../core/base/errors.ts";
import { DATABASE_NAME_PATTERN } from "../../../core/base/limits.ts";
import { RealLiteral } from "./json_body.ts";

/** A schema from `schemas.ts`. `Output` is the type of a body after validation. */
export type Schema = z.ZodType;
export type Output<S extends Schema> = z.output<S>;

type Issue = z.core.$ZodIssue;
type Path = readonly PropertyKey[];

/** The field name reported when an error concerns the whole body. */
const WHOLE_BODY = "body";

/**
 * Makes zod stop at the first issue, because only that issue is reported. Collecting the issues of 100,000
 * invalid statements would take two seconds.
 */
export const TO_FIRST_ISSUE: z.core.ParseContextInternal<Issue> = { abortEarly: true };

/** Each schema is compiled to one function on its first use. Zod reruns the original to explain a failure. */
const compiled = new WeakMap<Schema, Schema>();

/**
 * Validates a decoded body. Throws NodeError bad_request if it is invalid. The error message gives the
 * expected and actual values, and `field` gives the path of the first invalid part, such as
 * `statements[2].params[0]`.
 * @param at the path of `body` within the whole request body
 */
export function validate<S extends Schema>(schema: S, body: unknown, at: Path = []): Output<S> {
  const input = plainNumbers(body);
  const result = (compiled.getOrInsertComputed(schema, z.compile) as S).safeParse(input, TO_FIRST_ISSUE);
  if (result.success) return result.data;
  throw toBadRequest(result.error.issues[0], input, at);
}

/**
 * Converts each RealLiteral to a plain number, so that `{"timeout_ms": 1e3}` is valid. The difference between
 * REAL and INTEGER matters only inside `params`. All other numeric fields are at the top level, so this
 * function skips nested objects.
 */
function plainNumbers(body: unknown): unknown {
  if (typeof body !== "object" || body === null || Array.isArray(body)) return body;
  let plain = body as Record<string, unknown>;
  for (const key in plain) {
    const value = plain[key];
    if (value instanceof RealLiteral) plain = { ...plain, [key]: value.value };
  }
  return plain;
}

/** Longer than any valid name. */
const NAME_SHOWN_MAX = 100;

function toBadRequest(issue: Issue | undefined, input: unknown, at: Path): NodeError {
  if (issue === undefined) return new NodeError("bad_request", "Cannot use the body: it is not valid");
  const { path, inner } = descend(issue, []);
  if (inner.code === "unrecognized_keys") {
    const field = formatPath([...at, ...path, inner.keys[0] ?? ""]);
    return new NodeError("bad_request", `Unknown field "${field}"`, { field, unrecognized: "field" });
  }
  const field = formatPath([...at, ...path]);
  const found = valueAt(input, path);
  if (found === undefined && path.length > 0) {
    return new NodeError("bad_request", `Missing field "${field}": it ${expectation(inner)}`, { field });
  }
  // A name is not private, and its length would not show the mistake.
  const isName = inner.code === "invalid_format" && inner.pattern === String(DATABASE_NAME_PATTERN);
  const shown = isName ? JSON.stringify(String(found).slice(0, NAME_SHOWN_MAX)) : describe(found);
  const message = `Field "${field}" ${expectation(inner)}, found ${shown}`;
  return new NodeError("bad_request", message, { field });
}

/**
 * Descends into the union member whose shape matches the input, so that the error path is as specific as
 * possible.
 */
function descend(issue: Issue, prefix: Path): { readonly path: Path; readonly inner: Issue } {
  const path = [...prefix, ...issue.path];
  if (issue.code === "invalid_union") {
    for (const branch of issue.errors) {
      const first = branch[0];
      if (first !== undefined && isInsideShape(branch)) return descend(first, path);
    }
  }
  if (issue.code === "invalid_element" || issue.code === "invalid_key") {
    const first = issue.issues[0];
    if (first !== undefined) return descend(first, path);
  }
  return { path, inner: issue };
}

/** Whether a union member matched the outer shape and failed only on a nested value or a range check. */
function isInsideShape(branch: readonly Issue[]): boolean {
  return branch.every((issue) => {
    if (issue.code === "unrecognized_keys") return false;
    if (issue.code === "custom") return issue.message !== "Invalid input";
    if (issue.path.length === 0) return issue.code === "too_big" || issue.code === "invalid_union";
    return !(issue.code === "invalid_type" && issue.message.endsWith("received undefined"));
  });
}

function expectation(issue: Issue): string {
  switch (issue.code) {
    case "invalid_type":
      return `must be ${TYPE_NAMES[issue.expected] ?? issue.expected}`;
    case "invalid_value":
      return oneOf(issue.values);
    case "invalid_union":
      return "options" in issue && issue.options !== undefined ? oneOf(issue.options) : issue.message;
    case "too_big":
      return `must ${issue.origin === "array" ? "have" : "be"} at most ${issue.maximum}${unit(issue.origin)}`;
    case "too_small":
      return `must ${issue.origin === "array" ? "have" : "be"} at least ${issue.minimum}${
        unit(issue.origin)
      }`;
    default:
      return issue.message;
  }
}

function oneOf(values: readonly unknown[]): string {
  return `must be one of ${values.map((value) => JSON.stringify(value)).join(", ")}`;
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  string: "a string",
  int: "an integer",
  number: "a number",
  boolean: "a boolean",
  array: "an array",
  object: "an object",
  record: "an object",
};

function unit(origin: string): string {
  if (origin === "string") return " characters long";
  return origin === "array" ? " items" : "";
}

/** Formats `["statements", 2, "params"]` as `statements[2].params`. */
export function formatPath(path: Path): string {
  let text = "";
  for (const part of path) {
    if (typeof part === "number") text += `[${part}]`;
    else text += text === "" ? String(part) : `.${String(part)}`;
  }
  return text === "" ? WHOLE_BODY : text;
}

function valueAt(input: unknown, path: Path): unknown {
  let value = input;
  for (const part of path) {
    if (typeof value !== "object" || value === null) return undefined;
    value = (value as Record<PropertyKey, unknown>)[part];
  }
  return value;
}

/** Describes a value without quoting its content, because bodies contain user data and errors are logged. */
function describe(value: unknown): string {
  if (value === null) return "null";
  if (value instanceof RealLiteral) return `number ${value.value}`;
  if (typeof value === "number") return Number.isNaN(value) ? "NaN" : `number ${value}`;
  if (typeof value === "boolean") return `boolean ${value}`;
  if (typeof value === "bigint") {
    return `an integer beyond ${BigInt.asIntN(64, value) === value ? "2^53" : "64 bits"}`;
  }
  if (typeof value === "string") return `a string of ${value.length} characters`;
  if (value instanceof Uint8Array) return "a byte string";
  if (Array.isArray(value)) return `an array of ${value.length} items`;
  return value === undefined ? "nothing" : "an object";
}
