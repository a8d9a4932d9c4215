/**
 * Runs an ORM's nested transactions as savepoints. A rollback undoes everything since its savepoint, so siblings take
 * turns, and a write of their parent waits until the open one has ended. A read of their parent runs immediately, and
 * is checked again after a rollback. Siblings that would time out join the open one, which may be awaiting them.
 */
import { LIMITS } from "../../../core/base/limits.ts";
import { onlyReads } from "../transactions/statement_checks.ts";
import { type Timing, Transaction } from "../transactions/transaction.ts";
import { invalidArgument, WalraftError } from "../walraft_error.ts";
import { isStartedBy, release, runAs } from "./callback_context.ts";
import type { Target } from "./missing_database.ts";
import { Level } from "./nested_level.ts";
import { OuterReads } from "./outer_reads.ts";
import type { Read, ReadSchema } from "./remembered_reads.ts";
import { SiblingReads } from "./sibling_reads.ts";
import { SCHEMA_QUERY, type SchemaRow } from "./undone_writes.ts";

/**
 * How long a nested transaction may be idle while its parent's write waits. It may be awaiting that write, which then
 * runs inside it. This is well below the idle time after which a node takes the write lock away.
 */
const SHARE_AFTER_MS = 2_000;
/**
 * A join costs siblings their savepoints and their isolation, so they wait until the transaction would time out. It then
 * gets this part of the idle time again.
 */
const EXTRA_SHARE = 0.25;
/** With a long timeout, the node's own limit would end the transaction first. */
const JOIN_AFTER_MS_MAX = (1 - EXTRA_SHARE) * LIMITS.transactionAloneMsMax;
/** A nested transaction that was idle for less than this is busy, and a join would gain no useful time. */
const IDLE_MS_MIN = 20;
/** A node closes an idle transaction's stream, which must stay open until a join. */
const KEEP_ALIVE_MS = 0.75 * LIMITS.hranaStreamIdleMsMax;

/** A read that may overlap a nested transaction, or else a call that may write, with its SQL if that is known. */
type Access = Read | { readonly sql: string | undefined; readonly run?: undefined };

/** Runs a statement through the ORM, so that the ORM logs it. */
type RunLogged = (target: Target, sql: string) => Promise<unknown>;

export class NestedTransactions {
  readonly #root = new Level();
  readonly #tx: Transaction;
  readonly #timing: Timing;
  readonly #runLogged: RunLogged;
  /** Their callbacks may have started work that is still running. */
  readonly #undone: Level[] = [];
  readonly #readSchema: ReadSchema = async () => (await this.#tx.run<SchemaRow>(SCHEMA_QUERY)).rows;
  readonly #siblings = new SiblingReads<Level>(this.#readSchema);
  /** The latest statement, once siblings have joined. Each one then waits for the checks of earlier ones. */
  #lastAfterJoin: Promise<unknown> | undefined;
  /** The timeout's end, which each join postpones. */
  #deadlineMs: number;
  #stopKeepAlive: (() => void) | undefined;
  #hasEnded = false;
  /** Set if a level could not be undone, so that the transaction must not commit. */
  #failure: unknown;

