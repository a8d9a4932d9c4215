import { deepStrictEqual, equal, throws } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { MessageError } from "../../common/tcp/message_stream.ts";
import {
  encodeFrame,
  encodeHeaderBlock,
  encodeHeaders,
  encodeSettings,
  encodeWindow,
  Flag,
  FrameType,
} from "./http2_frame.ts";
import { type Http2Event, Http2Reader } from "./http2_reader.ts";

const { endHeaders, endStream, padded, hasPriority } = Flag;
const PREFACE = new TextEncoder().encode("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const text = (value: string): Uint8Array => new TextEncoder().encode(value);
const data = (streamId: number, content: Uint8Array, flags = 0): Uint8Array =>
  encodeFrame(FrameType.data, flags, streamId, content);
const path = (streamId: number, type = "application/grpc+proto"): Uint8Array =>
  encodeHeaders(streamId, encodeHeaderBlock([[":path", `/${streamId}`], ["content-type", type]]), false);

/** @param size the chunk size in which the bytes arrive */
function read(reader: Http2Reader, size: number, ...frames: Uint8Array[]): Http2Event[] {
  const bytes = new Uint8Array(frames.flatMap((frame) => [...frame]));
  const events: Http2Event[] = [];
  for (let at = 0; at < bytes.length; at += size) {
    reader.push(bytes.subarray(at), Math.min(size, bytes.length - at));
    for (let event; (event = reader.next()) !== undefined;) events.push(event);
  }
  return events;
}

Deno.test("Http2Reader reassembles calls regardless of chunk boundaries", () => {
  const block = path(1).subarray(9);
  const frames = [
    PREFACE,
    encodeSettings([[4, 70_000], [99, 1]]),
    encodeFrame(FrameType.settings, Flag.acknowledges, 0, new Uint8Array(0)),
    encodeWindow(0, 5),
    // A padded header block with a priority, split across two frames.
    encodeFrame(
      FrameType.headers,
      padded | hasPriority,
      1,
      Uint8Array.of(2, 0, 0, 0, 0, 9, ...block.subarray(0, 4), 0, 0),
    ),
    encodeFrame(FrameType.continuation, endHeaders, 1, block.subarray(4)),
    path(3),
    data(1, text("one, ")),
    data(3, text("two"), endStream),
    encodeFrame(FrameType.ping, 0, 0, text("12345678")),
    data(1, Uint8Array.of(1, ...text("three"), 0), endStream | padded),
    path(5),
    encodeFrame(FrameType.reset, 0, 5, new Uint8Array(4)),
    data(5, text("late"), endStream),
    path(7, "text/plain"),
    data(7, text("by a browser"), endStream),
  ];
  for (const size of [1, 7, 10_000]) {
    const reader = new Http2Reader();
    const events = read(reader, size, ...frames).map((event) =>
      event.kind === "call" ? [event.path, new TextDecoder().decode(event.body)] : event.kind
    );
    deepStrictEqual(events, [
      "settings",
      "other",
      "window",
      ["/3", "two"],
      "ping",
      ["/1", "one, three"],
      "reset",
      "other",
      ["without content-type: application/grpc", "by a browser"],
    ]);
    equal(reader.heldBytes, 0);
    equal(reader.isMidMessage, false);
  }
});

Deno.test("Http2Reader rejects oversized input and invalid HTTP/2", () => {
  const reader = new Http2Reader();
  const part = data(1, new Uint8Array(16_384));
  const parts = Array.from({ length: Math.ceil(LIMITS.requestBodyBytesMax / 16_384) + 1 }, () => part);
  reader.push(PREFACE, PREFACE.length);
  reader.next();
  const events = [path(1), ...parts, data(1, text("more"), endStream)].flatMap((frame) => {
    reader.push(frame, frame.length);
    return reader.next() ?? [];
  });
  deepStrictEqual(events, [{ kind: "call", streamId: 1, path: "/1", body: undefined }, { kind: "other" }]);

  const endless = encodeFrame(FrameType.continuation, 0, 1, new Uint8Array(16_384));
  const rejected: [string, Uint8Array[]][] = [
    ["does not begin", [text("GET / HTTP/1.1\r\nhost: example\r\n\r\n")]],
    ["has 20000 bytes", [PREFACE, encodeFrame(FrameType.data, 0, 1, new Uint8Array(20_000))]],
    ["headers of a call", [
      PREFACE,
      encodeFrame(FrameType.headers, 0, 1, new Uint8Array(9)),
      endless,
      endless,
    ]],
    ["too many frames", [
      PREFACE,
      encodeFrame(FrameType.headers, 0, 1, new Uint8Array(0)),
      ...Array.from({ length: 9 }, () => encodeFrame(FrameType.continuation, 0, 1, new Uint8Array(0))),
    ]],
    ["interrupted", [PREFACE, encodeFrame(FrameType.headers, 0, 1, new Uint8Array(9)), path(3)]],
    ["too many", [PREFACE, ...Array.from({ length: 300 }, (_, i) => path(2 * i + 1))]],
    ["too short", [PREFACE, encodeFrame(FrameType.window, 0, 0, new Uint8Array(3))]],
    ["its padding", [PREFACE, path(1), data(1, Uint8Array.of(9, 0), padded)]],
  ];
  for (const [message, frames] of rejected) {
    throws(() => read(new Http2Reader(), 10_000, ...frames), (error) => {
      return error instanceof MessageError && error.message.includes(message);
    }, message);
  }
});
