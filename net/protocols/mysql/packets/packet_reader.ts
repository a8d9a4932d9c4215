import { MessageError, type MessageReader } from "../../../common/tcp/message_stream.ts";
import { HEAD_BYTES, PACKET_BYTES_MAX } from "./packet_writer.ts";
import { pooledBytes } from "../../../../core/base/collections/byte_pool.ts";

export interface Packet {
  /** The packet's sequence number. The response starts with the next number. */
  readonly number: number;
  readonly payload: Uint8Array;
}

const NOTHING = new Uint8Array(0);
/** The maximum memory allocated for a packet before its bytes arrive, regardless of its announced length. */
const UNSENT_BYTES_MAX = 64 * 1024;

/** Parses an arbitrarily chunked byte stream into payloads, reassembling any that span multiple packets. */
export class PacketReader implements MessageReader<Packet> {
  #payloadBytesMax: number;
  #chunk: Uint8Array = NOTHING;
  /** The unread range of `#chunk`. */
  #position = 0;
  #end = 0;
  readonly #head = new Uint8Array(HEAD_BYTES);
  #headFilled = 0;
  #isInPacket = false;
  /** Whether the payload continues in the next packet. */
  #continues = false;
  #payload: Uint8Array = NOTHING;
  #filled = 0;
  /** The payload length, up to and including the current packet. */
  #announced = 0;

  constructor(payloadBytesMax: number) {
    this.#payloadBytesMax = payloadBytesMax;
  }

  get isMidMessage(): boolean {
    return this.#headFilled > 0 || this.#isInPacket || this.#continues;
  }

  /** Raises the payload size limit after the client has authenticated. */
  allow(payloadBytesMax: number): void {
    this.#payloadBytesMax = payloadBytesMax;
  }

  push(chunk: Uint8Array, end: number): void {
    this.#chunk = chunk;
    this.#position = 0;
    this.#end = end;
  }

  /** @throws MessageError */
  next(): Packet | undefined {
    for (;;) {
      if (!this.#isInPacket && !this.#beginPacket()) return undefined;
      while (this.#filled < this.#announced && this.#position < this.#end) {
        if (this.#filled === this.#payload.length) this.#grow();
        this.#fill();
      }
      if (this.#filled < this.#announced) return undefined;
      this.#isInPacket = false;
      if (!this.#continues) break;
    }
    const payload = this.#payload;
    this.#payload = NOTHING;
    this.#filled = this.#announced = 0;
    return { number: this.#head[3]!, payload };
  }

  /**
   * Removes and returns the bytes received after the last payload, so that another reader can take over the
   * stream.
   */
  takeRest(): Uint8Array {
    const rest = this.#chunk.slice(this.#position, this.#end);
    this.#position = this.#end;
    return rest;
  }

  /** @returns false if the header is still incomplete */
  #beginPacket(): boolean {
    while (this.#headFilled < HEAD_BYTES && this.#position < this.#end) {
      this.#head[this.#headFilled++] = this.#chunk[this.#position++]!;
    }
    if (this.#headFilled < HEAD_BYTES) return false;
    this.#headFilled = 0;
    this.#isInPacket = true;
    const bytes = this.#head[0]! | (this.#head[1]! << 8) | (this.#head[2]! << 16);
    this.#continues = bytes === PACKET_BYTES_MAX;
    this.#announced += bytes;
    if (this.#announced <= this.#payloadBytesMax) return true;
    throw new MessageError(`Got a packet bigger than ${this.#payloadBytesMax} bytes`);
  }

  #grow(): void {
    const grown = pooledBytes(
      Math.min(this.#announced, Math.max(this.#payload.length * 2, UNSENT_BYTES_MAX)),
    );
    grown.set(this.#payload);
    this.#payload = grown;
  }

  #fill(): void {
    const count = Math.min(this.#payload.length - this.#filled, this.#end - this.#position);
    this.#payload.set(this.#chunk.subarray(this.#position, this.#position + count), this.#filled);
    this.#position += count;
    this.#filled += count;
  }
}
