import { Buffer } from "node:buffer";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import { encodeExactly } from "../../../core/node/calls/peer_calls.ts";
import type { UpgradedConnection } from "../http/http_message.ts";

export type RelayStream = Pick<UpgradedConnection, "read" | "write" | "close">;

interface RelaySocketDeps {
  readonly clock: Clock;
  /** Counts the bytes that wait to be written. */
  readonly unsent?: { bytes: number };
  /** @param body MessagePack. The receiver decodes it, so that an invalid body fails only its own call. */
  onFrame(id: number, body: Uint8Array): void;
  /** Called once per second. It must send a frame, which the other end takes as a heartbeat. */
  onTick(): void;
  onClose(reason: string): void;
}

const HEAD_BYTES = 8;
const TICK_MS = 1_000;
/** The largest MySQL command, and the fields around it. Results are smaller. */
const BODY_BYTES_MAX = LIMITS.mysqlPayloadBytesMax + 1024 * 1024;

/** One end of a link between two clusters. It sends and receives frames, and detects a peer that has stopped. */
export class RelaySocket {
  /** The seconds since any bytes arrived. Counting ticks keeps this process's own stall from ending the link. */
  silentTicks = 0;
  isClosed = false;
  readonly #stream: RelayStream;
  readonly #deps: RelaySocketDeps;
  #queue: Uint8Array[] = [];
  #isWriting = false;
  #stopTimer: () => void;

  constructor(stream: RelayStream, deps: RelaySocketDeps) {
    this.#stream = stream;
    this.#deps = deps;
    this.#stopTimer = deps.clock.after(TICK_MS, this.#tick);
    this.#read().then(() => "the connection was closed", messageOf).then((reason) => this.close(reason));
  }

  /** @throws NodeError body_too_large */
  send(id: number, message: unknown): void {
    if (this.isClosed) return;
    const body = encodeExactly(message);
    if (body.length > BODY_BYTES_MAX) {
      const text = `Cannot relay ${body.length} bytes to another cluster: the limit is ${BODY_BYTES_MAX}`;
      throw new NodeError("body_too_large", `${text}; split the request`);
    }
    const frame = Buffer.allocUnsafe(HEAD_BYTES + body.length);
    frame.writeUInt32LE(body.length, 0);
    frame.writeUInt32LE(id, 4);
    frame.set(body, HEAD_BYTES);
    this.#queue.push(frame);
    if (this.#deps.unsent !== undefined) this.#deps.unsent.bytes += frame.length;
    if (!this.#isWriting) void this.#write();
  }

  close(reason: string): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#stopTimer();
    this.#stream.close();
    this.#deps.onClose(reason);
  }

  readonly #tick = (): void => {
    if (++this.silentTicks * TICK_MS > LIMITS.relaySilenceMsMax) {
      return this.close(`it sent nothing for ${LIMITS.relaySilenceMsMax} ms`);
    }
    this.#stopTimer = this.#deps.clock.after(TICK_MS, this.#tick);
    this.#deps.onTick();
  };

  async #write(): Promise<void> {
    this.#isWriting = true;
    // The frames of calls that were resumed together share one write.
    await undefined;
    while (this.#queue.length > 0) {
      const bytes = joined(this.#queue);
      this.#queue = [];
      try {
        if (!this.isClosed) await this.#stream.write(bytes);
      } catch (error) {
        this.close(messageOf(error));
      }
      if (this.#deps.unsent !== undefined) this.#deps.unsent.bytes -= bytes.length;
    }
    this.#isWriting = false;
  }

  async #read(): Promise<void> {
    let [chunks, length, needed]: [Uint8Array[], number, number] = [[], 0, HEAD_BYTES];
    for (let chunk; (chunk = await this.#stream.read()) !== null && !this.isClosed;) {
      this.silentTicks = 0;
      chunks.push(chunk);
      if ((length += chunk.length) < needed) continue;
      let bytes = joined(chunks);
      for (needed = HEAD_BYTES; bytes.length >= needed && !this.isClosed; needed = HEAD_BYTES) {
        needed += uint32At(bytes, 0);
        if (needed > HEAD_BYTES + BODY_BYTES_MAX) throw new Error(`it sent a frame of ${needed} bytes`);
        if (bytes.length < needed) break;
        this.#deps.onFrame(uint32At(bytes, 4), bytes.subarray(HEAD_BYTES, needed));
        bytes = bytes.subarray(needed);
      }
      [chunks, length] = [bytes.length === 0 ? [] : [bytes], bytes.length];
    }
  }
}

/** Returns a plain array. A decoded blob is a view of it, and `slice` would not copy a view of a `Buffer`. */
function joined(chunks: readonly Uint8Array[]): Uint8Array {
  if (chunks.length === 1) return chunks[0]!;
  const { buffer, byteOffset, length } = Buffer.concat(chunks);
  return new Uint8Array(buffer, byteOffset, length);
}

function uint32At(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24) >>> 0;
}
