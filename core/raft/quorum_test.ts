import { deepStrictEqual, strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { type Electorate, isOnlyVoter, majorityValue, quorumValue, voteOutcome } from "./quorum.ts";

const ids = fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { maxLength: 7 });
const values = fc.array(fc.integer({ min: 0, max: 12 }), { minLength: 10, maxLength: 10 });
const votes = fc.array(fc.constantFrom(true, false, undefined), { minLength: 10, maxLength: 10 });

/** A naive reference implementation of `majorityValue`. */
function slowMajority(voters: readonly number[], valueOf: (id: number) => number): number {
  if (voters.length === 0) return Infinity;
  const candidates = voters.map(valueOf).sort((a, b) => b - a);
  return candidates.find((value) => voters.filter((id) => valueOf(id) >= value).length * 2 > voters.length)!;
}

Deno.test("majorityValue() is the largest value a majority has reached", async () => {
  await fc.assert(fc.property(ids, values, (voters, of) => {
    strictEqual(majorityValue(voters, (id) => of[id]!), slowMajority(voters, (id) => of[id]!));
  }));
});

Deno.test("quorumValue() of a joint configuration needs both majorities", async () => {
  await fc.assert(fc.property(ids, ids, values, (voters, votersOutgoing, of) => {
    const valueOf = (id: number) => of[id]!;
    const slow = Math.min(slowMajority(voters, valueOf), slowMajority(votersOutgoing, valueOf));
    strictEqual(quorumValue({ voters, votersOutgoing }, valueOf), slow);
  }));
});

Deno.test("quorumValue() treats a joint configuration with identical voter sets like a simple one", async () => {
  await fc.assert(fc.property(ids, values, (voters, of) => {
    const valueOf = (id: number) => of[id]!;
    strictEqual(
      quorumValue({ voters, votersOutgoing: voters }, valueOf),
      quorumValue({ voters, votersOutgoing: [] }, valueOf),
    );
  }));
});

/** Computes the outcome by enumerating all combinations of the outstanding votes. */
function slowOutcome({ voters, votersOutgoing }: Electorate, of: (boolean | undefined)[]): string {
  const all = [...new Set([...voters, ...votersOutgoing])];
  const open = all.filter((id) => of[id] === undefined);
  const ends = new Set<boolean>();
  for (let bits = 0; bits < 1 << open.length; bits++) {
    const voteOf = (id: number) => of[id] ?? (bits >> open.indexOf(id) & 1) === 1;
    const wins = (some: readonly number[]) =>
      some.length === 0 || some.filter(voteOf).length * 2 > some.length;
    ends.add(wins(voters) && wins(votersOutgoing));
  }
  if (ends.size === 2) return "open";
  return ends.has(true) ? "won" : "lost";
}

Deno.test("voteOutcome() is decided exactly when the outstanding votes cannot change it", async () => {
  // Use disjoint voter sets. With shared voters, each set might be winnable on its own while no combination
  // of votes wins both.
  const disjoint = fc.tuple(
    fc.uniqueArray(fc.integer({ min: 1, max: 4 }), { maxLength: 4 }),
    fc.uniqueArray(fc.integer({ min: 5, max: 9 }), { maxLength: 4 }),
  );
  await fc.assert(fc.property(disjoint, votes, ([voters, votersOutgoing], of) => {
    const electorate = { voters, votersOutgoing };
    strictEqual(voteOutcome(electorate, (id) => of[id]), slowOutcome(electorate, of));
  }));
});

Deno.test("voteOutcome() never contradicts the final result", async () => {
  await fc.assert(fc.property(ids, ids, votes, (voters, votersOutgoing, of) => {
    const electorate = { voters, votersOutgoing };
    const outcome = voteOutcome(electorate, (id) => of[id]);
    if (outcome !== "open") strictEqual(outcome, slowOutcome(electorate, of));
  }));
});

Deno.test("voteOutcome() requires a strict majority of an even number of voters", () => {
  const outcomes = [1, 2, 3, 4].map((granted) =>
    voteOutcome({ voters: [1, 2, 3, 4], votersOutgoing: [] }, (id) => id <= granted)
  );
  deepStrictEqual(outcomes, ["lost", "lost", "won", "won"]);
  strictEqual(voteOutcome({ voters: [1, 2], votersOutgoing: [] }, (id) => id === 1), "lost");
});

Deno.test("isOnlyVoter() is false during joint consensus", () => {
  const electorates = [[[1], []], [[2], []], [[1, 2], []], [[1], [1, 2]], [[1, 2], [1]], [[], [1]]] as const;
  deepStrictEqual(
    electorates.map(([voters, votersOutgoing]) => isOnlyVoter({ voters, votersOutgoing }, 1)),
    [true, false, false, false, false, false],
  );
});
