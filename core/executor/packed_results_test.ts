import { deepStrictEqual, strictEqual } from "node:assert/strict";
import type { Outcome } from "./messages.ts";
import { packResponses, unpackResponses } from "./packed_results.ts";
import type { EncodedFields } from "../sql/values.ts";

const respond = (text: string, format: string, count: number): Outcome<EncodedFields> => ({
  ok: true,
  value: {
    format,
    count,
    bytes: new TextEncoder().encode(text),
    outcome: { rowCount: count, changes: 2n ** 60n, lastInsertRowid: -7 },
  },
});
const failed: Outcome<EncodedFields> = {
  ok: false,
  error: { code: "timeout", message: "too late", details: {} },
};

Deno.test("packing and unpacking preserves every response, including failed and empty ones", () => {
  const outcomes = [
    respond("one", "json", 3),
    failed,
    respond("", "msgpack", 0),
    respond("two", "msgpack", 5),
    failed,
  ];
  for (let count = 0; count <= outcomes.length; count++) {
    const some = outcomes.slice(0, count);
    deepStrictEqual(unpackResponses(packResponses(some)), some);
  }
});

Deno.test("packResponses() does not copy a single response", () => {
  const only = respond("large", "json", 1);
  strictEqual(packResponses([only]).bytes, only.ok && only.value.bytes);
});
