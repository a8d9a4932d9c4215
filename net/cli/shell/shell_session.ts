/** The shell's core, independent of the terminal: it takes lines and prints results. */
import { messageOf } from "../../../core/base/thrown.ts";
import { opens, parseControl } from "../../../core/sql_text/control.ts";
import {
  type AsOf,
  type Client,
  isWalraftError,
  type SqlRowArray,
  type SqlStatement,
} from "../../client/mod.ts";
import { EXACT_ROWS } from "../../client/scripts/script_requests.ts";
import { SCRIPT_RULES } from "../../client/scripts/script_rules.ts";
import { ReadsPast, ScriptConnection, ScriptRunner } from "../../client/scripts/script_runner.ts";
import {
  ScriptFailure,
  type ScriptStatement,
  toScriptStatement,
} from "../../client/scripts/script_statement.ts";
import { withMessage } from "../../client/walraft_error.ts";
import { toHranaStatement, toStatementResult } from "../../client/transactions/hrana_values.ts";
import { REQUEST } from "../connection/client_command.ts";
import { isVacuum } from "../load/scripts/skipped_statements.ts";
import { describeError } from "../terminal/describe_error.ts";
import { isDotCommand, runDotCommand } from "./dot_commands.ts";
import { caretHint } from "./error_hint.ts";
import { type Input, type Output, ReaderGone } from "../terminal/output.ts";
import { adviceFor, adviceForError, ORIGIN_CHARACTERS_MAX } from "../load/scripts/script_origin.ts";
import { ScriptTranslator } from "../load/scripts/script_translator.ts";
import { requireWhere } from "../../common/change_guard.ts";
import { keywordOf, StatementScanner, type StatementText } from "../../../core/sql_text/statements.ts";
import { ResultPrinter, type ShellStatement } from "./result_printer.ts";
import type { ShellLevel } from "./shell.ts";
import type { OutputMode } from "./output_modes.ts";
import type { ResultStyle } from "./result_format.ts";
import { ResultTarget } from "./result_target.ts";

type SessionState = "running" | "failed" | "quit";

/** The maximum length of an input line. A file with a longer line is probably not a script. */
const LINE_CHARACTERS_MAX = 64 * 1024 * 1024;
/** The nesting limit for `.read`, which stops a script that reads itself. */
const SCRIPT_DEPTH_MAX = 16;
const TIMEOUT_SYNTAX = "PRAGMA statement_timeout = MS";
/** How the prompt shows the state of a transaction. */
const MARKS = { open: "*", locked: "*(write lock)", ended: "!(needs ROLLBACK)" } as const;

export class ShellSession implements AsyncDisposable {
  readonly client: Client;
  readonly runner: ScriptRunner<ShellStatement>;
  /** Receives notes and errors. */
  readonly output: Output;
  readonly results: ResultTarget;
  /** Standard input, if it is still available to `.read` and `.import`. */
  input: Input | undefined;
  /** The encoding of the files that `.read` and `.import` read. */
  encoding: string | undefined;
  mode: OutputMode;
  headers = true;
  timer = false;
  changes = false;
  /** Whether to print statements before they run. */
  echo = false;
  /** Whether a script stops at its first error. */
  bail = true;
  /**
   * Whether to reject UPDATE and DELETE statements that have no WHERE clause. They are rejected before they
   * are sent or buffered.
   */
  guard = false;
  /** Overrides for the output mode's defaults. */
  style: { -readonly [K in "separator" | "nullText" | "widths" | "table"]?: ResultStyle[K] } = {};
  exitCode = 0;
  /** Whether any statement failed, even if the script continued. */
  hasFailed = false;
  readonly #printer: ResultPrinter;
  #level: ShellLevel = "linearizable";
  /** An interactive session prints status messages and continues after errors. */
  readonly isInteractive: boolean;
  #scanner = new StatementScanner();
  #state: SessionState = "running";
  /** The number of nested scripts in progress. Errors include line numbers only inside a script. */
  #depth = 0;
  /** The translator for the current script. */
  #translator: ScriptTranslator | undefined;
  /** Advice to add to errors if the script is a dump from a database system other than SQLite. */
  #advice: string | undefined;

