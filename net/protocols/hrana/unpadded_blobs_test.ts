import { deepStrictEqual } from "node:assert/strict";
import fc from "fast-check";
import { withoutPadding } from "./unpadded_blobs.ts";

const FRAGMENTS = ["=", "==", '"', "}", '"base64":"', '{"type":"blob","base64":"AA=="}', "\\", "é", "A"];

Deno.test("withoutPadding() changes every blob, and no text that resembles one", () => {
  const text = fc.array(fc.constantFrom(...FRAGMENTS)).map((parts) => parts.join(""));
  const encode = (values: (string | Uint8Array)[], omitPadding: boolean) =>
    new TextEncoder().encode(
      JSON.stringify(values.map((value) =>
        typeof value === "string"
          ? { type: "text", value }
          : { type: "blob", base64: value.toBase64({ omitPadding }) }
      )),
    );
  fc.assert(
    fc.property(fc.array(fc.oneof(text, fc.uint8Array())), (values) => {
      deepStrictEqual(withoutPadding(encode(values, false)), encode(values, true));
    }),
    { seed: 1, numRuns: 500 },
  );
});
