/**
 * Runs an ORM's nested transactions as savepoints. A rollback undoes everything since its savepoint, so siblings take
 * turns, and a write of their parent waits until the open one has ended.
 */
import { LIMITS } from "../../../core/base/limits.ts";
import { type Timing, Transaction } from "../transactions/transaction.ts";
import { isCertainlyRead } from "../values/call_arguments.ts";
import { invalidArgument, WalraftError } from "../walraft_error.ts";
import { isStartedBy, release, runAs } from "./callback_context.ts";
import type { Target } from "./missing_database.ts";

/**
 * How long a nested transaction may be idle while its parent's write waits. It may be awaiting that write, which then
 * runs inside it. This is well below the idle time after which a node takes the write lock away.
 */
const SHARE_AFTER_MS = 2_000;

/** The outermost transaction, or a nested one. */
export class Level {
  /** The outermost level, and all others down to this one. */
  readonly path: readonly Level[];
  /** The nested transaction that has its turn. */
  child: Level | undefined;
  /** Resolves when all nested transactions so far have ended. Undefined if they have. */
  children: Promise<void> | undefined;
  /** Whether the savepoint exists and its end has not begun. */
  isOpen = false;
  isUndone = false;
  /** Whether the savepoint also contains writes of its parent. */
  isShared = false;
  /** Sends the parent's statements that wait for this level. */
  readonly delayed: (() => void)[] = [];
  stopWatching: (() => void) | undefined;

  constructor(parent?: Level) {
    this.path = [...parent?.path ?? [], this];
  }
}

/** Runs a statement through the ORM, so that the ORM logs it. */
type RunLogged = (target: Target, sql: string) => Promise<unknown>;

export class NestedTransactions {
  readonly #root = new Level();
  readonly #tx: Transaction;
  readonly #timing: Timing;
  readonly #runLogged: RunLogged;
  /** Their callbacks may have started work that is still running. */
  readonly #undone: Level[] = [];
  #hasEnded = false;
  #inFlight = 0;
  #lastResultMs = -Infinity;
  /** Set if a level could not be undone, so that the transaction must not commit. */
  #failure: unknown;

  constructor(tx: Transaction, runLogged: RunLogged) {
    this.#tx = tx;
    this.#timing = Transaction.timingOf(tx);
    this.#runLogged = runLogged;
  }

  /** Runs the outermost callback. The caller commits if this resolves. */
  async run<T>(work: (level: Level) => Promise<T>): Promise<T> {
    try {
      const value = await work(this.#root);
      await this.#finish(this.#root);
      return value;
    } finally {
      this.#hasEnded = true;
      this.#undone.forEach(release);
    }
  }

  /** Returns the target for the statements of a level's handle. */
  targetOf(handle: Level): Target {
    const tx = this.#tx;
    const send = async <T>(isRead: boolean, call: () => Promise<T>): Promise<T> => {
      return await this.#send(this.#levelOf(handle, true), isRead, call);
    };
    return {
      run: (text, params, options) =>
        send(
          this.#root.child !== undefined && typeof text === "string" && isCertainlyRead(text),
          () => tx.run(text, params, options),
        ),
      batch: (statements, options) => send(false, () => tx.batch(statements, options)),
    };
  }

  /** Runs a nested transaction once its earlier siblings have ended. */
  async nest<T>(handle: Level, work: (level: Level) => Promise<T>): Promise<T> {
    const parent = this.#levelOf(handle, false);
    const earlier = parent.children;
    let endTurn = (): void => {};
    const turn = new Promise<void>((resolve) => endTurn = resolve);
    const children = parent.children = Promise.all([earlier, turn]).then(() => {
      if (parent.children === children) parent.children = undefined;
    });
    try {
      if (earlier !== undefined) await this.#waitFor(earlier);
      return await this.#inSavepoint(parent, work);
    } finally {
      endTurn();
    }
  }

  async #inSavepoint<T>(parent: Level, work: (level: Level) => Promise<T>): Promise<T> {
    const level = parent.child = new Level(parent);
    try {
      await this.#control(parent, "savepoint");
      if (level.delayed.length > 0) await this.#moveBehindDelayed(level, parent);
      level.isOpen = true;
      try {
        const value = await runAs(level, () => work(level));
        await this.#finish(level);
        await this.#control(parent, "release savepoint");
        return value;
      } catch (error) {
        await this.#undo(level, parent, error);
        throw error;
      }
    } finally {
      parent.child = undefined;
      sendDelayed(level);
      if (level.isUndone && !this.#hasEnded) this.#undone.push(level);
      else release(level);
    }
  }

  /** A callback must see the writes that its parent sent before it began. */
  async #moveBehindDelayed(level: Level, parent: Level): Promise<void> {
    await this.#control(parent, "release savepoint");
    parent.child = undefined;
    sendDelayed(level);
    parent.child = level;
    await this.#control(parent, "savepoint");
  }

