import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { AssertionError } from "../../../core/base/assert.ts";
import type { ErrorDetails, ErrorRecord } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import {
  CALL_BODY_BYTES_MAX,
  decodeRequest,
  decodeResponse,
  encodeFailure,
  encodeRequest,
  encodeResponse,
} from "./call_codec.ts";
import { encodeControl } from "./control.ts";
import { type EncodedFrame, type Frame, frameBytes, FrameKind } from "./frame.ts";
import { readFrames } from "./frame_reader.ts";

function receive(encoded: EncodedFrame): Frame {
  const [frame] = readFrames(frameBytes(encoded), LIMITS.peerFrameBytesMax);
  ok(frame !== undefined);
  return frame;
}

Deno.test("decodeRequest() round-trips a request", () => {
  const request = { id: 7, method: "write", body: new Uint8Array([1, 2, 3]) };
  deepEqual(structuredClone(decodeRequest(receive(encodeRequest(request)))), request);
  throws(() => encodeRequest({ ...request, method: "m".repeat(65) }), AssertionError);
});

Deno.test("encodeRequest() fits the largest allowed body in a frame", () => {
  const frame = encodeRequest({
    id: Number.MAX_SAFE_INTEGER,
    method: "é".repeat(64),
    body: new Uint8Array(CALL_BODY_BYTES_MAX),
  });
  ok(frame.byteLength <= LIMITS.peerFrameBytesMax);
});

Deno.test("decodeResponse() round-trips responses and failures", () => {
  const body = new Uint8Array([4]);
  const response = decodeResponse(receive(encodeResponse(3, body)));
  deepEqual(structuredClone(response), { id: 3, kind: "response", body });
  const errors: ErrorRecord[] = [
    { code: "no_quorum", message: "Cannot commit", details: {} },
    {
      code: "sql_error",
      message: "near",
      details: {
        field: "f",
        limit: { name: "l", value: 1 },
        sqlite_code: 2,
        statement_index: 0,
        leader: "host:1",
      },
    },
  ];
  for (const error of errors) {
    deepEqual(decodeResponse(receive(encodeFailure(9, error))), { id: 9, kind: "failure", error });
  }
});

Deno.test("encodeFailure() truncates a long message", () => {
  const result = decodeResponse(
    receive(encodeFailure(1, { code: "internal", message: "z".repeat(100_000), details: {} })),
  );
  ok(result.kind === "failure");
  equal(result.error.message.length, 16 * 1024);
});

Deno.test("decodeResponse() maps an unknown error code to commit_unknown", () => {
  const control = encodeControl([1, "later_code", "text", "{}"]);
  const result = decodeResponse({ kind: FrameKind.detailed_failure, control, body: new Uint8Array(0) });
  ok(result.kind === "failure");
  deepEqual([result.error.code, result.error.message], ["commit_unknown", "later_code: text"]);
});

Deno.test("decodeRequest() and decodeResponse() reject inconsistent frames", () => {
  const body = new Uint8Array(2);
  const request = encodeControl([1, "m", 3]);
  throws(
    () => decodeRequest({ kind: FrameKind.request, control: request, body }),
    /its body has 2 bytes, not 3/,
  );
  throws(() => decodeRequest({ kind: FrameKind.response, control: request, body }), /frame kind is 33/);
  throws(() => decodeResponse({ kind: FrameKind.request, control: request, body }), /frame kind is 32/);
  const response = encodeControl([1, 1]);
  throws(
    () => decodeResponse({ kind: FrameKind.response, control: response, body }),
    /its body has 2 bytes, not 1/,
  );
});

Deno.test("a failure keeps every detail and its longest message", () => {
  const details: Required<ErrorDetails> = {
    counters: { changes: 1, rowid: "2" },
    baton_used: false,
    field: "f".repeat(2_000),
    unrecognized: "field",
    limit: { name: "rate", value: 0.5 },
    sqlite_code: 19,
    constraint: { kind: "unique", columns: ["t.a"] },
    thrown: { code: -1, data_json: '{"__proto__":1}' },
    printed: "\ud800\n",
    module_code: "ab",
    sql_offset: 2,
    offset: 1,
    statement_index: 0,
    migration: 1,
    created_index: 7,
    leader: "host:1",
    database: "shop",
    cluster: "b",
    location: "http://b:1,http://b:2",
  };
  const error = { code: "sql_error", message: "m".repeat(LIMITS.messageLengthMax), details } as const;
  deepEqual(decodeResponse(receive(encodeFailure(9, error))), { id: 9, kind: "failure", error });
  for (const json of ["null", "{"]) {
    const control = encodeControl([1, "internal", "", json]);
    throws(
      () => decodeResponse({ kind: FrameKind.detailed_failure, control, body: new Uint8Array(0) }),
      /JSON object/,
    );
  }
});
