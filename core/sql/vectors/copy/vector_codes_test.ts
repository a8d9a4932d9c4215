import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { kernelFor } from "../../wasm/vector_kernel.ts";
import { VectorCodes } from "./vector_codes.ts";

const memory = new WebAssembly.Memory({ initial: 8 });
const blob = (elements: readonly number[]) => new Uint8Array(Float32Array.from(elements).buffer);

/** The distance that SQL computes. */
function distance(metric: "cosine" | "l2", a: Uint8Array, b: Uint8Array): number {
  new Uint8Array(memory.buffer).set(a);
  new Uint8Array(memory.buffer).set(b, a.length);
  return kernelFor(memory)[metric](0, a.length, a.length);
}

function codesOf(vectors: readonly Uint8Array[]): VectorCodes {
  const codes = new VectorCodes(vectors[0]!.length / 4);
  codes.grow(vectors.length);
  vectors.forEach((vector, rowid) => codes.add(rowid, 2, vector));
  return codes;
}

/** Each distribution gives the element at a position, and a factor for the whole vector. */
const DISTRIBUTIONS: Record<string, (r: SeededRandom) => [(at: number) => number, number]> = {
  "uniform": (r) => [() => r.next() - 0.5, 1],
  "near-duplicates": (r) => [(at) => Math.sin(at + 1) + r.next() / 50, 1],
  "one large element": (r) => [(at) => at === 0 ? 300 : r.next(), 1],
  "all magnitudes": (r) => [() => r.next() - 0.5, 10 ** r.integer(-25, 25)],
  // These have no rounding error, so only the bounds for the query and for SQL's arithmetic apply.
  "exact codes": (r) => [(at) => at === 0 ? 127 : r.integer(-1, 1) * 127, 1],
  "much shorter than the query": (r) => [() => r.pick([-1, 1]), r.chance(0.3) ? 1e5 : r.next() / 100],
};

for (const [name, distribution] of Object.entries(DISTRIBUTIONS)) {
  Deno.test(`the candidates include the nearest rows and their ties: ${name}`, () => {
    const random = new SeededRandom(1);
    for (const dimensions of [1, 2, 3, 5, 16, 17, 384]) {
      const draw = (noise = 0) => {
        const [element, factor] = distribution(random);
        return blob(
          Array.from({ length: dimensions }, (_, at) => element(at) * factor + random.next() * noise),
        );
      };
      const vectors = Array.from({ length: 120 }, () => draw());
      const codes = codesOf(vectors);
      for (let round = 0; round < 60; round++) {
        const query = draw(random.pick([0, 0.01]));
        const [metric, k] = [random.pick(["cosine", "l2"] as const), random.pick([1, 3, 10, 60, 200])];
        const found = codes.candidates(query, metric, k, Infinity);
        if (found === undefined && name === "all magnitudes") continue;
        const distances = vectors.map((vector) => distance(metric, vector, query));
        const limit = distances.filter((each) => !isNaN(each)).sort((a, b) => a - b)[k - 1] ?? Infinity;
        const missed = distances.flatMap((each, rowid) =>
          each > limit || found!.includes(rowid) ? [] : rowid
        );
        deepStrictEqual(missed, [], `${metric}, ${dimensions} dimensions, round ${round}`);
      }
    }
  });
}

Deno.test("the bounds cover the query's rounding when all of its errors favor the wrong row", () => {
  // Rounding turns the sum of the small elements from positive to negative.
  const query = blob([32_767, -28, ...new Array(63).fill(0.49)]);
  const rows = [1, -1].map((sign) => blob([0, ...new Array(64).fill(sign)]));
  ok(distance("cosine", rows[0]!, query) < distance("cosine", rows[1]!, query));
  ok(codesOf(rows).candidates(query, "cosine", 1, 9)!.includes(0));
});

Deno.test("the bounds rule out almost every row", () => {
  const random = new SeededRandom(2);
  const draw = () => blob(Array.from({ length: 384 }, () => random.next() - 0.5));
  const codes = codesOf(Array.from({ length: 2_000 }, draw));
  for (const metric of ["cosine", "l2"] as const) ok(codes.candidates(draw(), metric, 10, 30)!.length >= 10);
  strictEqual(codes.candidates(draw(), "l2", 10, 9), undefined);
});

Deno.test("the longest vectors do not overflow the integer sum", () => {
  const filled = (value: number) => blob(new Array(65_536).fill(value));
  deepStrictEqual(codesOf([filled(-1), filled(1)]).candidates(filled(1), "cosine", 1, 9), [1]);
});

Deno.test("unusual vectors are always candidates, and an unusual query has none", () => {
  const unusual = [[0, 0], [NaN, 1], [Infinity, 1], [1e20, 0], [1e-20, 0], [1]].map(blob);
  const codes = codesOf([blob([1, 0]), blob([0, 1]), ...unusual]);
  deepStrictEqual(codes.candidates(blob([1, 0]), "cosine", 1, 9), [0, 2, 3, 4, 5, 6, 7]);
  for (const query of unusual) strictEqual(codes.candidates(query, "l2", 1, 9), undefined);
});
