import { assert } from "../../../../core/base/assert.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { type ByteStream, closeSocket } from "../../../common/tcp/byte_stream.ts";
import { Deadline } from "../../../common/tcp/deadline.ts";

/**
 * The phase of a connection determines how a timeout is handled. In `head` and `body`, a timeout interrupts
 * the read, so that an error response can still be sent. In the other phases, a timeout closes the socket.
 */
type Phase = "idle" | "head" | "body" | "handling" | "writing" | "lingering";

/** Thrown when the client does not send its request in time. */
export class ReadExpired extends Error {}

const DONE = Promise.resolve();
/** Discarded input is never read, so all connections share this buffer. */
const DISCARDED = new Uint8Array(64 * 1024);
const INITIAL_BUFFER_BYTES = 8 * 1024;

/**
 * The socket, read buffer and deadline of one connection. At most one read is in flight, and a socket error
 * is treated as end of input. The server's periodic tick enforces the deadline.
 */
export class ConnectionIo {
  readonly #stream: ByteStream;
  readonly #bufferBytesMax: number;
  readonly #writeMsMax: Milliseconds;
  #bytes: Uint8Array;
  #bufferBytesMin = 0;
  #reading: Promise<void> | undefined;
  #interrupt: ((reason: Error) => void) | undefined;
  #isClosed = false;
  /** Set once `linger` discards the input. A request that kept reading would receive its body with gaps. */
  #isDiscarding = false;
  #phase: Phase = "idle";
  readonly #deadline = new Deadline();

  /** The unconsumed input is in `bytes`, from `start` to `end`. */
  start = 0;
  end = 0;
  /** Whether the client has finished sending or has disconnected. */
  hasEnded = false;
  /** Called once when `hasEnded` becomes true. */
  onEnded: (() => void) | undefined;

