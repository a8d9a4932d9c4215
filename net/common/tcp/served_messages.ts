import { NO_DATABASE, type SharedBudget } from "../../../core/base/resources/shared_budget.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { ServedConnection } from "./acceptor.ts";
import type { Intake } from "./intake.ts";
import { Interruption } from "./interruption.ts";
import { type MessageStream, SendError } from "./message_stream.ts";

/** Dependencies shared by all of a server's connections. */
export interface ServedMessagesDeps {
  /** The memory that the node holds on behalf of clients. See `ClientMemory`. */
  readonly memory: {
    readonly requests: SharedBudget;
    /** Responses that clients have not read yet. */
    readonly responses: SharedBudget & { refusal(database: string): NodeError | undefined };
    readonly intake?: Intake | undefined;
  };
  /** Reports an internal error. The client receives no details. */
  onFailure(error: unknown): void;
}

/**
 * Base class for a connection whose messages are served in order, one at a time. A protocol implements
 * `serve` to handle a message and `refuse` to send an error.
 */
export abstract class ServedMessages<T> implements ServedConnection {
  protected readonly stream: MessageStream<T>;
  readonly #deps: ServedMessagesDeps;
  #isAdmitted = false;
  #closesAfter: "transaction" | "response" | undefined;
  /** The cancellation signal for the message being served. */
  #interruption: Interruption<T> | undefined;

  constructor(stream: MessageStream<T>, deps: ServedMessagesDeps) {
    this.stream = stream;
    this.#deps = deps;
  }

  /**
   * Handles a message and sends the response.
   * @param signal aborts when the client disconnects or sends a cancel message (see `isInterrupt`). Using the
   * signal starts reading the next message early, so a half-close looks like a disconnect. Do not use the
   * signal if clients may half-close after their last message.
   * @returns whether to keep the connection open
   * @throws SendError, or any error that `refuse` can report
   */
  protected abstract serve(message: T, signal: CancelSignal): Promise<boolean>;

  /**
   * Sends an error response.
   *
   * @param message undefined if the input was malformed, in which case the connection is closed
   * @returns whether to keep the connection open
   */
  protected abstract refuse(error: unknown, message?: T): Promise<boolean>;

  /** Returns the encoded size of a message in bytes. */
  protected abstract sizeOf(message: T): number;

  /** Runs the protocol's handshake, if it has one. Resolves with whether to keep the connection open. */
  protected begin(): Promise<boolean> {
    return Promise.resolve(true);
  }

  /** Reads a message of the handshake. It waits like a request, because a flood may consist of logins. */
  protected async nextInHandshake(): Promise<T | undefined> {
    const message = await this.stream.next();
    await this.#deps.memory.intake?.enter();
    return this.stream.isClosed ? undefined : message;
  }

  /** Called after the connection closes, to roll back uncommitted work. */
  protected end(): Promise<void> {
    return Promise.resolve();
  }

  /** Whether closing the connection would roll back the client's work. */
  protected get isInTransaction(): boolean {
    return false;
  }

  /** The database whose share of the memory budgets the connection uses. */
  protected get database(): string {
    return NO_DATABASE;
  }

  /** Whether a message cancels the previous request. */
  protected isInterrupt(_message: T): boolean {
    return false;
  }

  /**
   * Whether the requests that are queued behind one with this error must not run. If there are any, the connection
   * closes. Otherwise, the statements after a canceled BEGIN would commit one by one.
   */
  protected stopsQueuedRequests(error: unknown): boolean {
    return error instanceof NodeError && error.code === "cancelled";
  }

  /** Whether an error is unexpected and belongs in the server log. */
  protected isDefect(error: unknown): boolean {
    return !(error instanceof NodeError || error instanceof SendError);
  }

  async run(): Promise<void> {
    const { stream } = this;
    this.#deps.memory.intake?.count();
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
    const { intake } = this.#deps.memory;
    let next = stream.next();
    for (;;) {
      const message = await next;
      if (message === undefined) {
        if (stream.refusal === undefined) return;
        await this.refuse(stream.refusal);
        return await stream.linger();
      }
      const interruption = this.#interruption = new Interruption(this.#readNext, this.#isInterrupt);
      // Other requests may be waiting for this client's transaction to end.
      const turn = this.isInTransaction ? intake?.count() : intake?.enter();
      if (turn !== undefined) {
        await turn;
        if (stream.isClosed) return;
      }
      let continues: boolean;
      try {
        continues = await this.serve(message, interruption);
      } catch (error) {
        if (error instanceof SendError) throw error;
        this.report(error);
        const stops = interruption.hasQueuedRequest && this.stopsQueuedRequests(error);
        continues = await this.refuse(error, message) && !stops;
      }
      this.#interruption = undefined;
      stream.release(this.sizeOf(message));
      if (this.#isAdmitted) stream.moveTo(this.#deps.memory.requests, this.database);
      if (this.#mustClose) return;
      if (!continues) return await stream.linger();
      next = interruption.next;
    }
  }

  readonly #readNext = (): Promise<T | undefined> => this.stream.next();
  readonly #isInterrupt = (message: T): boolean => this.isInterrupt(message);

  /**
   * Marks the client as authenticated. From then on, its connection cannot be evicted, and its requests use
   * the main memory budget.
   */
  protected admit(): void {
    this.#isAdmitted = true;
    this.stream.moveTo(this.#deps.memory.requests, this.database);
  }

  get isEvictable(): boolean {
    return !this.#isAdmitted && this.#interruption === undefined;
  }

  /**
   * Call this before doing any work for a message. Throws a `queue_full` NodeError if unread responses use
   * too much memory.
   */
  protected requireFreeSpace(): void {
    const rejection = this.#deps.memory.responses.refusal(this.database);
    if (rejection !== undefined) throw rejection;
  }

  /**
   * Writes a response, which counts against the memory budget until the client has read it.
   *
   * @param length the total length of `chunks`
   * @param timeoutMs replaces `MessageStreamLimits.writeMsMax`
   * @throws SendError
   */
  protected async send(
    length: number,
    chunks: Iterable<Uint8Array>,
    timeoutMs?: Milliseconds,
  ): Promise<void> {
    const { responses } = this.#deps.memory;
    const { database } = this;
    responses.add(database, length);
    // Let the other messages of this turn run first, because consecutive socket writes cost less.
    await Promise.resolve();
    try {
      for (const chunk of chunks) await this.stream.write(chunk, timeoutMs);
    } finally {
      responses.add(database, -length);
    }
  }

  protected report(error: unknown): void {
    if (this.isDefect(error)) this.#deps.onFailure(error);
  }

  /** Cancels the request in flight. */
  interrupt(): void {
    this.#interruption?.abort();
  }

  drain(): void {
    this.#closesAfter ??= "transaction";
    if (this.#interruption === undefined && this.#mustClose) this.stream.close();
  }

  /** Like `drain`, but does not wait for the transaction to end. */
  closeAfterResponse(): void {
    this.#closesAfter = "response";
    this.drain();
  }

  get #mustClose(): boolean {
    return this.#closesAfter === "response" || (this.#closesAfter === "transaction" && !this.isInTransaction);
  }

  close(): void {
    this.stream.close();
  }

  expire(nowMs: Milliseconds): void {
    this.stream.expire(nowMs);
  }
}
