import { messageOf } from "../../../core/base/thrown.ts";
import { type Client, isWalraftError, WalraftError } from "../../client/mod.ts";
import type { EncodingOption } from "../../common/file_encoding.ts";
import { visible } from "../../common/visible_text.ts";
import type { CommandContext } from "../command.ts";
import { ProgressBar } from "../terminal/progress_bar.ts";
import type { LoadOptions } from "./load.ts";
import { rereadable, type Source } from "../backup/source.ts";
import { adviceForError } from "./scripts/script_origin.ts";
import { FileWriter } from "../engine/file_writer.ts";
import { InsertRuns } from "../engine/insert_runs.ts";
import { endsInTransaction } from "./scripts/ends_in_transaction.ts";
import { checkScript } from "./scripts/decode_script.ts";
import { ScriptReader } from "./scripts/read_script.ts";
import { SCRIPT_RULES } from "../../client/scripts/script_rules.ts";
import { MissingCommit, ScriptConnection, ScriptRunner } from "../../client/scripts/script_runner.ts";
import type { Commit } from "../../client/scripts/script_sender.ts";
import { controlOf, ScriptFailure } from "../../client/scripts/script_statement.ts";
import { type LineStatement, ScriptTranslator } from "./scripts/script_translator.ts";
import type { StatementText } from "../../../core/sql_text/statements.ts";
import { isTooLong, TOO_LONG } from "../../client/scripts/divide_statement.ts";
import { hasKeywords } from "../../../core/sql_text/keywords.ts";

/** Calls `onStatement` for each statement in a script and returns the count. Errors include the file and line. */
async function eachStatement(
  script: ScriptReader,
  signal: AbortSignal,
  onStatement: (
    statement: StatementText,
    at: number,
    chunk: readonly StatementText[],
  ) => Promise<void> | void,
): Promise<number> {
  let count = 0;
  for await (const statements of script.statements()) {
    for (const [at, statement] of statements.entries()) {
      signal.throwIfAborted();
      try {
        if (statement.text.startsWith(".")) throw new Error('near ".": syntax error');
        rejectOtherFiles(statement);
        await onStatement(statement, at, statements);
      } catch (cause) {
        const isRemote = isWalraftError(cause) && cause.code !== "invalid_argument";
        if (isRemote || cause instanceof ScriptFailure) throw cause;
        throw script.failure(statement, messageOf(cause), cause);
      }
      count++;
    }
  }
  return count;
}

/** Throws if a statement would access other files on the local machine. */
function rejectOtherFiles({ keyword, text }: StatementText): void {
  if (keyword === "ATTACH" || keyword === "DETACH" || (keyword === "VACUUM" && hasKeywords("into")(text))) {
    throw new Error(`${keyword} cannot be loaded: a script may access only one database`);
  }
}

/** The statement that precedes the transaction of a dump. */
const DUMP_START = "PRAGMA foreign_keys=OFF";

export interface ScriptOutcome {
  readonly statements: number;
  /** Set if the last statement is a ROLLBACK. It is `dump` if that transaction began like the output of `.dump`. */
  readonly finalRollback: "dump" | "other" | undefined;
}

/** Runs a script in a new SQLite file. */
export async function buildFile(
  script: Source,
  option: EncodingOption,
  path: string,
  context: CommandContext,
): Promise<ScriptOutcome> {
  using bar = new ProgressBar(context.output, "running", script.bytes);
  using db = new FileWriter(path);
  const runs = new InsertRuns(db);
  const reader = new ScriptReader(script.name, script.open((bytes) => bar.update(bytes)), option);
  let last: StatementText | undefined;
  let isDump = false;
  const statements = await eachStatement(reader, context.signal, (statement, at, chunk) => {
    if (statement.keyword === "BEGIN") isDump = last?.text.startsWith(DUMP_START) === true;
    last = statement;
    if (runs.takes(chunk, at)) return;
    const run = (): void => db.run({ sql: statement.text }, statement.keyword);
    return statement.keyword === "CALL" ? db.prepareCall(statement.text).then(run) : run();
  });
  try {
    const warnings = db.finish();
    bar.end();
    for (const warning of warnings) context.output.stderr(`Warning: ${warning}\n`);
  } catch (cause) {
    throw reader.failure(undefined, messageOf(cause), cause);
  }
  const isRolledBack = last !== undefined && controlOf(last)?.kind === "rollback";
  return { statements, finalRollback: isRolledBack ? (isDump ? "dump" : "other") : undefined };
}

/** How much of a script has been committed. */
interface Progress {
  statements: number;
  batches: number;
  changes: number;
  /** Undefined after a stream, which does not report it. */
  index: number | undefined;
  /** The line number of the last committed statement. */
  lastLine: number;
  /** Whether only a part of that statement has been committed. */
  hasPart: boolean;
}

