import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock, EndOfTurn } from "../../base/ports.ts";
import type { ReadState } from "../../raft/output.ts";
import type { Raft } from "../../raft/raft.ts";
import type { Driver } from "../driver.ts";

interface ReadGateDeps {
  readonly clock: Pick<Clock, "nowMs">;
  readonly endOfTurn: EndOfTurn;
  readonly raft: Pick<Raft, "readNow" | "readIndex" | "isLeaseRenewalDue">;
  readonly driver: Pick<Driver, "leader" | "schedule">;
}

interface Waiter {
  readonly deadlineMs: Milliseconds;
  readonly resolve: (index: LogIndex) => void;
  readonly reject: (error: NodeError) => void;
}

/** Delay before a rejected round is retried. An election takes several times this long. */
const RETRY_MS = 25;
/**
 * Initial timeout of a round. When it expires, the round's messages are assumed to be lost and the round is
 * retried.
 */
const ROUND_TIMEOUT_MS_MIN = 500;
/**
 * Maximum timeout of a round. The timeout doubles each time a round times out, because the messages may
 * merely be slow.
 */
const ROUND_TIMEOUT_MS_MAX = 8_000;

/**
 * Finds the index at which a linearizable read may be served (Raft's ReadIndex). The index is confirmed by a
 * round of messages to a quorum, which all waiting reads share. Every round, including a retry, gets a new
 * number. A late response to an old round therefore cannot confirm a new round (etcd issue 20418).
 */
export class ReadGate {
  readonly #deps: ReadGateDeps;
  /** The reads waiting for the next round. */
  #gathering: Waiter[] = [];
  #scheduled = false;
  /** Whether the latest round was the only one and served one read, so that waiting would gather no others. */
  #isQuiet = false;
  #retryAtMs: Milliseconds | undefined;
  #closed: NodeError | undefined;
  readonly #rounds = new Map<number, { waiters: Waiter[]; startedMs: Milliseconds }>();
  #nextContext: number;
  #roundTimeoutMs = ROUND_TIMEOUT_MS_MIN;

  /**
   * @param firstContext the first round number. It should be random, so that rounds from before a restart are
   * not mistaken for new ones.
   */
  constructor(deps: ReadGateDeps, firstContext: number) {
    this.#deps = deps;
    this.#nextContext = firstContext;
  }

  get waitingCount(): number {
    let count = this.#gathering.length;
    for (const round of this.#rounds.values()) count += round.waiters.length;
    return count;
  }

  /** Whether reads arrive one at a time, and the latest one is waiting for its round. */
  get hasLoneRead(): boolean {
    return this.#isQuiet && this.#rounds.size === 1 && this.#gathering.length === 0;
  }

  /**
   * A read index that needs no quorum round trip, because this node holds a lease or is the sole voter. If
   * undefined, the caller must use `confirm`.
   */
  get confirmed(): LogIndex | undefined {
    if (this.#closed !== undefined) return undefined;
    const { raft, driver } = this.#deps;
    const index = raft.readNow();
    if (index !== undefined && raft.isLeaseRenewalDue) driver.schedule();
    return index;
  }

  /** Resolves with an index that covers everything committed before the call. Rejects at the deadline. */
  confirm(deadlineMs: Milliseconds): Promise<LogIndex> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    const { confirmed } = this;
    if (confirmed !== undefined) return Promise.resolve(confirmed);
    return new Promise((resolve, reject) => {
      this.#gathering.push({ deadlineMs, resolve, reject });
      if (this.#scheduled || this.#retryAtMs !== undefined) return;
      if (this.#isQuiet && this.#rounds.size === 0) return this.#ask();
      this.#scheduled = true;
      this.#deps.endOfTurn(() => {
        this.#scheduled = false;
        this.#ask();
      });
    });
  }

  onReadState(state: ReadState): void {
    const round = this.#rounds.get(state.context);
    if (round === undefined) return;
    this.#rounds.delete(state.context);
    this.#roundTimeoutMs = ROUND_TIMEOUT_MS_MIN;
    if (state.rejected) this.#askAgain(round.waiters);
    else for (const waiter of round.waiters) waiter.resolve(state.index);
  }

  /**
   * Call at least once per tick.
   * @param loss set if the quorum is lost; all waiting reads then fail with this error
   */
  tick(loss?: NodeError): void {
    const nowMs = this.#deps.clock.nowMs();
    const roundTimeoutMs = this.#roundTimeoutMs;
    for (const [context, round] of this.#rounds) {
      round.waiters = this.#expire(round.waiters, nowMs, loss);
      if (round.waiters.length > 0 && nowMs - round.startedMs < roundTimeoutMs) continue;
      this.#rounds.delete(context);
      if (round.waiters.length === 0) continue;
      this.#roundTimeoutMs = Math.min(2 * roundTimeoutMs, ROUND_TIMEOUT_MS_MAX);
      this.#askAgain(round.waiters);
    }
    this.#gathering = this.#expire(this.#gathering, nowMs, loss);
    if (this.#retryAtMs !== undefined && nowMs >= this.#retryAtMs) {
      this.#retryAtMs = undefined;
      this.#ask();
    }
  }

  /** Rejects all current and future waiters. */
  rejectAll(error: NodeError): void {
    this.#closed = error;
    const waiters = [...this.#gathering, ...[...this.#rounds.values()].flatMap((round) => round.waiters)];
    this.#gathering = [];
    this.#rounds.clear();
    for (const waiter of waiters) waiter.reject(error);
  }

  #expire(waiters: readonly Waiter[], nowMs: Milliseconds, loss: NodeError | undefined): Waiter[] {
    return waiters.filter((waiter) => {
      if (loss === undefined && waiter.deadlineMs > nowMs) return true;
      waiter.reject(loss ?? (this.#deps.driver.leader !== 0 ? noQuorum() : noLeader()));
      return false;
    });
  }

  #ask(): void {
    if (this.#gathering.length === 0) return;
    const context = this.#nextContext++;
    const waiters = this.#gathering;
    this.#gathering = [];
    const { clock, raft, driver } = this.#deps;
    this.#isQuiet = waiters.length === 1 && this.#rounds.size === 0;
    this.#rounds.set(context, { waiters, startedMs: clock.nowMs() });
    raft.readIndex(context);
    driver.schedule();
  }

  #askAgain(waiters: readonly Waiter[]): void {
    for (const waiter of waiters) this.#gathering.push(waiter);
    this.#retryAtMs ??= this.#deps.clock.nowMs() + RETRY_MS;
  }
}

function noQuorum(): NodeError {
  return new NodeError(
    "no_quorum",
    "Cannot read: the leader could not confirm a majority in time; try again",
  );
}

function noLeader(): NodeError {
  return new NodeError(
    "no_leader",
    "Cannot read: there is no known leader; try again, or read at level `stale`",
  );
}