  constructor(client: Client, database: string, output: Output, mode: OutputMode, isInteractive: boolean) {
    this.client = client;
    this.runner = new ScriptRunner(new ScriptConnection(client.database(database)), SCRIPT_RULES.shell, {
      onResult: (statement, result) => this.#printer.result(statement, result),
      onCommit: (commit) => this.#printer.commit(commit),
      openLarge: async (options) =>
        await (await import("./large_transaction.ts")).openLarge(client, this.runner.database.name, options),
    });
    this.runner.settings.timeoutMs = REQUEST.defaultMs;
    this.output = output;
    this.#printer = new ResultPrinter(this);
    this.results = new ResultTarget(output, (action) => {
      if (this.#isTyped && !this.results.hasFiles) action(true);
      else this.runner.after((isReached) => action(isReached || !this.bail));
    });
    this.mode = mode;
    this.isInteractive = isInteractive;
  }

  get state(): SessionState {
    return this.#state;
  }

  get #isTyped(): boolean {
    return this.isInteractive && this.#depth === 0;
  }

  /** Whether earlier statements of a script may not have run yet. */
  get isBehind(): boolean {
    return !this.#isTyped && this.runner.hasUncommitted && this.runner.typedStream === undefined;
  }

  /** Whether those statements may write. */
  get awaitsWrites(): boolean {
    return this.isBehind && !this.runner.dryRun && !this.runner.hasOnlyQueries;
  }

  get level(): ShellLevel {
    return this.#level;
  }

  /** @param asOf the point in time that queries read, or undefined for the current state at `level` */
  setView(level: ShellLevel, asOf: AsOf | undefined): void {
    this.#level = level;
    this.runner.view = asOf === undefined ? { level } : { asOf };
  }

  /** Commits the statements that wait because of temporary objects. Throws if a transaction is open. */
  async commitBefore(action: string, signal: AbortSignal): Promise<void> {
    if (this.runner.isInTransaction) {
      throw new Error(`Cannot ${action} in a transaction: COMMIT or ROLLBACK first`);
    }
    await this.runner.finish({ signal });
  }

  /** Runs a query for the shell itself. The query sees a typed transaction's changes, and cannot cause a conflict. */
  async inspect(statement: SqlStatement, signal: AbortSignal): Promise<readonly SqlRowArray[]> {
    const { typedStream: stream, database, view, settings } = this.runner;
    await stream?.refresh();
    if (stream?.state === "locked") {
      // The signal is not passed, because canceling the request would end the transaction.
      const [result] = await stream.run([toHranaStatement(statement, "params")], settings.foreignKeys, {});
      return toStatementResult<SqlRowArray>(result!, EXACT_ROWS).rows;
    }
    return (await database.query<SqlRowArray>(statement.sql, statement.params, {
      ...EXACT_ROWS,
      ...view,
      signal,
    })).rows;
  }

  /** The prompt, which shows the database and any open transaction or incomplete statement. */
  get prompt(): string {
    const { view: { asOf }, database } = this.runner;
    const name = asOf === undefined ? database.name : `${database.name}@${asOf}`;
    const { open } = this.#scanner;
    const mark = this.runner.isInTransaction ? MARKS[this.runner.stream?.state ?? "open"] : "";
    if (open === "nothing") return `${name}${mark}> `;
    const sign = { statement: "...", string: "'..", comment: "/*.", trigger: ";.." }[open];
    return `${sign.padStart(name.length)}${mark}> `;
  }

  /** Whether the next line continues a statement. */
  get isIncomplete(): boolean {
    return this.#scanner.open !== "nothing";
  }

  quit(code = 0): void {
    this.#state = "quit";
    this.exitCode = code;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _results = this.results;
    await this.runner.close();
  }

  takeInput(): Input {
    const { input } = this;
    this.input = undefined;
    if (input !== undefined) return input;
    throw new Error("Standard input is already in use; pass the commands with -c, and read it only once");
  }

  /** Discards the incomplete statement. Returns whether there was one. */
  clearInput(): boolean {
    const wasOpen = this.isIncomplete;
    this.#scanner.clear();
    return wasOpen;
  }