/** A larger file is first checked for truncation, because the runner may be unable to hold back its transactions. */
const UNCHECKED_BYTES_MAX = 1024 * 1024;

/** Sends a script in atomic batches to a database that already has tables. */
export async function sendScript(
  client: Client,
  options: LoadOptions,
  source: Source,
  context: CommandContext,
): Promise<string> {
  const option = options.read ?? {};
  using script = await rereadable(source);
  using bar = new ProgressBar(context.output, "sending", script.bytes);
  const database = client.database(options.database);
  const done: Progress = { statements: 0, batches: 0, changes: 0, index: 0, lastLine: 0, hasPart: false };
  const reader = new ScriptReader(script.name, script.open((bytes) => bar.update(bytes)), option);
  using translator = new ScriptTranslator();
  const rules = { ...SCRIPT_RULES.load, batchStatements: options.batchStatements };
  const runner = new ScriptRunner<LineStatement>(new ScriptConnection(database), rules, {
    onCommit: (commit) => {
      note(done, commit);
      for (const warning of commit.warnings ?? []) context.output.stderr(`Warning: ${visible(warning)}\n`);
    },
  });
  const { signal } = context;
  const runAll = async (statements: Iterable<LineStatement>): Promise<void> => {
    for (const statement of statements) await runner.run(statement, { signal });
  };
  try {
    // Both checks decode the whole script, so an invalid byte is found before the first batch.
    if ((script.bytes ?? 0) > UNCHECKED_BYTES_MAX) {
      const statements = new ScriptReader(script.name, script.open(() => {}), option).statements();
      if (await endsInTransaction(statements, signal)) throw new MissingCommit();
    } else {
      await checkScript(script.open(() => {}), option, signal).catch((cause) => {
        throw new Error(`Cannot load ${script.name}: ${messageOf(cause)}`, { cause });
      });
    }
    await eachStatement(reader, signal, (statement) => runAll(translator.translate(statement)));
    await runAll(translator.finish());
    await runner.finish({ signal });
  } catch (thrown) {
    if (thrown instanceof ScriptFailure && isWalraftError(thrown.cause)) {
      throw nameLine(thrown.cause, script.name, reader, thrown, done);
    }
    const error = thrown instanceof MissingCommit ? reader.failure(undefined, thrown.message) : thrown;
    if (isWalraftError(error) || context.signal.aborted) throw error;
    throw new Error(`${messageOf(error)}; ${loaded(done)}`, { cause: error });
  } finally {
    await runner.close();
  }
  const index = done.index === undefined ? "" : `, index ${done.index}`;
  return `${done.statements} statements in ${done.batches} batches, ${done.changes} rows changed${index}`;
}

/** Matches the prefix of a node's error message. The prefix is replaced with the file name and line number. */
const PREFIX = /^Cannot run the statement: /;

const TOO_LARGE =
  "a value larger than 11 MiB can be loaded only into a new database, from a script or a SQLite file";

function note(done: Progress, { count, changes, index, last }: Commit<LineStatement>): void {
  done.statements += count;
  done.batches++;
  done.changes += changes;
  done.index = index;
  done.lastLine = last?.line ?? done.lastLine;
  done.hasPart = last?.continues === true;
}

/** Rewrites an error to say where the script failed, how much was loaded, and what to do. */
function nameLine(
  error: WalraftError,
  file: string,
  reader: ScriptReader,
  { statement, statements }: ScriptFailure<LineStatement>,
  done: Progress,
): WalraftError {
  const { code, retry, mayHaveCommitted, status, details } = error;
  const [first, last] = [statements[0]?.line ?? 1, statements.at(-1)?.line];
  const fate = mayHaveCommitted
    ? `, and lines ${first} to ${last} may have been; check for their changes before retrying`
    : "";
  const long = code === "bad_request" ? statements.find(isTooLong) : undefined;
  const problem = long === undefined ? reader.explain(error.message.replace(PREFIX, "")) : TOO_LONG;
  const advice = code === "body_too_large" ? TOO_LARGE : adviceForError(problem);
  const message = `Cannot load ${file}:${(long ?? statement)?.line ?? first}: ${problem}; ${
    loaded(done, first)
  }${fate}${advice === undefined ? "" : `; ${advice}`}`;
  return new WalraftError({ code, message, retry, mayHaveCommitted, status, details, cause: error });
}

/** @param nextLine the first line that was not loaded */
function loaded({ batches, statements, lastLine, hasPart }: Progress, nextLine = Infinity): string {
  if (batches === 0) return "nothing was loaded";
  if (!hasPart && lastLine < nextLine) return `everything up to line ${lastLine} was loaded`;
  const part = hasPart ? ", and a part of the next one," : "";
  return `the first ${statements === 1 ? "statement" : `${statements} statements`}${part} had been loaded`;
}
