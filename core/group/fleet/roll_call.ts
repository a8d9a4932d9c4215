import { sleep } from "../../base/async/sleep.ts";
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { type FleetDeps, refusal } from "./fleet_deps.ts";
import type { LeaderNote } from "./fleet_store.ts";

/** How many times another leader looks for new notes while a call waits for its reply. */
const READS_PER_CALL = 3;
const POLL_MS = 20;

/**
 * Detects a running copy of this cluster's disks, which has the same cluster ID and passes the check at startup.
 * A leader writes a call to the store, and is the only one if no other leader writes a note after it. Each term
 * has its own instance.
 */
export class RollCall {
  readonly #deps: FleetDeps;
  readonly #waitMs: Milliseconds;
  readonly #term: number;
  readonly #leader: string;
  /** The number of the first note that has not been read. */
  #next: number | undefined;
  #nextReadMs: Milliseconds = 0;
  #isReading = false;
  /** The note that this leader has yet to write. A call also serves as a reply. */
  #owed: LeaderNote["kind"] | undefined = "call";
  /** When this leader read its own call, if no other leader has written a note since. */
  #calledMs: Milliseconds | undefined;
  /** When a read last confirmed that this leader's call has remained the last note for long enough. */
  #aloneMs: Milliseconds = -Infinity;
  /** The other leader that wrote a note after this leader's last call. */
  #other: { readonly address: string; readonly seenMs: Milliseconds } | undefined;
  /** Why the last read or write failed. */
  #failure: unknown;

  /**
   * @param waitMs how long a call must remain the last note
   * @param leader identifies this leader's notes
   */
  constructor(deps: FleetDeps, waitMs: Milliseconds, leader: string = deps.random.bytes(8).toHex()) {
    this.#deps = deps;
    this.#waitMs = waitMs;
    this.#term = deps.driver.term;
    this.#leader = leader;
  }

  /** Returns an instance that calls again. It keeps the ID, because this one may still be writing a note. */
  restarted(): RollCall {
    return new RollCall(this.#deps, this.#waitMs, this.#leader);
  }

  tick(): void {
    const { clock } = this.#deps;
    if (this.#isReading || clock.nowMs() < this.#nextReadMs) return;
    this.#isReading = true;
    this.#nextReadMs = clock.nowMs() + this.#waitMs / READS_PER_CALL;
    this.#exchange().then(() => this.#failure = undefined, (error) => this.#failure = error)
      .finally(() => this.#isReading = false);
  }

  /** @throws NodeError `fleet_refused` if a copy of this cluster is running */
  async requireAlone(action: string, deadlineMs: Milliseconds): Promise<void> {
    const { clock, shared } = this.#deps;
    // The copy may have been stopped since.
    if (this.#other !== undefined && clock.nowMs() - this.#other.seenMs >= this.#waitMs) {
      [this.#other, this.#owed] = [undefined, "call"];
    }
    this.#failure = undefined;
    for (; clock.nowMs() - this.#aloneMs >= this.#waitMs; await sleep(clock, POLL_MS)) {
      this.#requireSameTerm();
      if (this.#other !== undefined) {
        const { address } = this.#other;
        // If this leader has been deposed without noticing, the note is from its successor.
        await this.#confirmLeadership(deadlineMs);
        throw copyIsRunning(action, address);
      }
      if (this.#failure !== undefined) throw this.#failure;
      if (clock.nowMs() < deadlineMs) continue;
      throw shared.lateness() ??
        new NodeError("timeout", `Cannot ${action} yet: the leader has just been elected; try again`);
    }
  }

  async #exchange(): Promise<void> {
    const { clock, clusterId, known, nodeId, shared } = this.#deps;
    this.#next ??= await shared.leaderNoteCount(clusterId);
    const number = await this.#readFrom(this.#next);
    const kind = this.#owed;
    if (kind === undefined) return;
    // A deposed leader must not write after its successor's call, or it would look like a copy.
    await this.#confirmLeadership(clock.nowMs() + LIMITS.requestMsDefault);
    const address = known.httpAddressOf(nodeId) ?? `node ${nodeId}`;
    await shared.addLeaderNote(clusterId, number, { kind, leader: this.#leader, address });
    await this.#readFrom(number);
  }

  /** @returns the first unused number */
  async #readFrom(first: number): Promise<number> {
    const { clock, clusterId, shared } = this.#deps;
    for (this.#next = first;; this.#next++) {
      const isDue = clock.nowMs() - (this.#calledMs ?? Infinity) >= this.#waitMs;
      const note = await shared.leaderNote(clusterId, this.#next);
      if (note !== undefined) this.#onNote(note);
      else {
        if (isDue) this.#aloneMs = clock.nowMs();
        return this.#next;
      }
    }
  }

  #onNote({ kind, leader, address }: LeaderNote): void {
    const { clock, events } = this.#deps;
    if (leader === this.#leader) {
      if (kind === "call") this.#calledMs = clock.nowMs();
      if (kind === this.#owed) this.#owed = undefined;
      return;
    }
    // A note that precedes this leader's call can be from its predecessor.
    if (this.#owed === "call") return;
    [this.#calledMs, this.#aloneMs] = [undefined, -Infinity];
    this.#other = { address, seenMs: clock.nowMs() };
    if (kind === "call") this.#owed = "reply";
    else events.event("fleet_copy_running", { address });
  }

  async #confirmLeadership(deadlineMs: Milliseconds): Promise<void> {
    await this.#deps.reads.catchUp(deadlineMs);
    this.#requireSameTerm();
  }

  #requireSameTerm(): void {
    const { driver } = this.#deps;
    if (driver.role === "leader" && driver.term === this.#term) return;
    throw new NodeError("not_leader", "Cannot change the fleet: the leader changed; try again");
  }
}

function copyIsRunning(action: string, address: string): NodeError {
  return refusal(
    action,
    `a copy of this cluster's disks is running with the same --fleet, or this cluster is the copy. ` +
      `The other leader advertises ${address}; stop the copy, and try again`,
  );
}
