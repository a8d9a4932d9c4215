/** The shell's core, independent of the terminal: it takes lines and prints results. */
import { messageOf } from "../../../core/base/thrown.ts";
import { isWalraftError, type SqlValue } from "../../client/mod.ts";
import { describeError } from "../terminal/describe_error.ts";
import { isDotCommand, runDotCommand } from "./dot_commands.ts";
import { caretHint } from "./error_hint.ts";
import { type Input, type Output, ReaderGone } from "../terminal/output.ts";
import { adviceFor, adviceForError, ORIGIN_CHARACTERS_MAX } from "../scripts/script_origin.ts";
import { ScriptTranslator } from "../scripts/script_translator.ts";
import { requireWhere } from "../../common/change_guard.ts";
import { ScriptGrouping } from "../../common/script_grouping.ts";
import { StatementScanner, type StatementText } from "../../../core/sql_text/statements.ts";
import type { StatementOutcome, StatementRunner } from "./statement_runner.ts";
import { formatRows, type OutputMode, type ResultStyle } from "./result_format.ts";
import { ResultTarget } from "./result_target.ts";
import { StatementProgress } from "../terminal/statement_progress.ts";

type SessionState = "running" | "failed" | "quit";

/** The maximum length of an input line. A file with a longer line is probably not a script. */
const LINE_CHARACTERS_MAX = 64 * 1024 * 1024;
/** The nesting limit for `.read`, which stops a script that reads itself. */
const SCRIPT_DEPTH_MAX = 16;
const TIMEOUT_SYNTAX = "PRAGMA statement_timeout = MS";
/** How the prompt shows the state of a transaction. */
const MARKS = { open: "*", locked: "*(write lock)", ended: "!(needs ROLLBACK)" } as const;

/** The modes that print column names even if there are no rows. */
const TABLES: ReadonlySet<OutputMode> = new Set<OutputMode>(["table", "column"]);

export class ShellSession implements Disposable {
  readonly runner: StatementRunner;
  /** Receives notes and errors. */
  readonly output: Output;
  readonly results: ResultTarget;
  /** Standard input, if it is still available to `.read` and `.import`. */
  input: Input | undefined;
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
  #totalChanges = 0;
  /** An interactive session prints status messages and continues after errors. */
  readonly isInteractive: boolean;
  #scanner = new StatementScanner();
  #state: SessionState = "running";
  /** The number of nested scripts in progress. Errors include line numbers only inside a script. */
  #depth = 0;
  /** The translator for the current script. */
  #translator: ScriptTranslator | undefined;
  /** Undefined for typed statements, and for a script that is read inside a typed transaction. */
  #grouping: ScriptGrouping<StatementText> | undefined;
  /** Advice to add to errors if the script is a dump from a database system other than SQLite. */
  #advice: string | undefined;

  constructor(runner: StatementRunner, output: Output, mode: OutputMode, isInteractive: boolean) {
    this.runner = runner;
    this.output = output;
    this.results = new ResultTarget(output);
    this.mode = mode;
    this.isInteractive = isInteractive;
  }

  get state(): SessionState {
    return this.#state;
  }

