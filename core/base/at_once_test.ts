import { deepStrictEqual, rejects } from "node:assert/strict";
import { forEachAtOnce } from "./at_once.ts";

Deno.test("forEachAtOnce() begins nothing after a failure, and throws when the others have ended", async () => {
  const told: string[] = [];
  const slow = Promise.withResolvers<void>();
  const all = forEachAtOnce([1, 2, 3, 4], 2, async (item) => {
    told.push(`begin ${item}`);
    if (item === 3) {
      setTimeout(slow.resolve, 0);
      throw new Error("three");
    }
    if (item === 1) await slow.promise;
    told.push(`end ${item}`);
  });
  await rejects(all, /three/);
  deepStrictEqual(told, ["begin 1", "begin 2", "end 2", "begin 3", "end 1"]);
});
