import { strictEqual, throws } from "node:assert/strict";
import { limitedToInline } from "./inline_function.ts";

Deno.test("limitedToInline() checks for a stop before each call", () => {
  let count = 0;
  const { run } = limitedToInline({ isDeterministic: true, place: "inline", run: () => ++count });
  strictEqual(run([], () => false), 1);
  throws(() => run([], () => true), /needs an executor/);
  strictEqual(count, 1);
});
