import { deepStrictEqual, rejects } from "node:assert/strict";
import { forEachConcurrently } from "./concurrently.ts";

Deno.test("forEachConcurrently() starts no items after a failure, and waits for running ones before it throws", async () => {
  const reported: string[] = [];
  const slow = Promise.withResolvers<void>();
  const all = forEachConcurrently([1, 2, 3, 4], 2, async (item) => {
    reported.push(`begin ${item}`);
    if (item === 3) {
      setTimeout(slow.resolve, 0);
      throw new Error("three");
    }
    if (item === 1) await slow.promise;
    reported.push(`end ${item}`);
  });
  await rejects(all, /three/);
  deepStrictEqual(reported, ["begin 1", "begin 2", "end 2", "begin 3", "end 1"]);
});
