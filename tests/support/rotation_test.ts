import { deepStrictEqual, notDeepStrictEqual, strictEqual } from "node:assert/strict";
import { rotating, rotatingSeeds } from "./rotation.ts";

const ITEMS = Array.from({ length: 33 }, (_, i) => i);

Deno.test("rotating() selects the same items for one hash, and every item over many hashes", () => {
  deepStrictEqual(rotating("bugs", ITEMS, 5, "e607fefe"), rotating("bugs", ITEMS, 5, "e607fefe"));
  const selections = Array.from({ length: 60 }, (_, i) => rotating("bugs", ITEMS, 5, i.toString(16)));
  for (const selection of selections) strictEqual(new Set(selection).size, 5);
  strictEqual(new Set(selections.flat()).size, ITEMS.length);
});

Deno.test("rotatingSeeds() returns the same seeds for one hash, and other seeds for another", () => {
  const seeds = rotatingSeeds("simulator", [1, 2], 3, "e607fefe");
  strictEqual(new Set(seeds).size, 3);
  deepStrictEqual(rotatingSeeds("simulator", [1, 2], 3, "e607fefe"), seeds);
  notDeepStrictEqual(rotatingSeeds("simulator", [1, 2], 3, "365f2a9a"), seeds);
});
