import { LIMITS } from "../../../core/base/limits.ts";
import { type Control, opens } from "../../../core/sql_text/control.ts";
import { SavepointStack } from "../../../core/sql_text/savepoint_stack.ts";
import type { SqlStatement } from "../values/row_types.ts";
import { invalidArgument } from "../walraft_error.ts";
import { RebuildSpan } from "./rebuild_span.ts";
import type { ScriptRules } from "./script_rules.ts";
import type { ScriptSettings } from "./script_settings.ts";
import { requestBytesOf, type ScriptStatement } from "./script_statement.ts";

/** The maximum size of a request that could have ended earlier. */
export const BATCH_BYTES_MAX = 4 * 1024 * 1024;
/** The maximum size of the pending SQL. It leaves space for JSON overhead within the 16 MiB request limit. */
export const PENDING_BYTES_MAX = 12 * 1024 * 1024;

/** A statement to send, with the settings that applied when the script reached it. */
export interface Request extends SqlStatement {
  readonly foreignKeys: "on" | "off";
  readonly timeoutMs?: number | undefined;
}

export interface Entry<Statement> {
  /** Undefined if the entry only marks a position. */
  request?: Request;
  /** Undefined for the runner's own statements. */
  readonly statement?: Statement | undefined;
  /** Called once the earlier entries have run, or with false if the script failed before this position. */
  readonly callback?: (isReached: boolean) => void;
  isTaken?: boolean;
  /** Set if the script rolled the statement back before it was sent. */
  isRolledBack?: boolean;
}

/**
 * The statements that have not been sent, and the transaction that they are in. BEGIN and SAVEPOINT only mark a
 * position. The mark becomes a savepoint if the script rolls back to it, so all other scripts fit in a batch.
 */
export class PendingStatements<Statement extends ScriptStatement> {
  readonly levels: SavepointStack<Entry<Statement>> = new SavepointStack();
  /** The number of statements to send. */
  count = 0;
  /** Whether the statements include savepoints, which a batch rejects. */
  needsStream = false;
  readonly #rules: ScriptRules;
  readonly #settings: ScriptSettings;
  #bytes = 0;
  readonly #fullBatches: Entry<Statement>[][] = [];
  readonly #batch: Entry<Statement>[] = [];
  #batchSize = { count: 0, bytes: 0 };
  /** The latest statement. `endsParts` means that it is the last part of a split statement. */
  #last: { request: Request; statement: Statement; endsParts: boolean } | undefined;
  readonly #rebuild = new RebuildSpan();
  /** The mark of a transaction that nothing precedes, which needs no savepoint. */
  #wholeUnit: Entry<Statement> | undefined;

  constructor(rules: ScriptRules, settings: ScriptSettings) {
    this.#rules = rules;
    this.#settings = settings;
  }

  get isFull(): boolean {
    return this.count > LIMITS.statementsPerBatchMax || this.#bytes > PENDING_BYTES_MAX;
  }

  /** Whether a commit now could separate the steps of a table rebuild, which would then fail. */
  get isRebuilding(): boolean {
    return this.#rebuild.isOpen;
  }

