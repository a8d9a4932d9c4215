/** Runs the editor's statements with the shared script runner, and prepares their results for display. */
import { messageOf } from "../../../core/base/thrown.ts";
import { createsTemporary } from "../../../core/sql_text/temporary_names.ts";
import type { AsOf, SqlRowArray, StatementResult } from "../../client/mod.ts";
import { isWalraftError } from "../../client/mod.ts";
import type { ScriptResponse } from "../../client/scripts/script_requests.ts";
import { SCRIPT_RULES } from "../../client/scripts/script_rules.ts";
import {
  MissingCommit,
  ReadsPast,
  type ScriptConnection,
  ScriptRunner,
} from "../../client/scripts/script_runner.ts";
import type { Attempt } from "../../client/scripts/script_sender.ts";
import { ScriptFailure } from "../../client/scripts/script_statement.ts";
import { formatNumberOf } from "../parts/format.ts";
import { type Confirm, sendConfirmed } from "./destructive.ts";
import type { ScriptStatement } from "./script.ts";

/** The maximum number of rows displayed. An export includes all rows. */
const RESULT_ROWS_MAX = 1_000;

const SELECTS: ReadonlySet<string> = new Set(["SELECT", "VALUES", "WITH"]);

export interface StatementOutcome {
  readonly statement: ScriptStatement;
  readonly columns: readonly string[];
  readonly rows: readonly SqlRowArray[];
  /** Whether the result was truncated at `RESULT_ROWS_MAX` rows. */
  readonly hasMore: boolean;
  /** A status message for a statement that returns no result set. */
  readonly note: string | undefined;
  readonly timeMs: number | undefined;
}

export class ScriptError extends Error {
  override readonly name = "ScriptError";
  /** @param position the error's offset in the script, if known */
  constructor(message: string, readonly statement: ScriptStatement, readonly position: number | undefined) {
    super(message);
  }
}

interface ScriptOptions {
  /** Carries the counters and the names of temporary objects from one run to the next. */
  readonly connection: ScriptConnection;
  readonly asOf: AsOf | undefined;
  readonly signal: AbortSignal;
  readonly confirm: Confirm;
}

/** The timeout is generous because the user can cancel the statement. */
const TIMEOUT_MS = 600_000;

/** Yields each statement's outcome as soon as it is available. Throws `ScriptError` at the first failure. */
export async function* runScript(
  statements: readonly ScriptStatement[],
  { connection, asOf, signal, confirm }: ScriptOptions,
): AsyncGenerator<StatementOutcome> {
  const outcomes: StatementOutcome[] = [];
  let current = statements[0]!;
  let latest: StatementOutcome | undefined;
  const runner = new ScriptRunner<ScriptStatement>(connection, SCRIPT_RULES.console, {
    send: (attempt, sent, isAlone) => send(attempt, sent, isAlone, confirm),
    onResult: (statement, result) => {
      latest = toOutcome(statement, result);
      if (result.columns.length > 0) outcomes.push(latest);
    },
    onCommit: ({ count, changes, last, timeMs, warnings = [] }) => {
      if (count === 1 && last === current) {
        if (outcomes.at(-1) === latest) outcomes.pop();
        outcomes.push({ ...latest!, timeMs });
      } else {
        const note = `${formatNumberOf(count, "statement")} committed, ${
          formatNumberOf(changes, "row")
        } changed`;
        outcomes.push({ ...noted(current, note), timeMs });
      }
      for (const warning of warnings) outcomes.push(noted(current, warning));
    },
  });
  runner.settings.timeoutMs = TIMEOUT_MS;
  if (asOf !== undefined) runner.view = { asOf };
  try {
    for (current of statements) {
      const note = await runner.run(
        current,
        { signal },
        statements.length === 1 && createsTemporary(current.text),
      );
      if (note !== undefined && !runner.isInTransaction) {
        outcomes.push(
          noted(current, note.replace(/\.$/, "").replace("from now on", "for the rest of this run")),
        );
      }
      yield* outcomes.splice(0);
    }
    await runner.finish({ signal });
    yield* outcomes;
  } catch (error) {
    throw toScriptError(error, current);
  } finally {
    await runner.close();
  }
}

function noted(statement: ScriptStatement, note: string): StatementOutcome {
  return { statement, columns: [], rows: [], hasMore: false, note, timeMs: undefined };
}

async function send(
  attempt: Attempt,
  statements: readonly ScriptStatement[],
  isAlone: boolean,
  confirm: Confirm,
): Promise<ScriptResponse> {
  const { kind, keyword } = statements[0]!;
  if (isAlone && kind === "read" && SELECTS.has(keyword)) {
    try {
      // The extra row reveals whether the result was truncated.
      return await attempt({}, (sql) => `SELECT * FROM (\n${sql}\n) LIMIT ${RESULT_ROWS_MAX + 1}`);
    } catch (error) {
      // After a SQL error, rerun the query without the wrapper, so that the error offset matches the user's text.
      if (!isWalraftError(error, "sql_error")) throw error;
    }
  }
  return await sendConfirmed(statements, attempt, confirm);
}

function toOutcome(
  statement: ScriptStatement,
  { columns, rows, changes }: Pick<StatementResult<SqlRowArray>, "columns" | "rows" | "changes">,
): StatementOutcome {
  return {
    statement,
    columns: withoutNumbers(columns),
    rows: rows.slice(0, RESULT_ROWS_MAX),
    hasMore: rows.length > RESULT_ROWS_MAX,
    note: columns.length > 0 ? undefined : describeChanges(statement, changes),
    timeMs: undefined,
  };
}

function describeChanges({ keyword }: ScriptStatement, changes: number): string {
  const changesRows = ["INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"].includes(keyword);
  return changesRows ? `${formatNumberOf(changes, "row")} changed` : "Done";
}

function toScriptError(thrown: unknown, current: ScriptStatement): unknown {
  if (thrown instanceof MissingCommit) {
    const message = "Nothing was changed: BEGIN and COMMIT must run together. Select both, or click Run all";
    return new ScriptError(message, current, undefined);
  }
  if (!(thrown instanceof ScriptFailure)) {
    const advice = thrown instanceof ReadsPast ? "; click Back to now first" : "";
    return new ScriptError(messageOf(thrown) + advice, current, current.start);
  }
  const { cause, statement = current, statements } = thrown as ScriptFailure<ScriptStatement>;
  if (!isWalraftError(cause)) return cause;
  const isRolledBack = statements[0] !== current && !cause.mayHaveCommitted;
  const { offset } = cause.details;
  const position = typeof offset === "number" ? statement.start + offset : undefined;
  return new ScriptError(
    (isRolledBack ? "The transaction was rolled back. " : "") + cause.message,
    statement,
    position,
  );
}

/** Removes the suffixes that SQLite adds to duplicate column names in a subquery, as in `id:1`. */
function withoutNumbers(columns: readonly string[]): string[] {
  const seen = new Set<string>();
  return columns.map((column) => {
    seen.add(column);
    const name = column.replace(/:\d+$/, "");
    return seen.has(name) ? name : column;
  });
}