  /** The prompt, which shows the database and any open transaction or incomplete statement. */
  get prompt(): string {
    const { asOf, database } = this.runner;
    const name = asOf === undefined ? database.name : `${database.name}@${asOf}`;
    const { open } = this.#scanner;
    const mark = this.runner.isInTransaction ? MARKS[this.runner.serverTransaction?.state ?? "open"] : "";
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

  [Symbol.dispose](): void {
    this.results[Symbol.dispose]();
  }

  takeInput(): ReadableStream<Uint8Array<ArrayBuffer>> {
    const { input } = this;
    this.input = undefined;
    if (input !== undefined) return input.bytes();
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
      if (this.echo) this.results.write(`${line}\n`);
      await this.#guard(undefined, () => runDotCommand(this, line.replace(/\r$/, ""), signal));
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
    if (!this.runner.isInTransaction) this.#grouping ??= new ScriptGrouping();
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
    if (this.isInteractive && this.#depth === 0) await this.#endGrouping(signal);
    if (this.isInteractive && this.#state === "failed") this.#state = "running";
  }

  /** Finishes a script. Its last statement may lack a semicolon. */
  async #end(signal: AbortSignal): Promise<void> {
    const { last, open } = this.#scanner.finish();
    if (open !== "nothing") return this.#fail(`Cannot run the last statement: a ${open} is not closed`);
    if (last !== undefined) await this.#runAll(() => [last], signal);
    const rest = [...this.#translator?.finish() ?? []];
    if (rest.length > 0) {
      await this.#guard(undefined, async () => void await this.runner.runTogether(rest, signal));
    }
  }

  /** Sends the statements that were buffered because of temporary objects, or discards them after a failure. */
  async #endGrouping(signal: AbortSignal): Promise<void> {
    const rest = [...this.#grouping?.finish() ?? []];
    this.#grouping = undefined;
    if (this.#state !== "failed" && !signal.aborted) await this.#runAll(() => rest, signal);
    else if (rest.length > 0) this.runner[Symbol.dispose]();
  }

  /** Sends any remaining statements, and reports an uncommitted transaction. Call it after the last script. */
  async finish(signal: AbortSignal): Promise<void> {
    await this.#endGrouping(signal);
    if (this.#state !== "running" || !this.runner.isInTransaction) return;
    this.#fail("BEGIN has no COMMIT, so the transaction was not sent");
  }

  async #runAll(split: () => readonly StatementText[], signal: AbortSignal): Promise<void> {
    let statements: readonly StatementText[] = [];
    const isSplit = await this.#guard(undefined, () => {
      statements = split();
      return Promise.resolve();
    });
    if (!isSplit) return this.#scanner.clear();
    for (const statement of statements) {
      if (this.echo) this.results.write(`${statement.text};\n`);
      const isDone = await this.#guard(statement, async () => {
        const startMs = performance.now();
        const progress = new StatementProgress(this.output);
        for (const each of this.#grouping?.push(statement) ?? [statement]) {
          const outcomes = await progress.during(this.runner.database, () => this.#run(each, signal));
          for (const outcome of outcomes) this.print(outcome, performance.now() - startMs);
        }
      });
      this.results.endResult(true);
      // Skip the remaining statements on this line, because they assume that the failed statement succeeded.
      if (!isDone && this.bail) return;
    }
  }

  /**
   * Runs a statement. A statement that the user typed runs unchanged. A statement from a script first goes
   * through `ScriptTranslator`.
   */
  async #run(statement: StatementText, signal: AbortSignal): Promise<StatementOutcome[]> {
    const { runner } = this;
    if (this.guard) requireWhere([{ sql: statement.text }]);
    const translator = this.#translator;
    if (translator === undefined) return await runner.run(statement, signal, this.isInteractive);
    const before = translator.foreignKeys;
    const instead = [...translator.translate(statement)];
    const { foreignKeys } = translator;
    if (foreignKeys !== undefined && foreignKeys !== before) {
      await runner.switchForeignKeys(foreignKeys, signal);
    }
    const [first, ...others] = instead;
    if (statement.keyword === "VACUUM" && instead.at(-1)?.sql !== statement.text) {
      if (first !== undefined) await runner.runTogether(instead, signal);
      return await this.#vacuum(statement, signal);
    }
    if (first === undefined) return [];
    if (others.length === 0 && first.sql === statement.text) return await runner.run(statement, signal);
    return await runner.runTogether(instead, signal);
  }

  /** Runs a script's VACUUM. A failure is only a warning, because scripts written for 0.4 and earlier ran without it. */
  async #vacuum(statement: StatementText, signal: AbortSignal): Promise<StatementOutcome[]> {
    try {
      if (this.runner.dryRun) return [];
      if (!this.runner.isInTransaction) return await this.runner.run(statement, signal);
      this.output.stderr(
        "Warning: Skipped VACUUM: it cannot run in a transaction or while temporary objects exist\n",
      );
    } catch (error) {
      if (signal.aborted) throw error;
      this.output.stderr(`Warning: VACUUM failed: ${describeError(error, TIMEOUT_SYNTAX)}\n`);
    }
    return [];
  }

  print(outcome: StatementOutcome, elapsedMs: number): void {
    const { mode, headers, results } = this;
    const isShown = outcome.rows.length > 0 || mode === "json" || (headers && TABLES.has(mode));
    if (outcome.columns.length > 0 && isShown) {
      const rows = outcome.rows as readonly (readonly SqlValue[])[];
      const style = { ...this.style, mode, headers, columns: results.columns };
      results.write(formatRows(outcome.columns, rows, style));
    }
    if (this.isInteractive && outcome.note !== undefined) this.output.stdout(`${outcome.note}\n`);
    for (const warning of outcome.warnings ?? []) this.output.stderr(`Warning: ${warning}\n`);
    if (this.changes && outcome.changes !== undefined) {
      this.#totalChanges += outcome.changes;
      results.write(`changes: ${outcome.changes}   total_changes: ${this.#totalChanges}\n`);
    }
    if (this.timer && outcome.nodeMs !== undefined) {
      results.write(
        `time ${elapsedMs.toFixed(1)} ms (${
          outcome.nodeMs.toFixed(1)
        } ms on the node), index ${outcome.index}\n`,
      );
    } else if (this.timer && this.runner.serverTransaction !== undefined) {
      results.write(`time ${elapsedMs.toFixed(1)} ms\n`);
    }
  }

  /**
   * Calls `run` and returns whether it succeeded. Prints any error, with a caret at the error position if the
   * statement is known.
   */
  async #guard(statement: StatementText | undefined, run: () => Promise<void>): Promise<boolean> {
    try {
      await run();
      return true;
    } catch (error) {
      if (error instanceof ReaderGone) throw error;
      const offset = isWalraftError(error) ? error.details.sql_offset : undefined;
      const hint = statement === undefined
        ? undefined
        : caretHint(statement.text, messageOf(error), typeof offset === "number" ? offset : undefined);
      const place = this.#depth > 0 && statement !== undefined ? `line ${statement.line}: ` : "";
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
    this.runner.serverTransaction?.noteError();
    if (this.bail || this.isInteractive) this.#state = "failed";
  }

  /**
   * Lets an interactive session continue after an error.
   * @param hasTypeAhead whether the next line has already been entered
   */
  resume(hasTypeAhead: boolean): void {
    this.runner.serverTransaction?.endLine(hasTypeAhead);
    if (this.#state === "failed") this.#state = "running";
  }
}
