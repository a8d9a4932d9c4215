import { strictEqual } from "node:assert/strict";
import { RecentEntries } from "./recent_entries.ts";

Deno.test("RecentEntries.shrink() keeps the newest entries and those after the index", () => {
  const recent = new RecentEntries(Infinity);
  const data = new Uint8Array(200_000);
  recent.push(Array.from({ length: 10 }, (_, i) => ({ index: i + 1, term: 1, type: 0, hash: 0, data })));
  recent.shrink(3);
  strictEqual(recent.firstIndex, 4);
  recent.shrink(10);
  strictEqual(recent.firstIndex, 9);
});
