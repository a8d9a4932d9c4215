import { isUtf8 } from "node:buffer";
import type { MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import type { NamedLocks } from "./named_locks.ts";
import { NAME_LENGTH_MAX, NOT_CALLED, reachedCall } from "../sql/lock_calls.ts";
import { isLockCall, type LockCall, plainValue } from "../sql/parameter_sources.ts";
import type { SqliteStatement } from "../sql/sql_writer.ts";

interface LockContext {
  /** The parameter values that the client sent. */
  readonly values: readonly SqlParameter[];
  readonly database: string;
  readonly signal: CancelSignal;
}

/** Calls the lock functions in one connection's statements. See `lock_calls.ts`. */
export class SessionLocks {
  readonly #locks: NamedLocks;
  readonly #owner: number;
  readonly #beforeTake: (database: string) => Promise<void>;
  /** The results in the current statement, by `LockCall.start`. */
  readonly #results = new Map<number, number | null>();

  /**
   * @param owner the connection's id
   * @param beforeTake is called with the current database before each GET_LOCK
   */
  constructor(locks: NamedLocks, owner: number, beforeTake: (database: string) => Promise<void>) {
    this.#beforeTake = beforeTake;
    this.#locks = locks;
    this.#owner = owner;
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
    for (const { lock, start, values } of calls) {
      if (values === undefined || this.#results.has(start)) continue;
      const given = values.map((each) =>
        typeof each === "object" ? context.values[each.value] ?? null : each
      );
      this.#results.set(start, await this.#call(lock, given, context));
    }
    // Each failed run adds a result, so the number of calls bounds the loop.
    for (;;) {
      try {
        return await work();
      } catch (error) {
        const reached = reachedCall(error);
        const call = calls.find(({ start }) => start === reached?.start);
        if (call === undefined || this.#results.has(call.start)) throw error;
        this.#results.set(call.start, await this.#call(call.lock, reached!.values, context));
      }
    }
  }

  resultOf({ start }: LockCall): number | null {
    const result = this.#results.get(start);
    return result === undefined ? NOT_CALLED : result;
  }

  async #call(
    word: string,
    given: readonly SqlParameter[],
    { database, signal }: LockContext,
  ): Promise<number | null> {
    if (word === "RELEASE_ALL_LOCKS") return await this.#locks.releaseAll(this.#owner);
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
    switch (word) {
      case "GET_LOCK":
        await this.#beforeTake(database);
        return await this.#locks.take(own, this.#owner, Number(seconds) || 0, signal);
      case "RELEASE_LOCK":
        return await this.#locks.release(own, this.#owner);
      case "IS_USED_LOCK":
        return await this.#locks.ownerOf(own);
    }
    return await this.#locks.ownerOf(own) === null ? 1 : 0;
  }

  close(): void {
    void this.#locks.releaseAll(this.#owner);
  }
}

function argumentText(value: SqlParameter): string {
  if (!(value instanceof Uint8Array)) return String(plainValue(value) ?? "");
  // Decoding a binary name, such as a hash, would make different names equal.
  return isUtf8(value) ? new TextDecoder().decode(value) : value.toHex();
}
