import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { type Caller, TRUSTED_CALLER } from "../../base/caller.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { SqlParameters } from "../../sql/values.ts";
import { type EndedExecutors, Quarantine, type Work } from "./quarantine.ts";

const MINUTE_MS = 60_000;

function bench() {
  const clock = { ms: 0, nowMs: () => clock.ms };
  const reported: EndedExecutors[] = [];
  const events: string[] = [];
  const quarantine = new Quarantine({
    clock,
    events: { event: (name) => void events.push(name) },
    report: (ended) => void reported.push(ended),
  });
  return { clock, reported, events, quarantine };
}

function work(parameters: SqlParameters = [], sql = "SELECT f(?)", database = "main"): Work {
  return { database, statements: [{ sql, parameters }] };
}

function isRejected(quarantine: Quarantine, what: Work, timeoutMs = 1_000): boolean {
  try {
    quarantine.admit(what, timeoutMs);
    return false;
  } catch (error) {
    return error instanceof NodeError && error.code === "engine_failed" && error.retry === "never";
  }
}

Deno.test("Quarantine puts work that shared a lost executor on probation, but never rejects it for that", () => {
  const { quarantine, reported } = bench();
  const shared = [work([1]), work([2]), work([3], "SELECT ?", "other")];
  for (let times = 0; times < 5; times++) quarantine.lost(shared);
  deepStrictEqual(shared.map((one) => quarantine.has(one)), [true, true, true]);
  deepStrictEqual(shared.map((one) => isRejected(quarantine, one)), [false, false, false]);
  deepStrictEqual([reported, quarantine.rejected()], [[], []]);
  quarantine.exonerate(shared[0]!);
  deepStrictEqual(shared.map((one) => quarantine.has(one)), [false, true, true]);
});

Deno.test("Quarantine rejects work that crashed two executors alone, but not the same SQL with other values", () => {
  const { quarantine, clock, events } = bench();
  quarantine.recordCrash(work(["a"]));
  strictEqual(isRejected(quarantine, work(["a"])), false);
  strictEqual(events.length, 0);
  clock.ms = MINUTE_MS;
  quarantine.recordCrash(work(["a"]));
  throws(() => quarantine.admit(work(["a"]), Infinity), /has crashed 2 executor processes; .* next 5 min$/);
  deepStrictEqual(events, ["statement_refused"]);
  const others = [work(["b"]), work([1]), work(["a"], "SELECT g(?)"), work(["a"], "SELECT f(?)", "other")];
  deepStrictEqual(
    others.map((one) => isRejected(quarantine, one) || quarantine.has(one)),
    others.map(() => false),
  );
  deepStrictEqual(quarantine.rejected(), [
    { database: "main", sql: "SELECT f(?)", endedExecutors: 2, againInMs: LIMITS.statementRefusedMs },
  ]);
});

Deno.test("Quarantine allows another attempt after a few minutes, and clears work that succeeds", () => {
  const { quarantine, clock } = bench();
  for (let times = 0; times < 2; times++) quarantine.recordCrash(work());
  clock.ms += LIMITS.statementRefusedMs;
  deepStrictEqual([isRejected(quarantine, work()), quarantine.has(work())], [false, true]);
  quarantine.recordCrash(work());
  strictEqual(isRejected(quarantine, work()), true);
  clock.ms += LIMITS.statementRefusedMs;
  quarantine.exonerate(work());
  quarantine.recordCrash(work());
  strictEqual(isRejected(quarantine, work()), false);
});

Deno.test("Quarantine sums crashes across nodes and ignores duplicate reports", () => {
  const [first, second, third] = [bench(), bench(), bench()];
  first.quarantine.recordCrash(work());
  for (let times = 0; times < 3; times++) second.quarantine.learn(first.reported[0]!);
  strictEqual(isRejected(second.quarantine, work()), false);
  second.quarantine.recordCrash(work());
  for (const { quarantine } of [first, third]) {
    quarantine.learn(second.reported[0]!);
    // An older report changes nothing.
    quarantine.learn(first.reported[0]!);
    strictEqual(isRejected(quarantine, work()), true);
  }
  // A node that joins later learns how long ago the crash was.
  third.clock.ms = MINUTE_MS;
  const late = bench();
  for (const ended of third.quarantine.ended()) late.quarantine.learn(ended);
  strictEqual(late.quarantine.rejected()[0]?.againInMs, LIMITS.statementRefusedMs - MINUTE_MS);
});

Deno.test("Quarantine expires entries after an hour, and evicts those without a crash first", () => {
  const { quarantine, clock } = bench();
  quarantine.recordCrash(work(["guilty"]));
  const crowd = Array.from({ length: LIMITS.suspectsMax + 10 }, (_, i) => work([i]));
  quarantine.lost(crowd);
  deepStrictEqual([work(["guilty"]), crowd[0]!, crowd.at(-1)!].map((one) => quarantine.has(one)), [
    true,
    false,
    true,
  ]);
  clock.ms = LIMITS.suspectMsMax + 1;
  strictEqual(quarantine.has(work(["guilty"])), false);
  strictEqual(quarantine.isEmpty, true);
});

Deno.test("Quarantine rejects a call only for the user whose call crashed, even after a token refresh", () => {
  const call = { sql: "CALL board.list()", parameters: [] };
  const callerOf = (subject: string, claims = "{}") => ({ ...TRUSTED_CALLER, user: { subject, claims } });
  const query = (caller: Caller): Work => ({ database: "main", statements: [{ ...call, caller }] });
  const write = (caller: Caller): Work => ({ database: "main", statements: [call], caller });
  for (const as of [query, write]) {
    const { quarantine } = bench();
    for (let times = 0; times < 2; times++) quarantine.recordCrash(as(callerOf("ann")));
    const callers = [callerOf("ann"), callerOf("ann", '{"jti":2}'), callerOf("bob"), TRUSTED_CALLER];
    deepStrictEqual(callers.map((each) => isRejected(quarantine, as(each))), [true, true, false, false]);
  }
});

Deno.test("Quarantine admits work that only timed out if it has more time, also on other nodes", () => {
  const [{ quarantine, reported }, other] = [bench(), bench()];
  for (const timeoutMs of [999.5, 500]) {
    quarantine.lost([work()]);
    quarantine.recordCrash(work(), timeoutMs);
  }
  other.quarantine.learn(reported[1]!);
  for (const each of [quarantine, other.quarantine]) {
    throws(() => each.admit(work(), 1_000), /values it timed out 2 times .* above 1000 ms; make it faster/);
    deepStrictEqual([1_050, 1_200].map((ms) => isRejected(each, work(), ms)), [true, false]);
    strictEqual(each.rejected()[0]?.timeoutMs, 1_000);
  }
  quarantine.recordCrash(work(), 1_200);
  deepStrictEqual([1_200, 2_000].map((ms) => isRejected(quarantine, work(), ms)), [true, false]);
});

Deno.test("Quarantine ignores the timeout of work that has also crashed", () => {
  for (const timeouts of [[undefined, 500], [500, undefined]]) {
    const { quarantine } = bench();
    for (const timeoutMs of timeouts) quarantine.recordCrash(work(), timeoutMs);
    throws(() => quarantine.admit(work(), 60_000), /has crashed/);
  }
});
