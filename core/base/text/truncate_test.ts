import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { NodeError, toErrorRecord } from "../errors.ts";
import { LIMITS } from "../limits.ts";
import { truncate } from "./truncate.ts";

Deno.test("truncate() keeps both ends of a long string, and splits no character", () => {
  const longest = "x".repeat(LIMITS.messageLengthMax);
  strictEqual(truncate(longest), longest);
  const short = truncate(`begin${"😀".repeat(100_000)} (orders.ts:8)`);
  match(short, /^begin.* \[… \d+ characters omitted …\] .*\(orders\.ts:8\)$/);
  ok(short.length <= LIMITS.messageLengthMax && short.isWellFormed());
});

Deno.test("error messages and details are truncated to the limit", () => {
  const long = "x".repeat(1_000_000);
  const short = truncate(long);
  const error = new NodeError("procedure_failed", long, { thrown: { name: long, code: 7, stack: long } });
  deepStrictEqual(
    [error.message, error.details],
    [short, {
      thrown: { name: short, code: 7, stack: short },
    }],
  );
  ok(toErrorRecord(new Error(long)).message.length <= LIMITS.messageLengthMax);
});
