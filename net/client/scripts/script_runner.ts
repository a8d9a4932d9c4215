import { type Control, opens } from "../../../core/sql_text/control.ts";
import { DEFER_FOREIGN_KEYS } from "../../../core/sql_text/foreign_keys_switch.ts";
import { createsTemporary, TemporaryNames } from "../../../core/sql_text/temporary_names.ts";
import type { Database } from "../database.ts";
import { invalidArgument, isWalraftError } from "../walraft_error.ts";
import { LastWrite } from "./last_write.ts";
import { type Entry, PendingStatements } from "./pending_statements.ts";
import { type OpenTransaction, type ScriptView, sendBatch, type SendOptions } from "./script_requests.ts";
import type { ScriptRules } from "./script_rules.ts";
import { type ScriptHooks, ScriptSender, type Unit } from "./script_sender.ts";
import { ScriptSettings } from "./script_settings.ts";
import { controlOf, isQuery, ScriptFailure, type ScriptStatement } from "./script_statement.ts";
import { NoStreams, ServerTransaction } from "./server_transaction.ts";

/** The state that belongs to one database, and that can outlast a runner. */
export class ScriptConnection {
  readonly database: Database;
  readonly lastWrite: LastWrite = new LastWrite();
  readonly temporary: TemporaryNames = new TemporaryNames();

  constructor(database: Database) {
    this.database = database;
  }
}

/** The script ended inside a transaction. */
export class MissingCommit extends Error {
  override readonly message = "its last transaction has no COMMIT";
}

/** The script writes while `view.asOf` is set. The command adds how to return to the present. */
export class ReadsPast extends Error {}

/**
 * Runs statements as one SQLite connection would, over requests that share no state. Statements stay pending
 * while a transaction is open or temporary objects exist, and are then sent as one batch, which can be retried
 * after a failover. A stream is used only for what a batch cannot do. Calls must not overlap.
 */
export class ScriptRunner<Statement extends ScriptStatement> {
  readonly settings: ScriptSettings = new ScriptSettings();
  /** Change `connection` and `view.asOf` only while nothing is uncommitted. */
  connection: ScriptConnection;
  view: ScriptView = {};
  /** Whether to report what would change without changing it. */
  dryRun = false;
  readonly #rules: ScriptRules;
  readonly #hooks: ScriptHooks<Statement>;
  readonly #pending: PendingStatements<Statement>;
  readonly #sender: ScriptSender<Statement>;
  /** Holds the uncommitted statements that are no longer pending. */
  #open: OpenTransaction | undefined;
  /** Whether `#open` began on a terminal. Statements then run immediately, and errors leave it open. */
  #isTyped = false;
  /** Whether the uncommitted statements include a transaction of the script's own. */
  #hasBegun = false;
  #isReadOnly = false;

  constructor(connection: ScriptConnection, rules: ScriptRules, hooks: ScriptHooks<Statement> = {}) {
    this.connection = connection;
    this.#rules = rules;
    this.#hooks = hooks;
    this.#pending = new PendingStatements(rules, this.settings);
    this.#sender = new ScriptSender(hooks);
  }

  get database(): Database {
    return this.connection.database;
  }

  get isInTransaction(): boolean {
    return this.#pending.levels.isOpen;
  }

  get hasUncommitted(): boolean {
    return this.isInTransaction || this.#pending.count > 0 || this.#open !== undefined;
  }

  /** Whether the uncommitted statements are all queries, so that a separate request sees the same data. */
  get hasOnlyQueries(): boolean {
    return this.#open === undefined && this.#pending.requests.every(isQuery);
  }

  get stream(): ServerTransaction | undefined {
    return this.#open instanceof ServerTransaction ? this.#open : undefined;
  }

  get typedStream(): ServerTransaction | undefined {
    return this.#isTyped ? this.stream : undefined;
  }

