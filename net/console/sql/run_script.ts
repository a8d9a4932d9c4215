/** Runs the editor's statements with the shared script runner, and prepares their results for display. */
import { messageOf } from "../../../core/base/thrown.ts";
import { createsTemporary } from "../../../core/sql_text/temporary_names.ts";
import type { AsOf, SqlRowArray, StatementResult, WalraftError } from "../../client/mod.ts";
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
import { isQuery, ScriptFailure } from "../../client/scripts/script_statement.ts";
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
  /** Whether the statement ran outside a transaction, so that it can be repeated without the others. */
  readonly isAlone: boolean;
  /** A status message for a statement that returns no result set. */
  readonly note: string | undefined;
  readonly timeMs: number | undefined;
}

interface Stop {
  readonly message: string;
  /** The statement at which the script stopped. */
  readonly statement: ScriptStatement;
  /** The error's offset in that statement, if known. */
  readonly offset?: number | undefined;
  /** The writes whose outcome is unknown. */
  readonly inDoubt?: readonly ScriptStatement[];
  /** The error of their request. */
  readonly lost?: WalraftError;
}

/** A script failed or was canceled. */
export class ScriptError extends Error {
  override readonly name = "ScriptError";
  readonly statement: ScriptStatement;
  readonly offset: number | undefined;
  readonly inDoubt: readonly ScriptStatement[];
  readonly lost: WalraftError | undefined;

  /** @param committed the writes that committed before the script stopped */
  constructor(
    { message, statement, offset, inDoubt = [], lost }: Stop,
    readonly committed: readonly ScriptStatement[],
  ) {
    super(message);
    this.statement = statement;
    this.offset = offset;
    this.inDoubt = inDoubt;
    this.lost = lost;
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
/** A canceled script waits this long for a write in flight, because aborting it leaves its outcome unknown. */
const CANCEL_GRACE_MS = 2_000;

export function mayWrite({ text }: ScriptStatement): boolean {
  return !isQuery({ sql: text });
}

/** Yields each statement's outcome as soon as it is available. Throws `ScriptError` at the first failure. */
export async function* runScript(
  statements: readonly ScriptStatement[],
  { connection, asOf, signal, confirm }: ScriptOptions,
): AsyncGenerator<StatementOutcome> {
  const outcomes: StatementOutcome[] = [];
  let current = statements[0]!;
  let opening = current;
  let latest: StatementOutcome | undefined;
  const committed: ScriptStatement[] = [];
  const late = delayed(signal, CANCEL_GRACE_MS);
  const runner = new ScriptRunner<ScriptStatement>(connection, SCRIPT_RULES.console, {
    send: (attempt, sent, isAlone) =>
      send(cancelable(attempt, signal, sent.some(mayWrite)), sent, isAlone, confirm),
    onResult: (statement, result, isRolledBack) => {
      // A transaction is sent whole, so it has ended by the time its results arrive.
      const isReport = statement.keyword === "PRAGMA" && result.columns.length > 0;
      if (mayWrite(statement) && !isReport && !isRolledBack) committed.push(statement);
      latest = toOutcome(statement, result);
      if (result.columns.length > 0) outcomes.push(latest);
    },
    onCommit: ({ count, changes, last, timeMs, isAlone, warnings = [] }) => {
      if (count === 1 && last === current) {
        if (outcomes.at(-1) === latest) outcomes.pop();
        outcomes.push({ ...latest!, timeMs, isAlone });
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
      signal.throwIfAborted();
      if (!runner.isInTransaction) opening = current;
      const note = await runner.run(
        current,
        { signal: late },
        statements.length === 1 && createsTemporary(current.text),
      );
      if (note !== undefined && !runner.isInTransaction) {
        outcomes.push(
          noted(current, note.replace(/\.$/, "").replace("from now on", "for the rest of this run")),
        );
      }
      yield* outcomes.splice(0);
    }
    await runner.finish({ signal: late });
    yield* outcomes;
  } catch (error) {
    throw new ScriptError(
      toStop(error, error instanceof MissingCommit ? opening : current, signal),
      committed,
    );
  } finally {
    await runner.close();
  }
}

function delayed(signal: AbortSignal, delayMs: number): AbortSignal {
  const late = new AbortController();
  signal.addEventListener("abort", () => setTimeout(() => late.abort(), delayMs));
  return late.signal;
}

/** Sends no request after `signal` aborts, and immediately aborts a request that cannot commit anything. */
function cancelable(attempt: Attempt, signal: AbortSignal, hasWrites: boolean): Attempt {
  return async (checks, rewrite) => {
    signal.throwIfAborted();
    if (hasWrites && !checks.dryRun) return await attempt(checks, rewrite);
    return await attempt({ ...checks, signal }, rewrite).catch((error) => {
      signal.throwIfAborted();
      throw error;
    });
  };
}

function noted(statement: ScriptStatement, note: string): StatementOutcome {
  return { statement, columns: [], rows: [], hasMore: false, isAlone: false, note, timeMs: undefined };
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
    isAlone: false,
    note: columns.length > 0 ? undefined : describeChanges(statement, changes),
    timeMs: undefined,
  };
}

function describeChanges({ keyword }: ScriptStatement, changes: number): string {
  const changesRows = ["INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"].includes(keyword);
  return changesRows ? `${formatNumberOf(changes, "row")} changed` : "Done";
}

function toStop(thrown: unknown, current: ScriptStatement, signal: AbortSignal): Stop {
  if (thrown instanceof MissingCommit) {
    const message = "The transaction did not run, because this run has no COMMIT for it. " +
      "Add a COMMIT if it is missing, and run it together with its BEGIN";
    return { message, statement: current };
  }
  const failure = thrown instanceof ScriptFailure ? thrown as ScriptFailure<ScriptStatement> : undefined;
  const cause = failure === undefined ? thrown : failure.cause;
  const statement = failure?.statement ?? current;
  const sent = failure?.statements ?? [current];
  const isCanceled = signal.aborted && (cause === signal.reason || isWalraftError(cause, "cancelled"));
  const message = isCanceled ? "Canceled" : messageOf(cause);
  if (!isWalraftError(cause)) {
    return {
      message: cause instanceof ReadsPast ? `${message}; click Back to now first` : message,
      statement,
    };
  }
  if (cause.mayHaveCommitted) return { message, statement, inDoubt: sent.filter(mayWrite), lost: cause };
  const { offset } = cause.details;
  return {
    message: sent[0] === current ? message : `The transaction was rolled back. ${message}`,
    statement,
    offset: typeof offset === "number" ? offset : undefined,
  };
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
