import type { Milliseconds } from "../../core/base/ids.ts";
import { isThreadOf } from "./files/request_origin.ts";
import { bootTimeMs, Errno, SystemError } from "./system/libc.ts";

/** Requests wait for a download or a takeover of any length, but only this long for an unreachable cluster. */
const NO_CONTACT_MS = 60_000;
const REVIEW_EVERY_MS = 50;

interface Waiter {
  readonly thread: number;
  readonly done: PromiseWithResolvers<void>;
}

/** The requests that wait until a mount has become a standby or the owner. */
export class WaitingRequests {
  /** Whether the mount is itself waiting for a thread's process, whose requests must therefore pass. */
  isAwaited: (thread: number) => boolean = () => false;
  /** By request ID. Each one occupies a thread, which limits their number. */
  readonly #waiters = new Map<number, Waiter>();
  readonly #report: (message: string) => void;
  readonly #nowMs: () => Milliseconds;
  #contactMs: Milliseconds;
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(report: (message: string) => void, nowMs = bootTimeMs) {
    this.#report = report;
    this.#nowMs = nowMs;
    this.#contactMs = nowMs();
  }

  /** Call whenever the cluster has served a request. */
  noteContact(): void {
    this.#contactMs = this.#nowMs();
  }

  /** The mount's own token and command may be inside the directory. */
  isExempt(thread: number): boolean {
    return isThreadOf(Deno.pid, thread) || this.isAwaited(thread);
  }

  /** Resolves when the request may continue, or rejects with its error. */
  wait(id: number, thread: number): Promise<void> {
    const done = Promise.withResolvers<void>();
    this.#waiters.set(id, { thread, done });
    this.#timer ??= setInterval(() => this.#review(), REVIEW_EVERY_MS);
    return done.promise;
  }

  interrupt(id: number): void {
    this.#end(id, Errno.INTR);
  }

  endAll(errno?: number): void {
    for (const id of this.#waiters.keys()) this.#end(id, errno);
  }

  #review(): void {
    for (const [id, { thread }] of this.#waiters) if (this.isAwaited(thread)) this.#end(id);
    if (this.#waiters.size === 0 || this.#nowMs() < this.#contactMs + NO_CONTACT_MS) return;
    this.#report(
      `A program cannot use the directory, because the starting mount has had no contact with the cluster for ${
        NO_CONTACT_MS / 1_000
      } s. To reach the local files, stop the mount`,
    );
    this.endAll(Errno.AGAIN);
  }

  #end(id: number, errno?: number): void {
    const done = this.#waiters.get(id)?.done;
    if (errno === undefined) done?.resolve();
    else done?.reject(new SystemError(errno));
    this.#waiters.delete(id);
    if (this.#waiters.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