  /**
   * Processes one line, given without its newline. A trailing carriage return is kept, because it may be
   * inside a string. Errors are printed rather than thrown.
   */
  async line(line: string, signal: AbortSignal): Promise<void> {
    if (this.#scanner.open === "nothing" && isDotCommand(line)) {
      // The SQL scanner does not need the dot command, but it needs the newline to count lines for error
      // messages.
      this.#scanner.push("\n");
      await this.#guard(undefined, async () => {
        await this.#submit(this.#translator?.release() ?? [], signal);
        if (this.echo) this.results.write(`${line}\n`);
        await runDotCommand(this, line.replace(/\r$/, ""), signal);
      });
      this.results.endResult(false);
      return;
    }
    await this.#runAll(() => this.#scanner.push(`${line}\n`), signal);
  }

  /** Runs a script as it streams in, stopping at the first error. */
  async script(chunks: AsyncIterable<string>, signal: AbortSignal): Promise<void> {
    const outer = { scanner: this.#scanner, translator: this.#translator };
    this.#scanner = new StatementScanner();
    using translator = new ScriptTranslator();
    this.#translator = translator;
    this.#depth++;
    try {
      if (this.#depth > SCRIPT_DEPTH_MAX) {
        return this.#fail(`Cannot nest scripts more than ${SCRIPT_DEPTH_MAX} deep`);
      }
      let [rest, beginning] = ["", ""];
      for await (const chunk of chunks) {
        if (beginning.length < ORIGIN_CHARACTERS_MAX) this.#advice = adviceFor(beginning += chunk);
        // A long line may arrive in thousands of chunks, so only the new chunk is searched for newlines.
        const lines = chunk.split("\n");
        lines[0] = rest + lines[0];
        rest = lines.pop() as string;
        if (rest.length > LINE_CHARACTERS_MAX) {
          return this.#fail(`Cannot read a line of more than ${LINE_CHARACTERS_MAX} characters`);
        }
        for (const line of lines) {
          await this.line(line, signal);
          if (this.#state !== "running" || signal.aborted) return;
        }
      }
      if (rest !== "") await this.line(rest, signal);
      if (this.#state === "running") await this.#end(signal);
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof ReaderGone) throw error;
      this.#fail(`Cannot read the input: ${messageOf(error)}`);
    } finally {
      this.#depth--;
      this.#scanner = outer.scanner;
      this.#translator = outer.translator;
      this.#advice = undefined;
    }
  }

  /**
   * Runs a nested script, such as a file. If the script fails, an interactive session continues, and any
   * other session ends.
   */
  async nestedScript(chunks: AsyncIterable<string>, signal: AbortSignal): Promise<void> {
    await this.script(chunks, signal);
    if (this.#isTyped && !this.runner.isInTransaction) await this.finish(signal);
    if (this.isInteractive && this.#state === "failed") this.#state = "running";
  }

  /** Finishes a script. Its last statement may lack a semicolon. */
  async #end(signal: AbortSignal): Promise<void> {
    const { last, open } = this.#scanner.finish();
    if (open === "nothing" && last !== undefined) await this.#runAll(() => [last], signal);
    if (this.#state !== "running") return;
    await this.#guard(undefined, () => this.#submit(this.#translator!.finish(), signal));
    if (open !== "nothing") this.#fail(`Cannot run the last statement: a ${open} is not closed`);
  }

  /** Sends any remaining statements, and reports an uncommitted transaction. Call it after the last script. */
  async finish(signal: AbortSignal): Promise<void> {
    const { runner } = this;
    if (this.#state === "failed" || signal.aborted) return await runner.discard();
    await this.#guard(undefined, async () => {
      if (runner.isInTransaction) {
        if (this.#state !== "quit") {
          throw new Error("BEGIN has no COMMIT, so the transaction was not committed");
        }
        await this.#submit([toScriptStatement("ROLLBACK")], signal);
      }
      await runner.finish({ signal });
    });
  }

  async #runAll(split: () => readonly StatementText[], signal: AbortSignal): Promise<void> {
    let statements: readonly StatementText[] = [];
    const isSplit = await this.#guard(undefined, () => {
      statements = split();
      return Promise.resolve();
    });
    if (!isSplit) return this.#scanner.clear();
    for (const [at, statement] of statements.entries()) {
      if (this.echo) this.results.write(`${statement.text};\n`);
      const isDone = await this.#guard(statement, () => this.#run(statement, signal));
      this.results.endResult(true);
      if (isDone) continue;
      // Skip the remaining statements on this line, because they assume that the failed statement succeeded.
      const notRun = this.bail ? statements.slice(at) : [statement];
      if (this.#isTyped && this.runner.view.asOf === undefined && wouldLeaveOpen(notRun)) {
        await this.runner.failToBegin();
      }
      if (this.bail) return;
    }
  }

  /** A typed statement runs unchanged. A statement from a script first goes through `ScriptTranslator`. */
  async #run(statement: StatementText, signal: AbortSignal): Promise<void> {
    if (this.guard) requireWhere([{ sql: statement.text }]);
    const translator = this.#translator;
    await this.#submit(translator?.translate(statement) ?? [statement], signal);
    if (translator !== undefined && statement.keyword === "VACUUM" && isVacuum(statement.text)) {
      await this.#vacuum(statement, signal);
    }
  }

  async #submit(statements: Iterable<ScriptStatement>, signal: AbortSignal): Promise<void> {
    const show = this.#printer.capture();
    this.#printer.startMs = performance.now();
    for (const statement of statements) {
      const run = (): Promise<string | undefined> =>
        this.runner.run({ show, ...statement }, { signal }, this.#isTyped);
      this.#printer.note(await this.#printer.progress.during(this.runner.database, run));
    }
  }

  /** Runs a script's VACUUM, which `ScriptTranslator` skips. */
  async #vacuum(statement: StatementText, signal: AbortSignal): Promise<void> {
    if (this.runner.dryRun) return;
    if (this.runner.hasUncommitted) {
      throw new Error(
        "Cannot run VACUUM in a transaction or while temporary objects exist; move it after the COMMIT, and drop them",
      );
    }
    await this.#submit([statement], signal);
  }

  /**
   * Calls `run` and returns whether it succeeded. Prints any error, with a caret at the error position if the
   * statement is known.
   */
  async #guard(current: StatementText | undefined, run: () => Promise<void>): Promise<boolean> {
    try {
      await run();
      return true;
    } catch (thrown) {
      if (thrown instanceof ReaderGone) throw thrown;
      const error = explained(thrown, current);
      const failed: ShellStatement | undefined = thrown instanceof ScriptFailure
        ? thrown.statement
        : undefined;
      const statement = failed ?? current;
      const offset = isWalraftError(error) ? error.details.sql_offset : undefined;
      const hint = statement === undefined
        ? undefined
        : caretHint(statement.text, messageOf(error), typeof offset === "number" ? offset : undefined);
      const place = !this.#isTyped && statement?.line !== undefined ? `line ${statement.line}: ` : "";
      const known = this.#advice ?? (this.#depth > 0 ? adviceForError(messageOf(error)) : undefined);
      const advice = known === undefined ? "" : `; ${known}`;
      const message = describeError(error, statement && TIMEOUT_SYNTAX);
      this.#fail(place + message + advice + (hint === undefined ? "" : `\n${hint}`));
      return false;
    }
  }

  #fail(message: string): void {
    this.output.stderr(`Error: ${message}\n`);
    this.hasFailed = true;
    this.runner.typedStream?.noteError();
    if (this.bail || this.isInteractive) this.#state = "failed";
  }

  /**
   * Lets an interactive session continue after an error.
   * @param hasTypeAhead whether the next line has already been entered
   */
  resume(hasTypeAhead: boolean): void {
    this.runner.typedStream?.endLine(hasTypeAhead);
    if (this.#state === "failed") this.#state = "running";
  }
}

