import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";

/**
 * How long to delay a message that only announces the commit index. New entries also carry the commit index,
 * and a sequential client sends its next write within this time.
 */
const WAIT_MS = 2;
/**
 * The delay while the next write is already in progress, because its entry will probably carry the commit index.
 * A read on a follower does not wait for this, because it requests the commit index itself.
 */
const BUSY_WAIT_MS = 20;

interface CommitNoticesDeps {
  readonly clock: Clock;
  readonly expectsEntry: () => boolean;
  readonly send: () => void;
}

/**
 * Sends the commit index to followers when there are no new entries to carry it. These notices are delayed,
 * because each costs an event loop turn on both the leader and the follower.
 */
export class CommitNotices {
  readonly #deps: CommitNoticesDeps;
  /** When to send the pending notice, or undefined if there is none. */
  #dueMs: Milliseconds | undefined;
  /** The timer outlives its notice, so that a series of commits does not set one each. */
  #timer: { readonly dueMs: Milliseconds; readonly cancel: () => void } | undefined;

  constructor(deps: CommitNoticesDeps) {
    this.#deps = deps;
  }

  /** Call whenever a notice becomes necessary or unnecessary. */
  set(hasNotice: boolean): void {
    const { clock, expectsEntry } = this.#deps;
    this.#dueMs = undefined;
    if (!hasNotice) return;
    const nowMs = clock.nowMs();
    this.#dueMs = nowMs + (expectsEntry() ? BUSY_WAIT_MS : WAIT_MS);
    if (this.#dueMs < (this.#timer?.dueMs ?? Infinity)) this.#wait(nowMs, this.#dueMs);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#dueMs = undefined;
  }

  #wait(nowMs: Milliseconds, dueMs: Milliseconds): void {
    this.#timer?.cancel();
    this.#timer = { dueMs, cancel: this.#deps.clock.after(dueMs - nowMs, () => this.#onTimer()) };
  }

  #onTimer(): void {
    this.#timer = undefined;
    if (this.#dueMs === undefined) return;
    const nowMs = this.#deps.clock.nowMs();
    if (nowMs < this.#dueMs) this.#wait(nowMs, this.#dueMs);
    else this.#deps.send();
  }
}