  /**
   * Takes the script's next statement, and sends whatever is then due.
   * @param isTyped whether the statement was entered interactively, and must not wait for later ones
   * @returns a status message, if the statement has no result yet
   * @throws ScriptFailure if a request fails
   */
  async run(statement: Statement, options: SendOptions, isTyped = false): Promise<string | undefined> {
    // Settings work even in an ended transaction, so that a failed script turns foreign keys back on.
    const note = this.settings.apply(statement, this.isInTransaction && this.stream?.state !== "ended");
    if (note !== undefined) return note;
    const control = controlOf(statement);
    if (control === undefined || (this.#isTyped && control.kind !== "rollback")) this.stream?.requireOpen();
    if (control !== undefined) return await this.#control(control, statement.text, options, isTyped);
    const setting = this.settings.read(statement);
    if (setting === undefined) return await this.#runOrdinary(statement, options, isTyped);
    const result = {
      columns: [setting.name],
      rows: [[BigInt(setting.value)]],
      changes: 0,
      lastInsertRowid: 0,
    };
    this.after((isReached) => isReached && this.#hooks.onResult?.(statement, result));
    return undefined;
  }

  /** Calls `callback` after the results of the statements so far. It receives false if the script failed earlier. */
  after(callback: (isReached: boolean) => void): void {
    this.#pending.after(callback);
  }

  /**
   * Commits the remaining statements, which ends all temporary objects.
   * @throws MissingCommit
   */
  async finish(options: SendOptions): Promise<void> {
    if (this.isInTransaction) throw new MissingCommit();
    await this.#commit(options);
  }

  /** Runs the pending statements in a stream, for a command that must see their effects or join their transaction. */
  async openStream(options: SendOptions): Promise<ServerTransaction> {
    await this.#sendPart(options, false);
    if (this.stream !== undefined) return this.stream;
    throw invalidArgument("Cannot run the command inside a transaction this large: COMMIT first");
  }

  /** Returns the permanent tables that the uncommitted statements change, or undefined if that is unknown. */
  async changedTables(options: SendOptions): Promise<string[] | undefined> {
    if (this.#open !== undefined || this.#pending.needsStream) return undefined;
    const requests = this.connection.lastWrite.rewrite(this.#pending.requests);
    return await sendBatch(this.database, requests, false, { ...this.#timed(options), dryRun: true })
      .then(({ wouldChange }) => wouldChange?.map(({ table }) => table), () => undefined);
  }

  /** Call this if the user failed to open a transaction. Statements are then rejected until ROLLBACK. */
  async failToBegin(): Promise<void> {
    if (this.isInTransaction) return;
    this.#follow({ kind: "begin" });
    await this.discard();
    this.#isTyped = true;
  }

  /** Discards the uncommitted statements. The rest of an open transaction is rejected, so that it cannot commit alone. */
  async discard(): Promise<void> {
    const [open, entries] = [this.#open, this.#pending.take()];
    this.#open = this.isInTransaction
      ? this.stream ?? new ServerTransaction(this.database, false)
      : undefined;
    this.#isTyped = this.#hasBegun = false;
    this.#sender.noteRollback();
    this.connection.temporary.discard();
    await open?.end();
    await this.#open?.end();
    for (const { callback } of entries) callback?.(true);
  }

  /** Rolls back whatever is uncommitted. The runner cannot be used afterward. */
  async close(): Promise<void> {
    if (this.isInTransaction) this.connection.temporary.noteControl({ kind: "rollback" });
    await this.discard();
  }

  async #runOrdinary(
    statement: Statement,
    options: SendOptions,
    isTyped: boolean,
  ): Promise<string | undefined> {
    const { temporary } = this.connection;
    const { text, kind } = statement;
    const verdict = temporary.check(text);
    if (verdict.kind === "fail") throw invalidArgument(`Cannot run the statement: ${verdict.message}`);
    if (verdict.kind === "drop") {
      temporary.note(text);
      return "The temporary object's name is free again.";
    }
    if (kind === "write" && statement.keyword !== "") this.#requireWritable();
    this.#pending.add(statement, temporary.isEmpty);
    if (isTyped && !this.isInTransaction) return await this.#commitTyped(text, options);
    if (this.#isTyped) await this.#sendPart(options);
    temporary.note(text);
    if (this.#isTyped) return undefined;
    await this.#sendDue(options, isTyped, statement.continues);
    return this.isInTransaction ? `${this.#pending.count} buffered.` : undefined;
  }

  /** If only walraft rejects a temporary object, the user's next statements still expect it, so its name is kept. */
  async #commitTyped(text: string, options: SendOptions): Promise<undefined> {
    const { temporary } = this.connection;
    let isValid = true;
    try {
      await this.#commit(options);
    } catch (error) {
      isValid = createsTemporary(text) && !isWalraftError((error as Error).cause, "sql_error");
      throw error;
    } finally {
      if (isValid) temporary.note(text);
      temporary.discard();
    }
  }

  async #control(
    control: Control,
    text: string,
    options: SendOptions,
    isTyped: boolean,
  ): Promise<string | undefined> {
    if (opens(control) && !this.isInTransaction) return await this.#begin(control, text, options, isTyped);
    const { typedStream } = this;
    if (typedStream !== undefined && this.#pending.levels.commitsWith(control)) {
      // As in SQLite, a COMMIT that fails can leave the transaction open.
      await typedStream.commit(this.#timed(options));
      this.#follow(control);
      await this.discard();
      return "Committed.";
    }
    if (this.#follow(control)) return await this.#rollBack(options);
    const isEmpty = !this.hasUncommitted;
    await (this.#isTyped ? this.#sendPart(options) : this.#sendDue(options, isTyped));
    return isEmpty ? "Nothing to commit." : undefined;
  }

  /** Returns whether the statement rolls back all uncommitted statements. */
  #follow(control: Control): boolean {
    const effect = this.#pending.control(control, this.#open !== undefined);
    if (effect !== "ignored") this.connection.temporary.noteControl(control);
    return effect === "rolled_back";
  }

  async #begin(control: Control, text: string, options: SendOptions, isTyped: boolean): Promise<string> {
    this.#requireWritable();
    this.#follow(control);
    this.#hasBegun = true;
    // In SQLite, BEGIN TRANSACTION READONLY only names the transaction.
    this.#isReadOnly = control.kind === "begin_read_only" && !/TRANSACTION\s+READONLY/i.test(text);
    const settings = this.settings.defersNext ? [DEFER_FOREIGN_KEYS] : [];
    if (isTyped && !this.dryRun) {
      const stream = this.#open = new ServerTransaction(this.database, true);
      this.#isTyped = true;
      try {
        await stream.begin(
          [...settings, control.kind === "savepoint" ? "BEGIN" : text],
          this.#timed(options),
        );
        return "Transaction started.";
      } catch (error) {
        if (!(error instanceof NoStreams)) throw error;
      }
      this.#open = undefined;
      this.#isTyped = false;
    }
    for (const sql of settings) this.#pending.addOwn(sql);
    return "Statements are buffered until COMMIT sends them as one transaction.";
  }

  async #rollBack(options: SendOptions): Promise<string> {
    const outcome = this.stream?.outcome ?? "The transaction was rolled back";
    try {
      if (this.#pending.count === 0) return `${outcome}.`;
      if (this.#open !== undefined) await this.#sendPart(options);
      // A dry run has not applied the earlier statements, on which these may depend.
      else if (!this.dryRun) await this.#sender.rollBack(this.#takeUnit(options));
      return `${outcome}.`;
    } finally {
      await this.discard();
    }
  }

  async #sendDue(options: SendOptions, isTyped: boolean, continues = false): Promise<void> {
    const { unit, allowsLarge } = this.#rules;
    const pending = this.#pending;
    const hasTemporary = !this.connection.temporary.isEmpty && !isTyped;
    if (unit === "batch" && !pending.needsStream && this.#open === undefined) {
      // An open transaction is held back while it fits, because the script may roll it back or be truncated.
      if (this.isInTransaction && !pending.isFull) return;
      for (const batch of pending.takeFullBatches()) {
        await this.#sender.commit(this.#unitOf(batch, "batch", options));
      }
      if (hasTemporary && pending.isFull) await this.#sendPart(options);
    } else if (this.isInTransaction || hasTemporary) {
      if (allowsLarge && pending.isFull) await this.#sendPart(options, !pending.needsStream);
    } else if (unit !== "script" && !continues) {
      if (unit !== "batch" || !pending.isRebuilding || pending.isFull) await this.#commit(options);
    }
  }

  async #commit(options: SendOptions): Promise<void> {
    try {
      const open = this.#open;
      if (open !== undefined) {
        await this.#sendPart(options);
        this.#sender.noteCommit(await open.commit(this.#timed(options)));
      } else if (this.#pending.count > 0) {
        if (this.#pending.needsStream) this.#requireRealRun();
        await this.#sender.commit(this.#takeUnit(options));
      }
    } catch (error) {
      if (error instanceof ScriptFailure && isWalraftError(error.cause, "read_only")) this.#requireWritable();
      throw error;
    } finally {
      await this.discard();
    }
  }

  /** Runs the pending statements without committing them. */
  async #sendPart(options: SendOptions, mayUseFile = false): Promise<void> {
    try {
      this.#requireRealRun();
      if (mayUseFile) this.#open ??= await this.#hooks.openLarge?.(options);
      if (this.#open === undefined) {
        const stream = this.#open = new ServerTransaction(this.database, this.#checksOrphans);
        await stream.beginFor(this.#pending.requests, this.#timed(options));
      }
      const entries = this.#pending.take();
      await this.#sender.runIn(this.#open, this.#unitOf(entries, "stream", options));
    } catch (error) {
      if (!this.#isTyped) await this.discard();
      throw error;
    }
  }

  #takeUnit(options: SendOptions): Unit<Statement> {
    const { needsStream } = this.#pending;
    const entries = this.#pending.take();
    const statement = entries.length === 1 && this.#rules.unit === "transaction"
      ? entries[0]!.statement
      : undefined;
    // Only a batch can turn foreign keys off. Queries do not need that, and VACUUM cannot run in a batch.
    let isAlone = statement !== undefined &&
      (this.settings.foreignKeys === "on" || statement.kind === "read" || statement.keyword === "VACUUM");
    // A node rejects a lone temporary object with advice. A typed one, which is not noted yet, needs that.
    if (statement !== undefined && createsTemporary(statement.text)) {
      isAlone = this.connection.temporary.isEmpty;
    }
    if (!isAlone) this.#requireWritable();
    return this.#unitOf(entries, needsStream ? "stream" : isAlone ? "alone" : "batch", options);
  }

  #unitOf(
    entries: readonly Entry<Statement>[],
    delivery: Unit<Statement>["delivery"],
    options: SendOptions,
  ): Unit<Statement> {
    const { database, lastWrite } = this.connection;
    return {
      database,
      lastWrite,
      entries,
      delivery,
      checksOrphans: this.#checksOrphans,
      defersForeignKeys: this.#rules.unit === "batch",
      carriesTotal: this.#rules.unit === "batch",
      options: { ...options, dryRun: this.dryRun },
      view: this.view,
    };
  }

  /** A statement outside a transaction is not checked, because it may be one step of a table rebuild. */
  get #checksOrphans(): boolean {
    return this.#rules.checksOrphans && (this.#hasBegun || this.#rules.unit === "script");
  }

  #timed(options: SendOptions): SendOptions {
    const { timeoutMs } = this.settings;
    return timeoutMs === undefined ? options : { ...options, timeoutMs };
  }

  #requireWritable(): void {
    if (this.view.asOf !== undefined) throw new ReadsPast("Cannot write to an earlier state");
    if (this.#isReadOnly && this.isInTransaction && !this.#isTyped) {
      throw invalidArgument("Cannot write in a read-only transaction: begin it with a plain BEGIN");
    }
  }

  #requireRealRun(): void {
    if (!this.dryRun) return;
    throw invalidArgument(
      "Cannot dry-run a transaction that is partly rolled back or needs several requests",
    );
  }
}
