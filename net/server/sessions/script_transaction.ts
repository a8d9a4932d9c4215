import { assert } from "../../../core/base/assert.ts";
import { ERROR_CODES, NodeError } from "../../../core/base/errors.ts";
import { type ForeignKeyMode, modeOf, modeStatement } from "../../../core/sql_text/foreign_keys_switch.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { andThen } from "../../../core/base/async/maybe_promise.ts";
import { replacing } from "../../../core/base/replacing.ts";
import { AS_ROWS } from "../../../core/base/settings.ts";
import type {
  CancelOutcome,
  QueryRequest,
  QueryResponse,
  Transaction,
  TransactionOptions,
  WriteRequest,
  WriteResponse,
} from "../../../core/service/sql.ts";
import { NESTED_PROPERTIES } from "../../../core/service/transaction_wrapper.ts";
import type { ClientState } from "../../../core/sql/values.ts";
import { createsTemporary, type TemporaryNames } from "../../../core/sql_text/temporary_names.ts";
import type { SessionNode } from "./session.ts";

const INTERNAL = { ...AS_ROWS, timeoutMs: LIMITS.requestMsDefault, needsWriter: true } as const;
const SAVEPOINT = "_walraft_script";

/** A transaction whose commit is postponed. */
interface Held {
  readonly transaction: Transaction;
  /** The longest timeout so far, since a script can raise it after creating its temporary objects. */
  commitMs: Milliseconds;
  /** The writer's foreign key mode, if it is known. */
  mode?: ForeignKeyMode | undefined;
  /** Whether the script has begun another transaction, and has written in it. */
  hasSavepoint?: boolean;
}

/**
 * Keeps a script's temporary objects from one statement to the next. A session sends its requests through this
 * object. While the script has temporary objects, commits are postponed, and its transactions become savepoints.
 *
 * An error rolls back everything that was postponed, because a temporary table may hold the only copy of some rows.
 */
export class ScriptTransaction implements SessionNode {
  readonly #node: SessionNode;
  readonly #names: TemporaryNames;
  readonly #onCommit: (index: LogIndex) => void;
  #isRunning = false;
  #held: Held | undefined;
  /** The latest transaction that began in a script. */
  #latest: Transaction | undefined;

