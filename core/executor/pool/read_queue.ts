import type { Milliseconds } from "../../base/ids.ts";
import { statementSize } from "../../sql/statement_size.ts";
import type { Statement } from "../../sql/values.ts";
import type { ReadLane } from "../scheduling/costs.ts";

/** Maximum size of the SQL and parameters in one message, which is built and copied as a whole. */
const MESSAGE_BYTES_MAX = 1024 * 1024;
/**
 * Maximum estimated time of the queries in one message. Beyond this, the cost of a message is negligible
 * compared with the queries.
 */
const MESSAGE_MS_MAX = 10;

export interface WaitingRead {
  readonly lane: ReadLane;
  /** Identifies the queries of one database that may use the same executors. */
  readonly flow: object;
  readonly job: Statement;
  readonly view: { readonly database: object };
}

/** Selects queries. It is applied only to the oldest query of each flow. */
export type Fits<T> = (read: T) => boolean;

/**
 * The queries that are waiting for an executor. The lanes take turns, and so do the flows within a lane, so a
 * backlog delays only its own flow.
 */
export class ReadQueue<T extends WaitingRead> {
  /** Each lane's flows, in the order of their next turns. No flow is empty. */
  readonly #flows: Record<ReadLane, Map<object, T[]>> = {
    short: new Map(),
    unknown: new Map(),
    long: new Map(),
  };
  readonly #lengths: Record<ReadLane, number> = { short: 0, unknown: 0, long: 0 };
  #lanes: readonly ReadLane[] = ["short", "unknown", "long"];

  /** The lanes, least recently served first. */
  get lanes(): readonly ReadLane[] {
    return this.#lanes;
  }

  get length(): number {
    const { short, unknown, long } = this.#lengths;
    return short + unknown + long;
  }

  lengthOf(lane: ReadLane): number {
    return this.#lengths[lane];
  }

  all(): T[] {
    return this.#queues().flat();
  }

  /** Returns the oldest query of each flow, in the order of their turns. */
  heads(lane: ReadLane): IteratorObject<T> {
    return this.#flows[lane].values().map((reads) => reads[0]!);
  }

  push(read: T): void {
    this.#flows[read.lane].getOrInsert(read.flow, []).push(read);
    this.#lengths[read.lane]++;
  }

  /** Returns queries to the front of their flows, which get the next turns because they have already waited. */
  putBack(reads: readonly T[]): void {
    for (const [lane, ofLane] of Map.groupBy(reads, ({ lane }) => lane)) {
      const flows = Map.groupBy(ofLane, ({ flow }) => flow);
      for (const [flow, later] of this.#flows[lane]) flows.set(flow, flows.get(flow)?.concat(later) ?? later);
      this.#flows[lane] = flows;
      this.#lengths[lane] += ofLane.length;
    }
  }

  /**
   * Removes the queries for one message, one from each flow in turn. The limits on
   * size and time do not apply to the first.
   */
  take(lane: ReadLane, countMax: number, fits: Fits<T>, msOf: (read: T) => Milliseconds): T[] {
    const flows = this.#flows[lane];
    const taken: T[] = [];
    let [bytes, ms] = [0, 0];
    // The loop visits a flow again after it has moved to the end.
    for (const [flow, reads] of flows) {
      const read = reads[0]!;
      if (!fits(read)) continue;
      bytes += statementSize(read.job);
      ms += msOf(read);
      const isFull = taken.length >= countMax || bytes > MESSAGE_BYTES_MAX || ms > MESSAGE_MS_MAX;
      if (taken.length > 0 && isFull) break;
      taken.push(reads.shift()!);
      flows.delete(flow);
      if (reads.length > 0) flows.set(flow, reads);
    }
    this.#lengths[lane] -= taken.length;
    if (taken.length > 0 && this.#lanes.at(-1) !== lane) {
      this.#lanes = [...this.#lanes.filter((other) => other !== lane), lane];
    }
    return taken;
  }

  /** Removes the newest query of the longest flow, unless the database's own backlog is about as long. */
  takeBehind(database: object): T | undefined {
    let [longest, ownLength] = [[] as T[], 0];
    for (const reads of this.#queues()) {
      if (reads[0]!.view.database === database) ownLength += reads.length;
      if (reads.length > longest.length) longest = reads;
    }
    if (longest.length <= ownLength + 1) return undefined;
    this.#lengths[longest[0]!.lane]--;
    return longest.pop();
  }

  /** Removes and returns all queries that match the predicate. */
  takeWhere(matches: (read: T) => boolean): T[] {
    const taken: T[] = [];
    for (const reads of this.#queues()) {
      if (!reads.some(matches)) continue;
      const { lane, flow } = reads[0]!;
      this.#lengths[lane] -= reads.length;
      for (const read of reads.splice(0)) (matches(read) ? taken : reads).push(read);
      this.#lengths[lane] += reads.length;
      if (reads.length === 0) this.#flows[lane].delete(flow);
    }
    return taken;
  }

  #queues(): T[][] {
    return Object.values(this.#flows).flatMap((flows) => [...flows.values()]);
  }
}
