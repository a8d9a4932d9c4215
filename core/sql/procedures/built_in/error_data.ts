import { writeCallResult } from "../../../base/json/call_json.ts";
import type { ProcedureCall } from "../../../sql_text/call_statement.ts";
import type { ErrorDetails } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";

type Thrown = NonNullable<ErrorDetails["thrown"]>;

/** The message and details of an error that a procedure threw. */
export interface Failure {
  readonly message: string;
  readonly thrown: Thrown;
}

/**
 * Checks the data of a `ProcedureError` and converts it to the caller's JSON mode. Other errors are returned
 * unchanged. If the data cannot be sent, the result is an ordinary error that gives the reason.
 */
export function withErrorData({ message, thrown }: Failure, call: ProcedureCall | undefined): Failure {
  const { data_json: text, ...others } = thrown;
  if (text === undefined || call === undefined) return { message, thrown: others };
  if (text === "") return { message, thrown: { ...others, message } };
  const problem = problemOf(text);
  if (problem !== undefined) return { message: `${message}; the error's data ${problem}`, thrown: others };
  return { message, thrown: { ...others, message, data_json: writeCallResult(call, text) } };
}

function problemOf(text: string): string | undefined {
  const { errorDataLengthMax: lengthMax, errorDataDepthMax: depthMax } = LIMITS;
  if (text.length > lengthMax) return `has ${text.length} characters, but the limit is ${lengthMax}`;
  try {
    return isDeeper(JSON.parse(text), depthMax) ? `is nested more than ${depthMax} levels deep` : undefined;
  } catch {
    return "is not valid JSON";
  }
}

function isDeeper(value: unknown, depth: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  return depth === 0 || Object.values(value).some((each) => isDeeper(each, depth - 1));
}
