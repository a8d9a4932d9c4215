import { Buffer } from "node:buffer";
import { assert } from "../base/assert.ts";
import type { MaybePromise } from "../base/async/maybe_promise.ts";
import { sleep } from "../base/async/sleep.ts";
import type { Milliseconds, PageNumber } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import { messageOf } from "../base/thrown.ts";
import type { MountCommitPart, MountedState } from "../service/mounts.ts";
import { isTransient, type Lease } from "./lease.ts";
import { PageCache } from "./page_cache.ts";

/** A call that takes longer has probably reached a frozen node. Each retry waits this much longer. */
const CALL_TIMEOUT_MS = 4_000;
const CALL_TIMEOUT_MS_MAX = 16_000;
/** A timeout restarts a transaction from its first part, so the parts of a large one get more time. */
const PART_TIMEOUT_MS = 60_000;
/** Retries end after this long even if the lease holds, so that an application is not blocked forever. */
const PATIENCE_MS = 60_000;
/** A transaction that takes minutes to send must still outlast a rolling restart of five nodes. */
const COMMIT_ATTEMPTS_MIN = 6;
const RETRY_MS = 50;

/** The pages that a transaction changed. They may be read several times. */
export interface PageTransaction {
  readonly pageSize: number;
  /** The database's size afterward. */
  readonly pageCount: number;
  /** In ascending order. */
  readonly pageNumbers: readonly PageNumber[];
  /** Copies the page `pageNumbers[index]`. */
  read(index: number, into: Uint8Array): void;
}

/** The newest committed state of a database, as its owner reads and changes it. */
export class RemoteDatabase {
  /** Each commit first waits for this, and fails with it. */
  barrier: (() => MaybePromise<void>) | undefined;
  readonly #cacheBytes: number;
  #state: MountedState;
  #cache: PageCache;
  /** Fetches and commits take turns, so that every fetched page belongs to a known version. */
  #turn: Promise<unknown> = Promise.resolve();
  /** Whether the latest attempt to commit reached its last part. */
  #hasSentAll = false;

  static async open(lease: Lease, name: string, cacheBytes: number): Promise<RemoteDatabase> {
    return new RemoteDatabase(lease, name, await fence(lease, name), cacheBytes);
  }

  constructor(readonly lease: Lease, readonly name: string, state: MountedState, cacheBytes: number) {
    this.#cacheBytes = cacheBytes;
    this.#state = state;
    this.#cache = new PageCache(state.pageSize, cacheBytes);
  }

  get pageSize(): number {
    return this.#state.pageSize;
  }

  get pageCount(): number {
    return this.#state.pageCount;
  }

  /** The result is valid only until the caller next waits. */
  cached(page: PageNumber): Uint8Array | undefined {
    return this.#cache.get(page);
  }

  /**
   * Loads a page into the cache, unless a commit removes it from the database first.
   * @param wanted how many pages the caller expects to need, starting with this one
   */
  fetch(page: PageNumber, wanted = 1): Promise<void> {
    return this.#inTurn(async () => {
      if (page > this.pageCount || this.#cache.has(page)) return;
      const { first, count } = this.#rangeToFetch(page, wanted);
      const { owner, ports: { cluster } } = this.lease;
      const request = { owner, database: this.name, version: this.#state.version, first, count };
      const pages = await retrying(this.lease, (timeoutMs) => cluster.readMount(request, timeoutMs));
      assert(pages.length === count * this.pageSize, "The cluster returned a different number of pages");
      assert(request.version === this.#state.version, "A fetched page does not belong to the newest version");
      for (let i = 0; i < count; i++) this.#cache.set(first + i, pages, i);
    });
  }

  /** Whether the database has this page with exactly these bytes. */
  async hasPage(page: PageNumber, bytes: Uint8Array): Promise<boolean> {
    while (page <= this.pageCount) {
      const stored = this.cached(page);
      if (stored !== undefined) return Buffer.compare(stored, bytes) === 0;
      await this.fetch(page);
    }
    return false;
  }

  /**
   * Resolves once a majority has the transaction. If it rejects, either the transaction will never take effect, or
   * the lease has ended.
   */
  async commit(transaction: PageTransaction): Promise<void> {
    // Reads continue meanwhile, so this wait is not part of the turn.
    if (this.barrier !== undefined) await this.barrier();
    await this.#inTurn(async () => {
      const { clock } = this.lease.ports;
      const deadlineMs = clock.nowMs() + PATIENCE_MS;
      for (let attempt = 1;; attempt++) {
        this.lease.check();
        this.#hasSentAll = false;
        try {
          return await this.#send(transaction, attempt);
        } catch (error) {
          if (await this.#hasCommitted(transaction)) return;
          if (!isTransient(error)) throw error;
          if (attempt >= COMMIT_ATTEMPTS_MIN && clock.nowMs() >= deadlineMs) throw error;
        }
        await sleep(clock, RETRY_MS);
      }
    });
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#turn.then(work);
    this.#turn = done.catch(() => {});
    return done;
  }

