import { assert } from "../../base/assert.ts";
import { bufferLimits, orRaiseMemory } from "../../base/resources/buffer_limits.ts";
import type { MemoryShares } from "../../base/resources/memory_budget.ts";
import { type ErrorRecord, NodeError, toErrorRecord } from "../../base/errors.ts";
import { isWithinFairShare } from "../../base/resources/fair_share.ts";
import type { Milliseconds, Term } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import type { WritePath } from "../../group/writes/write_path.ts";
import type { Raft } from "../../raft/raft.ts";
import type { WriteRequest, WriteResponse } from "../../service/sql.ts";
import { statementsSize } from "../../sql/statement_size.ts";
import type { MemberCalls } from "./member_calls.ts";
import { RememberedErrors } from "./remembered_errors.ts";

interface QueuedWritesDeps {
  readonly clock: Clock;
  readonly memory?: MemoryShares | undefined;
  readonly raft: Pick<Raft, "term" | "termBefore">;
  readonly writes: Pick<WritePath, "write" | "hasKey" | "confirmTip">;
}

export interface QueuedWrite extends WriteRequest {
  /** The term of the former leader that is forwarding the write. Omitted if the write comes from a client. */
  readonly fromTerm?: Term | undefined;
}

/** The state of a write with an idempotency key, as known to the leader. */
export interface QueuedWriteState {
  /**
   * Whether the write is still in progress. If not, the database either has the write's key already or never
   * will.
   */
  readonly isWaiting: boolean;
  /** The error from the last failed attempt with this key. */
  readonly error?: ErrorRecord | undefined;
}

/** The writes that this node reported as `isWaiting: false` during one term as leader. */
interface Announced {
  readonly term: Term;
  /** The value `all` means that there were too many writes to track individually. */
  names: Set<string> | "all";
}

const NOTHING_YET = {
  fields: { format: "json", count: 0, bytes: new Uint8Array(0) },
  index: 0,
  replayed: false,
};

/**
 * Tracks writes that were acknowledged as soon as they entered the leader's queue. Each write has an
 * idempotency key, so the database records whether the write committed. If a write fails, this class
 * remembers the error.
 *
 * After a leader reports a write as `not_done`, that write must never commit. A new leader therefore accepts
 * a write from a former leader only if both of these conditions hold:
 * - The new leader has not reported on the write's key.
 * - No intervening leader committed an entry. A leader must commit an entry before it can report.
 */
export class QueuedWrites {
  readonly #deps: QueuedWritesDeps;
  /** The number of writes in progress, by database and key. */
  readonly #waiting = new Map<string, number>();
  readonly #failed: RememberedErrors;
  readonly #bytesMax: number;
  /** The number and size of the writes in progress for each token. See `ownerOf`. */
  readonly #shares = new Map<string, { readonly count: number; readonly bytes: number }>();
  readonly #moving = new Set<Promise<unknown>>();
  #reported: Announced = { term: 0, names: new Set() };
  #count = 0;
  #bytes = 0;
  /**
   * Assigned after construction, but before the first write, to break a dependency cycle: `MemberCalls` needs
   * the handlers, and the handlers need this object.
   */
  calls: Pick<MemberCalls, "atLeader"> | undefined;

  constructor(deps: QueuedWritesDeps) {
    this.#deps = deps;
    const limits = bufferLimits(deps.memory);
    this.#failed = new RememberedErrors(limits.queuedFailuresBytesMax);
    this.#bytesMax = limits.queuedWritesBytesMax;
  }

