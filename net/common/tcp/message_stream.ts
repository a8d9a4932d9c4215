import { setImmediate } from "node:timers";
import { assert } from "../../../core/base/assert.ts";
import { requestRejection } from "../../../core/base/resources/buffer_limits.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { SharedBudget } from "../../../core/base/resources/shared_budget.ts";
import { BegunStream, type ByteStream, closeSocket } from "./byte_stream.ts";
import { Deadline } from "./deadline.ts";
import type { ServerTls } from "./server_tls.ts";

export interface MessageStreamLimits {
  /** The timeout for the opening handshake. It also limits the wait between two reads of the same message. */
  readonly readMsMax: Milliseconds;
  /** The maximum time for which a response write may make no progress. */
  readonly writeMsMax: Milliseconds;
}

export const STREAM_LIMITS: MessageStreamLimits = {
  readMsMax: LIMITS.requestBodyMsMax,
  writeMsMax: LIMITS.responseWriteMsMax,
};

/** Splits a byte stream into messages. */
export interface MessageReader<T> {
  /** Adds the bytes of `chunk` up to `end`. It is called only after all complete messages have been consumed. */
  push(chunk: Uint8Array, end: number): void;
  /**
   * Returns the next complete message, if any.
   * @throws MessageError if the input is malformed
   */
  next(): T | undefined;
  /** Whether part of a message is buffered. */
  readonly isMidMessage: boolean;
  /** Called at the end of the stream. It may throw a MessageError to report to the client. */
  end?(): void;
}

/**
 * The client violated the protocol. The connection must be closed, because later bytes cannot be parsed
 * reliably.
 */
export class MessageError extends Error {
  override name = "MessageError";
}

/** The client disconnected or stopped reading its response. */
export class SendError extends Error {
  override name = "SendError";
}

const LINGER_MS_MAX = 2_000;

/**
 * Reads messages from a socket and writes bytes to it. The server's tick checks the deadlines and closes the
 * socket if one has passed. One read and one write may be in flight at the same time.
 */
export class MessageStream<T> {
  #stream: ByteStream;
  readonly #limits: MessageStreamLimits;
  #budget: SharedBudget;
  #database: string | undefined;
  readonly #reader: MessageReader<T>;
  readonly #chunk = new Uint8Array(LIMITS.connectionBufferBytes);
  /** The bytes that this connection has charged to the budget. */
  #held = 0;
  #isClosed = false;
  /** Set once `linger` discards the input. */
  #isDiscarding = false;
  /** The read that is in flight. */
  #pendingRead: Promise<number | null> | undefined;
  /** Whether the client may stay idle between messages indefinitely. */
  mayPause = true;
  #rejection: MessageError | undefined;
  readonly #reading = new Deadline();
  readonly #writing = new Deadline();

  constructor(
    stream: ByteStream,
    limits: MessageStreamLimits,
    budget: SharedBudget,
    reader: MessageReader<T>,
  ) {
    this.#stream = stream;
    this.#limits = limits;
    this.#budget = budget;
    this.#reader = reader;
    this.#reading.set(limits.readMsMax);
  }