  /**
   * Extends a read by as many pages as are cached on its other side, which doubles its size during a scan in
   * either direction.
   */
  #rangeToFetch(page: PageNumber, wanted: number): { first: PageNumber; count: number } {
    const most = Math.min(LIMITS.mountPartBytesMax / this.pageSize, this.#cache.capacity);
    const run = (start: PageNumber, step: 1 | -1, isCached: boolean, lengthMax: number): number => {
      const limit = Math.min(lengthMax, most, step > 0 ? this.pageCount - start + 1 : start);
      let length = 0;
      while (length < limit && this.#cache.has(start + length * step) === isCached) length++;
      return length;
    };
    const forward = run(page, 1, false, Math.max(wanted, run(page - 1, -1, true, most)));
    const backward = run(page - 1, -1, false, run(page + forward, 1, true, most - forward));
    return { first: page - backward, count: backward + forward };
  }

  async #send(transaction: PageTransaction, attempt: number): Promise<void> {
    for (let number = 0;; number++) {
      const part = this.#part(transaction, number);
      this.#hasSentAll = part.isLast;
      const timeoutMs = number === 0 ? timeoutOf(attempt) : PART_TIMEOUT_MS;
      const version = await this.lease.ports.cluster.commitMount(part, timeoutMs);
      if (part.isLast) {
        this.#advance(transaction, version);
        return part.pageNumbers.forEach((page, i) => this.#cache.set(page, part.pages, i));
      }
      this.lease.check();
    }
  }

  #part(transaction: PageTransaction, number: number): MountCommitPart {
    const { pageSize, pageCount } = transaction;
    const perPart = LIMITS.mountPartBytesMax / pageSize;
    const start = number * perPart;
    const pageNumbers = transaction.pageNumbers.slice(start, start + perPart);
    const pages = new Uint8Array(pageNumbers.length * pageSize);
    pageNumbers.forEach((_, i) =>
      transaction.read(start + i, pages.subarray(i * pageSize, (i + 1) * pageSize))
    );
    return {
      owner: this.lease.owner,
      database: this.name,
      fence: this.#state.fence,
      version: this.#state.version,
      pageSize,
      pageCount,
      number,
      isLast: start + perPart >= transaction.pageNumbers.length,
      pageNumbers,
      pages,
    };
  }

  /** Settles a failed attempt. Only the owner writes, so a new version can only be this transaction. */
  async #hasCommitted(transaction: PageTransaction): Promise<boolean> {
    let state: MountedState;
    try {
      state = await fence(this.lease, this.name);
    } catch (error) {
      throw this.lease.end(
        new Error(
          `The outcome of a commit to ${this.name} is unknown, so the mount stops; ` +
            `after a restart, check whether the transaction took effect. Cause: ${messageOf(error)}`,
          { cause: error },
        ),
      );
    }
    assert(state.fence !== this.#state.fence, "A failed commit could still take effect with its fence");
    this.#state = { ...this.#state, fence: state.fence };
    if (state.version === this.#state.version) return false;
    if (
      !this.#hasSentAll || state.version < this.#state.version || state.pageCount !== transaction.pageCount
    ) {
      throw this.lease.end(
        new Error(
          `Another writer changed ${this.name}, so the mount stops; check that no node was downgraded or restored`,
        ),
      );
    }
    this.#advance(transaction, state.version);
    return true;
  }

  #advance({ pageSize, pageCount, pageNumbers }: PageTransaction, version: number): void {
    assert(version > this.#state.version, "A commit is acknowledged, but the cluster has no new version");
    if (pageSize !== this.pageSize) this.#cache = new PageCache(pageSize, this.#cacheBytes);
    for (const page of pageNumbers) this.#cache.delete(page);
    for (let page = pageCount + 1; page <= this.pageCount; page++) this.#cache.delete(page);
    this.#state = { fence: this.#state.fence, version, pageSize, pageCount };
  }
}

function timeoutOf(attempt: number): Milliseconds {
  return Math.min(attempt * CALL_TIMEOUT_MS, CALL_TIMEOUT_MS_MAX);
}

function fence(lease: Lease, name: string): Promise<MountedState> {
  return retrying(lease, (timeoutMs) => lease.ports.cluster.fenceMount(lease.owner, name, timeoutMs));
}

/** Repeats a call of the lease's owner while it fails for a transient reason. */
export async function retrying<T>(lease: Lease, call: (timeoutMs: Milliseconds) => Promise<T>): Promise<T> {
  const { clock } = lease.ports;
  const deadlineMs = clock.nowMs() + PATIENCE_MS;
  for (let attempt = 1;; attempt++) {
    lease.check();
    try {
      return await call(timeoutOf(attempt));
    } catch (error) {
      lease.noteFailure(error);
      if (!isTransient(error) || clock.nowMs() >= deadlineMs) throw error;
    }
    await sleep(clock, RETRY_MS);
  }
}
