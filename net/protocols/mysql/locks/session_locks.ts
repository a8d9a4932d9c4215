import type { NamedLocks } from "./named_locks.ts";
import { isUtf8 } from "node:buffer";
import type { MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { earlyLockCalls, isRelease, isTake, type RunTakes } from "./early_lock_calls.ts";
import { NAME_LENGTH_MAX, NOT_CALLED, type ReachedCall, reachedCall } from "../sql/lock_calls.ts";
import { isLockCall, type LockCall, plainValue } from "../sql/parameter_sources.ts";
import type { SqliteStatement } from "../sql/sql_writer.ts";
import type { Warning } from "../values/assignment.ts";
import { whenBlocked, type WriterWait } from "../session/writer_wait.ts";

export interface LockContext {
  /** The parameter values that the client sent. */
  readonly values: readonly SqlParameter[];
  readonly database: string;
  readonly signal: CancelSignal;
  /** Set in a transaction that does not hold the write lock. See `probeLockCalls`. */
  readonly probe: (() => Promise<ReachedCall | undefined>) | undefined;
  readonly takes: RunTakes;
  readonly wait: WriterWait;
  readonly warnings: Warning[];
}

interface PendingCall {
  readonly call: LockCall;
  /** The arguments that SQLite reported. */
  readonly computed: readonly string[];
}

/** A call that was made before the statement reached it. */
interface EarlyCall extends PendingCall {
  readonly result: number | null;
  readonly context: LockContext;
}

/** Calls the lock functions in one connection's statements. See `lock_calls.ts`. */
export class SessionLocks {
  readonly #locks: NamedLocks;
  readonly #connectionId: number;
  readonly #requireOwn: (database: string) => Promise<void>;
  /** The results in the current statement, by `LockCall.start`. */
  readonly #results = new Map<number, number | null>();
  readonly #early = new Map<number, EarlyCall>();
  /** Whether the statement has made a release early. Undoing only its other calls could then lose a lock. */
  #keepsEarly = false;

  /** @param requireOwn see `requireOwnLocks` */
  constructor(
    deps: { readonly locks: NamedLocks; readonly connectionId: number },
    requireOwn: (database: string) => Promise<void>,
  ) {
    this.#requireOwn = requireOwn;
    [this.#locks, this.#connectionId] = [deps.locks, deps.connectionId];
  }

  get holdsAny(): boolean {
    return this.#locks.holdsAny(this.#connectionId);
  }

  /** Results last until the next statement, so that a second translation does not repeat a call. */
  beginStatement(): void {
    if (this.#results.size > 0) this.#results.clear();
    if (this.#early.size > 0) this.#early.clear();
    this.#keepsEarly = false;
  }

  /** Runs `work`, which runs `parts` atomically, and makes the calls that it needs. */
  withCalls<T>(
    parts: readonly SqliteStatement[],
    context: () => LockContext,
    work: () => MaybePromise<T>,
  ): MaybePromise<T> {
    const calls = parts.flatMap(({ sources }) => sources.filter(isLockCall));
    if (calls.length === 0) return work();
    const distinct = new Map(calls.map((call) => [call.start, call]));
    return this.#withCalls([...distinct.values()], context(), work);
  }

  async #withCalls<T>(
    calls: readonly LockCall[],
    context: LockContext,
    work: () => MaybePromise<T>,
  ): Promise<T> {
    for (const call of calls) {
      if (call.isDeferred || this.#isMade(call)) continue;
      this.#results.set(call.start, await this.#call(call, context));
    }
    await this.#callEarly(calls, context);
    await this.#probe(calls, context);
    const result = await this.#withDeferredCalls(calls, context, work);
    await this.#undoAll();
    return result;
  }

  /** Ends a failed statement. Until then, a second translation can still reach its early calls. */
  readonly rethrow = async (error: unknown): Promise<never> => {
    await this.#undoAll();
    throw error;
  };

  async #callEarly(calls: readonly LockCall[], context: LockContext): Promise<void> {
    const { takes, probe, values } = context;
    await this.#callAll(
      earlyLockCalls(calls, (call) => nameOf(call, values), takes, probe !== undefined),
      context,
    );
  }

  async #callAll(calls: readonly LockCall[], context: LockContext): Promise<void> {
    for (const call of calls) {
      if (this.#isMade(call)) continue;
      const result = await this.#call(call, context).catch(postponeFailure);
      if (result !== undefined) this.#early.set(call.start, { call, computed: [], result, context });
    }
  }

  /** Makes all remaining calls if `run` is kept waiting for the write lock, whose holder may be waiting for a release. */
  async #unblocking<T>(
    calls: readonly LockCall[],
    context: LockContext,
    run: () => MaybePromise<T>,
  ): Promise<T> {
    const remaining = calls.filter((call) => !this.#isMade(call));
    const releases = remaining.some(isRelease);
    const waits = remaining.some(isTake);
    if (!(releases || waits) || calls.some(({ values }) => values === undefined)) return await run();
    let made: Promise<void> | undefined;
    const stopWatching = whenBlocked(context.wait, context.takes !== "nothing", () => {
      this.#keepsEarly ||= releases;
      // The run may still commit, so a call reports its failure only if it is reached and fails again.
      made = this.#callAll(remaining, context).catch(() => {});
    });
    try {
      return await run();
    } catch (error) {
      // The time in GET_LOCK does not count toward the lock wait timeout.
      const isTimeout = error instanceof MysqlFailure && error.number === 1205;
      if (!isTimeout || !waits) throw error;
    } finally {
      stopWatching();
      await made;
    }
    return await run();
  }

  /** Makes the calls that a probe reaches, until no GET_LOCK is left that could wait in the transaction. */
  async #probe(calls: readonly LockCall[], context: LockContext): Promise<void> {
    if (context.probe === undefined) return;
    const taken: EarlyCall[] = [];
    while (calls.some((call) => isTake(call) && !this.#isMade(call))) {
      const pending = this.#pendingCall(calls, await this.#unblocking(calls, context, context.probe));
      if (pending === undefined) break;
      const result = await this.#reach(pending, context);
      if (isTake(pending.call)) taken.push({ ...pending, result, context });
      // A release may already have undone the earlier calls.
      if (isRelease(pending.call)) taken.length = 0;
    }
    for (const each of taken) {
      this.#results.delete(each.call.start);
      this.#early.set(each.call.start, each);
    }
    // The transaction may see rows that the probe did not.
    await this.#callEarly(calls.filter(isTake), context);
  }

  async #withDeferredCalls<T>(
    calls: readonly LockCall[],
    context: LockContext,
    work: () => MaybePromise<T>,
  ): Promise<T> {
    // Each failed run adds a result, so the number of calls bounds the loop.
    for (;;) {
      try {
        return await this.#unblocking(calls, context, work);
      } catch (error) {
        const pending = this.#pendingCall(calls, reachedCall(error));
        if (pending === undefined) throw error;
        await this.#reach(pending, context);
      }
    }
  }

  /** Gives a call its result, which no early call that is still unreached may affect. */
  async #reach({ call, computed }: PendingCall, context: LockContext): Promise<number | null> {
    const name = nameOf(call, context.values, computed);
    const isMade = this.#isMade(call);
    let result: number | null | undefined;
    for (const each of this.#early.values()) {
      const isSameLock = name === undefined || nameOf(each.call, context.values, each.computed) === name;
      if (!isSameLock) continue;
      if (each.call.start === call.start) {
        this.#early.delete(call.start);
        result = each.result;
      } else if (
        !this.#keepsEarly && each.call.lock !== call.lock && (!isMade || each.call.start < call.start)
      ) {
        await this.#undo(each);
      }
    }
    if (result === undefined) result = await this.#call(call, context, computed);
    this.#results.set(call.start, result);
    return result;
  }

  #isMade({ start }: LockCall): boolean {
    return this.#results.has(start) || this.#early.has(start);
  }

  async #undoAll(): Promise<void> {
    for (const each of this.#early.values()) await this.#undo(each);
  }

  async #undo({ call, computed, result, context }: EarlyCall): Promise<void> {
    this.#early.delete(call.start);
    if (!result || !(isTake(call) || isRelease(call))) return;
    if (!this.#keepsEarly) {
      await this.#call({ ...call, lock: "RELEASE_LOCK" }, context, computed);
    } else {
      const message =
        `A skipped ${call.lock} took effect during the wait for the write lock; call it in a separate statement`;
      context.warnings.push({ code: 1105, message });
    }
  }

  #pendingCall(
    calls: readonly LockCall[],
    reached: ReachedCall | undefined,
  ): PendingCall | undefined {
    const call = calls.find(({ start }) => start === reached?.start);
    if (call === undefined || this.#results.has(call.start)) return undefined;
    return { call, computed: reached!.values.map(argumentText) };
  }

  resultOf({ start }: LockCall): number | null {
    const result = this.#results.get(start);
    return result === undefined ? NOT_CALLED : result;
  }

  async #call(
    call: LockCall,
    { database, signal, values }: LockContext,
    computed: readonly SqlParameter[] = [],
  ): Promise<number | null> {
    const { lock } = call;
    if (lock === "RELEASE_ALL_LOCKS") return await this.#locks.releaseAll(this.#connectionId);
    const given = plainArguments(call, values) ?? computed;
    const [name = "", seconds] = given.map(argumentText);
    if (name === "" || name.length > NAME_LENGTH_MAX) {
      throw new MysqlFailure(
        3057,
        "42000",
        `Incorrect user-level lock name '${name.slice(0, NAME_LENGTH_MAX)}'.`,
      );
    }
    // Lock names are scoped to a database.
    const own = `${database}/${name.toLowerCase()}`;
    if (lock === "RELEASE_LOCK") return await this.#locks.release(own, this.#connectionId);
    if (lock === "GET_LOCK") {
      const result = await this.#locks.take(own, this.#connectionId, Number(seconds) || 0, signal);
      await this.#requireOwn(database).catch(async (error) => {
        if (result === 1) await this.#locks.release(own, this.#connectionId);
        throw error;
      });
      return result;
    }
    await this.#requireOwn(database);
    const owner = await this.#locks.ownerOf(own);
    return lock === "IS_USED_LOCK" ? owner : Number(owner === null);
  }

  close(): void {
    void this.#locks.releaseAll(this.#connectionId);
  }
}

/** An early call that MySQL would reject has no result, so it is made again if the statement reaches it. */
function postponeFailure(error: unknown): undefined {
  if (error instanceof MysqlFailure && (error.number === 3057 || error.number === 3058)) return undefined;
  throw error;
}

function plainArguments(
  call: LockCall,
  values: readonly SqlParameter[],
): readonly SqlParameter[] | undefined {
  return call.values?.map((each) => typeof each === "object" ? values[each.value] ?? null : each);
}

/** Returns undefined for RELEASE_ALL_LOCKS, and for a name that SQLite has not computed yet. */
function nameOf(
  call: LockCall,
  values: readonly SqlParameter[],
  computed: readonly string[] = [],
): string | undefined {
  const [name] = plainArguments(call, values) ?? computed;
  return name === undefined ? undefined : argumentText(name).toLowerCase();
}

function argumentText(value: SqlParameter): string {
  if (!(value instanceof Uint8Array)) return String(plainValue(value) ?? "");
  // Decoding a binary name, such as a hash, would make different names equal.
  return isUtf8(value) ? new TextDecoder().decode(value) : value.toHex();
}
