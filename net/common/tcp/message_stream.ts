import { setImmediate } from "node:timers";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { BegunStream, type ByteStream, closeSocket } from "./byte_stream.ts";
import { Deadline } from "./deadline.ts";
import type { ServerTls } from "./server_tls.ts";

/** Bytes that all connections of a server hold together. */
export interface ByteBudget {
  bytes: number;
  readonly bytesMax: number;
}

export interface MessageStreamLimits {
  /** Time limit for what the connection opens with, and between two reads inside a message. */
  readonly readMsMax: Milliseconds;
  /** Between two steps of an answer. */
  readonly writeMsMax: Milliseconds;
}

export const STREAM_LIMITS: MessageStreamLimits = {
  readMsMax: LIMITS.requestBodyMsMax,
  writeMsMax: LIMITS.responseWriteMsMax,
};

/** Finds the borders of messages in a stream of bytes. */
export interface MessageReader<T> {
  /** The next bytes, up to `end`. Everything complete of the chunk before has been taken. */
  push(chunk: Uint8Array, end: number): void;
  /** @throws MessageError */
  next(): T | undefined;
  /** Bytes are held that are no complete message yet. */
  readonly isMidMessage: boolean;
  /** The client sends no more. @throws MessageError for what it should be told then */
  end?(): void;
}

/** Bytes of a stream that is not of the protocol. The connection must be closed: nothing behind them can be trusted. */
export class MessageError extends Error {
  override name = "MessageError";
}

/** The client is gone, or does not take its answer. */
export class SendError extends Error {
  override name = "SendError";
}

const LINGER_MS_MAX = 2_000;

/**
 * Messages in, bytes out, over one socket. The server's sweep looks at the deadlines; one that has passed closes the socket.
 * One read and one write may be under way at once.
 */
export class MessageStream<T> {
  #stream: ByteStream;
  readonly #limits: MessageStreamLimits;
  #budget: ByteBudget;
  readonly #reader: MessageReader<T>;
  readonly #chunk = new Uint8Array(LIMITS.connectionBufferBytes);
  /** Bytes of the budget that are this connection's. */
  #held = 0;
  #isClosed = false;
  /** Whether the client may be silent between two messages, for as long as it likes. */
  mayPause = true;
  #rejection: MessageError | undefined;
  readonly #reading = new Deadline();
  readonly #writing = new Deadline();

  constructor(
    stream: ByteStream,
    limits: MessageStreamLimits,
    budget: ByteBudget,
    reader: MessageReader<T>,
  ) {
    this.#stream = stream;
    this.#limits = limits;
    this.#budget = budget;
    this.#reader = reader;
    this.#reading.set(limits.readMsMax);
  }

  /**
   * The next message; undefined when the client has left, and when what it sent is none (`refusal`). One call at a time;
   * `release` it when it is served. Never rejects: perhaps nobody waits for it yet.
   */
  next(): Promise<T | undefined> {
    return this.received(this.#takeMessage);
  }

  /** Why there is no next message; undefined while there may be one, and when the client has left. */
  get refusal(): MessageError | undefined {
    return this.#rejection;
  }

  /** Reads until `take` finds what it looks for, for what is no message. */
  async received<Found>(take: () => Found | undefined): Promise<Found | undefined> {
    try {
      for (;;) {
        const found = take();
        const waits = found === undefined && this.#reader.isMidMessage || !this.mayPause;
        this.#reading.set(waits ? this.#limits.readMsMax : Infinity);
        if (found !== undefined) return found;
        if (!this.#take(await this.#stream.read(this.#chunk))) return undefined;
      }
    } catch (error) {
      // A broken socket is an ended one.
      if (error instanceof MessageError) this.#rejection = error;
      return undefined;
    }
  }

  /**
   * For protocols that begin in clear: behind its last message the client speaks TLS. Rejects when it is not let in.
   *
   * @param begun what the reader holds behind that message
   */
  async startTls(tls: ServerTls, begun: Uint8Array): Promise<void> {
    this.#reading.set(this.#limits.readMsMax);
    this.release(begun.length);
    this.#stream = await tls.accept(new BegunStream(begun, this.#stream));
  }

  /** Gives up the bytes of a message that is served. */
  release(bytes: number): void {
    const released = Math.min(bytes, this.#held);
    this.#held -= released;
    this.#budget.bytes -= released;
  }

  /** Gives up all but so many bytes, for protocols where messages overlap. */
  releaseAllBut(bytes: number): void {
    this.release(Math.max(0, this.#held - bytes));
  }

  /** Lets others go on. Messages that are there already can be served without ever waiting, and a client may send them endlessly. */
  endTurn(): Promise<void> {
    return new Promise((resolve) => void setImmediate(resolve));
  }

  /** Counts the bytes that this connection holds in another budget from now on. */
  moveTo(budget: ByteBudget): void {
    this.#budget.bytes -= this.#held;
    this.#budget = budget;
    budget.bytes += this.#held;
  }

  /**
   * Writes all bytes.
   *
   * @throws SendError when the client is gone or does not take them in time
   */
  async write(bytes: Uint8Array): Promise<void> {
    try {
      for (let offset = 0; offset < bytes.byteLength;) {
        this.#writing.set(this.#limits.writeMsMax);
        offset += await this.#stream.write(offset === 0 ? bytes : bytes.subarray(offset));
      }
    } catch (cause) {
      throw new SendError("The client is gone, or does not take its answer", { cause });
    }
    this.#writing.set(Infinity);
  }

  /**
   * Ends a connection whose client may still be sending: after an immediate close the kernel would reset it, and the client could
   * lose the answer. What comes is dropped.
   */
  async linger(): Promise<void> {
    this.#reading.set(LINGER_MS_MAX);
    try {
      await this.#stream.closeWrite();
      while (await this.#stream.read(this.#chunk) !== null);
    } catch {
      // The client is gone, or the time is over.
    }
    this.close();
  }

  /** Called by the server's sweep. */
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

  /** @returns false at the end */
  #take(count: number | null): boolean {
    if (this.#isClosed) return false;
    if (count === null) {
      this.#reader.end?.();
      return false;
    }
    this.#held += count;
    this.#budget.bytes += count;
    if (this.#held > LIMITS.connectionBufferBytes && this.#budget.bytes > this.#budget.bytesMax) {
      throw new MessageError("Cannot receive the message: those of all clients together are too large now");
    }
    this.#reader.push(this.#chunk, count);
    return true;
  }
}
