import { messageOf } from "../../../core/base/thrown.ts";
import { type Control, parseControl } from "../../../core/sql_text/control.ts";
import { statementsOf, type StatementText } from "../../../core/sql_text/statements.ts";
import type { SqlParameter, SqlParameters, SqlStatement } from "../values/row_types.ts";
import { isSelectCall } from "../../../core/sql_text/call_statement.ts";

/** A statement for the runner. A command adds its own fields, such as the line or the output target. */
export interface ScriptStatement extends Pick<StatementText, "text" | "kind" | "keyword"> {
  readonly params?: SqlParameters | undefined;
  /** Set on all but the last of several statements that replace one statement of the script. */
  readonly continues?: boolean;
}

/** A request failed. */
export class ScriptFailure<Statement> extends Error {
  override readonly name = "ScriptFailure";
  /** Undefined if the request failed as a whole. */
  readonly statement: Statement | undefined;
  /** All of the script's statements in the request. */
  readonly statements: readonly Statement[];

  constructor(cause: unknown, statement: Statement | undefined, statements: readonly Statement[]) {
    super(messageOf(cause), { cause });
    this.statement = statement;
    this.statements = statements;
  }
}

/** Text that is not exactly one statement is left for the node to reject. */
export function toScriptStatement(statement: string | SqlStatement): ScriptStatement {
  const { sql, params } = typeof statement === "string" ? { sql: statement } : statement;
  const [first, second] = statementsOf(sql);
  if (first === undefined || second !== undefined) return { text: sql, params, kind: "write", keyword: "" };
  return { text: sql, params, kind: first.kind, keyword: first.keyword };
}

export function controlOf({ kind, text }: ScriptStatement): Control | undefined {
  return kind === "read" || kind === "write" || kind === "call" ? undefined : parseControl(text);
}

/** Whether the statement cannot write. A PRAGMA or a procedure call can, although it looks like a query. */
export function isQuery({ sql }: SqlStatement): boolean {
  const { kind, keyword } = toScriptStatement(sql);
  return kind === "read" && keyword !== "PRAGMA" && !isSelectCall(sql);
}

/** Estimates a statement's size in a request. */
export function requestBytesOf({ sql, params }: SqlStatement): number {
  return Object.values(params ?? []).reduce((sum: number, value) => sum + bytesOf(value), bytesOf(sql));
}

function bytesOf(value: SqlParameter): number {
  if (typeof value === "string") {
    return /[\x80-\uffff]/.test(value) ? new TextEncoder().encode(value).length : value.length;
  }
  // Blobs are sent as base64.
  return value instanceof Uint8Array ? Math.ceil(value.length / 3) * 4 : 20;
}