  /** @param onCommit receives the log index of each postponed commit */
  constructor(node: SessionNode, names: TemporaryNames, onCommit: (index: LogIndex) => void) {
    this.#node = node;
    this.#names = names;
    this.#onCommit = onCommit;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Whether a commit is postponed. If so, an error must end the script. */
  get isHeld(): boolean {
    return this.#held !== undefined;
  }

  /** Whether there are temporary objects that the next commit would keep. */
  get keepsObjects(): boolean {
    return this.isHeld || (this.#isRunning && this.#latest?.isOpen === true && !this.#names.isEmpty);
  }

  /** Runs `work` as one script. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    this.begin();
    try {
      const result = await work();
      await this.end();
      return result;
    } catch (error) {
      const note = await this.abort(error);
      if (note === "" || !(error instanceof NodeError)) throw error;
      throw new NodeError(error.code, error.message + note, error.details, { cause: error });
    }
  }

  begin(): void {
    this.#isRunning = true;
  }

  /** Commits the postponed statements. On failure, the caller must call `abort`. */
  async end(): Promise<void> {
    this.#isRunning = false;
    if (this.#held?.hasSavepoint === true) {
      throw new NodeError(
        "statement_refused",
        "Cannot finish the script: its last transaction is still open; add COMMIT, or drop its temporary objects before BEGIN",
      );
    }
    await this.commitIfDone();
  }

  /** Commits if the script has dropped its last temporary object. Call it after noting each `write`. */
  async commitIfDone(): Promise<void> {
    if (this.#held !== undefined) await this.#commitIfDone(this.#held);
  }

  /** Rolls back the postponed statements, and returns the text to append to the error's message. */
  async abort(error: unknown): Promise<string> {
    const held = this.#held;
    this.#isRunning = false;
    this.#held = undefined;
    if (held === undefined) return "";
    this.#names.discard();
    await held.transaction.rollback();
    return error instanceof NodeError && ERROR_CODES[error.code].mayHaveCommitted
      ? ""
      : "; the script was rolled back to before it created its temporary objects";
  }

  /** Rolls back when the client disconnects. The transaction stays in place, so the rest of the script fails. */
  async close(): Promise<void> {
    await this.#held?.transaction.rollback();
  }

  query(request: QueryRequest): QueryResponse | Promise<QueryResponse> {
    if (this.#held === undefined) return this.#node.query(request);
    const { sql, parameters, format, rowShape, timeoutMs, signal, isDescribed } = request;
    const options = { format, rowShape, timeoutMs, signal, isDescribed };
    return andThen(
      this.#held.transaction.run({ sql, options: request.options, parameters }, options),
      (fields) => ({ fields, index: 0, ageMs: 0 }),
    );
  }

  write(request: WriteRequest): Promise<WriteResponse> {
    const isPostponed = this.isHeld || (this.#isRunning && createsTemporary(request.statements[0]!.sql));
    return isPostponed ? this.#write(request) : this.#node.write(request);
  }

  async #write(request: WriteRequest): Promise<WriteResponse> {
    const { database, statements, format, rowShape, timeoutMs, client, activityId } = request;
    const held = this.#held ?? {
      transaction: await this.#node.beginTransaction(database, {
        access: "write",
        timeoutMs,
        client,
        activityId,
      }),
      commitMs: timeoutMs,
      mode: modeOf(client),
    };
    held.commitMs = Math.max(held.commitMs, timeoutMs);
    try {
      await setMode(held, client);
      const fields = await held.transaction.run(statements[0]!, {
        format,
        rowShape,
        timeoutMs,
        needsWriter: true,
      });
      this.#hold(held);
      return { fields, index: 0, replayed: false };
    } finally {
      if (this.#held !== held) await held.transaction.rollback();
    }
  }

  beginTransaction(database: string, options: TransactionOptions): Promise<Transaction> {
    if (this.#held !== undefined) return this.#beginNested(this.#held, options);
    const begun = this.#node.beginTransaction(database, options);
    return this.#isRunning ? begun.then((transaction) => this.#postponing(transaction)) : begun;
  }

  cancel(database: string, id: string): Promise<CancelOutcome> {
    return this.#node.cancel(database, id);
  }

  /** Wraps a transaction, so that its commit is postponed if it leaves temporary objects to the script. */
  #postponing(transaction: Transaction): Transaction {
    this.#latest = transaction;
    let isPostponed = false;
    return replacing(transaction, {
      get isOpen(): boolean {
        return !isPostponed && transaction.isOpen;
      },
      commit: (commitMs) => {
        isPostponed = this.#isRunning && !this.#names.isEmpty;
        return isPostponed ? this.#commitIfDone({ transaction, commitMs }) : transaction.commit(commitMs);
      },
    });
  }

  async #beginNested(held: Held, { access, client }: TransactionOptions): Promise<Transaction> {
    await setMode(held, client);
    // The session can change the mode inside its transaction.
    held.mode = undefined;
    let [isOver, hasWritten] = [false, false];
    const end = async (...verbs: string[]): Promise<void> => {
      const hasSavepoint = hasWritten && !isOver;
      isOver = true;
      if (!hasSavepoint) return;
      for (const verb of verbs) await runInternal(held, `${verb} ${SAVEPOINT}`);
      held.hasSavepoint = false;
    };
    return {
      ...NESTED_PROPERTIES,
      isReadOnly: access === "read",
      get isOpen(): boolean {
        return !isOver && held.transaction.isOpen;
      },
      async run(statement, options) {
        if (options.needsWriter === true && !hasWritten) {
          if (access === "read") throw new NodeError("read_only", "Cannot write in a read-only transaction");
          await runInternal(held, `SAVEPOINT ${SAVEPOINT}`);
          held.hasSavepoint = hasWritten = true;
        }
        return await held.transaction.run(statement, options);
      },
      commit: async (timeoutMs) => {
        held.commitMs = Math.max(held.commitMs, timeoutMs);
        await end("RELEASE");
        return await (this.#held === held ? this.#commitIfDone(held) : held.transaction.commit(timeoutMs));
      },
      // If the changes cannot be undone separately, the script's next statement fails.
      rollback: () => end("ROLLBACK TO", "RELEASE").catch(() => held.transaction.rollback()),
    };
  }

  #hold(held: Held): void {
    assert(this.#held === undefined || this.#held === held, "A script postpones two transactions");
    this.#held = held;
  }

  /** Commits, unless the script still needs its temporary objects. */
  async #commitIfDone(held: Held): Promise<{ index: LogIndex }> {
    this.#hold(held);
    if (this.#isRunning && !this.#names.isEmpty) return { index: 0 };
    const { index } = await held.transaction.commit(held.commitMs);
    this.#held = undefined;
    this.#names.discard();
    this.#onCommit(index);
    return { index };
  }
}

async function runInternal(held: Held, sql: string): Promise<void> {
  await held.transaction.run({ sql, parameters: [] }, INTERNAL);
}

async function setMode(held: Held, client: ClientState | undefined): Promise<void> {
  const mode = modeOf(client);
  if (mode !== held.mode) await runInternal(held, modeStatement(mode));
  held.mode = mode;
}