  constructor(
    stream: ByteStream,
    bufferBytesMax: number,
    writeMsMax: Milliseconds,
    bufferBytes = INITIAL_BUFFER_BYTES,
  ) {
    this.#bytes = new Uint8Array(bufferBytes);
    this.#stream = stream;
    this.#bufferBytesMax = bufferBytesMax;
    this.#writeMsMax = writeMsMax;
  }

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get phase(): Phase {
    return this.#phase;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Whether a read is in flight. It receives the next bytes, so wait for them with `fill`. */
  get isReading(): boolean {
    return this.#reading !== undefined;
  }

  /** @param limitMs the maximum duration of the phase, or Infinity if the timeout is enforced elsewhere */
  enter(phase: Phase, limitMs: Milliseconds): void {
    this.#phase = phase;
    this.#deadline.set(limitMs);
  }

  /** Enforces the deadline. The server's tick calls this. */
  expire(nowMs: Milliseconds): void {
    if (!this.#deadline.hasPassed(nowMs)) return;
    this.#deadline.set(Infinity);
    if (this.#phase === "head" || this.#phase === "body") {
      this.#interrupt?.(new ReadExpired(`The ${this.#phase} did not arrive in time`));
    } else {
      this.close();
    }
  }

  /**
   * Waits until more input arrives or the input ends. This method may compact or grow the buffer, which
   * invalidates earlier views. Rejects with ReadExpired on timeout.
   */
  fill(): Promise<void> {
    if (this.hasEnded || this.#isDiscarding) return DONE;
    if (this.#reading === undefined) {
      this.#makeSpace();
      this.#reading = this.#readIntoBuffer();
    }
    // An idle connection needs no interruptible read. Its timeout sends no error response and simply closes
    // the socket, which ends the read.
    return this.#phase === "idle" ? this.#reading : this.#interruptible(this.#reading);
  }

  /** Gives a connection that began with a small buffer the usual one, from its next read on. */
  enlarge(): void {
    this.#bufferBytesMin = INITIAL_BUFFER_BYTES;
  }

  /** Starts a read in order to detect a client disconnect. Existing views of the buffer stay valid. */
  readAhead(): void {
    if (this.hasEnded || this.#isDiscarding || this.#reading !== undefined) return;
    if (this.end === this.#bytes.length || this.#bytes.length < this.#bufferBytesMin) {
      // The current request may still use the consumed bytes, so they cannot be overwritten.
      this.#bytes = this.#bytes.slice();
      this.#makeSpace();
    }
    this.#reading = this.#readIntoBuffer();
  }

  /**
   * Reads directly into `into`, bypassing the connection's buffer. That buffer must be empty, and no read may
   * be in flight. Returns 0 at end of input. Rejects with ReadExpired on timeout.
   */
  async readDirect(into: Uint8Array): Promise<number> {
    if (this.hasEnded || this.#isDiscarding) return 0;
    assert(this.start === this.end, "A direct read would overtake buffered input");
    return await this.#interruptible(this.#readOnce(into));
  }

  /**
   * Writes all bytes. Each partial write must finish within the write timeout. Rejects if the client
   * disconnects.
   * @param pauseMsMax extends the write timeout
   */
  async write(bytes: Uint8Array, pauseMsMax: Milliseconds = 0): Promise<void> {
    let offset = 0;
    while (offset < bytes.length) {
      this.enter("writing", Math.max(this.#writeMsMax, pauseMsMax));
      offset += await this.#stream.write(offset === 0 ? bytes : bytes.subarray(offset));
    }
  }

  /**
   * Closes a connection whose client may still be sending. Input is discarded until the client closes,
   * `bytesMax` is reached or `limitMs` passes. An immediate close would make the kernel reset the connection,
   * and the client could lose the response.
   */
  async linger(limitMs: Milliseconds, bytesMax: number): Promise<void> {
    this.enter("lingering", limitMs);
    this.#isDiscarding = true;
    try {
      await this.#stream.closeWrite();
      await this.#reading;
      for (let dropped = 0; dropped < bytesMax && !this.hasEnded && !this.#isClosed;) {
        dropped += await this.#readOnce(DISCARDED);
      }
    } catch {
      // The client has already disconnected.
    }
    this.close();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    closeSocket(this.#stream);
    this.#end();
  }

  #interruptible<T>(work: Promise<T>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.#interrupt = (reason) => {
        this.#interrupt = undefined;
        reject(reason);
      };
      work.then((result) => {
        this.#interrupt = undefined;
        resolve(result);
      }, reject);
    });
  }

  #readIntoBuffer(): Promise<void> {
    return this.#read(this.#bytes.subarray(this.end)).then(this.#filled, this.#broken);
  }

  /** Two overlapping reads could receive the client's bytes in either order. */
  #read(into: Uint8Array): Promise<number | null> {
    assert(this.#reading === undefined, "A read overlaps another one");
    return this.#stream.read(into);
  }

  /**
   * The success and failure callbacks for reads. They are created once, because allocating two closures per
   * read would cost more than running them.
   */
  readonly #filled = (count: number | null): void => {
    this.end += this.#arrived(count);
  };

  readonly #broken = (): void => {
    this.#arrived(null);
  };

  #readOnce(into: Uint8Array): Promise<number> {
    const count = this.#read(into).then((count) => this.#arrived(count), () => this.#arrived(null));
    this.#reading = count.then(() => {});
    return count;
  }

  #arrived(count: number | null): number {
    this.#reading = undefined;
    if (count !== null) return count;
    this.#end();
    return 0;
  }

  #end(): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.onEnded?.();
  }

  #makeSpace(): void {
    if (this.start === this.end) {
      this.start = this.end = 0;
    } else if (this.end === this.#bytes.length && this.start > 0) {
      this.#bytes.copyWithin(0, this.start, this.end);
      this.end -= this.start;
      this.start = 0;
    }
    if (this.end < this.#bytes.length && this.#bytes.length >= this.#bufferBytesMin) return;
    const grown = new Uint8Array(
      Math.max(Math.min(this.#bytes.length * 2, this.#bufferBytesMax), this.#bufferBytesMin),
    );
    grown.set(this.#bytes.subarray(0, this.end));
    this.#bytes = grown;
  }
}
