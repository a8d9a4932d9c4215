import { OutputBuffer } from "../../../../core/sql/results/output_buffer.ts";

/** The packet header is `u24 payload length | u8 sequence number`. */
export const HEAD_BYTES = 4;
/** A payload of at least this length continues in the next packet, which may be empty. */
export const PACKET_BYTES_MAX = 0xff_ffff;

const UTF8 = new TextEncoder();

/** Encodes numbers and strings into a buffer of consecutive packets. */
export class PacketWriter extends OutputBuffer {
  /** Starts a packet and returns its offset, which must be passed to `end`. */
  begin(): number {
    this.reserve(HEAD_BYTES);
    this.length += HEAD_BYTES;
    return this.length - HEAD_BYTES;
  }

  /**
   * Fills in the header of the packet at `start`, splitting the payload if it is too long for one packet.
   * @returns the next sequence number
   */
  end(start: number, number: number): number {
    const payloadBytes = this.length - start - HEAD_BYTES;
    const further = Math.floor(payloadBytes / PACKET_BYTES_MAX);
    this.reserve(further * HEAD_BYTES);
    this.length += further * HEAD_BYTES;
    // Move the parts from last to first so that none is overwritten before it is moved.
    for (let part = further; part >= 0; part -= 1) {
      const bytes = Math.min(PACKET_BYTES_MAX, payloadBytes - part * PACKET_BYTES_MAX);
      const from = start + HEAD_BYTES + part * PACKET_BYTES_MAX;
      const head = start + part * (PACKET_BYTES_MAX + HEAD_BYTES);
      if (part > 0) this.bytes.copyWithin(head + HEAD_BYTES, from, from + bytes);
      this.setHead(head, bytes, number + part);
    }
    return number + further + 1;
  }

  /** Fills in the header at `start`. The payload must fit in one packet. */
  setHead(start: number, payloadBytes: number, number: number): void {
    const { bytes } = this;
    bytes[start] = payloadBytes;
    bytes[start + 1] = payloadBytes >> 8;
    bytes[start + 2] = payloadBytes >> 16;
    bytes[start + 3] = number;
  }

  u16(value: number): void {
    this.#littleEndian(value, 2);
  }

  u32(value: number): void {
    this.#littleEndian(value, 4);
  }

  /** The value is a bigint or a safe integer. */
  i64(value: number | bigint): void {
    this.reserve(8);
    if (typeof value === "bigint") this.view.setBigInt64(this.length, value, true);
    else {
      this.view.setUint32(this.length, value >>> 0, true);
      this.view.setInt32(this.length + 4, Math.floor(value / 2 ** 32), true);
    }
    this.length += 8;
  }

  f32(value: number): void {
    this.reserve(4);
    this.view.setFloat32(this.length, value, true);
    this.length += 4;
  }

  f64(value: number): void {
    this.reserve(8);
    this.view.setFloat64(this.length, value, true);
    this.length += 8;
  }

  /** Writes a MySQL length-encoded integer, which takes one to nine bytes. */
  count(value: number | bigint): void {
    if (value < 0xfb) return this.byte(Number(value));
    if (value <= 0xffff) {
      this.byte(0xfc);
      return this.u16(Number(value));
    }
    if (value <= 0xff_ffff) {
      this.byte(0xfd);
      return this.#littleEndian(Number(value), 3);
    }
    this.byte(0xfe);
    this.i64(BigInt(value));
  }

  /** Writes a MySQL length-encoded string. */
  counted(bytes: Uint8Array): void {
    this.count(bytes.length);
    this.append(bytes);
  }

  text(text: string): void {
    // Most names are short and ASCII, and TextEncoder would allocate a buffer for each.
    const start = this.length;
    this.count(text.length);
    if (this.tryAscii(text)) return;
    this.length = start;
    this.counted(UTF8.encode(text));
  }

  /**
   * Writes a string without a length prefix. The string extends to the end of the packet or to a NUL that the
   * caller adds.
   */
  plain(text: string): void {
    this.append(UTF8.encode(text));
  }

  #littleEndian(value: number, bytes: number): void {
    this.reserve(bytes);
    for (let at = 0; at < bytes; at += 1) this.bytes[this.length + at] = value >>> (8 * at);
    this.length += bytes;
  }
}