  /**
   * Resolves with the next message, or undefined if the client disconnected or sent invalid input (see
   * `refusal`). Calls must not overlap. Call `release` after serving the message. The promise never rejects,
   * because a caller may start it long before awaiting it.
   */
  next(): Promise<T | undefined> {
    return this.received(this.#takeMessage);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The protocol error that ended the stream. Undefined while the stream is open and after a plain disconnect. */
  get refusal(): MessageError | undefined {
    return this.#rejection;
  }

  /**
   * Reads from the socket until `take` returns a value. Call this method directly to read input that is not
   * framed as a message.
   */
  async received<Found>(take: () => Found | undefined): Promise<Found | undefined> {
    assert(this.#pendingRead === undefined, "A read overlaps another one");
    try {
      for (;;) {
        const found = take();
        const waits = found === undefined && this.#reader.isMidMessage || !this.mayPause;
        this.#reading.set(waits ? this.#limits.readMsMax : Infinity);
        if (found !== undefined) return found;
        if (!this.#take(await (this.#pendingRead = this.#stream.read(this.#chunk)))) return undefined;
      }
    } catch (error) {
      // Treat a socket error as the end of the stream.
      if (error instanceof MessageError) this.#rejection = error;
      return undefined;
    } finally {
      this.#pendingRead = undefined;
    }
  }

  /**
   * Upgrades an unencrypted connection to TLS. Rejects if the handshake or client verification fails.
   *
   * @param begun the bytes that the reader has buffered after the last unencrypted message
   */
  async startTls(tls: ServerTls, begun: Uint8Array): Promise<void> {
    this.#reading.set(this.#limits.readMsMax);
    this.release(begun.length);
    this.#stream = await tls.accept(new BegunStream(begun, this.#stream));
  }

  /** Releases a message's bytes from the memory budget after the message has been served. */
  release(bytes: number): void {
    const released = Math.min(bytes, this.#held);
    this.#held -= released;
    this.#budget.add(this.#database, -released);
  }

  /**
   * Releases all but `bytes` bytes of this connection's share of the memory budget. If a protocol receives or
   * serves several messages concurrently, it calls this method instead of `release`.
   */
  releaseAllBut(bytes: number): void {
    this.release(Math.max(0, this.#held - bytes));
  }

  /** Yields to the event loop. Otherwise a client that keeps sending messages could starve other connections. */
  endTurn(): Promise<void> {
    return new Promise((resolve) => void setImmediate(resolve));
  }

  /** Charges this connection's bytes to a different budget or database from now on. */
  moveTo(budget: SharedBudget, database: string): void {
    if (budget === this.#budget && database === this.#database) return;
    this.#budget.add(this.#database, -this.#held);
    this.#budget = budget;
    this.#database = database;
    budget.add(database, this.#held);
  }

  /**
   * Writes all of `bytes`.
   *
   * @throws SendError if the client disconnects or does not read them in time
   */
  async write(bytes: Uint8Array, timeoutMs: Milliseconds = this.#limits.writeMsMax): Promise<void> {
    try {
      for (let offset = 0; offset < bytes.byteLength;) {
        this.#writing.set(timeoutMs);
        offset += await this.#stream.write(offset === 0 ? bytes : bytes.subarray(offset));
      }
    } catch (cause) {
      throw new SendError("The client disconnected or stopped reading its response", { cause });
    }
    this.#writing.set(Infinity);
  }

  /**
   * Discards any further input and then closes the connection. If the socket closed while the client was
   * still sending, the kernel would reset the connection. The client could then lose the response.
   */
  async linger(): Promise<void> {
    this.#reading.set(LINGER_MS_MAX);
    this.#isDiscarding = true;
    try {
      await this.#stream.closeWrite();
      // A request may have started to read the next message, in order to detect a disconnect.
      await this.#pendingRead;
      while (await this.#stream.read(this.#chunk) !== null);
    } catch {
      // The client disconnected or the deadline passed.
    }
    this.close();
  }

  /** Closes the socket if a deadline has passed. Called on every server tick. */
  expire(nowMs: Milliseconds): void {
    if (this.#reading.hasPassed(nowMs) || this.#writing.hasPassed(nowMs)) this.close();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.release(this.#held);
    closeSocket(this.#stream);
  }

  readonly #takeMessage = (): T | undefined => this.#reader.next();

  /** @returns false at the end of the stream */
  #take(count: number | null): boolean {
    if (this.#isClosed || this.#isDiscarding) return false;
    if (count === null) {
      this.#reader.end?.();
      return false;
    }
    this.#held += count;
    this.#budget.add(this.#database, count);
    if (this.#held > LIMITS.connectionBufferBytes && !this.#budget.allows(this.#database, 0, this.#held)) {
      throw new MessageError(requestRejection(this.#budget, this.#held).message);
    }
    this.#reader.push(this.#chunk, count);
    return true;
  }
}
