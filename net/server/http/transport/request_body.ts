import { NodeError } from "../../../../core/base/errors.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { ChunkedDecoder } from "./chunked_decoder.ts";
import { type ConnectionIo, ReadExpired } from "./connection_io.ts";
import type { BodyReader } from "../http_message.ts";

const CHUNK_BYTES = 64 * 1024;

const CONTINUE = new TextEncoder().encode("HTTP/1.1 100 Continue\r\n\r\n");

/** The logic that both body framings share: timeouts, `100 Continue` and completion. */
abstract class ConnectionBody implements BodyReader {
  protected readonly io: ConnectionIo;
  #bodyMsMax: Milliseconds;
  readonly #onComplete: () => void;
  #expectsContinue: boolean;
  #isComplete = false;

  /** @param expectsContinue whether the client waits for `100 Continue` before sending the body */
  constructor(io: ConnectionIo, bodyMsMax: Milliseconds, expectsContinue: boolean, onComplete: () => void) {
    this.io = io;
    this.#bodyMsMax = bodyMsMax;
    this.#expectsContinue = expectsContinue;
    this.#onComplete = onComplete;
  }

  abstract get length(): number | undefined;
  /** Returns the next chunk, or null at the end of the body. */
  protected abstract next(): Promise<Uint8Array | null>;

  get isComplete(): boolean {
    return this.#isComplete;
  }

  async read(pauseMsMax: Milliseconds = 0): Promise<Uint8Array | null> {
    if (this.#isComplete) return null;
    this.#bodyMsMax = Math.max(this.#bodyMsMax, pauseMsMax);
    try {
      if (this.#expectsContinue && this.io.start === this.io.end) await this.io.write(CONTINUE);
      this.#expectsContinue = false;
      const chunk = await this.next();
      if (chunk === null) this.complete();
      return chunk;
    } catch (error) {
      if (!(error instanceof ReadExpired)) throw error;
      throw new NodeError("request_timeout", "Cannot read the body: the client stopped sending", {
        limit: { name: "request_body_ms", value: this.#bodyMsMax },
      });
    } finally {
      this.io.enter("handling", Infinity);
    }
  }

  protected complete(): void {
    if (this.#isComplete) return;
    this.#isComplete = true;
    this.#onComplete();
  }

  protected startWaiting(): void {
    this.io.enter("body", this.#bodyMsMax);
  }
}

export class LengthBody extends ConnectionBody {
  readonly length: number;
  #remaining: number;
  #scratch: Uint8Array | undefined;

  constructor(
    io: ConnectionIo,
    length: number,
    bodyMsMax: Milliseconds,
    expectsContinue: boolean,
    onComplete: () => void,
  ) {
    super(io, bodyMsMax, expectsContinue, onComplete);
    this.length = length;
    this.#remaining = length;
  }

  protected override async next(): Promise<Uint8Array | null> {
    if (this.#remaining === 0) return null;
    const chunk = this.io.start < this.io.end ? this.#takeBuffered() : await this.#readChunk();
    this.#remaining -= chunk.length;
    if (this.#remaining === 0) this.complete();
    return chunk;
  }

  #takeBuffered(): Uint8Array {
    const end = Math.min(this.io.end, this.io.start + this.#remaining);
    const chunk = this.io.bytes.slice(this.io.start, end);
    this.io.start = end;
    return chunk;
  }

  async #readChunk(): Promise<Uint8Array> {
    this.startWaiting();
    // The previous request of a pipeline may have started to read ahead.
    if (this.io.isReading) {
      await this.io.fill();
      if (this.io.start === this.io.end) throw endedEarly();
      return this.#takeBuffered();
    }
    const scratch = this.#scratch ??= new Uint8Array(Math.min(CHUNK_BYTES, this.#remaining));
    const count = await this.io.readDirect(scratch.subarray(0, Math.min(scratch.length, this.#remaining)));
    if (count === 0) throw endedEarly();
    return scratch.slice(0, count);
  }
}

export class ChunkedBody extends ConnectionBody {
  readonly length = undefined;
  readonly #decoder = new ChunkedDecoder();

  protected override async next(): Promise<Uint8Array | null> {
    for (;;) {
      const { next, dataStart, dataEnd } = this.#decoder.decode(this.io.bytes, this.io.start, this.io.end);
      const chunk = this.io.bytes.slice(dataStart, dataEnd);
      this.io.start = next;
      if (chunk.length > 0) return chunk;
      if (this.#decoder.isDone) return null;
      this.startWaiting();
      await this.io.fill();
      if (this.io.start === this.io.end) throw endedEarly();
    }
  }
}

function endedEarly(): NodeError {
  return new NodeError("cancelled", "Cannot read the body: the connection ended before it was complete");
}
