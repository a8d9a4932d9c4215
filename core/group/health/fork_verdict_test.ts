import { ok, strictEqual } from "node:assert/strict";
import * as fastCheck from "fast-check";
import type { Electorate } from "../../raft/quorum.ts";
import type { LogMark } from "../call_types.ts";
import { forkVerdict, type LogMarks } from "./fork_verdict.ts";

const mark = (term: number, hash: number, committed = true): LogMark => ({ term, hash, committed });
const three: Electorate = { voters: [1, 2, 3], votersOutgoing: [] };

function verdictOf(ours: LogMark | null, theirs: LogMarks, electorate = three): string {
  return forkVerdict(ours, theirs, electorate, 1);
}

Deno.test("forkVerdict() needs a majority that holds the same entry (promise 4)", () => {
  strictEqual(verdictOf(mark(2, 7), { 2: mark(2, 8), 3: mark(2, 8) }), "minority");
  strictEqual(verdictOf(mark(2, 7), { 2: mark(2, 8), 3: mark(2, 7) }), "majority");
  strictEqual(verdictOf(mark(2, 7), { 2: mark(2, 8), 3: null }), "undecided", "one node is unreachable");
  strictEqual(verdictOf(mark(2, 7), { 2: mark(2, 8), 3: mark(2, 9) }), "undecided", "three versions");
  strictEqual(
    verdictOf(null, { 2: mark(2, 8), 3: mark(2, 8) }),
    "undecided",
    "the local log lacks the index",
  );
  const five = { voters: [1, 2, 3, 4, 5], votersOutgoing: [] };
  const scattered = { 2: mark(2, 8), 3: mark(2, 8), 4: mark(2, 9), 5: mark(2, 9) };
  strictEqual(
    verdictOf(mark(2, 7), scattered, five),
    "undecided",
    "the others contradict this node and each other",
  );
  strictEqual(verdictOf(mark(2, 7), { ...scattered, 4: mark(2, 8) }, five), "minority");
});

Deno.test("forkVerdict() treats different terms as a fork only if both entries are known to be committed", () => {
  const others = { 2: mark(3, 8), 3: mark(3, 8) };
  strictEqual(verdictOf(mark(2, 7), others), "minority");
  strictEqual(verdictOf(mark(2, 7, false), others), "undecided", "ours will be replaced");
  const open = mark(3, 8, false);
  strictEqual(verdictOf(mark(2, 7), { 2: open, 3: open }), "undecided", "theirs may be replaced");
  strictEqual(
    verdictOf(mark(2, 7), { 2: open, 3: mark(3, 8) }),
    "minority",
    "one of them knows that it is committed",
  );
  strictEqual(
    verdictOf(mark(3, 7, false), { 2: open, 3: open }),
    "minority",
    "a term has only one leader",
  );
});

Deno.test("forkVerdict() counts only voters, on both sides of a joint configuration", () => {
  strictEqual(verdictOf(mark(2, 7), { 2: mark(2, 8), 9: mark(2, 8) }), "undecided", "9 has no vote");
  const learner = { voters: [2, 3, 4], votersOutgoing: [] };
  strictEqual(verdictOf(mark(2, 7), { 2: mark(2, 8), 3: mark(2, 8) }, learner), "minority");
  const joint = { voters: [1, 2, 3], votersOutgoing: [1, 4, 5] };
  const incoming = { 2: mark(2, 8), 3: mark(2, 8) };
  strictEqual(verdictOf(mark(2, 7), incoming, joint), "undecided");
  strictEqual(verdictOf(mark(2, 7), { ...incoming, 4: mark(2, 8), 5: mark(2, 8) }, joint), "minority");
  strictEqual(
    verdictOf(mark(2, 7), {}, { voters: [], votersOutgoing: [] }),
    "undecided",
    "there are no voters",
  );
});

Deno.test("forkVerdict() always leaves a majority running", async () => {
  const oneMark = fastCheck.record({
    term: fastCheck.integer({ min: 1, max: 2 }),
    hash: fastCheck.integer({ min: 1, max: 2 }),
    committed: fastCheck.boolean(),
  });
  const responses = fastCheck.array(fastCheck.option(oneMark), { minLength: 1, maxLength: 7 });
  await fastCheck.assert(
    fastCheck.property(responses, (marks) => {
      const voters = marks.map((_, i) => i + 1);
      const known = Object.fromEntries(marks.map((mark, i) => [i + 1, mark]));
      const verdicts = voters.map((id) => {
        const { [id]: ours, ...theirs } = known;
        return forkVerdict(ours ?? null, theirs, { voters, votersOutgoing: [] }, id);
      });
      const stopped = verdicts.filter((verdict) => verdict === "minority").length;
      ok((voters.length - stopped) * 2 > voters.length);
      if (stopped > 0) ok(verdicts.filter((verdict) => verdict === "majority").length * 2 > voters.length);
    }),
  );
});