  constructor(tx: Transaction, runLogged: RunLogged) {
    this.#tx = tx;
    this.#timing = Transaction.timingOf(tx);
    this.#runLogged = runLogged;
    this.#deadlineMs = this.#timing.deadlineMs;
    // A statement of the parent must not time out just before a join.
    Transaction.setDeadline(tx, () => this.#deadlineMs + (this.#nextJoin()?.extraMs ?? 0));
  }

  /** Runs the outermost callback. The caller commits if this resolves. */
  async run<T>(work: (level: Level) => Promise<T>): Promise<T> {
    try {
      const value = await work(this.#root);
      await this.#finish(this.#root);
      return value;
    } finally {
      this.#hasEnded = true;
      this.#stopKeepAlive?.();
      this.#undone.forEach(release);
    }
  }

  /** Returns the target for the statements of a level's handle. */
  targetOf(handle: Level): Target {
    const tx = this.#tx;
    const send = async <T>(call: () => Promise<T>, access: Access): Promise<T> => {
      const level = this.#levelOf(handle, true);
      const owners = this.#siblings.owners.filter((each) =>
        handle.lineage.includes(each) || isStartedBy(each)
      );
      return await this.#send(level, () => this.#runChecked(owners, call, access), access);
    };
    return {
      run: (text, params, options) => {
        const run = () => tx.run(text, params, options);
        const sql = typeof text === "string" ? text : undefined;
        const mayOverlap = this.#root.children !== undefined;
        const isRead = mayOverlap && sql !== undefined && onlyReads([{ sql }]);
        return send(run, isRead ? { sql, params, run } : { sql });
      },
      batch: (statements, options) => send(() => tx.batch(statements, options), { sql: undefined }),
    };
  }

  /** Runs a nested transaction once its earlier siblings have ended, or inside one of them that stays idle. */
  async nest<T>(handle: Level, work: (level: Level) => Promise<T>): Promise<T> {
    const parent = this.#levelOf(handle, false);
    let onEnd = (): void => {};
    const ended = new Promise<void>((resolve) => onEnd = resolve);
    const children = parent.children = Promise.all([parent.children, ended]).then(() => {
      if (parent.children === children) parent.children = undefined;
    });
    try {
      const joins = parent.isTurnTaken && (isJoinable(parent.child) || await this.#waitForTurn(parent));
      return await (joins
        ? this.#withoutSavepoint(parent, handle, work)
        : this.#inSavepoint(parent, handle, work));
    } finally {
      onEnd();
    }
  }

  /** Resolves with true if the nested transaction must join the open one instead of getting a turn. */
  #waitForTurn(parent: Level): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const resume = (joins: boolean): void => {
        parent.waiting.delete(resume);
        stopWatching();
        resolve(joins);
      };
      const stopWatching = this.#whenIdle(parent, parent.nestedActivity.lastMs, JOIN_AFTER_MS_MAX, () => {
        if (this.#timing.runtime.nowMs() < this.#deadlineMs) return this.#join(parent);
        parent.waiting.delete(resume);
        reject(turnError());
      });
      parent.waiting.add(resume);
      this.#keepAlive(parent.nestedActivity.lastMs);
    });
  }

  /** Sends a trivial query now and then, for as long as siblings wait. */
  #keepAlive(sinceMs: number): void {
    if (this.#hasEnded) return;
    const { runtime } = this.#timing;
    this.#stopKeepAlive ??= runtime.startTimer(Math.max(0, sinceMs + KEEP_ALIVE_MS - runtime.nowMs()), () => {
      this.#stopKeepAlive = undefined;
      let level = this.#root;
      while (level.waiting.size === 0 && level.child !== undefined) level = level.child;
      if (level.waiting.size === 0) return;
      // The transaction's next statement reports a failure.
      this.#tx.run("SELECT 1").catch(() => {});
      this.#keepAlive(runtime.nowMs());
    });
  }

  /** Returns the innermost level whose nested transactions would join at the deadline, and the time that they would gain. */
  #nextJoin(): { readonly parent: Level; readonly extraMs: number } | undefined {
    let next;
    for (let parent = this.#root; parent.child !== undefined; parent = parent.child) {
      const { inFlight, lastMs } = parent.nestedActivity;
      const idleMs = inFlight > 0 ? 0 : this.#deadlineMs - lastMs;
      if (parent.waiting.size > 0 && idleMs >= IDLE_MS_MIN) next = { parent, extraMs: EXTRA_SHARE * idleMs };
    }
    return next;
  }

  /** Lets all waiting nested transactions run inside the one that has its turn. */
  #join({ child, waiting }: Level): void {
    this.#lastAfterJoin ??= Promise.resolve();
    child!.isShared = child!.isJoined = true;
    sendDelayed(child!);
    for (const resume of waiting) resume(true);
  }

  /** Runs a statement on behalf of these nested transactions. A write that could lose an update fails the transaction. */
  #runChecked<T>(owners: readonly Level[], call: () => Promise<T>, access: Access): Promise<T> {
    if (access.run !== undefined) {
      return owners.length === 0 ? call() : this.#siblings.read(owners, access) as Promise<T>;
    }
    if (this.#lastAfterJoin === undefined) {
      this.#siblings.noteWrite();
      return call();
    }
    return this.#siblings.checkWrite(owners, access.sql).then(call, (error) => {
      throw this.#failure ??= error;
    });
  }

  /** Runs a nested transaction as a part of its parent, whose statements go into the shared savepoint. */
  async #withoutSavepoint<T>(parent: Level, handle: Level, work: (level: Level) => Promise<T>): Promise<T> {
    const level = new Level(parent, handle, false);
    try {
      this.#requireUsable(parent);
      const value = await this.#runCallback(level, work);
      this.#requireUsable(parent);
      return value;
    } catch (error) {
      this.#failUnlessUndone(parent, sharedError(error));
      throw error;
    } finally {
      release(level);
    }
  }

  #runCallback<T>(level: Level, work: (level: Level) => Promise<T>): Promise<T> {
    return this.#siblings.during(level, async () => {
      const value = await runAs(level, () => work(level));
      // A write that the callback did not await still needs its check.
      await this.#lastAfterJoin;
      return value;
    });
  }

  async #inSavepoint<T>(parent: Level, handle: Level, work: (level: Level) => Promise<T>): Promise<T> {
    const level = parent.child = new Level(parent, handle);
    parent.isTurnTaken = true;
    parent.nestedActivity.lastMs = this.#timing.runtime.nowMs();
    try {
      await this.#control(parent, "savepoint");
      if (level.delayed.length > 0) await this.#moveBehindDelayed(level, parent);
      level.isOpen = true;
      try {
        const value = await this.#runCallback(level, work);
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
      const [resumeNext] = parent.waiting;
      parent.isTurnTaken = resumeNext !== undefined;
      resumeNext?.(false);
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
    while (level.children !== undefined) await this.#waitForChildren(level);
    if (this.#lastAfterJoin !== undefined) await this.#lastAfterJoin;
    level.isOpen = false;
    this.#requireUsable(level);
  }

  /** Never rejects, because that would hide `cause`. */
  async #undo(level: Level, parent: Level, cause: unknown): Promise<void> {
    level.isOpen = false;
    level.isUndone = true;
    if (level.isShared) this.#failUnlessUndone(parent, sharedError(cause));
    try {
      await this.#control(parent, "rollback to savepoint");
      const { outerReads } = level;
      level.outerReads = undefined;
      await this.#control(parent, "release savepoint");
      if (outerReads !== undefined) {
        await this.#sendNow(parent, parent.path, () => outerReads.requireUnchanged(cause));
      }
    } catch (error) {
      this.#failUnlessUndone(parent, error);
    }
  }

  /** An outer rollback undoes everything that the failure concerns. */
  #failUnlessUndone(parent: Level, error: unknown): void {
    if (!parent.path.some(({ isUndone }) => isUndone)) this.#failure ??= error;
  }

  /** Runs a savepoint statement for the child of `parent`. */
  async #control(parent: Level, verb: string): Promise<void> {
    const run: Target["run"] = (text, params, options) =>
      this.#sendNow(parent, parent.path, () => this.#tx.run(text, params, options));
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

  #send<T>(level: Level, call: () => Promise<T>, access: Access): Promise<T> {
    const { child } = level;
    if (child === undefined || (access.run !== undefined && child.delayed.length === 0)) {
      return this.#sendNow(
        level,
        level.path.slice(0, -1),
        () => runNoted(level, call, access, this.#readSchema),
      );
    }
    if (child.isShared && child.isOpen) return this.#send(child, call, access);
    child.stopWatching ??= this.#whenIdle(level, this.#timing.runtime.nowMs(), SHARE_AFTER_MS, () => {
      if (!child.isOpen) return;
      child.isShared = true;
      sendDelayed(child);
    });
    return new Promise((resolve) => child.delayed.push(() => resolve(this.#send(level, call, access))));
  }

  /** @param parents the levels for which the call is the activity of a nested transaction */
  async #sendNow<T>(level: Level, parents: readonly Level[], call: () => Promise<T>): Promise<T> {
    this.#requireUsable(level);
    for (const { nestedActivity } of parents) nestedActivity.inFlight++;
    try {
      if (this.#lastAfterJoin === undefined) return await call();
      const result = this.#lastAfterJoin.then(call);
      this.#lastAfterJoin = result.catch(() => {});
      return await result;
    } finally {
      for (const { nestedActivity } of parents) {
        nestedActivity.inFlight--;
        nestedActivity.lastMs = this.#timing.runtime.nowMs();
      }
    }
  }

  #requireUsable(level: Level): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (level.path.some(({ isUndone }) => isUndone)) throw undoneError();
  }

  #waitForChildren(level: Level): Promise<void> {
    return new Promise((resolve, reject) => {
      const nowMs = this.#timing.runtime.nowMs();
      const giveUp = (): void => reject(turnError());
      const stopWatching = this.#whenIdle(level, nowMs, LIMITS.transactionAloneMsMax, giveUp);
      void level.children!.then(stopWatching).then(resolve);
    });
  }

  /**
   * Calls `onIdle` once a level's nested transactions have run no statement for `idleMs`, counted from `sinceMs` at the
   * earliest, or the transaction has timed out. Returns a function that cancels that.
   */
  #whenIdle(
    { nestedActivity }: Level,
    sinceMs: number,
    idleMs: number,
    onIdle: () => void,
  ): () => void {
    const { runtime } = this.#timing;
    let isStopped = false;
    const dueMs = (): number => Math.min(Math.max(sinceMs, nestedActivity.lastMs) + idleMs, this.#deadlineMs);
    const check = (): void => {
      const nowMs = runtime.nowMs();
      // Whichever timer fires first at the deadline starts the join, so that the others do not give up.
      if (nowMs >= this.#deadlineMs) this.#joinInsteadOfTimeout(nowMs);
      if (nestedActivity.inFlight > 0) sinceMs = nowMs;
      if (isStopped) return;
      if (nowMs < dueMs()) stop = runtime.startTimer(dueMs() - nowMs, check);
      else onIdle();
    };
    let stop = runtime.startTimer(Math.max(0, dueMs() - runtime.nowMs()), check);
    return () => {
      isStopped = true;
      stop();
    };
  }

  #joinInsteadOfTimeout(nowMs: number): void {
    const next = this.#nextJoin();
    if (next === undefined || nowMs >= this.#deadlineMs + next.extraMs) return;
    this.#deadlineMs += next.extraMs;
    this.#join(next.parent);
  }
}

/** Runs a level's statement. Notes which savepoints contain a write, and which writes a read can see from outside. */
function runNoted<T>(
  level: Level,
  call: () => Promise<T>,
  access: Access,
  readSchema: ReadSchema,
): Promise<T> {
  if (access.run === undefined) {
    for (const each of level.path.slice(1)) {
      (each.outerReads ??= new OuterReads(readSchema)).noteWrite(access.sql);
    }
    return call();
  }
  const observed: OuterReads[] = [];
  for (let inner = level.child; inner?.outerReads !== undefined; inner = inner.child) {
    observed.push(inner.outerReads);
  }
  return observed.length === 0 ? call() : OuterReads.run(access, call as Read["run"], observed) as Promise<T>;
}

function isJoinable(level: Level | undefined): boolean {
  return level !== undefined && level.isJoined && level.isOpen;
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
      "transactions run one at a time; move slow work outside them, or raise timeoutMs",
    retry: "never",
    mayHaveCommitted: false,
  });
}

function sharedError(cause: unknown): WalraftError {
  return invalidArgument(
    "Cannot continue the transaction: rolling back a nested transaction would also undo a write of its " +
      "parent or a sibling; await each nested transaction before you write or start another",
    cause,
  );
}
