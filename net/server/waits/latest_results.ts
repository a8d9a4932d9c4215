import { orRaiseMemory } from "../../../core/base/resources/buffer_limits.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { Live, LiveRequest, LiveUpdate } from "../../../core/service/live.ts";
import { statementSize } from "../../../core/sql/statement_size.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";
import { isWithinFairShare } from "../../../core/base/resources/fair_share.ts";
import type { SharedBudget } from "../../../core/base/resources/shared_budget.ts";
import { withPlace } from "../../common/error_position.ts";
import type { ClientMemory } from "../sessions/client_memory.ts";
import type { PendingResponses } from "../sessions/pending_responses.ts";

/** A new result, or the error that ended the subscription. */
export type Outcome = (LiveUpdate & { readonly result: EncodedFields }) | NodeError;

/** The size up to which `take` combines results. A larger result is returned alone. */
const BATCH_BYTES_MAX = 32 * 1024;

/**
 * The subscriptions of one client connection. A new result replaces one that the client has not taken yet, so
 * a slow client holds at most one result per subscription. Those results count toward the response budget,
 * and the SQL and values count toward `ClientMemory.kept`.
 */
export class LatestResults {
  readonly #responses: PendingResponses;
  readonly #kept: SharedBudget;
  readonly #databases: readonly string[];
  /** The size of the requests, by database. */
  readonly #keptBytes = new Map<string, number>();
  /** The functions that stop the active subscriptions, by position. */
  readonly #active = new Map<number, () => void>();
  /** The outcomes by position, in the order in which they began to wait. */
  readonly #pending = new Map<number, Outcome>();
  #pendingBytes = 0;
  #wake: (() => void) | undefined;

  /** @throws NodeError queue_full */
  constructor(node: Live, requests: readonly LiveRequest[], { responses, kept }: ClientMemory) {
    this.#responses = responses;
    this.#kept = kept;
    this.#databases = requests.map(({ database }) => database);
    for (const request of requests) {
      const { database } = request;
      this.#keptBytes.set(database, (this.#keptBytes.get(database) ?? 0) + statementSize(request));
    }
    requireSpace(kept, this.#keptBytes);
    for (const [database, bytes] of this.#keptBytes) kept.add(database, bytes);
    for (const [position, request] of requests.entries()) {
      const stop = node.live(request, (update) => {
        if (update instanceof NodeError) this.#put(position, withPlace(update, [request]) as NodeError);
        else if (update.result !== undefined) this.#put(position, { ...update, result: update.result });
      });
      this.#active.set(position, stop);
    }
  }

  /**
   * Waits for outcomes and returns them with the positions of their requests. Returns undefined once every
   * subscription has ended.
   */
  async take(): Promise<(readonly [number, Outcome])[] | undefined> {
    while (this.#pending.size === 0) {
      if (this.#active.size === 0) return undefined;
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    const taken: (readonly [number, Outcome])[] = [];
    let bytes = 0;
    for (const [position, outcome] of this.#pending) {
      if (taken.length > 0 && bytes + bytesOf(outcome) > BATCH_BYTES_MAX) break;
      bytes += bytesOf(outcome);
      taken.push([position, outcome]);
      this.#pending.delete(position);
      this.#charge(position, -bytesOf(outcome));
    }
    return taken;
  }

  readonly close = (): void => {
    for (const stop of this.#active.values()) stop();
    for (const [position, outcome] of this.#pending) this.#charge(position, -bytesOf(outcome));
    for (const [database, bytes] of this.#keptBytes) this.#kept.add(database, -bytes);
    this.#keptBytes.clear();
    this.#active.clear();
    this.#pending.clear();
    this.#wake?.();
  };

  #put(position: number, given: Outcome): void {
    const responses = this.#responses;
    const database = this.#databases[position]!;
    this.#charge(position, -bytesOf(this.#pending.get(position)));
    const outcome = given instanceof NodeError ? given : responses.refusal(database) ??
      responses.queryRejection(database, bytesOf(given), this.#pendingBytes) ?? given;
    if (outcome instanceof NodeError) {
      this.#active.get(position)?.();
      this.#active.delete(position);
    }
    this.#charge(position, bytesOf(outcome));
    this.#pending.set(position, outcome);
    this.#wake?.();
  }

  #charge(position: number, bytes: number): void {
    this.#pendingBytes += bytes;
    this.#responses.add(this.#databases[position], bytes);
  }
}

/**
 * A database's subscriptions may use only half of what the other databases leave, so that they cannot block prepared
 * statements or other databases.
 */
function requireSpace(kept: SharedBudget, wanted: ReadonlyMap<string, number>): void {
  const value = Math.floor(kept.bytesMax / 2);
  const used = wanted.values().reduce((sum, bytes) => sum + bytes, kept.bytes);
  const own = wanted.entries().reduce((sum, [database, bytes]) => sum + kept.heldBy(database) + bytes, 0);
  if (isWithinFairShare(kept.bytesMax, used - 1, own)) return;
  const message =
    `Cannot subscribe: the SQL and values of open connections would exceed their share of at most ${value} bytes; ` +
    `use smaller parameters or another node${orRaiseMemory(kept)}`;
  throw new NodeError("queue_full", message, { limit: { name: "keptBytesMax", value } });
}

function bytesOf(outcome: Outcome | undefined): number {
  return outcome === undefined || outcome instanceof NodeError ? 0 : outcome.result.bytes.length;
}
