import { isUtf8 } from "node:buffer";
import type { MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { HeldLocks, type HeldLocksDeps } from "./held_locks.ts";
import { NAME_LENGTH_MAX, NOT_CALLED, type ReachedCall, reachedCall } from "../sql/lock_calls.ts";
import { isLockCall, type LockCall, plainValue } from "../sql/parameter_sources.ts";
import type { SqliteStatement } from "../sql/sql_writer.ts";

interface LockContext {
  /** The parameter values that the client sent. */
  readonly values: readonly SqlParameter[];
  readonly database: string;
  readonly signal: CancelSignal;
  /** Set in a transaction that does not hold the write lock. See `probeLockCalls`. */
  readonly probe: (() => Promise<ReachedCall | undefined>) | undefined;
  /** Whether a run in the transaction takes the write lock, and keeps it even if the run fails. */
  readonly keepsWriteLock: boolean;
}

/** A GET_LOCK that was made before the transaction reached it. */
interface EarlyCall {
  readonly call: LockCall;
  readonly computed: readonly string[];
  readonly result: number | null;
}

/** Calls the lock functions in one connection's statements. See `lock_calls.ts`. */
export class SessionLocks {
  readonly #locks: HeldLocks;
  readonly #beforeTake: (database: string) => Promise<void>;
  /** The results in the current statement, by `LockCall.start`. */
  readonly #results = new Map<number, number | null>();

  /** @param beforeTake is called with the current database before each GET_LOCK */
  constructor(deps: HeldLocksDeps, beforeTake: (database: string) => Promise<void>) {
    this.#beforeTake = beforeTake;
    this.#locks = new HeldLocks(deps);
  }

  /** Results last until the next statement, so that a second translation does not repeat a call. */
  beginStatement(): void {
    if (this.#results.size > 0) this.#results.clear();
  }

  /** Runs `work`, which runs `parts` atomically, and makes the calls that it needs. */
  withCalls<T>(
    parts: readonly SqliteStatement[],
    context: LockContext,
    work: () => MaybePromise<T>,
  ): MaybePromise<T> {
    const calls = parts.flatMap(({ sources }) => sources.filter(isLockCall));
    return calls.length === 0 ? work() : this.#withCalls(calls, context, work);
  }

  async #withCalls<T>(
    calls: readonly LockCall[],
    context: LockContext,
    work: () => MaybePromise<T>,
  ): Promise<T> {
    for (const call of calls) {
      if (call.isDeferred || this.#results.has(call.start)) continue;
      this.#results.set(call.start, await this.#call(call, context));
    }
    const early = new Map<number, EarlyCall>();
    try {
      await this.#callEarly(calls, context, early);
      return await this.#withDeferredCalls(calls, context, work, early);
    } finally {
      for (const { call, computed, result } of early.values()) {
        if (result === 1) await this.#call({ ...call, lock: "RELEASE_LOCK" }, context, computed);
      }
    }
  }

  async #callEarly(
    calls: readonly LockCall[],
    context: LockContext,
    early: Map<number, EarlyCall>,
  ): Promise<void> {
    // A probe can miss a call if it sees other rows, so prefer to make all calls if all can be undone.
    if (context.keepsWriteLock && calls.every(({ lock, values }) => lock === "GET_LOCK" && values)) {
      for (const call of calls) {
        if (this.#results.has(call.start) || early.has(call.start)) continue;
        const result = await this.#call(call, context).catch(postponeFailure);
        early.set(call.start, { call, computed: [], result });
      }
      return;
    }
    if (context.probe === undefined) return;
    const taken: EarlyCall[] = [];
    while (calls.some(({ lock, start }) => lock === "GET_LOCK" && !this.#results.has(start))) {
      const pending = this.#pendingCall(calls, await context.probe());
      if (pending === undefined) break;
      const { call, computed } = pending;
      const result = await this.#call(call, context, computed);
      this.#results.set(call.start, result);
      if (call.lock === "GET_LOCK") taken.push({ call, computed, result });
      // A release may already have undone the earlier calls.
      if (call.lock.startsWith("RELEASE")) taken.length = 0;
    }
    for (const each of taken) {
      this.#results.delete(each.call.start);
      early.set(each.call.start, each);
    }
  }

  /** @param early loses the calls that the statement reaches */
  async #withDeferredCalls<T>(
    calls: readonly LockCall[],
    context: LockContext,
    work: () => MaybePromise<T>,
    early: Map<number, EarlyCall>,
  ): Promise<T> {
    // Each failed run adds a result, so the number of calls bounds the loop.
    for (;;) {
      try {
        return await work();
      } catch (error) {
        const pending = this.#pendingCall(calls, reachedCall(error));
        if (pending === undefined) throw error;
        const { call, computed } = pending;
        const made = early.get(call.start);
        const hasSameName = call.values !== undefined || made?.computed[0] === computed[0];
        const result = hasSameName && early.delete(call.start) ? made!.result : null;
        this.#results.set(call.start, result ?? await this.#call(call, context, computed));
      }
    }
  }

  #pendingCall(
    calls: readonly LockCall[],
    reached: ReachedCall | undefined,
  ): Omit<EarlyCall, "result"> | undefined {
    const call = calls.find(({ start }) => start === reached?.start);
    if (call === undefined || this.#results.has(call.start)) return undefined;
    return { call, computed: reached!.values.map(argumentText) };
  }

  resultOf({ start }: LockCall): number | null {
    const result = this.#results.get(start);
    return result === undefined ? NOT_CALLED : result;
  }

  /** @param computed the arguments that SQLite reported */
  async #call(
    { lock, values: plain, isNumeric }: LockCall,
    { database, signal, values }: LockContext,
    computed: readonly SqlParameter[] = [],
  ): Promise<number | null> {
    if (lock === "RELEASE_ALL_LOCKS") return await this.#locks.releaseAll();
    const given = plain?.map((each) => typeof each === "object" ? values[each.value] ?? null : each) ??
      computed;
    const [name = "", seconds] = given.map(argumentText);
    if (name === "" || name.length > NAME_LENGTH_MAX) {
      throw new MysqlFailure(
        3057,
        "42000",
        `Incorrect user-level lock name '${name.slice(0, NAME_LENGTH_MAX)}'.`,
      );
    }
    const former = String(given[0] instanceof Uint8Array ? given[0] : isNumeric ? Number(name) : name);
    // Lock names are scoped to a database.
    const own = { exact: `${database}/${name.toLowerCase()}`, former: `${database}/${former.toLowerCase()}` };
    switch (lock) {
      case "GET_LOCK":
        await this.#beforeTake(database);
        return await this.#locks.take(own, Number(seconds) || 0, signal);
      case "RELEASE_LOCK":
        return await this.#locks.release(own);
      case "IS_USED_LOCK":
        return await this.#locks.ownerOf(own);
    }
    return await this.#locks.ownerOf(own) === null ? 1 : 0;
  }

  close(): void {
    void this.#locks.releaseAll();
  }
}

/** An early call that MySQL would reject has no result, so it is made again if the statement reaches it. */
function postponeFailure(error: unknown): null {
  if (error instanceof MysqlFailure && (error.number === 3057 || error.number === 3058)) return null;
  throw error;
}

function argumentText(value: SqlParameter): string {
  if (!(value instanceof Uint8Array)) return String(plainValue(value) ?? "");
  // Decoding a binary name, such as a hash, would make different names equal.
  return isUtf8(value) ? new TextDecoder().decode(value) : value.toHex();
}
