import type { EncodedFields } from "../../core/sql/values.ts";
import { statementsOf } from "../../core/sql_text/statements.ts";
import { PendingResponses } from "../../net/server/sessions/pending_responses.ts";
import { type RunOptions, Session, type SessionOptions } from "../../net/server/sessions/session.ts";
import { WritingCalls } from "../../net/server/sessions/writing_calls.ts";
import { RecordingSql } from "./recording_sql.ts";

/** Returns a session of the database `main` on a `RecordingSql`. */
export function recordedSession(options: Partial<SessionOptions> = {}) {
  const node = new RecordingSql();
  const defaults = { format: "json", responses: new PendingResponses(), calls: new WritingCalls() };
  const session = new Session(node, "main", { ...defaults, ...options });
  /** Runs each statement with the parameter 7, and returns the last result. */
  const run = async (sql: string, options?: RunOptions, signal?: AbortSignal) => {
    let fields: EncodedFields | undefined;
    for (const statement of statementsOf(sql)) fields = await session.run(statement, [7], signal, options);
    return fields;
  };
  /** Runs the statements, and returns only the calls that they caused. */
  const callsOf = async (sql: string, options?: RunOptions) => {
    node.takeCalls();
    await run(sql, options);
    return node.takeCalls();
  };
  return { node, session, run, callsOf };
}