  /**
   * Resolves once the write is queued.
   * @throws NodeError if the write is rejected before it is queued, for example with `queue_full`
   */
  async add({ fromTerm, ...request }: QueuedWrite, deadlineMs: Milliseconds): Promise<WriteResponse> {
    const { term } = this.#deps.raft;
    if (fromTerm !== undefined) this.#checkHandover(request, fromTerm);
    const bytes = statementsSize(request.statements);
    this.#requireFreeSpace(request, bytes);
    const { promise: isQueued, resolve } = Promise.withResolvers<void>();
    const response = this.#deps.writes.write(request, deadlineMs, true, () => {
      this.#note(request, 1, bytes);
      resolve();
    });
    await Promise.race([isQueued, response]);
    void this.#follow({ ...request, fromTerm: term }, bytes, response, deadlineMs);
    return NOTHING_YET;
  }

  #checkHandover({ database, idempotencyKey }: WriteRequest, fromTerm: Term): void {
    const { term, names } = this.#announcedInTerm();
    const isAnnounced = names === "all" || names.has(nameOf(database, idempotencyKey));
    // If the terms are equal, this node forwarded the write to itself just before a leadership transfer.
    if (term === fromTerm || (this.#deps.raft.termBefore <= fromTerm && !isAnnounced)) return;
    throw new NodeError(
      "timeout",
      "Cannot take over the queued write: it may already have been reported as not done",
    );
  }

  #announcedInTerm(): Announced {
    const { term } = this.#deps.raft;
    return this.#reported = this.#reported.term === term ? this.#reported : { term, names: new Set() };
  }

  #requireFreeSpace(request: WriteRequest, bytes: number): void {
    const [countMax, bytesMax] = [LIMITS.queuedWritesMax, this.#bytesMax];
    const own = this.#shares.get(ownerOf(request)) ?? NO_SHARE;
    const fits = this.#bytes === 0 || isWithinFairShare(bytesMax, this.#bytes + bytes, own.bytes);
    if (fits && isWithinFairShare(countMax, this.#count, own.count)) return;
    throw new NodeError(
      "queue_full",
      `Cannot queue the write: ${this.#count} writes (${this.#bytes} bytes) are already in progress; try again later` +
        orRaiseMemory({ isLowered: !fits && bytesMax < LIMITS.queuedWritesBytesMax }),
      { limit: { name: "queuedWritesBytesMax", value: bytesMax } },
    );
  }

  /** @param count 1 when the write is queued, and -1 when it finishes */
  #note(request: WriteRequest, count: 1 | -1, bytes: number): void {
    const name = nameOf(request.database, request.idempotencyKey);
    const left = (this.#waiting.get(name) ?? 0) + count;
    assert(left >= 0, "A queued write finished twice");
    if (left > 0) this.#waiting.set(name, left);
    else this.#waiting.delete(name);
    const owner = ownerOf(request);
    const own = this.#shares.get(owner) ?? NO_SHARE;
    if (own.count + count === 0) this.#shares.delete(owner);
    else this.#shares.set(owner, { count: own.count + count, bytes: own.bytes + count * bytes });
    this.#count += count;
    this.#bytes += count * bytes;
  }

  async #follow(
    request: QueuedWrite,
    bytes: number,
    response: Promise<WriteResponse>,
    deadlineMs: Milliseconds,
  ): Promise<void> {
    const { database, idempotencyKey: key = "" } = request;
    try {
      await response;
      this.#failed.delete(database, key);
    } catch (error) {
      const isOpen = error instanceof NodeError &&
        (error.code === "not_leader" || error.retry === "with_key");
      if (isOpen) {
        this.#failed.delete(database, key);
        await this.#moveOn(request, deadlineMs);
      } else this.#failed.set(database, key, toErrorRecord(error));
    } finally {
      this.#note(request, -1, bytes);
    }
  }

  /**
   * Forwards a write to the next leader after this node loses leadership. The idempotency key prevents the
   * write from being applied twice.
   */
  async #moveOn(request: QueuedWrite, deadlineMs: Milliseconds): Promise<void> {
    const moved = Promise.allSettled([this.calls?.atLeader("write_queued", request, deadlineMs)]);
    this.#moving.add(moved);
    await moved;
    this.#moving.delete(moved);
  }

  /**
   * Resolves once the next leader has received all forwarded writes. A node that is shutting down waits for
   * this.
   */
  async moved(): Promise<void> {
    const { promise: isLate, resolve } = Promise.withResolvers<void>();
    const cancel = this.#deps.clock.after(MOVE_MS_MAX, resolve);
    await Promise.race([Promise.all(this.#moving), isLate]);
    cancel();
  }

  /**
   * Returns the state of a write. This method runs on the leader.
   * @throws NodeError if leadership cannot be confirmed
   */
  async stateOf(database: string, key: string, deadlineMs: Milliseconds): Promise<QueuedWriteState> {
    const { writes } = this.#deps;
    const name = nameOf(database, key);
    if (this.#waiting.has(name) || writes.hasKey(database, key)) return { isWaiting: true };
    const reported = this.#announcedInTerm();
    if (reported.names !== "all" && reported.names.add(name).size > LIMITS.queuedFailuresMax) {
      reported.names = "all";
    }
    const error = this.#failed.get(database, key);
    // The write may be in the Raft log even though no request is waiting for it. Wait until the whole log is
    // committed.
    await writes.confirmTip(deadlineMs);
    return { isWaiting: false, error };
  }
}

/** Maximum time that a leader waits during shutdown for the next leader to accept the queued writes. */
const MOVE_MS_MAX = 2_000;

const NO_SHARE = { count: 0, bytes: 0 } as const;

/** Writes from admins and signed tokens have no token id, so they are counted per database. */
function ownerOf({ tokenId, database }: WriteRequest): string {
  return tokenId ?? `/${database}`;
}

function nameOf(database: string, key = ""): string {
  return `${database} ${key}`;
}
