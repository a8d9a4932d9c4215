import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds, NodeId } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock, Random } from "../../../core/base/ports.ts";
import { BatonSigner } from "./baton.ts";
import type { Stream } from "./stream.ts";

const TICK_MS = 1_000;
const KEY_BYTES = 32;

interface Waiting {
  readonly stream: Stream;
  readonly sequence: number;
  readonly owner: string;
  readonly expiresMs: Milliseconds;
}

/** The streams that are open between two requests: those of WebSockets, and those whose clients come back with a baton. */
export class StreamTable {
  readonly #member: NodeId;
  readonly #clock: Clock;
  readonly #signer: BatonSigner;
  readonly #waiting = new Map<number, Waiting>();
  #lastId: number;
  #cancelTick: (() => void) | undefined;

  constructor(member: NodeId, clock: Clock, random: Random) {
    this.#member = member;
    this.#clock = clock;
    this.#signer = new BatonSigner(random.bytes(KEY_BYTES));
    // Not from 1: a baton of an earlier life would name a stream of somebody else, if it could be signed.
    this.#lastId = Math.floor(random.next() * 2 ** 40);
  }

  /**
   * To be asked before anything is done for a new stream. Each client leaves as many places free as it has taken: one alone gets half of
   * them, and never keeps others out.
   *
   * @throws NodeError when too many wait for their clients
   */
  requireFreeSpace(owner: string): void {
    const free = LIMITS.hranaStreamsMax - this.#waiting.size;
    if (free > this.#waiting.size) return;
    const own = this.#waiting.values().reduce((count, each) => count + (each.owner === owner ? 1 : 0), 0);
    if (free > own) return;
    const limit = { name: "hranaStreamsMax", value: LIMITS.hranaStreamsMax };
    throw new NodeError(
      "queue_full",
      `Cannot open a stream: ${this.#waiting.size} of ${limit.value} are open already, ${own} of them with this token`,
      { limit },
    );
  }

  /**
   * Counts a stream that stays with its WebSocket, which also tells when the client is gone.
   *
   * @throws NodeError when too many streams are open
   */
  attach(stream: Stream, owner: string): void {
    this.requireFreeSpace(owner);
    const id = ++this.#lastId;
    this.#waiting.set(id, { stream, sequence: 0, owner, expiresMs: Infinity });
    stream.onClose = () => this.#waiting.delete(id);
  }

  /** Keeps a stream until its client comes back. Refuses none: what it has done may be committed. @returns its baton */
  keep(stream: Stream, sequence: number, owner: string): string {
    const id = ++this.#lastId;
    this.#waiting.set(id, {
      stream,
      sequence,
      owner,
      expiresMs: this.#clock.nowMs() + LIMITS.hranaStreamIdleMsMax,
    });
    this.#cancelTick ??= this.#clock.after(TICK_MS, () => this.#sweep());
    const { isInTransaction } = stream;
    return this.#signer.sign({ member: this.#member, stream: id, sequence, isInTransaction }, owner);
  }

  /** @throws NodeError for a baton that was used, has expired, or is of another client or another life of this node */
  take(text: string, owner: string): { readonly stream: Stream; readonly sequence: number } {
    const baton = this.#signer.verify(text, owner);
    const waiting = baton === undefined ? undefined : this.#waiting.get(baton.stream);
    if (baton === undefined || waiting === undefined) throw streamExpired();
    this.#waiting.delete(baton.stream);
    return { stream: waiting.stream, sequence: waiting.sequence + 1 };
  }

  /** Closes a stream if a new one is as good. @returns whether it was */
  closeUnused(text: string, owner: string): boolean {
    const id = this.#signer.verify(text, owner)?.stream ?? 0;
    const stream = this.#waiting.get(id)?.stream;
    if (stream?.isUnused !== true) return false;
    this.#waiting.delete(id);
    void stream.close();
    return true;
  }

  async close(): Promise<void> {
    this.#cancelTick?.();
    const streams = [...this.#waiting.values()].map(({ stream }) => stream.close());
    this.#waiting.clear();
    await Promise.all(streams);
  }

  #sweep(): void {
    this.#cancelTick = undefined;
    const nowMs = this.#clock.nowMs();
    for (const [id, { stream, expiresMs }] of this.#waiting) {
      if (expiresMs > nowMs) continue;
      this.#waiting.delete(id);
      stream.close().catch(() => {});
    }
    if (this.#waiting.size > 0) this.#cancelTick = this.#clock.after(TICK_MS, () => this.#sweep());
  }
}

function streamExpired(): NodeError {
  return new NodeError(
    "bad_request",
    "Cannot go on with the stream: it was closed, has been idle for too long, or its node was restarted; what was not " +
      "committed is undone: begin again",
    { field: "baton" },
  );
}
