import { deepEqual, equal, match, throws } from "node:assert/strict";
import { describeChanges, readInput, showValue } from "./call_text.ts";

Deno.test("readInput() and showValue() round-trip values that plain JSON cannot represent", () => {
  equal(readInput(" \n"), undefined);
  const large = 9_007_199_254_740_993n;
  deepEqual(readInput(`{"id": ${large}, "same": {"int64": "${large}"}, "share": 1e300}`), {
    id: large,
    same: large,
    share: 1e300,
  });
  deepEqual(readInput(showValue([large, new Uint8Array([1, 2]), Infinity, "<b>"])), [
    large,
    new Uint8Array([1, 2]),
    Infinity,
    "<b>",
  ]);
  equal(showValue(undefined), "null");
  throws(() => readInput("{item: 7}"), /The input is not valid JSON: /);
});

Deno.test("showValue() truncates very long values", () => {
  match(showValue("x".repeat(200_008)), /x\n… and 10 more characters$/);
});

Deno.test("describeChanges() summarizes a dry run", () => {
  const item = { table: "item", added: 2_000, changed: 1, removed: 0 };
  equal(
    describeChanges([item, { ...item, table: "log", changed: 0 }]),
    "item: 2,000 added, 1 changed; log: 2,000 added",
  );
  equal(describeChanges([]), "nothing");
});
