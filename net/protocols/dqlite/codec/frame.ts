/** A frame has the layout `u32 body length in words | u8 type | u8 schema | u16 unused | body`. */
import { assert } from "../../../../core/base/assert.ts";
import { MessageError } from "../../../common/tcp/message_stream.ts";
import type { TupleWriter } from "../tuple/tuple_writer.ts";

export const FRAME_HEAD_BYTES = 8;
const WORD_BYTES = 8;
const WORDS_MAX = 0xffff_ffff;

/** A received message. */
export interface Frame {
  /** May be an unknown type; the reader does not validate it. */
  readonly type: number;
  /** The version of the body layout. */
  readonly schema: number;
  /** One or more whole words. */
  readonly body: Uint8Array;
}

/** A framing error, which closes the connection. See `MessageError`. */
export class FrameError extends MessageError {
  override name = "FrameError";
}

/**
 * Reserves space for a frame header. The caller writes the body and then calls `endFrame`.
 * @returns the offset of the frame
 */
export function beginFrame(writer: TupleWriter): number {
  assert(writer.length % WORD_BYTES === 0, () => `A frame cannot begin at offset ${writer.length}`);
  return writer.gap(FRAME_HEAD_BYTES);
}

/** Fills in the header of the frame at `start`. The body is everything written since `beginFrame`. */
export function endFrame(writer: TupleWriter, start: number, type: number, schema = 0): void {
  const bodyBytes = writer.length - start - FRAME_HEAD_BYTES;
  patchHead(writer, start, bodyBytes, type, schema);
}

/** Writes the header of a frame whose body is sent separately. */
export function writeHead(writer: TupleWriter, bodyBytes: number, type: number, schema = 0): void {
  patchHead(writer, writer.gap(FRAME_HEAD_BYTES), bodyBytes, type, schema);
}

function patchHead(
  writer: TupleWriter,
  start: number,
  bodyBytes: number,
  type: number,
  schema: number,
): void {
  const words = bodyBytes / WORD_BYTES;
  // An empty body makes go-dqlite panic.
  assert(
    Number.isInteger(words) && words >= 1 && words <= WORDS_MAX,
    () => `Cannot send a body of ${bodyBytes} bytes: it must have 1 to ${WORDS_MAX} words of 8 bytes`,
  );
  writer.patchU32(start, words);
  writer.patchU8(start + 4, type);
  writer.patchU8(start + 5, schema);
}

/** Returns the length of the frame at `start`, including its header. */
export function frameBytes(bytes: Uint8Array, start: number): number {
  const words = new DataView(bytes.buffer, bytes.byteOffset + start).getUint32(0, true);
  return FRAME_HEAD_BYTES + words * WORD_BYTES;
}
