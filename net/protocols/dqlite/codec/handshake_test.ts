import { equal } from "node:assert/strict";
import { decodeHandshake } from "./handshake.ts";
import { encodeHandshake } from "../../../../tests/dqlite/client_codec.ts";

const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);

Deno.test("decodeHandshake() accepts only the two known versions", () => {
  equal(encodeHandshake("one").toHex(), "0100000000000000");
  equal(encodeHandshake("legacy").toHex(), "e53f4360d74d1086");
  for (const version of ["one", "legacy"] as const) {
    equal(decodeHandshake(viewOf(encodeHandshake(version))), version);
  }
  const others = ["GET / HT", "\0\0\0\0\0\0\0\0", "\u0002\0\0\0\0\0\0\0", "\u0001\0\0\0\0\0\0\u0001"];
  for (const text of others) {
    equal(decodeHandshake(viewOf(new TextEncoder().encode(text))), undefined, JSON.stringify(text));
  }
});
