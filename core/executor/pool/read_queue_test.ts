import { deepStrictEqual, strictEqual } from "node:assert/strict";
import type { ReadLane } from "../scheduling/costs.ts";
import { ReadQueue, type WaitingRead } from "./read_queue.ts";

type Read = WaitingRead & { readonly name: string };

const DATABASES = { a: {}, b: {}, c: {} };

/** The name's first letter is the query's database and flow. */
function read(name: string, lane: ReadLane = "short", sql = ""): Read {
  const flow = DATABASES[name[0] as keyof typeof DATABASES];
  return { name, lane, flow, job: { sql, parameters: [] }, view: { database: flow } };
}

function queueOf(names: string, lane?: ReadLane, sql?: string): ReadQueue<Read> {
  const queue = new ReadQueue<Read>();
  for (const name of names.split(" ")) queue.push(read(name, lane, sql));
  return queue;
}

function take(queue: ReadQueue<Read>, count = 9, lane: ReadLane = "short", ms = 0): string {
  return queue.take(lane, count, () => true, () => ms).map(({ name }) => name).join(" ");
}

Deno.test("ReadQueue serves its flows in turn, and each flow in order", () => {
  const queue = queueOf("a1 a2 a3 b1 b2 c1");
  deepStrictEqual(
    [take(queue, 2), take(queue, 2), take(queue), queue.length],
    ["a1 b1", "c1 a2", "b2 a3", 0],
  );
});

Deno.test("ReadQueue keeps the turn of a flow that may not run", () => {
  const queue = queueOf("a1 b1 b2 c1");
  const taken = queue.take("short", 2, ({ flow }) => flow !== DATABASES.a, () => 0).map(({ name }) => name);
  deepStrictEqual([taken, take(queue)], [["b1", "c1"], "a1 b2"]);
});

Deno.test("ReadQueue gives returned queries the next turns, but only one for each flow", () => {
  const queue = queueOf("c1 a3");
  queue.putBack([read("a1"), read("a2"), read("b1"), read("b2", "long")]);
  deepStrictEqual([queue.length, take(queue), take(queue, 9, "long")], [6, "a1 b1 c1 a2 a3", "b2"]);
});

Deno.test("ReadQueue lists the least recently served lane first", () => {
  const queue = queueOf("a1");
  queue.push(read("b1", "unknown"));
  for (const lane of ["unknown", "short", "long"] as const) take(queue, 1, lane);
  deepStrictEqual(queue.lanes, ["long", "unknown", "short"]);
});

Deno.test("ReadQueue limits a message by size and time", () => {
  strictEqual(take(queueOf("a1 a2", "short", "x".repeat(2 ** 20))), "a1");
  strictEqual(take(queueOf("a1 a2 a3"), 9, "short", 5), "a1 a2");
  strictEqual(take(queueOf("a1 a2"), 9, "short", Infinity), "a1");
});

Deno.test("ReadQueue removes single queries, and displaces only a longer backlog", () => {
  const queue = queueOf("a1 a2 a3 a4 b1 b2 c1");
  deepStrictEqual(queue.takeWhere(({ name }) => name === "a2" || name === "c1").map(({ name }) => name), [
    "a2",
    "c1",
  ]);
  const displaced = [DATABASES.a, DATABASES.b, DATABASES.c].map((each) => queue.takeBehind(each)?.name);
  deepStrictEqual([displaced, queue.length, take(queue)], [[undefined, undefined, "a4"], 4, "a1 b1 a3 b2"]);
});
