import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { ServedConnection } from "./acceptor.ts";
import { Interruption } from "./interruption.ts";
import { type ByteBudget, type MessageStream, SendError } from "./message_stream.ts";

/** Objects that all connections of a server share. */
export interface ServedMessagesDeps {
  /** Bytes that clients make the node hold: see `ClientMemory`. */
  readonly memory: {
    readonly requests: ByteBudget;
    /** Answers that clients have not taken yet. */
    readonly responses: { bytes: number; refusal(): NodeError | undefined };
  };
  /** Hears of a defect; the client is only told that there was one. */
  onFailure(error: unknown): void;
}

/**
 * A connection whose messages are served in order, one at a time. A protocol says how one is served (`serve`) and what its clients hear
 * instead of an answer (`refuse`).
 */
export abstract class ServedMessages<T> implements ServedConnection {
  protected readonly stream: MessageStream<T>;
  readonly #deps: ServedMessagesDeps;
  #isAdmitted = false;
  #isDraining = false;
  /** The signal of the message under way. */
  #interruption: Interruption<T> | undefined;

  constructor(stream: MessageStream<T>, deps: ServedMessagesDeps) {
    this.stream = stream;
    this.#deps = deps;
  }

  /**
   * Answers a message.
   *
   * @param signal aborts when the client leaves, or `isInterrupt`. It reads ahead, so a protocol does not touch it whose clients may
   * end their side after the last message.
   * @returns whether the connection goes on
   * @throws SendError, or what `refuse` can word
   */
  protected abstract serve(message: T, signal: CancelSignal): Promise<boolean>;

  /**
   * Tells the client why it gets no answer.
   *
   * @param message undefined: what it sent is no message, and the connection ends
   * @returns whether the connection goes on
   */
  protected abstract refuse(error: unknown, message?: T): Promise<boolean>;

  /** Bytes that a message took on the way. */
  protected abstract sizeOf(message: T): number;

  /** What comes before the first message. @returns whether the connection goes on */
  protected begin(): Promise<boolean> {
    return Promise.resolve(true);
  }

  /** The connection is closed: what was not committed is undone. */
  protected end(): Promise<void> {
    return Promise.resolve();
  }

  /** The client does not want the rest of the answer to the message before. */
  protected isInterrupt(_message: T): boolean {
    return false;
  }

  /** Whether the log of the node should tell of it. */
  protected isDefect(error: unknown): boolean {
    return !(error instanceof NodeError || error instanceof SendError);
  }

  async run(): Promise<void> {
    const { stream } = this;
    try {
      stream.mayPause = false;
      if (await this.begin()) {
        stream.mayPause = true;
        await this.#serveAll();
      }
    } catch (error) {
      this.report(error);
    }
    stream.close();
    await this.end().catch((error) => this.report(error));
  }

  async #serveAll(): Promise<void> {
    const { stream } = this;
    let next = stream.next();
    for (;;) {
      const message = await next;
      if (message === undefined) {
        if (stream.refusal === undefined) return;
        await this.refuse(stream.refusal);
        return await stream.linger();
      }
      const interruption = this.#interruption = new Interruption(this.#readNext, this.#isInterrupt);
      const continues = await this.#respond(message, interruption);
      this.#interruption = undefined;
      stream.release(this.sizeOf(message));
      if (this.#isDraining) return;
      if (!continues) return await stream.linger();
      next = interruption.next;
    }
  }

  async #respond(message: T, signal: CancelSignal): Promise<boolean> {
    try {
      return await this.serve(message, signal);
    } catch (error) {
      if (error instanceof SendError) throw error;
      this.report(error);
      return await this.refuse(error, message);
    }
  }

  readonly #readNext = (): Promise<T | undefined> => this.stream.next();
  readonly #isInterrupt = (message: T): boolean => this.isInterrupt(message);

  /** The client has shown who it is, as far as it must: it keeps its place, and its requests find room beside those of others. */
  protected admit(): void {
    this.#isAdmitted = true;
    this.stream.moveTo(this.#deps.memory.requests);
  }

  get givesWay(): boolean {
    return !this.#isAdmitted && this.#interruption === undefined;
  }

  /** To be asked before anything is done for a message. @throws NodeError queue_full */
  protected requireFreeSpace(): void {
    const rejection = this.#deps.memory.responses.refusal();
    if (rejection !== undefined) throw rejection;
  }

  /**
   * Writes an answer, which lies in memory until the client has taken it.
   *
   * @param length of all pieces
   * @throws SendError
   */
  protected async send(length: number, chunks: Iterable<Uint8Array>): Promise<void> {
    const { responses } = this.#deps.memory;
    responses.bytes += length;
    try {
      for (const chunk of chunks) await this.stream.write(chunk);
    } finally {
      responses.bytes -= length;
    }
  }

  protected report(error: unknown): void {
    if (this.isDefect(error)) this.#deps.onFailure(error);
  }

  /** Stops what is under way for the client. */
  interrupt(): void {
    this.#interruption?.abort();
  }

  drain(): void {
    this.#isDraining = true;
    if (this.#interruption === undefined) this.stream.close();
  }

  close(): void {
    this.stream.close();
  }

  expire(nowMs: Milliseconds): void {
    this.stream.expire(nowMs);
  }
}
