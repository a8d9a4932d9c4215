import { deepStrictEqual, notDeepStrictEqual, strictEqual } from "node:assert/strict";
import { inPart, rotating, rotatingSeeds } from "./rotation.ts";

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

Deno.test("inPart() gives each item to exactly one part", () => {
  const parts = [1, 2, 3, 4, 5].map((part) => inPart(ITEMS, part, 5));
  deepStrictEqual(parts.flat().sort((a, b) => a - b), ITEMS);
  deepStrictEqual(parts.map(({ length }) => length), [7, 7, 7, 6, 6]);
});

Deno.test("totalOfParts() returns the sums once every part has finished", async () => {
  const TEST_RECORD = await Deno.makeTempDir({ prefix: "walraft-test-" });
  const script = `import { totalOfParts } from "${import.meta.resolve("./rotation.ts")}";
    console.log(JSON.stringify([...totalOfParts("seeds", JSON.parse(Deno.args[0])) ?? ["none"]]));`;
  const finish = async (TEST_PART: string, counts: object) => {
    const args = ["eval", script, JSON.stringify(Object.entries(counts))];
    const env = { TEST_PART, TEST_RECORD, TEST_ROTATION: "" };
    return JSON.parse(
      new TextDecoder().decode((await new Deno.Command(Deno.execPath(), { args, env }).output()).stdout),
    );
  };
  try {
    deepStrictEqual(await finish("2/2", { crash: 1 }), ["none"]);
    deepStrictEqual(await finish("1/2", { crash: 2, pause: 1 }), [["crash", 3], ["pause", 1]]);
  } finally {
    await Deno.remove(TEST_RECORD, { recursive: true });
  }
});
