import { messageOf } from "../../../core/base/thrown.ts";
import { type Client, isWalraftError, type SqlStatement, WalraftError } from "../../client/mod.ts";
import type { CommandContext } from "../command.ts";
import { ProgressBar } from "../terminal/progress_bar.ts";
import type { LoadOptions } from "./load.ts";
import { isSent, rejectOtherFiles, type ScriptBatch, ScriptBatches } from "./script_batches.ts";
import { readChunks } from "./file_stream.ts";
import { type Source, spool } from "./source.ts";
import { adviceForError } from "../scripts/script_origin.ts";
import { PrivateDatabase } from "../scripts/private_database.ts";
import { CommittedEarly } from "../scripts/private_transactions.ts";
import { findRolledBack } from "../scripts/rolled_back.ts";
import { ScriptReader } from "../scripts/read_script.ts";
import { LastWrite } from "../../client/last_write.ts";
import { ScriptTranslator } from "../scripts/script_translator.ts";
import type { StatementText } from "../../../core/sql_text/statements.ts";

/** Calls `onStatement` for each statement in a script and returns the count. Errors include the file and line. */
async function eachStatement(
  script: ScriptReader,
  signal: AbortSignal,
  onStatement: (statement: StatementText) => Promise<void> | void,
): Promise<number> {
  let count = 0;
  for await (const statements of script.statements()) {
    for (const statement of statements) {
      signal.throwIfAborted();
      try {
        if (statement.text.startsWith(".")) throw new Error('near ".": syntax error');
        await onStatement(statement);
      } catch (cause) {
        if (isWalraftError(cause) || cause instanceof CommittedEarly) throw cause;
        throw script.failure(statement, messageOf(cause), cause);
      }
      count++;
    }
  }
  return count;
}

/**
 * Runs a script in a new SQLite file and returns the number of statements. If the script rolls back changes that
 * had to be committed early, it runs a second time without the statements that it rolls back.
 */
export async function buildNativeFile(
  source: Source,
  path: string,
  context: CommandContext,
  isUpgradedCluster?: () => Promise<boolean>,
): Promise<number> {
  const open = (): PrivateDatabase => new PrivateDatabase(path, isUpgradedCluster);
  using copy = source.path === undefined ? await spool(source) : undefined;
  const script: Source = copy === undefined ? source : {
    ...source,
    bytes: (await copy.stat()).size,
    open: (onBytes) => ReadableStream.from(readChunks(copy, onBytes)),
  };
  try {
    return await runScript(script, open, context, () => false);
  } catch (error) {
    if (!(error instanceof CommittedEarly)) throw error;
  }
  await Deno.remove(path);
  const statements = new ScriptReader(script.name, script.open(() => {})).statements();
  return await runScript(script, open, context, await findRolledBack(statements, context.signal));
}

async function runScript(
  script: Source,
  open: () => PrivateDatabase,
  context: CommandContext,
  isSkipped: (statement: StatementText) => boolean,
): Promise<number> {
  using bar = new ProgressBar(context.output, "running", script.bytes);
  using db = open();
  const reader = new ScriptReader(script.name, script.open((bytes) => bar.update(bytes)));
  const count = await eachStatement(reader, context.signal, (statement) => {
    rejectOtherFiles(statement);
    return isSkipped(statement) ? undefined : db.runAny({ sql: statement.text }, statement.keyword);
  });
  try {
    const warnings = db.finish();
    bar.end();
    for (const warning of warnings) context.output.stderr(`Warning: ${warning}\n`);
  } catch (cause) {
    throw reader.failure(undefined, messageOf(cause), cause);
  }
  return count;
}

/** How much of a script has been committed. */
interface Progress {
  statements: number;
  batches: number;
  changes: number;
  index: number;
  /** The line number of the last statement that was fully committed. */
  lastLine: number;
  /** Whether part of the statement after `lastLine` has also been committed. */
  hasPart: boolean;
}

