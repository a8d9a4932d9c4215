/** Tests bursts of calls through a client whose node the test plays. */
import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualRuntime } from "../../../../tests/support/manual_runtime.ts";
import { answer } from "../../../../tests/support/scripted_node.ts";
import { Client } from "../../client.ts";
import { CallQueues, CONNECTIONS } from "./call_queue.ts";

const STEP_RESULT = { cols: [], rows: [], affected_row_count: 0 };
const BATCH = { step_results: [STEP_RESULT, STEP_RESULT], step_errors: [null, null] };

/** @param latencyMs how long each query takes. Other requests take no time. */
function open(latencyMs: number) {
  const runtime = Object.assign(new ManualRuntime(), { queues: new CallQueues() });
  const node = { started: [] as number[], open: 0, openMax: 0, filesMax: Infinity, rejected: 0 };
  runtime.fetch = async (url, { body }) => {
    if (!url.endsWith("/query")) return answer({ baton: "b", results: [{ response: { result: BATCH } }] });
    if (node.open >= node.filesMax) throw new Error(`connect EMFILE ${++node.rejected}`);
    node.started.push(JSON.parse(String(body)).params[0]);
    node.openMax = Math.max(node.openMax, ++node.open);
    await new Promise<void>((resolve) => runtime.startTimer(latencyMs, resolve));
    node.open--;
    return answer({ columns: [], rows: [] });
  };
  runtime.sleep = (ms) => new Promise((resolve) => runtime.startTimer(ms, resolve));
  const connect = () => new Client("http://a", { discover: false }, runtime).database("main");
  const db = connect();
  const read = (n: number, options = {}) => db.query("SELECT ?", [n], options);
  const burst = (count: number, options = {}) => Promise.all(numbers(count).map((n) => read(n, options)));
  const finish = async (work: Promise<unknown>): Promise<void> => {
    let isOver = false;
    const ended = work.finally(() => isOver = true);
    ended.catch(() => {});
    for (await setImmediate(); !isOver; await setImmediate()) runtime.advance(20);
    await ended;
  };
  return { runtime, node, db, connect, read, burst, finish };
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

Deno.test("a burst of calls starts in order on few connections, even from many clients", async () => {
  const s = open(100);
  await s.finish(Promise.all(numbers(2_000).map((n) => s.connect().query("SELECT ?", [n]))));
  deepStrictEqual([s.node.started, s.node.openMax, s.runtime.timerCount], [numbers(2_000), CONNECTIONS, 0]);
});

Deno.test("slow calls get more connections if they would otherwise time out", async () => {
  for (const [latencyMs, timeoutMs] of [[4_000, 5_000], [200, 1_000]] as const) {
    const s = open(latencyMs);
    await s.finish(s.burst(2_000, { timeoutMs }));
    deepStrictEqual(s.node.started, numbers(2_000));
    s.node.openMax = 0;
    await s.finish(s.burst(2 * CONNECTIONS));
    if (latencyMs < 500) equal(s.node.openMax, CONNECTIONS);
  }
});

Deno.test("the limit falls when the process runs out of file descriptors", async () => {
  const s = open(3_000);
  s.node.filesMax = 700;
  await s.finish(s.burst(2_000));
  ok(s.node.rejected < 1_000, `${s.node.rejected} connections failed`);
});

Deno.test("a waiting call that is aborted or times out was never sent", async () => {
  const s = open(100);
  const controller = new AbortController();
  const running = s.burst(CONNECTIONS);
  const late = s.db.execute("DELETE FROM t", [], { timeoutMs: 5 });
  const aborted = s.db.execute("DELETE FROM t", [], { signal: controller.signal });
  const last = s.read(CONNECTIONS);
  await setImmediate();
  controller.abort();
  await rejects(aborted, { code: "cancelled", mayHaveCommitted: false });
  s.runtime.advance(5);
  await rejects(late, { code: "timeout", mayHaveCommitted: false, message: /waiting for earlier calls/ });
  await s.finish(Promise.all([running, last]));
  deepStrictEqual([s.node.started, s.runtime.timerCount], [numbers(CONNECTIONS + 1), 0]);
});

Deno.test("an open transaction and a cancellation do not wait behind a burst", async () => {
  const s = open(100);
  const tx = await s.db.begin({ timeoutMs: 10_000 });
  await tx.run("SELECT 1");
  const burst = s.burst(2 * CONNECTIONS);
  await setImmediate();
  await tx.run("SELECT 2");
  await tx.commit();
  await s.db.cancel("id");
  equal(s.node.started.length, CONNECTIONS);
  await s.finish(burst);
});
