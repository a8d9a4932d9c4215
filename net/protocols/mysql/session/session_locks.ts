import type { MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import type { NamedLocks } from "./named_locks.ts";
import { isLockCall, type LockCall, type ParameterSource } from "../sql/parameter_sources.ts";

/** MySQL's limit on the length of a lock name. */
const NAME_LENGTH_MAX = 64;

/**
 * Handles the named locks of one connection. A statement's lock functions are evaluated before the statement
 * runs.
 */
export class SessionLocks {
  readonly #locks: NamedLocks;
  readonly #owner: number;
  #responses = new Map<LockCall, number | null>();

  /** @param owner the connection's id */
  constructor(locks: NamedLocks, owner: number) {
    this.#locks = locks;
    this.#owner = owner;
  }

  /**
   * Evaluates a statement's lock functions in order.
   * @param values the parameter values that the client sent
   */
  evaluate(
    sources: readonly ParameterSource[],
    values: readonly SqlParameter[],
    database: string,
    signal: CancelSignal,
  ): MaybePromise<void> {
    if (sources.some(isLockCall)) return this.#callAll(sources.filter(isLockCall), values, database, signal);
  }

  async #callAll(
    calls: readonly LockCall[],
    values: readonly SqlParameter[],
    database: string,
    signal: CancelSignal,
  ): Promise<void> {
    this.#responses = new Map();
    for (const source of calls) {
      const [name, seconds] = source.values.map((value) =>
        typeof value === "object" ? values[value.value] ?? null : value
      );
      this.#responses.set(
        source,
        await this.#call(source.lock, name, Number(seconds ?? 0), database, signal),
      );
    }
  }

  resultOf(call: LockCall): number | null {
    return this.#responses.get(call) ?? null;
  }

  async #call(
    word: string,
    given: SqlParameter | undefined,
    seconds: number,
    database: string,
    signal: CancelSignal,
  ): Promise<number | null> {
    if (word === "RELEASE_ALL_LOCKS") return await this.#locks.releaseAll(this.#owner);
    const name = String(given ?? "");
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
        return await this.#locks.take(own, this.#owner, seconds, signal);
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
