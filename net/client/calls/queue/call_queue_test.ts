/** Tests bursts of calls through a client whose node the test plays. */
import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualRuntime } from "../../../../tests/support/manual_runtime.ts";
import { answer } from "../../../../tests/support/scripted_node.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import { toErrorBody } from "../../../common/error_body.ts";
import { Client } from "../../client.ts";
import { CallQueues, CONNECTIONS, RESERVE } from "./call_queue.ts";
import { connectionsMax } from "./open_files.ts";
import { PendingConnections } from "./pending_connections.ts";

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

Deno.test("an overloaded node's rejections neither delay the waiting calls nor multiply", async () => {
  const s = open(100);
  const { fetch } = s.runtime;
  let attemptCount = 0;
  s.runtime.fetch = (url, init) => {
    attemptCount++;
    if (s.node.open < 100) return fetch(url, init);
    const body = toErrorBody(new NodeError("queue_full", "Overloaded"));
    return Promise.resolve(Response.json(body, { status: 503 }));
  };
  // The node can finish 20 calls in each step, and gets 60.
  const calls: Promise<string>[] = [];
  for (let step = 0; step < 150; step++) {
    for (const n of numbers(60)) {
      calls.push(s.read(n, { timeoutMs: 1_000 }).then(() => "ok", ({ code }) => code));
    }
    await setImmediate(s.runtime.advance(20));
  }
  await s.finish(Promise.all(calls));
  const { ok: served = [], timeout = [] } = Object.groupBy(await Promise.all(calls), (code) => code);
  const figures = [served.length, timeout.length, attemptCount].map((count) => count / calls.length);
  ok(figures[0]! > 0.3 && figures[1]! < 0.05 && figures[2]! < 3, `${figures}`);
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
  const late = s.read(-1, { timeoutMs: 5 });
  const aborted = s.read(-2, { signal: controller.signal });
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

/** Returns clients whose requests never end, except those to a host or path that `responds` matches. */
function openBlocked(responds: RegExp, urls = "http://a") {
  const manual = new ManualRuntime();
  const pending = new PendingConnections(() => manual.nowMs());
  const runtime = Object.assign(manual, { queues: new CallQueues(pending) });
  const node = { responds, requests: [] as string[], open: 0, openMax: 0, acceptsConnections: true };
  runtime.fetch = (url, { signal }) => {
    node.requests.push(url);
    if (node.responds.test(url)) return Promise.resolve(answer({ columns: [], rows: [] }));
    if (!node.acceptsConnections) pending.onStart(new URL(url).host);
    const count = Number(!url.endsWith("/livez"));
    node.openMax = Math.max(node.openMax, node.open += count);
    return new Promise((_, reject) =>
      signal!.addEventListener("abort", () => (node.open -= count, reject(signal!.reason)))
    );
  };
  runtime.sleep = (ms) => new Promise((resolve) => runtime.startTimer(ms, resolve));
  const connect = (name: string) => new Client(urls, { discover: false }, runtime).database(name);
  const start = (count: number, call: (n: number) => Promise<unknown>): Promise<unknown> => {
    for (const n of numbers(count)) call(n).catch(() => {});
    return setImmediate();
  };
  const pass = async (ms: number): Promise<void> => {
    for (let step = 0; step < ms / 50; step++) await setImmediate(runtime.advance(50));
  };
  return { node, pending, connect, start, pass };
}

const PATIENT = { timeoutMs: 600_000 };

Deno.test("reads and other databases do not wait behind one database's writers", async () => {
  const s = openBlocked(/query|free/);
  const [busy, free] = [s.connect("busy"), s.connect("free")];
  await s.start(CONNECTIONS, () => busy.transaction((tx) => tx.run("SELECT 1")));
  await s.start(2_000, () => busy.execute("DELETE FROM t"));
  equal(s.node.open, CONNECTIONS);
  await s.start(2_000, () => s.connect("also_busy").execute("DELETE FROM t"));
  await Promise.all(numbers(200).flatMap(() => [busy.query("SELECT 1"), free.execute("DELETE FROM t")]));
  equal(s.node.open, CONNECTIONS + RESERVE / 2);

  await s.start(2_000, (n) => s.connect(`tenant${n}`).execute("DELETE FROM t"));
  equal(s.node.open, CONNECTIONS + RESERVE);
  await Promise.all(numbers(200).map(() => busy.query("SELECT 1")));
});

Deno.test("lanes take turns for the places that become free", async () => {
  const s = openBlocked(/never/);
  const first = new AbortController();
  await s.start(CONNECTIONS, () => s.connect("a").execute("DELETE FROM t", [], { signal: first.signal }));
  for (const name of ["a", "b"]) await s.start(1_000, () => s.connect(name).execute("DELETE FROM t"));
  s.node.requests.length = 0;
  await setImmediate(first.abort());
  const countOf = (name: string) => s.node.requests.filter((url) => url.includes(`/${name}/`)).length;
  ok(countOf("a") >= RESERVE && countOf("b") >= RESERVE, `${countOf("a")} and ${countOf("b")} calls started`);
});

Deno.test("the limit grows for a node that responds to its probe, but not for a paused one", async () => {
  const s = openBlocked(/never/);
  await s.start(1_500, () => s.connect("main").query("SELECT 1", [], PATIENT));
  await s.pass(12_000);
  equal(s.node.openMax, CONNECTIONS);
  s.node.responds = /livez/;
  await s.pass(2_000);
  equal(s.node.openMax, CONNECTIONS, "a node that has just resumed gets time to finish its calls");
  await s.pass(6_000);
  equal(s.node.openMax, 1_500);
});

Deno.test("the limit does not grow for a paused node, even if calls end by timing out", async () => {
  const s = openBlocked(/never/);
  const db = s.connect("main");
  await s.start(CONNECTIONS, (n) => db.query("SELECT 1", [], { timeoutMs: 2_000 + 10 * n }));
  await s.pass(1_500);
  await s.start(1_500, () => db.query("SELECT 1", [], { timeoutMs: 10_000 }));
  await s.pass(3_000);
  equal(s.node.openMax, CONNECTIONS);
});

Deno.test("a call that loses its socket starts before the calls that have not started", () => {
  const queue = new CallQueues().of("a", new ManualRuntime());
  const enter = () => queue.enter(Infinity, false, undefined);
  const returned = enter();
  queue.onSocket(returned);
  const [first] = numbers(CONNECTIONS).map(enter);
  const later = enter();
  queue.leaveSocket(returned, false);
  equal(returned.state, "waiting");
  queue.end(first!);
  deepStrictEqual([returned.state, later.state], ["connection", "waiting"]);
});

Deno.test("abandoned connection attempts count against the file descriptors, and do not block another node", async () => {
  const s = openBlocked(/\/\/b/, "http://a,http://b");
  s.node.acceptsConnections = false;
  const db = s.connect("main");
  for (const _ of numbers(connectionsMax() - CONNECTIONS)) s.pending.onStart("a");
  await db.execute("DELETE FROM t");
  deepStrictEqual(s.node.requests, ["http://b/v1/databases/main/execute"]);
});

Deno.test("calls wait without using up attempts while their only node has too many abandoned ones", async () => {
  const s = openBlocked(/never/);
  s.node.acceptsConnections = false;
  const db = s.connect("main");
  for (const _ of numbers(connectionsMax() - 3 * CONNECTIONS)) s.pending.onStart("a");
  for (const _ of numbers(8)) {
    await s.start(100, () => db.query("SELECT 1", [], { timeoutMs: 50 })).then(() => s.pass(50));
  }
  ok(s.pending.total() <= connectionsMax() - CONNECTIONS, `${s.pending.total()} attempts are pending`);
  for (const _ of numbers(CONNECTIONS)) s.pending.onStart("a");
  const write = db.execute("DELETE FROM t", [], { idempotencyKey: false });
  await s.pass(5_000);
  s.node.responds = /./;
  for (const _ of numbers(2 * CONNECTIONS)) s.pending.onSettled("a");
  await Promise.all([write, s.pass(200)]);
});

Deno.test("PendingConnections forgets attempts whose end is never reported", () => {
  let nowMs = 0;
  const pending = new PendingConnections(() => nowMs);
  for (const host of ["a:1", "a:1", "b"]) pending.onStart(host);
  pending.onSettled("unknown");
  const stuck = () => ["http://a:1/prefix", "http://b", "http://c"].map((url) => pending.isStuck(url, 1));
  deepStrictEqual([pending.total(), stuck()], [3, [true, false, false]]);
  nowMs = 2_000;
  deepStrictEqual(stuck(), [true, true, false]);
  nowMs = 60_000;
  deepStrictEqual([pending.total(), stuck()], [0, [false, false, false]]);
});
