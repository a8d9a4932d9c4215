import { deepStrictEqual } from "node:assert/strict";
import type { QueryJob } from "../pool/job.ts";
import type { ExecutorSlot, ExecutorSlots } from "../pool/slots.ts";
import type { ReadLane } from "./costs.ts";
import { HeldExecutors, type Share } from "./held_executors.ts";

const NOW_MS = 10_000;
const IDLE = { isReady: true, isBusy: false, jobs: [] };
const IN_TRANSACTION = { ...IDLE, isInTransaction: true };

function query(database: string, share: Share = "slow", lane: ReadLane = "long"): QueryJob {
  return { kind: "query", view: { database }, share, lane } as unknown as QueryJob;
}

function running(read: QueryJob, state: Partial<ExecutorSlot> = {}): object {
  return { ...IDLE, isBusy: true, isSlow: true, lane: read.lane, jobs: [read], beganMs: 0, ...state };
}

/** The executors of a node with two readers. */
function held(...groups: [count: number, slot: object][]): HeldExecutors {
  const all = groups.flatMap(([count, slot]) => Array<ExecutorSlot>(count).fill(slot as ExecutorSlot));
  const slots = { all, idle: all.filter(({ isBusy }) => !isBusy), count: 3, longCountMax: 18 };
  return new HeldExecutors(slots as unknown as ExecutorSlots, NOW_MS);
}

Deno.test("a share leaves as many executors as it holds, up to eight, but always has one", () => {
  const allows = (own: number, others: number): boolean =>
    held([own, running(query("a"))], [others, IN_TRANSACTION]).allows(query("a"));
  deepStrictEqual([allows(9, 0), allows(10, 0), allows(3, 11), allows(3, 12)], [true, false, true, false]);
  deepStrictEqual([allows(0, 18), allows(1, 16)], [true, false]);
  const writing = { ...running(query("a")), jobs: [{ kind: "writer" }] };
  deepStrictEqual(held([17, running(query("b"))], [1, writing]).allows(query("a")), true);
});

Deno.test("a share that slow queries fill has one trial, for a query that is not known to be slow", () => {
  const unknown = query("a", "slow", "unknown");
  const full = (state: Partial<ExecutorSlot> = {}, ...others: [number, object][]): HeldExecutors =>
    held([2, running(query("a"), state)], [14, IN_TRANSACTION], ...others);
  const recent = { beganMs: NOW_MS - 100 };
  const trial = (database: string): [number, object] => [1, running({ ...query(database), isTrial: true })];
  deepStrictEqual(
    [
      full().allowsTrial(unknown, true),
      full(recent).allowsTrial(unknown, false),
      full().allowsTrial({ ...query("a"), expectedMs: 99 }, false),
      full({}, trial("b")).allowsTrial(unknown, false),
    ],
    [true, true, true, true],
  );
  deepStrictEqual(
    [
      full(recent).allowsTrial(unknown, true),
      full({ isSlow: false }).allowsTrial(unknown, false),
      full().allowsTrial({ ...query("a"), expectedMs: 100 }, false),
      full().allowsTrial(query("a"), false),
      full({}, trial("a")).allowsTrial(unknown, false),
      held([2, running(query("a"))]).allowsTrial(unknown, false),
    ],
    [false, false, false, false, false, false],
  );
});

Deno.test("a full share blocks neither the database's other shares nor walraft's own work", () => {
  const executors = held([10, running(query("a"))], [8, running(query("a", "none"))]);
  const shares = ["slow", "fast", "transaction", "none"] as const;
  deepStrictEqual(shares.map((share) => executors.allows(query("a", share))), [false, true, true, true]);
});

Deno.test("after a recent slow query, its database's next one leaves two running executors", () => {
  const recent = { beganMs: NOW_MS - 100 };
  const allows = (read: QueryJob, state: Partial<ExecutorSlot>, ...others: [number, object][]): boolean =>
    held([1, running(read, state)], [2, IDLE], ...others).allows(read);
  const demoted: [number, object] = [1, { ...IDLE, isSlow: true }];
  deepStrictEqual(
    [
      allows(query("a"), recent),
      allows(query("a"), { ...recent, isSlow: false, hasUsedCpu: true }),
      allows(query("a", "slow", "unknown"), recent, demoted),
      allows(query("a"), recent, [1, { ...IN_TRANSACTION, isSlow: true }]),
      allows(query("a"), recent, [1, IN_TRANSACTION], [1, { ...IDLE, isReady: false }]),
    ],
    [false, false, false, false, false],
  );
  deepStrictEqual(
    [
      allows(query("a"), recent, [1, IDLE]),
      allows(query("a"), recent, demoted),
      allows(query("a"), {}),
      allows(query("a"), { ...recent, isSlow: false }),
      allows(query("a", "fast"), recent),
      allows(query("a", "transaction", "short"), recent),
    ],
    [true, true, true, true, true, true],
  );
});

Deno.test("a database yields only in the lane of a recent query, and to short ones only after an overrun", () => {
  const yields = (read: QueryJob, state: Partial<ExecutorSlot>, waiting = read): boolean =>
    held([1, running(read, { beganMs: NOW_MS - 100, isSlow: false, checkCount: 0, ...state })]).yields(
      waiting,
    );
  const [long, short] = [query("a"), query("a", "fast", "short")];
  deepStrictEqual(
    [yields(long, {}), yields(short, { checkCount: 2 }), yields(short, { isSlow: true })],
    [true, true, true],
  );
  deepStrictEqual(
    [yields(long, { beganMs: 0 }), yields(long, {}, query("b")), yields(long, {}, short), yields(short, {})],
    [false, false, false, false],
  );
});
