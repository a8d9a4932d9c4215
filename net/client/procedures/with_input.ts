import { ProcedureError } from "./procedure_error.ts";
import type { InputIssue, ProcedureDatabase } from "./procedure_types.ts";

/** The part of [Standard Schema](https://standardschema.dev) that walraft uses. zod and valibot implement it. */
export interface InputSchema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly validate: (value: unknown) => Validation<Output> | Promise<Validation<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type Validation<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** These limits keep the issues well within the size limit of an error's data, whatever the input is. */
const ISSUES_MAX = 20;
const PATH_STEPS_MAX = 16;
const KEY_LENGTH_MAX = 64;
const MESSAGE_LENGTH_MAX = 256;

/**
 * Defines a procedure that validates its input. Callers pass the schema's input type, and `run` receives its
 * output type. Invalid input fails with a `ProcedureError` whose code is `invalid_input`.
 */
export function withInput<Input, Output, Result, Db = ProcedureDatabase>(
  schema: InputSchema<Input, Output>,
  run: (db: Db, input: Output) => Result,
): (db: Db, ...input: undefined extends Input ? [input?: Input] : [input: Input]) => Result {
  if (typeof schema?.["~standard"]?.validate !== "function" || typeof run !== "function") {
    throw new TypeError("withInput needs a Standard Schema, such as a zod or valibot schema, and a function");
  }
  function validating(this: unknown, db: Db, input: Input): Result {
    return run.call(this, db, parse(schema, input));
  }
  // Inherit the marks of `reads` and `internal`.
  return Object.setPrototypeOf(validating, run);
}

function parse<Output>(schema: InputSchema<unknown, Output>, input: unknown): Output {
  const result = validate(schema, input);
  if (!result.issues) return result.value;
  // An omitted input arrives as null, because JSON has no undefined.
  const omitted = input === null ? validate(schema, undefined) : result;
  if (!omitted.issues) return omitted.value;
  const issues = result.issues.slice(0, ISSUES_MAX).map(toIssue);
  const [{ path, message } = { path: [], message: "rejected by the schema" }] = issues;
  const others = result.issues.length > 1 ? ` (and ${result.issues.length - 1} more)` : "";
  throw new ProcedureError("invalid_input", `${["input", ...path].join(".")}: ${message}${others}`, {
    issues,
  });
}

function validate<Output>(schema: InputSchema<unknown, Output>, input: unknown): Validation<Output> {
  const result = schema["~standard"].validate(input);
  if (!("then" in result)) return result;
  result.catch(() => {});
  throw new TypeError(
    "The input schema returned a promise; remove its async checks, and any check that throws",
  );
}

/** Copies only the standard fields. Libraries add others, which may hold functions or the whole input. */
function toIssue({ path = [], message }: SchemaIssue): InputIssue {
  const keys = Array.from(
    path.slice(0, PATH_STEPS_MAX),
    (step) => typeof step === "object" ? step.key : step,
  );
  return {
    path: keys.map((key) => typeof key === "number" ? key : String(key).slice(0, KEY_LENGTH_MAX)),
    message: message.slice(0, MESSAGE_LENGTH_MAX),
  };
}
