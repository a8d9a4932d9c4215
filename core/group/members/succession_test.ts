import { deepStrictEqual, ok } from "node:assert/strict";
import * as fc from "fast-check";
import {
  campaignPauseMs,
  choosePreferred,
  chooseSuccessor,
  type Successor,
  type Voter,
} from "./succession.ts";

const VOTERS: readonly Voter[] = [1, 3, 4, 7, 9].map((id) => ({ id }));

/** Returns the ids in campaign order, and whether the jitter always leaves time for an election between turns. */
function order(voters: readonly Voter[], lost: number, term: number): { ids: number[]; isApart: boolean } {
  // Assume the worst jitter: earlier turns start late and later turns start early.
  const turns = voters.map(({ id }) => id).filter((id) => id !== lost).map((self) => ({
    self,
    earliest: campaignPauseMs(voters, { lost, self, term }, 0),
    latest: campaignPauseMs(voters, { lost, self, term }, 0.999),
  })).sort((a, b) => a.earliest - b.earliest);
  const isApart = turns.every(({ earliest }, i) => i === 0 || earliest - turns[i - 1]!.latest >= 30);
  return { ids: turns.map(({ self }) => self), isApart };
}

Deno.test("campaignPauseMs() spaces turns far enough apart for an election and rotates them each term", () => {
  for (const { id: lost } of VOTERS) {
    const first = new Set<number>();
    for (const term of [5, 6, 7, 8]) {
      const { ids, isApart } = order(VOTERS, lost, term);
      ok(isApart, `${ids}`);
      first.add(ids[0]!);
    }
    deepStrictEqual(first.size, 4);
  }
});

Deno.test("campaignPauseMs() puts lower weights first and rotates equal weights", () => {
  const weights = new Map<number, number | bigint>([[3, 5], [7, 5], [9, 2n ** 60n]]);
  const voters = VOTERS.map(({ id }) => {
    const weight = weights.get(id);
    return weight === undefined ? { id } : { id, weight };
  });
  const orders = [6, 7].map((term) => order(voters, 1, term));
  ok(orders.every(({ isApart }) => isApart));
  deepStrictEqual(orders.map(({ ids }) => ids), [[4, 3, 7, 9], [4, 7, 3, 9]]);
});

Deno.test("campaignPauseMs() also gives a turn to a nonvoter and to the last remaining voter", () => {
  const heirs = (...ids: number[]) => ids.map((id) => ({ id }));
  deepStrictEqual(campaignPauseMs(heirs(1, 2, 3), { lost: 1, self: 8, term: 4 }, 0), 80);
  deepStrictEqual(campaignPauseMs(heirs(1, 2), { lost: 1, self: 2, term: 4 }, 0), 0);
});

Deno.test("chooseSuccessor() ranks by nearness to the tip, weight, failure domain, log length and id", () => {
  const leader = { tip: 1_000, failureDomain: 1 };
  const choose = (...list: Successor[]) => chooseSuccessor(list, leader);
  deepStrictEqual(choose(), undefined);
  // Node 2 lacks half of the log, so writes would have to wait.
  deepStrictEqual(choose({ id: 2, match: 500 }, { id: 3, match: 990, weight: 9, failureDomain: 1 }), 3);
  deepStrictEqual(choose({ id: 2, match: 1_000, weight: 7 }, { id: 3, match: 800, weight: 6 }), 3);
  deepStrictEqual(
    choose({ id: 2, match: 1_000, weight: 1 }, { id: 3, match: 900, failureDomain: 1 }),
    3,
    "the configured weight outranks the failure domain",
  );
  deepStrictEqual(
    choose({ id: 2, match: 1_000, failureDomain: 1 }, { id: 3, match: 900, failureDomain: 2 }),
    3,
  );
  deepStrictEqual(choose({ id: 2, match: 1_000, failureDomain: 1 }, { id: 3, match: 900 }), 3);
  deepStrictEqual(choose({ id: 2, match: 900 }, { id: 3, match: 901 }), 3);
  deepStrictEqual(choose({ id: 3, match: 900 }, { id: 2, match: 900 }), 2);
  // No voter is near the tip, so choose the one that lacks the fewest entries.
  deepStrictEqual(choose({ id: 2, match: 10 }, { id: 3, match: 20, weight: 9 }), 3);
});

Deno.test("choosePreferred() consistently picks the caught-up voter with the lowest weight below the leader's", () => {
  const choose = (...list: Successor[]) => choosePreferred(list, { tip: 1_000, weight: 5 });
  deepStrictEqual(choose(), undefined);
  deepStrictEqual(choose({ id: 2, match: 1_000, weight: 5 }, { id: 3, match: 1_000, weight: 6 }), undefined);
  deepStrictEqual(choose({ id: 2, match: 700 }, { id: 3, match: 900, weight: 4 }), 3);
  deepStrictEqual(choose({ id: 4, match: 1_000, weight: 1 }, { id: 3, match: 900, weight: 1 }), 3);
  deepStrictEqual(choose({ id: 2, match: 1_000, weight: 1 }, { id: 3, match: 900 }), 3);
});

Deno.test("chooseSuccessor() does not depend on the order of the candidates", async () => {
  const successor = fc.record({
    match: fc.integer({ min: 700, max: 1_000 }),
    weight: fc.nat(2),
    failureDomain: fc.nat(2),
  });
  await fc.assert(
    fc.property(fc.array(successor, { minLength: 1, maxLength: 6 }), fc.nat(2), (drawn, domain) => {
      const list = drawn.map((one, i) => ({ ...one, id: i + 1 }));
      const leader = { tip: 1_000, failureDomain: domain };
      deepStrictEqual(chooseSuccessor(list, leader), chooseSuccessor([...list].reverse(), leader));
    }),
  );
});
