/** Runs a script's statements one by one, as `walraft shell` does. A BEGIN … COMMIT block runs as one batch. */
import { ScriptGrouping } from "../../common/script_grouping.ts";
import type { AsOf, Database, SqlRowArray, SqlStatement, StatementResult } from "../../client/mod.ts";
import { isWalraftError } from "../../client/mod.ts";
import { LastWrite } from "../../client/last_write.ts";
import {
  DEFER_FOREIGN_KEYS,
  defersAfter,
  foreignKeysSwitch,
} from "../../../core/sql_text/foreign_keys_switch.ts";
import type { StatementText } from "../../../core/sql_text/statements.ts";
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
  readonly database: Database;
  readonly asOf: AsOf | undefined;
  readonly signal: AbortSignal;
  /** Supplies `last_insert_rowid()` and `changes()` to later statements, even across runs. */
  readonly lastWrite: LastWrite;
  readonly confirm: Confirm;
}

/** The timeout is generous because the user can cancel the statement. */
const TIMEOUT_MS = 600_000;
const EXACT = { rows: "arrays", integers: "bigint", timeoutMs: TIMEOUT_MS } as const;

/** Yields each statement's outcome as soon as it is available. Throws `ScriptError` at the first failure. */
export async function* runScript(
  statements: readonly ScriptStatement[],
  options: ScriptOptions,
): AsyncGenerator<StatementOutcome> {
  let transaction: ScriptStatement[] | undefined;
  let foreignKeys: "on" | "off" = "on";
  let foreignKeysAtBegin: "on" | "off" = "on";
  let defers = false;
  for (const statement of statements.length > 1 ? grouped(statements) : statements) {
    const { keyword } = statement;
    const reject = (message: string) => new ScriptError(message, statement, statement.start);
    defers = transaction === undefined && defersAfter(statement, defers);
    if (keyword === "BEGIN") {
      if (transaction !== undefined) {
        throw reject("Cannot BEGIN within a transaction: COMMIT or ROLLBACK first");
      }
      if (options.asOf !== undefined) {
        throw reject("Cannot BEGIN while viewing history; click Back to now first");
      }
      transaction = defers ? [{ ...statement, text: DEFER_FOREIGN_KEYS }] : [];
      foreignKeysAtBegin = foreignKeys;
    } else if (keyword === "COMMIT" || keyword === "END") {
      if (transaction === undefined) {
        throw reject(`Cannot ${keyword}: the statements being run include no BEGIN`);
      }
      yield* commit(statement, transaction, foreignKeysAtBegin, options);
      transaction = undefined;
    } else if (statement.kind === "savepoint") {
      throw reject(`Cannot run ${keyword} to a savepoint: a transaction is sent as a whole at COMMIT`);
    } else if (keyword === "ROLLBACK") {
      if (transaction === undefined) {
        throw reject("Cannot ROLLBACK: the statements being run include no BEGIN");
      }
      yield noted(
        statement,
        `${formatNumberOf(transaction.length, "statement")} discarded; nothing was sent`,
      );
      transaction = undefined;
    } else if (foreignKeysSwitch(statement.text) !== undefined) {
      foreignKeys = foreignKeysSwitch(statement.text) ?? "on";
      transaction?.push(statement);
      yield noted(statement, `Foreign keys are ${foreignKeys} for the statements that follow in this run`);
    } else if (transaction !== undefined) {
      transaction.push(statement);
    } else {
      yield await runAlone(statement, foreignKeys, options);
    }
  }
  if (transaction !== undefined) {
    const last = statements.at(-1) as ScriptStatement;
    const message = "Nothing was changed: BEGIN and COMMIT must run together. Select both, or click Run all";
    throw new ScriptError(message, last, undefined);
  }
}

function* grouped(statements: readonly ScriptStatement[]): Generator<ScriptStatement> {
  const grouping = new ScriptGrouping<ScriptStatement>();
  for (const statement of statements) {
    try {
      yield* grouping.push(statement);
    } catch (error) {
      throw new ScriptError((error as Error).message, statement, statement.start);
    }
  }
  yield* grouping.finish();
}

function noted(statement: ScriptStatement, note: string): StatementOutcome {
  return { statement, columns: [], rows: [], hasMore: false, note, timeMs: undefined };
}