  /** Waits for a level's nested transactions, so that none is kept in part. */
  async #finish(level: Level): Promise<void> {
    while (level.children !== undefined) await this.#waitFor(level.children);
    level.isOpen = false;
    this.#requireUsable(level);
  }

  /** Never rejects, because that would hide `cause`. */
  async #undo(level: Level, parent: Level, cause: unknown): Promise<void> {
    level.isOpen = false;
    level.isUndone = true;
    if (parent.path.some(({ isUndone }) => isUndone)) return;
    if (level.isShared) this.#failure ??= sharedError(cause);
    try {
      await this.#control(parent, "rollback to savepoint");
      await this.#control(parent, "release savepoint");
    } catch (error) {
      this.#failure ??= error;
    }
  }

  /** Runs a savepoint statement for the child of `parent`. */
  async #control(parent: Level, verb: string): Promise<void> {
    const run: Target["run"] = (text, params, options) =>
      this.#sendNow(parent, () => this.#tx.run(text, params, options));
    this.#requireUsable(parent);
    await this.#runLogged({ ...this.targetOf(parent), run }, `${verb} _walraft_nested_${parent.path.length}`);
  }

  /**
   * Returns the open level that a call belongs to. A nested callback may also use an outer handle.
   * @param isInnermost whether to assume that it does, if the runtime cannot tell
   */
  #levelOf(handle: Level, isInnermost: boolean): Level {
    // A handle outlives its level for other code, such as the user of a prepared query.
    if (handle.path.some((level) => level.isUndone && isStartedBy(level) !== false)) throw undoneError();
    let found = this.#root;
    for (let level = found.child; level?.isOpen; level = level.child) {
      if (handle.path.includes(level) || (isStartedBy(level) ?? isInnermost)) found = level;
    }
    return found;
  }

  #send<T>(level: Level, isRead: boolean, call: () => Promise<T>): Promise<T> {
    const { child } = level;
    if (child === undefined || (isRead && child.delayed.length === 0)) return this.#sendNow(level, call);
    if (child.isShared && child.isOpen) return this.#send(child, isRead, call);
    child.stopWatching ??= this.#whenIdle(SHARE_AFTER_MS, () => {
      if (!child.isOpen) return;
      child.isShared = true;
      sendDelayed(child);
    });
    return new Promise((resolve) => child.delayed.push(() => resolve(this.#send(level, isRead, call))));
  }

  async #sendNow<T>(level: Level, call: () => Promise<T>): Promise<T> {
    this.#requireUsable(level);
    this.#inFlight++;
    try {
      return await call();
    } finally {
      this.#inFlight--;
      this.#lastResultMs = this.#timing.runtime.nowMs();
    }
  }

  #requireUsable(level: Level): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (level.path.some(({ isUndone }) => isUndone)) throw undoneError();
  }

  #waitFor(children: Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const stopWatching = this.#whenIdle(LIMITS.transactionAloneMsMax, () => reject(turnError()));
      void children.then(stopWatching).then(resolve);
    });
  }

  /**
   * Calls `onIdle` once no statement has run for `ms`, or the transaction has timed out. Returns a function that
   * cancels that.
   */
  #whenIdle(ms: number, onIdle: () => void): () => void {
    const { runtime, deadlineMs } = this.#timing;
    const checkAfter = (idleSinceMs: number): () => void =>
      runtime.startTimer(Math.max(0, Math.min(idleSinceMs + ms, deadlineMs) - runtime.nowMs()), () => {
        const nowMs = runtime.nowMs();
        const activeMs = this.#inFlight > 0 ? nowMs : this.#lastResultMs;
        if (activeMs <= idleSinceMs || nowMs >= deadlineMs) onIdle();
        else stop = checkAfter(activeMs);
      });
    let stop = checkAfter(runtime.nowMs());
    return () => stop();
  }
}

function sendDelayed(level: Level): void {
  level.stopWatching?.();
  level.stopWatching = undefined;
  for (const send of level.delayed.splice(0)) send();
}

function undoneError(): WalraftError {
  return invalidArgument(
    "Cannot use the nested transaction: it was rolled back; await every call before its function returns",
  );
}

function turnError(): WalraftError {
  return new WalraftError({
    code: "timeout",
    message: "The transaction timed out while waiting for another nested transaction to end; nested " +
      "transactions run one at a time, so none may await a later one; otherwise, raise timeoutMs",
    retry: "never",
    mayHaveCommitted: false,
  });
}

function sharedError(cause: unknown): WalraftError {
  return invalidArgument(
    "Cannot continue the transaction: rolling back a nested transaction would also undo a write of its " +
      "parent; await the nested transaction before that write",
    cause,
  );
}