/** Whether the user expects a transaction to be open after these statements, even if they are not valid. */
function wouldLeaveOpen(statements: readonly StatementText[]): boolean {
  let isOpen = false;
  for (const { text, kind } of statements) {
    // After a missing semicolon, BEGIN is the last line of another statement.
    const last = parseControl(text.slice(text.lastIndexOf("\n") + 1));
    isOpen ||= /^(?:BEGIN|START|SAVEPOINT)$/.test(keywordOf(text)) || (last !== undefined && opens(last));
    if (kind === "commit" || kind === "rollback") isOpen = false;
  }
  return isOpen;
}

/** Returns the error to print. It quotes the failed statement, unless that is the one that was just read. */
function explained(error: unknown, current?: StatementText): unknown {
  if (error instanceof ReadsPast) {
    return new Error(`${error.message}; use .asof off to return to the present`);
  }
  if (!(error instanceof ScriptFailure)) return error;
  const { cause, statement, statements } = error as ScriptFailure<ShellStatement>;
  if (!isWalraftError(cause) || statement === undefined || cause.mayHaveCommitted) return cause;
  if (statements.length === 1 && (current ?? statement).text === statement.text) return cause;
  const place = `statement ${statements.indexOf(statement) + 1} of the transaction`;
  return withMessage(
    cause,
    `${cause.message}, in ${place}, which was rolled back: ${statement.text.slice(0, 200)}`,
  );
}