async function runAlone(
  statement: ScriptStatement,
  foreignKeys: "on" | "off",
  { database, asOf, signal, lastWrite, confirm }: ScriptOptions,
): Promise<StatementOutcome> {
  const options = { ...EXACT, signal, ...(asOf === undefined ? {} : { asOf }) };
  const [{ sql: text } = { sql: statement.text }] = lastWrite.rewrite([{ sql: statement.text }]);
  const capped = cappedQuery({ ...statement, text });
  if (capped !== undefined) {
    try {
      const result = await database.query(capped, [], options);
      return toOutcome(statement, { ...result, changes: 0 }, result.timeMs);
    } catch (error) {
      // The statement was wrapped in a query that limits its rows. After a SQL error, rerun it without the
      // wrapper, so that the error offset matches the user's text.
      if (!isWalraftError(error, "sql_error")) throw toScriptError(error, statement);
    }
  }
  try {
    if (foreignKeys === "off" && statement.kind !== "read" && statement.keyword !== "VACUUM") {
      // Allow dangling foreign key references, because this batch may be one step of a larger change, such as
      // a table rebuild.
      const batch = await sendConfirmed(
        [statement],
        (checks) => database.batch<SqlRowArray>([text], { ...options, ...checks, foreignKeys: "unchecked" }),
        confirm,
      );
      return toOutcome(statement, batch.results[0] ?? { columns: [], rows: [], changes: 0 }, batch.timeMs);
    }
    const result = await sendConfirmed(
      [statement],
      (checks) => database.run<SqlRowArray>(text, [], { ...options, ...checks }),
      confirm,
    );
    lastWrite.note([{ sql: text }], [result]);
    return toOutcome(statement, result, result.timeMs);
  } catch (error) {
    throw toScriptError(error, statement);
  }
}

async function* commit(
  last: ScriptStatement,
  statements: readonly ScriptStatement[],
  foreignKeys: "on" | "off",
  { database, signal, lastWrite, confirm }: ScriptOptions,
): AsyncGenerator<StatementOutcome> {
  if (statements.length === 0) {
    yield noted(last, "Nothing to commit");
    return;
  }
  const texts = lastWrite.rewrite(statements.map((statement): SqlStatement => ({ sql: statement.text })));
  const batch = await sendConfirmed(
    statements,
    (checks) => database.batch<SqlRowArray>(texts, { ...EXACT, ...checks, signal, foreignKeys }),
    confirm,
  ).catch((error) => {
    const index = isWalraftError(error) ? error.details.statement_index : undefined;
    throw toScriptError(error, statements[index ?? 0] ?? last, "The transaction was rolled back. ");
  });
  lastWrite.note(texts, batch.results);
  for (const [i, result] of batch.results.entries()) {
    const statement = statements[i];
    if (statement !== undefined && result.columns.length > 0) yield toOutcome(statement, result, undefined);
  }
  const changes = batch.results.reduce((sum, result) => sum + result.changes, 0);
  const committed = `${formatNumberOf(statements.length, "statement")} committed`;
  yield { ...noted(last, `${committed}, ${formatNumberOf(changes, "row")} changed`), timeMs: batch.timeMs };
}

function toOutcome(
  statement: ScriptStatement,
  { columns, rows, changes }: Pick<StatementResult<SqlRowArray>, "columns" | "rows" | "changes">,
  timeMs: number | undefined,
): StatementOutcome {
  return {
    statement,
    columns: withoutNumbers(columns).map(LastWrite.columnOf),
    rows: rows.slice(0, RESULT_ROWS_MAX),
    hasMore: rows.length > RESULT_ROWS_MAX,
    note: columns.length > 0 ? undefined : describeChanges(statement, changes),
    timeMs,
  };
}

function describeChanges({ keyword }: ScriptStatement, changes: number): string {
  const changesRows = ["INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"].includes(keyword);
  return changesRows ? `${formatNumberOf(changes, "row")} changed` : "Done";
}

function toScriptError(error: unknown, statement: ScriptStatement, before = ""): unknown {
  if (!isWalraftError(error)) return error;
  const offset = typeof error.details.offset === "number" ? error.details.offset : undefined;
  const position = offset === undefined ? undefined : statement.start + offset;
  return new ScriptError(before + error.message, statement, position);
}

/**
 * Wraps a query so that it returns at most `RESULT_ROWS_MAX` + 1 rows. The extra row reveals whether the
 * result was truncated. Returns undefined if the statement is not a query.
 */
function cappedQuery({ text, kind, keyword }: StatementText): string | undefined {
  if (kind !== "read" || !SELECTS.has(keyword)) return undefined;
  return `SELECT * FROM (\n${text}\n) LIMIT ${RESULT_ROWS_MAX + 1}`;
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
