import { deepStrictEqual, throws } from "node:assert/strict";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import * as fc from "fast-check";
import { LIMITS } from "../../../core/base/limits.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { readCursor, readPipeline, readSocketMessage } from "./protobuf_requests.ts";

const isBadRequest = (error: unknown): boolean => error instanceof NodeError && error.code === "bad_request";

/** Wraps `content` as the only field of an outer message. */
function inside(field: number, content: Uint8Array): Uint8Array {
  return new BinaryWriter().tag(field, WireType.LengthDelimited).bytes(content).finish();
}

Deno.test("omitted fields default to 0 or empty, and unknown fields are skipped", () => {
  const unknown = new BinaryWriter().tag(99, WireType.Varint).uint32(7).finish();
  const storeSql = inside(6, unknown);
  deepStrictEqual(readPipeline(new Uint8Array([...inside(2, storeSql), ...unknown])), {
    requests: [{ type: "store_sql", sql_id: 0, sql: "" }],
  });
  deepStrictEqual(readSocketMessage(inside(2, inside(2, new Uint8Array(0)))), {
    type: "request",
    request_id: 0,
    request: { type: "open_stream", stream_id: 0 },
  });
});

Deno.test("malformed input always fails with bad_request", async () => {
  // One string overruns the body, and the other overruns its enclosing message.
  for (const bytes of [[10, 200, 1, 65], [18, 2, 18, 9, 1, 1, 1]]) {
    throws(() => readPipeline(Uint8Array.from(bytes)), isBadRequest);
  }
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
    for (const read of [readPipeline, readCursor, readSocketMessage]) {
      try {
        read(bytes);
      } catch (error) {
        if (!isBadRequest(error)) throw error;
      }
    }
  }));
});

Deno.test("the nesting depth of conditions is limited", () => {
  let condition = inside(6, new Uint8Array(0));
  for (let depth = 0; depth < LIMITS.requestDepthMax; depth++) condition = inside(3, condition);
  throws(() => readCursor(inside(2, inside(1, inside(1, condition)))), /nests deeper/);
});