  get entries(): Entry<Statement>[] {
    return [...this.#fullBatches, this.#batch].flat();
  }

  get requests(): Request[] {
    return this.entries.flatMap(({ request }) => request ?? []);
  }

  /** @param canSplit whether a batch may end before this statement */
  add(statement: Statement, canSplit: boolean): void {
    const { text: sql, params } = statement;
    const request = this.#requestOf(params === undefined ? { sql } : { sql, params });
    const bytes = requestBytesOf(request);
    const step = this.#rules.unit === "batch"
      ? this.#rebuild.note(statement, request.foreignKeys)
      : undefined;
    if (canSplit && this.#endsBatch(request, bytes, step)) {
      this.#fullBatches.push(this.#batch.splice(0));
      this.#batchSize = { count: 0, bytes: 0 };
    }
    this.#last = { request, statement, endsParts: !!this.#last?.statement.continues && !statement.continues };
    for (const setting of this.#settings.before(statement)) this.addOwn(setting);
    this.#batch.push({ request, statement });
    this.#batchSize.count++;
    this.#batchSize.bytes += bytes;
    this.count++;
    this.#bytes += bytes;
  }

  addOwn(sql: string): void {
    this.#batch.push({ request: this.#requestOf({ sql }) });
  }

  after(callback: (isReached: boolean) => void): void {
    if (this.count === 0) callback(true);
    else this.#batch.push({ callback });
  }

  /**
   * Follows transaction control.
   * @param hasSent whether uncommitted statements have been sent
   * @returns `rolled_back` if all uncommitted statements must be rolled back
   */
  control(control: Control, hasSent: boolean): "ignored" | "followed" | "rolled_back" {
    const { levels } = this;
    const isUnpaired = levels.isOpen
      ? opens(control) && control.kind !== "savepoint"
      : control.kind === "commit";
    if (isUnpaired && this.#rules.unit !== "transaction") return "ignored";
    const problem = levels.problemWith(control);
    if (problem !== undefined) throw invalidArgument(problem);
    const mark = {};
    if (opens(control)) {
      if (!levels.isOpen && !hasSent && this.count === 0) this.#wholeUnit = mark;
      this.#batch.push(mark);
      levels.note(control, mark);
      return "followed";
    }
    const marks = levels.values;
    const undone = levels.note(control, mark);
    if (undone !== undefined) this.#noteRollback(undone);
    if (control.kind === "rollback" && undone === this.#wholeUnit) return "rolled_back";
    const depth = levels.values.length;
    if (undone !== undefined) {
      const at = control.kind === "rollback" ? 0 : depth - 1;
      if (!this.#save(undone, at)) {
        throw invalidArgument(
          "Cannot ROLLBACK: the transaction is so large that its first batches are already committed; " +
            "run the script with walraft shell",
        );
      }
      this.addOwn(`ROLLBACK TO _walraft_level_${at}`);
      if (control.kind === "savepoint") return "followed";
    }
    const saved = marks.slice(depth).findIndex(({ request }) => request !== undefined);
    if (saved >= 0) this.addOwn(`RELEASE _walraft_level_${depth + saved}`);
    return "followed";
  }

  /** Removes all entries. The script can still roll back to the open levels afterward. */
  take(): Entry<Statement>[] {
    for (const [at, mark] of this.levels.values.entries()) {
      if (mark !== this.#wholeUnit || this.levels.startsWithSavepoint) this.#save(mark, at);
    }
    const entries = [...this.#fullBatches.splice(0), this.#batch.splice(0)].flat();
    this.#batchSize = { count: 0, bytes: 0 };
    this.count = this.#bytes = 0;
    this.needsStream = false;
    return entries;
  }

  /** Removes the batches that cannot grow. The caller commits them. */
  takeFullBatches(): Entry<Statement>[][] {
    if (this.#fullBatches.length === 0) return [];
    for (const entry of this.#fullBatches.flat()) entry.isTaken = true;
    ({ count: this.count, bytes: this.#bytes } = this.#batchSize);
    this.#wholeUnit = undefined;
    return this.#fullBatches.splice(0);
  }

  /** A batch ends after a split statement, so that a later failure cannot leave that statement half applied. */
  #endsBatch({ foreignKeys }: Request, bytes: number, step: "first" | "later" | undefined): boolean {
    const { batchStatements } = this.#rules;
    const size = this.#batchSize;
    if (batchStatements === undefined || this.#last === undefined || size.count === 0) return false;
    // A rebuild needs space for its later steps.
    const share = step === "first" ? 0.5 : 1;
    if (size.count >= LIMITS.statementsPerBatchMax * share || size.bytes + bytes > BATCH_BYTES_MAX * share) {
      return true;
    }
    return (step !== "later" && size.count >= batchStatements) ||
      foreignKeys !== this.#last.request.foreignKeys || this.#last.endsParts;
  }

  /** Flags the entries after a mark. If the mark was already sent, that is all of them. */
  #noteRollback(mark: Entry<Statement>): void {
    for (const batch of [this.#batch, ...this.#fullBatches.toReversed()]) {
      for (let at = batch.length - 1; at >= 0; at--) {
        if (batch[at] === mark) return;
        batch[at]!.isRolledBack = true;
      }
    }
  }

  /** Turns a mark into a savepoint. Returns false if it is too late. */
  #save(mark: Entry<Statement>, depth: number): boolean {
    if (mark.isTaken) return false;
    mark.request ??= this.#requestOf({ sql: `SAVEPOINT _walraft_level_${depth}` });
    this.needsStream = true;
    return true;
  }

  #requestOf({ sql, params }: SqlStatement): Request {
    const { foreignKeys, timeoutMs } = this.#settings;
    return params === undefined ? { sql, foreignKeys, timeoutMs } : { sql, params, foreignKeys, timeoutMs };
  }
}