/** Sends a script in atomic batches to a database that already has tables. */
export async function sendScript(
  client: Client,
  options: LoadOptions,
  script: Source,
  context: CommandContext,
): Promise<string> {
  using bar = new ProgressBar(context.output, "sending", script.bytes);
  const database = client.database(options.database);
  const batches = new ScriptBatches(options.batchStatements);
  const done: Progress = { statements: 0, batches: 0, changes: 0, index: 0, lastLine: 0, hasPart: false };
  const reader = new ScriptReader(script.name, script.open((bytes) => bar.update(bytes)));
  using translator = new ScriptTranslator();
  const lastWrite = new LastWrite();
  const send = async (batch: ScriptBatch | undefined) => {
    if (batch === undefined) return;
    try {
      const call = { ...batch.options, signal: context.signal };
      const { results, index } = await database.batch(
        lastWrite.rewrite(batch.statements),
        call,
      );
      lastWrite.note(batch.statements, results);
      // The batch may start with a PRAGMA that is not part of the script.
      const own = results.slice(results.length - batch.parts.length);
      note(done, batch, own.reduce((sum, result) => sum + result.changes, 0), index);
    } catch (error) {
      throw nameLine(error, script.name, reader, batch, done);
    }
  };
  const sendAll = async (statements: Iterable<SqlStatement>, line: number) => {
    let waiting: SqlStatement | undefined;
    const add = async (isLast: boolean) => {
      const foreignKeys = translator.foreignKeys ?? "on";
      if (waiting !== undefined) await send(batches.add({ statement: waiting, line, isLast, foreignKeys }));
    };
    for (const statement of statements) {
      await add(false);
      waiting = statement;
    }
    await add(true);
  };
  try {
    let line = 1;
    await eachStatement(reader, context.signal, async (statement) => {
      line = statement.line;
      if (isSent(statement)) await sendAll(translator.translate(statement), line);
    });
    await sendAll(translator.finish(), line);
    await send(batches.take());
  } catch (error) {
    if (isWalraftError(error) || context.signal.aborted) throw error;
    throw new Error(`${messageOf(error)}; ${loaded(done)}`, { cause: error });
  }
  return `${done.statements} statements in ${done.batches} batches, ${done.changes} rows changed, index ${done.index}`;
}

/** Matches the prefix of a node's error message. The prefix is replaced with the file name and line number. */
const PREFIX = /^(?:Statement \d+ of \d+: )?Cannot run the statement: /;

const TOO_LARGE =
  "a value larger than 11 MiB can be loaded only into a new database, from a script or a SQLite file";

function note(done: Progress, { parts }: ScriptBatch, changes: number, index: number): void {
  const whole = parts.filter(({ isLast }) => isLast);
  done.statements += whole.length;
  done.batches++;
  done.changes += changes;
  done.index = index;
  done.lastLine = whole.at(-1)?.line ?? done.lastLine;
  done.hasPart = parts.at(-1)?.isLast === false;
}

/** Rewrites an error to say where the script failed, how much was loaded, and what to do. */
function nameLine(
  error: unknown,
  file: string,
  reader: ScriptReader,
  { parts, statements }: ScriptBatch,
  done: Progress,
): unknown {
  if (!isWalraftError(error)) return error;
  const { code, retry, mayHaveCommitted, status, details } = error;
  // The batch may start with a PRAGMA that is not part of the script.
  const position = (details.statement_index ?? 0) - (statements.length - parts.length);
  const [first, last] = [parts[0]?.line ?? 1, parts.at(-1)?.line];
  const fate = mayHaveCommitted
    ? `, and lines ${first} to ${last} may have been; check for their changes before retrying`
    : "";
  const problem = reader.explain(error.message.replace(PREFIX, ""));
  const advice = code === "body_too_large" ? TOO_LARGE : adviceForError(problem);
  const message = `Cannot load ${file}:${parts[position]?.line ?? first}: ${problem}; ${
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
