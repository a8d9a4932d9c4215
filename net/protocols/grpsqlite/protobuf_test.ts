import { deepStrictEqual, throws } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { CALLS_V1 } from "./messages_v1.ts";
import { decodeMessage, encodeMessage, ProtobufError } from "./protobuf.ts";

const { request } = CALLS_V1.AtomicWriteBatch;

Deno.test("decodeMessage() accepts a full request of minimum-size pages but limits the number of fields", () => {
  const data = new Uint8Array(512);
  const count = Math.floor(LIMITS.requestBodyBytesMax / data.length);
  const writes = Array.from({ length: count }, (_, i) => ({ offset: i * data.length, data, checksum: 1n }));
  deepStrictEqual(decodeMessage(request, encodeMessage(request, { writes })).writes.length, count);

  // Both empty writes and unknown fields count toward the limit.
  const empty = Uint8Array.of(5 * 8 + 2, 0);
  const unknown = Uint8Array.of(15 * 8, 0);
  for (const field of [empty, unknown]) {
    const many = new Uint8Array(2 * 200_000);
    for (let at = 0; at < many.length; at += 2) many.set(field, at);
    throws(() => decodeMessage(request, many), ProtobufError);
  }
});
