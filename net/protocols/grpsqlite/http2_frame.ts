/** The HTTP/2 frame types that a unary gRPC server encounters: https://www.rfc-editor.org/rfc/rfc9113 */
export const FrameType = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  window: 8,
  continuation: 9,
} as const;

export const Flag = { endStream: 1, acknowledges: 1, endHeaders: 4, padded: 8, hasPriority: 32 } as const;

export const Setting = { streamsMax: 3, windowBytes: 4 } as const;

export const HEAD_BYTES = 9;
/** The default maximum frame payload size. */
export const PAYLOAD_BYTES_MAX = 16_384;
/** The initial flow-control window of a connection, and the default for streams. */
export const WINDOW_BYTES_DEFAULT = 65_535;
export const WINDOW_BYTES_MAX = 2 ** 31 - 1;

export function encodeFrame(type: number, flags: number, streamId: number, payload: Uint8Array): Uint8Array {
  const frame = new Uint8Array(HEAD_BYTES + payload.length);
  const head = new DataView(frame.buffer);
  head.setUint32(0, payload.length * 256 + type);
  frame[4] = flags;
  head.setUint32(5, streamId);
  frame.set(payload, HEAD_BYTES);
  return frame;
}

export function encodeSettings(settings: readonly (readonly [number, number])[]): Uint8Array {
  const payload = new DataView(new ArrayBuffer(6 * settings.length));
  settings.forEach(([name, value], i) => {
    payload.setUint16(6 * i, name);
    payload.setUint32(6 * i + 2, value);
  });
  return encodeFrame(FrameType.settings, 0, 0, new Uint8Array(payload.buffer));
}

/** Encodes a WINDOW_UPDATE that lets the client send `bytes` more bytes. */
export function encodeWindow(streamId: number, bytes: number): Uint8Array {
  return encodeFrame(FrameType.window, 0, streamId, encodeUint32s(bytes));
}

export function encodeGoAway(lastStreamId: number, errorCode: number): Uint8Array {
  return encodeFrame(FrameType.goAway, 0, 0, encodeUint32s(lastStreamId, errorCode));
}

function encodeUint32s(...values: number[]): Uint8Array {
  const bytes = new DataView(new ArrayBuffer(4 * values.length));
  values.forEach((value, i) => bytes.setUint32(4 * i, value));
  return new Uint8Array(bytes.buffer);
}

/**
 * An HPACK instruction that sets the dynamic table size to 0. If a client lowers the maximum table size, the
 * server must respond with a size update like this one (RFC 7541, 4.2).
 */
const EMPTY_TABLE = 0x20;

/** Encodes all headers as literals, without using the dynamic table. */
export function encodeHeaderBlock(headers: readonly (readonly [string, string])[]): Uint8Array {
  const block = headers.flatMap(([name, value]) => [
    0,
    ...[name, value].flatMap((text) => {
      const bytes = new TextEncoder().encode(text);
      return [...encodeLength(bytes.length), ...bytes];
    }),
  ]);
  return Uint8Array.from([EMPTY_TABLE, ...block]);
}

export function encodeHeaders(streamId: number, block: Uint8Array, endsStream: boolean): Uint8Array {
  const flags = Flag.endHeaders | (endsStream ? Flag.endStream : 0);
  return encodeFrame(FrameType.headers, flags, streamId, block);
}

function encodeLength(length: number): number[] {
  const bytes = [Math.min(length, 127)];
  if (length < 127) return bytes;
  let rest = length - 127;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push(rest % 128 + 128);
  return [...bytes, rest];
}
