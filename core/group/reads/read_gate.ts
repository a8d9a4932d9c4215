import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock, EndOfTurn } from "../../base/ports.ts";
import type { ReadState } from "../../raft/output.ts";
import type { Raft } from "../../raft/raft.ts";
import type { Driver } from "../driver.ts";

export interface ReadGateDeps {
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

/** A refused round is asked for again after this: elections take longer than a few of these. */
const RETRY_MS = 25;
/** A round that nobody answers is given up after this and asked for anew: its messages were lost. */
const PATIENCE_MS_MIN = 500;
/** Or they are on their way still: each round in a row that is given up doubles the patience, up to this. */
const PATIENCE_MS_MAX = 8_000;

/**
 * Finds an index at which a linearizable read may be served. Reads that come while a round is being prepared share it;
 * every round, and every repetition of one, has a fresh number, so that a late answer to an old round can never
 * confirm a new one (etcd issue 20418).
 */
export class ReadGate {
  readonly #deps: ReadGateDeps;
  /** Not asked for yet. */
  #gathering: Waiter[] = [];
  #scheduled = false;
  #retryAtMs: Milliseconds | undefined;
  #closed: NodeError | undefined;
  readonly #rounds = new Map<number, { waiters: Waiter[]; startedMs: Milliseconds }>();
  #nextContext: number;
  #patienceMs = PATIENCE_MS_MIN;

  /** @param firstContext random, so that numbers of an earlier life of this process are not mistaken */
  constructor(deps: ReadGateDeps, firstContext: number) {
    this.#deps = deps;
    this.#nextContext = firstContext;
  }

  get waitingCount(): number {
    let count = this.#gathering.length;
    for (const round of this.#rounds.values()) count += round.waiters.length;
    return count;
  }

  /** An index that is sure already (a lease, or no other voter); undefined: `confirm` has to be asked. */
  get confirmed(): LogIndex | undefined {
    if (this.#closed !== undefined) return undefined;
    const { raft, driver } = this.#deps;
    const index = raft.readNow();
    if (index !== undefined && raft.isLeaseRenewalDue) driver.schedule();
    return index;
  }

  /** Resolves with an index that was committed after the call; rejects at the deadline. */
  confirm(deadlineMs: Milliseconds): Promise<LogIndex> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    const { confirmed } = this;
    if (confirmed !== undefined) return Promise.resolve(confirmed);
    return new Promise((resolve, reject) => {
      this.#gathering.push({ deadlineMs, resolve, reject });
      if (this.#scheduled || this.#retryAtMs !== undefined) return;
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
    this.#patienceMs = PATIENCE_MS_MIN;
    if (state.rejected) this.#askAgain(round.waiters);
    else for (const waiter of round.waiters) waiter.resolve(state.index);
  }

  /** To be called with every tick, or more often. @param loss no majority answers: all who wait for one hear it */
  sweep(loss?: NodeError): void {
    const nowMs = this.#deps.clock.nowMs();
    const patienceMs = this.#patienceMs;
    for (const [context, round] of this.#rounds) {
      round.waiters = this.#expire(round.waiters, nowMs, loss);
      if (round.waiters.length > 0 && nowMs - round.startedMs < patienceMs) continue;
      this.#rounds.delete(context);
      if (round.waiters.length === 0) continue;
      this.#patienceMs = Math.min(2 * patienceMs, PATIENCE_MS_MAX);
      this.#askAgain(round.waiters);
    }
    this.#gathering = this.#expire(this.#gathering, nowMs, loss);
    if (this.#retryAtMs !== undefined && nowMs >= this.#retryAtMs) {
      this.#retryAtMs = undefined;
      this.#ask();
    }
  }

  /** The node stops: rejects those who wait, and all who come later. */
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
    this.#rounds.set(context, { waiters, startedMs: clock.nowMs() });
    raft.readIndex(context, waiters.length);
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
  return new NodeError("no_leader", "Cannot read: no leader is known; try again, or read at level `stale`");
}
