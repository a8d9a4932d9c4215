import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { Clock, MessagePipe } from "../../core/base/ports.ts";
import { PipeDecoder } from "../../core/codec/pipe/pipe_decoder.ts";
import { PipeEncoder } from "../../core/codec/pipe/pipe_encoder.ts";

/** One end of an in-memory pipe. Messages are serialized as between processes, and arrive in order. */
export class MemoryPipe implements MessagePipe {
  sentCount = 0;
  /** Returns the delay of the next message that this end sends. */
  delayMs: () => Milliseconds = () => 0;
  readonly #clock: Pick<Clock, "after">;
  readonly #queue: { readonly bytes: Uint8Array; isDue: boolean }[] = [];
  readonly #encoder = new PipeEncoder();
  #other: MemoryPipe | undefined;
  #decoder: PipeDecoder<unknown> | undefined;
  #onEnd: () => void = () => {};
  #isPaused = false;

  constructor(clock: Pick<Clock, "after">) {
    this.#clock = clock;
  }

  static pair(clock: Pick<Clock, "after">): readonly [MemoryPipe, MemoryPipe] {
    const ends = [new MemoryPipe(clock), new MemoryPipe(clock)] as const;
    [ends[0].#other, ends[1].#other] = [ends[1], ends[0]];
    return ends;
  }

  listen(onMessage: (message: unknown) => void, onEnd: () => void): void {
    this.#decoder = new PipeDecoder(onMessage);
    this.#onEnd = onEnd;
  }

  send(message: object): void {
    this.sentCount++;
    const delayMs = this.delayMs();
    const frame = { bytes: Buffer.concat(this.#encoder.encode(message)), isDue: delayMs === 0 };
    this.#queue.push(frame);
    if (frame.isDue) return queueMicrotask(() => this.#deliver());
    this.#clock.after(delayMs, () => {
      frame.isDue = true;
      this.#deliver();
    });
  }

  /** Holds the messages that this end sends until `resume` is called. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#deliver();
  }

  /** Simulates the exit of either process. Undelivered messages are lost. */
  close(): void {
    const other = this.#other;
    if (other === undefined) return;
    this.#other = undefined;
    this.#onEnd();
    other.close();
  }

  #deliver(): void {
    if (this.#isPaused || this.#other === undefined || !this.#queue[0]?.isDue) return;
    this.#other.#decoder?.push(this.#queue.shift()!.bytes);
    // Let the receiver act on this message before the next one arrives.
    if (this.#queue.length > 0) setImmediate(() => this.#deliver());
  }
}
