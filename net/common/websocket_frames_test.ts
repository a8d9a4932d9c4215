import { deepStrictEqual, equal, ok, throws } from "node:assert/strict";
import { mutated } from "../../tests/support/memory_sockets.ts";
import { sized } from "../../tests/support/rotation.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { frameOf, FrameReader, InvalidMessage, Opcode } from "./websocket_frames.ts";

function open(isMasked = false, messageBytesMax = 70_000) {
  const messages: [number, Uint8Array][] = [];
  const onMessage = (opcode: number, payload: Uint8Array) => void messages.push([opcode, payload]);
  return { messages, reader: new FrameReader({ isMasked, messageBytesMax, onMessage }) };
}

function pushInPieces(reader: FrameReader, bytes: Uint8Array, random: SeededRandom): void {
  for (let at = 0; at < bytes.length;) {
    reader.push(bytes.slice(at, at += random.pick([1, 2, 5, 200, 30_000])));
  }
}

const HELLO = new TextEncoder().encode("Hello");

Deno.test("FrameReader reads the examples of RFC 6455, 5.7, as binary messages", () => {
  const client = open(true);
  client.reader.push(Uint8Array.fromHex("828537fa213d7f9f4d5158"));
  deepStrictEqual(client.messages, [[Opcode.binary, HELLO]]);
  const { reader, messages } = open();
  reader.push(Uint8Array.fromHex("020348656c" + "890548656c6c6f" + "80"));
  equal(reader.heldBytes, 4);
  reader.push(Uint8Array.fromHex("026c6f" + "820548656c6c6f"));
  deepStrictEqual(messages, [[Opcode.ping, HELLO], [Opcode.binary, HELLO], [Opcode.binary, HELLO]]);
  equal(frameOf(Opcode.binary, HELLO, 0x37fa213d).toHex(), "828537fa213d7f9f4d5158");
  equal(frameOf(Opcode.binary, new Uint8Array(256)).subarray(0, 4).toHex(), "827e0100");
  equal(frameOf(Opcode.binary, new Uint8Array(65_536)).subarray(0, 10).toHex(), "827f0000000000010000");
});

Deno.test("FrameReader returns every message, wherever the stream is split", () => {
  const random = new SeededRandom(1);
  for (const mask of [undefined, 0x80ff_0001]) {
    const payloads = [0, 1, 125, 126, 127, 65_535, 65_536, 3].map((length) => random.bytes(length));
    const stream = new Uint8Array(payloads.flatMap((each) => [...frameOf(Opcode.binary, each, mask)]));
    for (let round = 0; round < 10; round++) {
      const { reader, messages } = open(mask !== undefined);
      pushInPieces(reader, stream, random);
      deepStrictEqual(messages.map(([, payload]) => payload), payloads);
      equal(reader.heldBytes, 0);
    }
  }
});

Deno.test("FrameReader rejects invalid frames, and a long one before its payload arrives", () => {
  const invalid = {
    extension: "c200",
    masked: "828000000000",
    text: "8100",
    "continuation without a start": "8000",
    "start inside a message": "02000200",
    "fragmented ping": "0900",
    "reserved control opcode": "8b00",
    "long ping": "897e007e",
    "long message": "827e00c9",
    "huge message": "827fffffffffffffffff",
    "long fragmented message": "020100" + "007e00c8",
  };
  for (const [name, hex] of Object.entries(invalid)) {
    throws(() => open(false, 200).reader.push(Uint8Array.fromHex(hex)), InvalidMessage, name);
  }
  throws(() => open(true).reader.push(Uint8Array.fromHex("8200")), /not masked/);
});

Deno.test("FrameReader stays within its limit on corrupt input, and throws only InvalidMessage", () => {
  const random = new SeededRandom(2);
  const valid = Uint8Array.fromHex("020348656c" + "8900" + "80026c6f" + "827e0080" + "00".repeat(128));
  for (let round = 0; round < sized(2_000, 200_000); round++) {
    const { reader, messages } = open(false, 300);
    try {
      pushInPieces(reader, random.chance(0.2) ? random.bytes(20) : mutated(valid, random), random);
    } catch (error) {
      ok(error instanceof InvalidMessage, String(error));
    }
    ok(reader.heldBytes < 320 && messages.every(([, { length }]) => length <= 300));
  }
});
