import { type ErrorRecord, NodeError, toErrorRecord } from "../../base/errors.ts";
import { isWithinFairShare } from "../../base/fair_share.ts";
import type { Milliseconds, Term } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import type { WritePath } from "../../group/writes/write_path.ts";
import type { Raft } from "../../raft/raft.ts";
import type { WriteRequest, WriteResponse } from "../../service/sql.ts";
import { statementsSize } from "../../sql/statement_size.ts";
import type { MemberCalls } from "./member_calls.ts";
import { RememberedErrors } from "./remembered_errors.ts";

export interface QueuedWritesDeps {
  readonly clock: Clock;
  readonly raft: Pick<Raft, "term" | "termBefore">;
  readonly writes: Pick<WritePath, "write" | "hasKey" | "confirmTip">;
}

export interface QueuedWrite extends WriteRequest {
  /** Of the leader that had it in its queue, and hands it over. Missing: it comes from a client. */
  readonly fromTerm?: Term | undefined;
}

/** What a leader knows of a write with an idempotency key. */
export interface QueuedWriteState {
  /** False: if its database does not have the key by now, the write is never done. */
  readonly isWaiting: boolean;
  /** Of the last attempt with this key that failed. */
  readonly error?: ErrorRecord | undefined;
}

/** Writes of which the leader of a term has said that they do not wait. */
interface Announced {
  readonly term: Term;
  /** `all`: too many to remember. */
  names: Set<string> | "all";
}

const NOTHING_YET = {
  fields: { format: "json", count: 0, bytes: new Uint8Array(0) },
  index: 0,
  replayed: false,
};

/**
 * Writes whose clients got their answer when the write was in the queue of the leader. Each has an idempotency key: the database
 * itself says whether it was committed, and this leader why it was not.
 *
 * When a client has heard that a write is not done, it must stay so. A leader that says so has committed an entry. Therefore a leader
 * takes a write over only if no other leader has committed anything in between, and if it was not asked for that key itself.
 */
export class QueuedWrites {
  readonly #deps: QueuedWritesDeps;
  /** How many are under way, by database and key. */
  readonly #waiting = new Map<string, number>();
  readonly #failed = new RememberedErrors();
  /** What is in progress for each token; see `ownerOf`. */
  readonly #shares = new Map<string, { readonly count: number; readonly bytes: number }>();
  readonly #moving = new Set<Promise<unknown>>();
  #reported: Announced = { term: 0, names: new Set() };
  #count = 0;
  #bytes = 0;
  /** Set before the first write: it is made with the handlers, which need this. */
  calls: Pick<MemberCalls, "atLeader"> | undefined;

  constructor(deps: QueuedWritesDeps) {
    this.#deps = deps;
  }

  /** Resolves when the write is in the queue. @throws NodeError what refuses it before, such as `queue_full` */
  async add({ fromTerm, ...request }: QueuedWrite, deadlineMs: Milliseconds): Promise<WriteResponse> {
    const { term } = this.#deps.raft;
    if (fromTerm !== undefined) this.#mustTakeOver(request, fromTerm);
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

  #mustTakeOver({ database, idempotencyKey }: WriteRequest, fromTerm: Term): void {
    const { term, names } = this.#announcedInTerm();
    const isAnnounced = names === "all" || names.has(nameOf(database, idempotencyKey));
    // In the same term it comes from this node, whose leadership is about to move.
    if (term === fromTerm || (this.#deps.raft.termBefore <= fromTerm && !isAnnounced)) return;
    throw new NodeError(
      "timeout",
      "Cannot take the queued write over: its client may have heard that it is not done",
    );
  }

  #announcedInTerm(): Announced {
    const { term } = this.#deps.raft;
    return this.#reported = this.#reported.term === term ? this.#reported : { term, names: new Set() };
  }

  #requireFreeSpace(request: WriteRequest, bytes: number): void {
    const { queuedWritesMax: countMax, queuedWritesBytesMax: bytesMax } = LIMITS;
    const own = this.#shares.get(ownerOf(request)) ?? NO_SHARE;
    const fits = this.#bytes === 0 || isWithinFairShare(bytesMax, this.#bytes + bytes, own.bytes);
    if (fits && isWithinFairShare(countMax, this.#count, own.count)) return;
    throw new NodeError(
      "queue_full",
      `Cannot queue the write: ${this.#count} others with ${this.#bytes} bytes are under way; send fewer, or try again later`,
      { limit: { name: "queuedWritesBytesMax", value: bytesMax } },
    );
  }

  /** @param count 1: it is under way; -1: no more */
  #note(request: WriteRequest, count: 1 | -1, bytes: number): void {
    const name = nameOf(request.database, request.idempotencyKey);
    const left = (this.#waiting.get(name) ?? 0) + count;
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
      const isOpen = error instanceof NodeError && (error.code === "not_leader" || error.mayHaveCommitted);
      if (isOpen) {
        this.#failed.delete(database, key);
        await this.#moveOn(request, deadlineMs);
      } else this.#failed.set(database, key, toErrorRecord(error));
    } finally {
      this.#note(request, -1, bytes);
    }
  }

  /** The next leader gets it when this one has lost its place. Whether it is done, here or there, its key says. */
  async #moveOn(request: QueuedWrite, deadlineMs: Milliseconds): Promise<void> {
    const moved = Promise.allSettled([this.calls?.atLeader("write_queued", request, deadlineMs)]);
    this.#moving.add(moved);
    await moved;
    this.#moving.delete(moved);
  }

  /** Resolves when the next leader has all that this one had; a node that stops waits for it. */
  async moved(): Promise<void> {
    const { promise: isLate, resolve } = Promise.withResolvers<void>();
    const cancel = this.#deps.clock.after(MOVE_MS_MAX, resolve);
    await Promise.race([Promise.all(this.#moving), isLate]);
    cancel();
  }

  /** On the leader. @throws NodeError when it cannot make sure that it leads */
  async stateOf(database: string, key: string, deadlineMs: Milliseconds): Promise<QueuedWriteState> {
    const { writes } = this.#deps;
    const name = nameOf(database, key);
    if (this.#waiting.has(name) || writes.hasKey(database, key)) return { isWaiting: true };
    const reported = this.#announcedInTerm();
    if (reported.names !== "all" && reported.names.add(name).size > LIMITS.queuedFailuresMax) {
      reported.names = "all";
    }
    const error = this.#failed.get(database, key);
    // The write may be in the log, though nobody waits for it any more.
    await writes.confirmTip(deadlineMs);
    return { isWaiting: false, error };
  }
}

/** A leader that stops waits so long for the next one to take its queue. */
const MOVE_MS_MAX = 2_000;

const NO_SHARE = { count: 0, bytes: 0 } as const;

/** Writes without a token id, from admins and signed tokens, are counted by database. */
function ownerOf({ tokenId, database }: WriteRequest): string {
  return tokenId ?? `/${database}`;
}

function nameOf(database: string, key = ""): string {
  return `${database} ${key}`;
}
