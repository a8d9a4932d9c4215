/**
 * Recognizes a step: the request in which walraft's client sends one further statement of its transaction. Only the
 * baton and the arguments differ between two steps with the same SQL, so the rest is parsed and validated once.
 */
import { z } from "zod";
import type { StatementText } from "../../../core/sql_text/statements.ts";
import { decodeJsonText, decodeUtf8 } from "../../server/api/json_body.ts";
import { PLANNED_LENGTH_MAX, plannedByText } from "../../server/sessions/plans.ts";
import { Value } from "./messages.ts";
import { clientStatementsOf } from "./select_call.ts";

export interface Step {
  readonly baton: string;
  /** A query or a change of rows, which cannot commit. */
  readonly statement: StatementText;
  readonly args: readonly Value[];
}

/** Matches the whole body. The last two groups must also be valid JSON, so they cannot hide another field. */
const STEP =
  /^\{"baton":"([\w.~-]+)","requests":\[\{"type":"batch","batch":\{"steps":\[\{"stmt":\{"sql":("[^"\\]*(?:\\.[^"\\]*)*"),"args":(\[.*\])\}\}\]\}\}\]\}$/;
const KEYWORDS = /^(?:SELECT|WITH|INSERT|REPLACE|UPDATE|DELETE)$/;
const Args = z.compile(z.array(Value));

const planOf = plannedByText((json): { readonly statement: StatementText | undefined } => {
  const [first, second] = clientStatementsOf(JSON.parse(json));
  return { statement: second === undefined && KEYWORDS.test(first?.keyword ?? "") ? first : undefined };
});

/** Returns undefined unless the JSON body is certainly a valid step. The ordinary path then reports any error. */
export function readStep(body: Uint8Array): Step | undefined {
  // A body of this size is far below the limits on SQL, parameters and values.
  if (body.length > PLANNED_LENGTH_MAX) return undefined;
  try {
    const match = STEP.exec(decodeUtf8(body));
    if (match === null) return undefined;
    const { statement } = planOf(match[2]!);
    return statement && { baton: match[1]!, statement, args: Args.parse(decodeJsonText(match[3]!)) };
  } catch {
    return undefined;
  }
}
