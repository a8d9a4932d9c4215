import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { setImmediate } from "node:timers";
import * as fc from "fast-check";
import { withoutPadding } from "./unpadded_blobs.ts";

const FRAGMENTS = ["=", "==", '"', "}", '"base64":"', '{"type":"blob","base64":"AA=="}', "\\", "é", "A"];

Deno.test("withoutPadding() changes every blob, and no text that resembles one", async () => {
  const text = fc.array(fc.constantFrom(...FRAGMENTS)).map((parts) => parts.join(""));
  const encode = (values: (string | Uint8Array)[], omitPadding: boolean) =>
    new TextEncoder().encode(
      JSON.stringify(values.map((value) =>
        typeof value === "string"
          ? { type: "text", value }
          : { type: "blob", base64: value.toBase64({ omitPadding }) }
      )),
    );
  await fc.assert(
    fc.property(fc.array(fc.oneof(text, fc.uint8Array())), async (values) => {
      deepStrictEqual(await withoutPadding(encode(values, false)), encode(values, true));
    }),
    { seed: 1, numRuns: 500 },
  );
});

Deno.test("withoutPadding() lets other work run during a large result", async () => {
  const blobs = (base64: string) => `{"base64":"${base64}"},`.repeat(200_000);
  let hasRun = false;
  setImmediate(() => hasRun = true);
  equal(new TextDecoder().decode(await withoutPadding(new TextEncoder().encode(blobs("AA==")))), blobs("AA"));
  ok(hasRun);
});
