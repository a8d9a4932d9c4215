import { sleep } from "../base/async/sleep.ts";
import { NodeError } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import type { CancelSignal, Clock } from "../base/ports.ts";
import { messageOf } from "../base/thrown.ts";
import type { MountLease, MountReport, MountRequest, Mounts } from "../service/mounts.ts";

/** The owner uses this part of each lease. The rest covers clock drift and stopping the command. */
const USABLE_SHARE = 0.8;
/** If renewals were late by this part of a lease, its end is blamed on this machine instead of the cluster. */
const LATE_SHARE = 0.25;
const RENEW_EVERY_MS = 500;
/** Short enough to try several nodes within one lease. */
const RENEW_TIMEOUT_MS = 2_000;
/** Shorter than a lease, so that a late response still leaves time to renew. */
const ACQUIRE_TIMEOUT_MS = 5_000;
/** This interval is most of the takeover time after a clean stop. */
const STANDBY_POLL_MS = 300;
/** Enough to reach a working node of three. An unreleased lease only delays the standby. */
const RELEASE_ATTEMPTS = 3;
const RELEASE_RETRY_MS = 100;

export interface LeasePorts {
  readonly cluster: Mounts;
  /** Its `nowMs` must keep counting while the machine is suspended. */
  readonly clock: Pick<Clock, "nowMs" | "after">;
}

export interface StandbyOptions {
  /** Called before each attempt. The key must stay the same. */
  request(): MountRequest;
  /** Called after each attempt that will be retried. */
  onWait(reason: NodeError): void | Promise<void>;
  /** How long to try to reach the cluster. A standby that has reached it waits without a limit. */
  readonly timeoutMs: Milliseconds;
  readonly signal: Pick<CancelSignal, "aborted">;
}

/** The owner could not renew its lease in time. */
export class LeaseExpired extends Error {}

/** Whether the same call may succeed after a short wait. */
export function isTransient(error: unknown): error is NodeError {
  return error instanceof NodeError && error.retry !== "never" && error.code !== "disk_full";
}

/** Waits until the databases have no other owner. Returns undefined if the signal aborts first. */
export async function acquireLease(ports: LeasePorts, options: StandbyOptions): Promise<Lease | undefined> {
  const { cluster, clock } = ports;
  let deadlineMs = clock.nowMs() + options.timeoutMs;
  while (!options.signal.aborted) {
    const askedMs = clock.nowMs();
    try {
      return new Lease(ports, await cluster.acquireMount(options.request(), ACQUIRE_TIMEOUT_MS), askedMs);
    } catch (error) {
      if (!(error instanceof NodeError) || error.retry === "never") throw error;
      if (error.code === "database_mounted") deadlineMs = Infinity;
      if (clock.nowMs() >= deadlineMs) throw error;
      await options.onWait(error);
    }
    await sleep(clock, STANDBY_POLL_MS);
  }
  return undefined;
}

/** The right to serve a mount's databases. It renews itself, and never resumes once it has ended. */
export class Lease {
  readonly owner: string;
  /** See `MountLease`. */
  readonly followsExpiry: boolean;
  /** Returns the state of the directory's files, which each renewal reports. */
  report: (() => MountReport) | undefined;
  readonly #usableMs: Milliseconds;
  readonly #ended = Promise.withResolvers<Error>();
  #deadlineMs: Milliseconds;
  #end: Error | undefined;
  #renewalFailure: string | undefined;
  /** When the next renewal should start, and how late they have started in total since the last successful one. */
  #dueMs: Milliseconds;
  #lateMs: Milliseconds = 0;

  /** @param askedMs when the call that granted the lease was made */
  constructor(readonly ports: LeasePorts, granted: MountLease, askedMs: Milliseconds) {
    this.owner = granted.owner;
    this.followsExpiry = granted.followsExpiry;
    this.#dueMs = ports.clock.nowMs() + RENEW_EVERY_MS;
    this.#usableMs = granted.leaseMs * USABLE_SHARE;
    this.#deadlineMs = askedMs + this.#usableMs;
    void this.#keepRenewing();
  }

  /** Resolves with the reason why the lease ended. */
  get ended(): Promise<Error> {
    return this.#ended.promise;
  }

  /** Throws unless this mount is certainly still the owner. */
  check(): void {
    if (!this.#isHeld()) throw this.#end;
  }

  /** Fails every later operation on the mount's databases. Returns the reason. */
  end(reason: Error): Error {
    this.#end ??= reason;
    this.#ended.resolve(reason);
    return reason;
  }

  /**
   * Ends the lease in a call whose failure SQLite ignores. The result never settles, so that the application is stopped
   * before it can report a commit.
   */
  endWithoutReply(reason: Error): Promise<never> {
    this.end(reason);
    return new Promise(() => {});
  }

  /** Ends the lease if a call's error shows that the cluster has ended it. */
  noteFailure(error: unknown): void {
    if (error instanceof NodeError && error.code === "mount_lost") this.end(error);
  }

  /** Lets a standby start. The application must have stopped. */
  async release(): Promise<void> {
    const { cluster, clock } = this.ports;
    this.end(new Error("The mount has stopped"));
    for (let attempt = 0; attempt < RELEASE_ATTEMPTS && clock.nowMs() < this.#deadlineMs; attempt++) {
      try {
        return await cluster.releaseMount(this.owner, RENEW_TIMEOUT_MS);
      } catch {
        await sleep(clock, RELEASE_RETRY_MS);
      }
    }
  }

  #isHeld(): boolean {
    if (this.#end !== undefined) return false;
    const nowMs = this.ports.clock.nowMs();
    if (nowMs < this.#deadlineMs) return true;
    // A call also times out if this process was too slow to read its response.
    const isLate = this.#lateMs + Math.max(0, nowMs - this.#dueMs) >= this.#usableMs * LATE_SHARE;
    const [cause, fix] = isLate
      ? ["this process or its machine was paused or overloaded", "check the machine's load and memory"]
      : [this.#renewalFailure ?? "the cluster did not respond", "check the network and the cluster"];
    this.end(
      new LeaseExpired(
        `The lease was not renewed for ${this.#usableMs / 1_000} s, so a standby may take over (${cause}); ` +
          `${fix}, and start the mount again`,
      ),
    );
    return false;
  }

  /** Renewals overlap, so that one that waits for a lost node does not delay the next. */
  async #keepRenewing(): Promise<void> {
    while (true) {
      await sleep(this.ports.clock, RENEW_EVERY_MS);
      if (!this.#isHeld()) return;
      const nowMs = this.ports.clock.nowMs();
      this.#lateMs += Math.max(0, nowMs - this.#dueMs);
      this.#dueMs = nowMs + RENEW_EVERY_MS;
      void this.#renew();
    }
  }

  async #renew(): Promise<void> {
    const { cluster, clock } = this.ports;
    const [askedMs, lateMs] = [clock.nowMs(), this.#lateMs];
    try {
      await cluster.renewMount(this.owner, RENEW_TIMEOUT_MS, this.report?.());
      if (this.#isHeld()) this.#deadlineMs = Math.max(this.#deadlineMs, askedMs + this.#usableMs);
      this.#renewalFailure = undefined;
      this.#lateMs = Math.max(0, this.#lateMs - lateMs);
    } catch (error) {
      this.noteFailure(error);
      this.#renewalFailure = messageOf(error);
    }
  }
}
