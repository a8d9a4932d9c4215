/** Tests which node receives each attempt, and what the caller learns about a write. No socket is involved. */
import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { answer, failure } from "../../../tests/support/scripted_node.ts";
import { Client, clientDeps, type ClientOptions } from "../client.ts";
import { FREE_HOPS } from "../fleet/router.ts";
import type { Call } from "./attempt.ts";
import { watchWrites } from "./awaited_writes.ts";
import { LONGEST_MS, runLongCall } from "./long_call.ts";
import type { CallOptions } from "../values/row_types.ts";

const WRITE: Call = {
  method: "POST",
  path: "/v1/databases/shop/execute",
  body: () => "{}",
  isWrite: true,
  repeat: "if_refused",
  purpose: "leader",
  timeoutMs: 30_000,
  ownTimeoutMs: undefined,
};
const KEYED: Call = { ...WRITE, repeat: "always", idempotencyKey: "k" };

type Step = Response | Error | (() => Response);

const broken = (cause: object = { syscall: "read" }) => new TypeError("fetch failed", { cause });
const refused = () => broken({ syscall: "connect" });
const needsTls = () => failure("bad_request", { message: "this port requires TLS" }, 400);
const moved = (database = "shop") =>
  failure("database_moved", { database, cluster: "far", retry: "never" }, 421);
const fleet = () =>
  answer({ fleet: { cluster: "home", clusters: [{ name: "far", cluster_id: "2", urls: ["http://far"] }] } });
const ledBy = (leader: string) => answer({ leader_http_address: leader, members: [] });

/** Returns a runner for the nodes `a` and `b`. Requests get the steps in turn, and then succeed. */
function open(steps: Step[], options: ClientOptions = {}) {
  const runtime = new ManualRuntime();
  const hosts: string[] = [];
  const requests: { url: string; headers: Headers }[] = [];
  runtime.fetch = (url, { headers }) => {
    hosts.push(new URL(url).host);
    requests.push({ url, headers: new Headers(headers) });
    const step = steps.shift() ?? answer({ index: 5 });
    return step instanceof Error
      ? Promise.reject(step)
      : Promise.resolve(step instanceof Response ? step : step());
  };
  return { ...clientDeps("a,b", { discover: false, ...options }, runtime), runtime, hosts, requests };
}

Deno.test("each repeat rule resends a write only after the failures that it allows", async () => {
  const failures = {
    refused,
    needsTls,
    stopping: () => failure("stopping"),
    broken: () => broken(),
    unknown: () => failure("commit_unknown"),
  };
  const allowed = { never: 0, if_unsent: 2, if_refused: 3, always: 5 };
  for (const [repeat, count] of Object.entries(allowed)) {
    for (const [at, [name, fail]] of Object.entries(failures).entries()) {
      const { runner, hosts } = open([fail()]);
      const result = await runner.run({ ...WRITE, repeat: repeat as Call["repeat"] }).catch((error) => error);
      const expected = at < count ? [2, undefined] : [1, at >= allowed.if_refused];
      deepStrictEqual([hosts.length, result.mayHaveCommitted], expected, `${repeat} after ${name}`);
    }
  }
  const { runner, hosts } = open([refused(), refused()]);
  await rejects(runner.run({ ...WRITE, repeat: "if_unsent", preferred: "http://b" }));
  deepStrictEqual(hosts, ["b", "a"]);
});

Deno.test("a write may have committed unless its failure proves otherwise", async () => {
  const page = (status: number) => new Response("<html>", { status });
  const cases: [Step, boolean][] = [
    [broken({ syscall: "getaddrinfo" }), false],
    [broken({ code: "UND_ERR_CONNECT_TIMEOUT" }), false],
    [broken({ errors: [{ syscall: "connect" }, { syscall: "connect" }] }), false],
    [broken({ errors: [{ syscall: "connect" }, { syscall: "write" }] }), true],
    [broken({ errors: [] }), true],
    ...[308, 400, 499].map((status): [Step, boolean] => [page(status), false]),
    ...[200, 303, 500].map((status): [Step, boolean] => [page(status), true]),
    [answer({ text: "x".repeat(90) }), true],
    [new Response(new ReadableStream({ pull: (body) => body.error(new Error("reset")) })), true],
  ];
  for (const [at, [step, mayHaveCommitted]] of cases.entries()) {
    const { runner } = open([step], { answerBytesMax: 100, attemptsMax: 1 });
    await rejects(runner.run(WRITE), { mayHaveCommitted }, `case ${at}`);
  }
  await open([answer({ text: "x".repeat(89) })], { answerBytesMax: 100 }).runner.run(WRITE);
  const { runner } = open([page(303), page(502), page(200)], { attemptsMax: 3 });
  await rejects(runner.run({ ...KEYED, isWrite: false }), { mayHaveCommitted: false, message: /3 attempts/ });
});

Deno.test("an unknown outcome survives an abort, a timeout and a failing token function", async () => {
  const unknown = { mayHaveCommitted: true, retry: "with_key", idempotencyKey: "k" };
  const controller = new AbortController();
  const aborted = open([failure("commit_unknown")]);
  aborted.runtime.sleep = () => Promise.resolve(controller.abort());
  await rejects(aborted.runner.run({ ...KEYED, signal: controller.signal }), {
    code: "cancelled",
    ...unknown,
  });
  await rejects(aborted.runner.run({ ...KEYED, signal: controller.signal }), { mayHaveCommitted: false });
  const late = open([failure("commit_unknown")]);
  late.runtime.sleep = () => Promise.resolve(late.runtime.advance(KEYED.timeoutMs));
  await rejects(late.runner.run(KEYED), { code: "timeout", ...unknown });
  deepStrictEqual([aborted.hosts, late.hosts], [["a"], ["a"]]);
  const token = ({ refresh }: { refresh: boolean }) => refresh ? Promise.reject(new Error("down")) : "old";
  await rejects(open([broken(), failure("unauthorized")], { token }).runner.run(KEYED), unknown);
});

Deno.test("a write that another cluster has run is reported, and is not sent again", async () => {
  const from = (id: string) => answer({}, { headers: { "walraft-cluster": id } });
  const steps = [from("1"), failure("wrong_cluster"), failure("not_leader", { leader: "c" }), from("2")];
  const { runner, hosts, requests } = open(steps);
  await runner.run({ ...KEYED, isScoped: true });
  await rejects(runner.run(KEYED), { message: /use URLs from a single cluster/, mayHaveCommitted: false });
  await rejects(runner.run(KEYED), { code: "wrong_cluster", mayHaveCommitted: true });
  deepStrictEqual(hosts, ["a", "a", "b", "c"]);
  const sent = requests.slice(0, 2).map((
    { headers },
  ) => [headers.get("walraft-cluster"), headers.get("walraft-scope")]);
  deepStrictEqual(sent, [["?", "cluster"], ["1", null]]);
});

Deno.test("a rejected token is replaced only by a new one, and only if the request can be sent again", async () => {
  for (
    const [repeat, next] of [
      ["never", "new"],
      ["if_unsent", "new"],
      ["always", "old"],
      ["always", null],
    ] as const
  ) {
    const { runner, hosts } = open([failure("unauthorized")], {
      token: ({ refresh }) => refresh ? next : "old",
    });
    await rejects(runner.run({ ...WRITE, repeat }), { code: "unauthorized" });
    equal(hosts.length, 1);
  }
  await rejects(
    open([failure("unauthorized")], { token: "fixed" }).runner.run(WRITE),
    /Scripted unauthorized/,
  );
});

Deno.test("a failed leader is forgotten and avoided, but a statement's error changes nothing", async () => {
  const cases: [Step, string | undefined, boolean][] = [
    [failure("sql_error"), "http://a", false],
    [failure("not_leader"), undefined, false],
    [failure("stopping"), undefined, true],
    [needsTls(), undefined, true],
    [broken(), undefined, true],
  ];
  for (const [step, leader, isPaused] of cases) {
    const { runner, topology, runtime } = open([ledBy("a"), step], { discover: true, attemptsMax: 1 });
    await rejects(runner.run(WRITE));
    deepStrictEqual([topology.leader, topology.isPaused("http://a", runtime.nowMs())], [leader, isPaused]);
  }
});

Deno.test("discovery continues past an unusable node, and only a call for the leader needs it", async () => {
  for (const step of [needsTls(), Response.redirect("http://c", 302), refused()]) {
    const { runner, hosts, topology, runtime } = open([step, ledBy("b")], { discover: true });
    await runner.run({ ...WRITE, repeat: "never" });
    deepStrictEqual([hosts, topology.isPaused("http://a", runtime.nowMs())], [["a", "b", "b"], true]);
  }
  const { runner, hosts } = open([], { discover: true });
  await runner.run({ ...WRITE, purpose: "any" });
  await runner.run({ ...WRITE, preferred: "http://b" });
  deepStrictEqual(hosts, ["a", "b"]);
});

Deno.test("a call backs off if its other node is known to be down, and reports the cluster's error", async () => {
  const { runner, runtime } = open([refused(), answer({}), failure("stopping")]);
  await runner.run(WRITE);
  await runner.run(WRITE);
  equal(runtime.pauses.length, 1);
  await rejects(open([needsTls(), failure("sql_error")]).runner.run(WRITE), { code: "sql_error" });
});

Deno.test("a call follows only its own database, and a drop or a pinned call follows nothing", async () => {
  const followed = open([moved(), fleet(), answer({ index: 9 })], { attemptsMax: 1 });
  await followed.runner.run(WRITE);
  deepStrictEqual([followed.hosts, followed.runner.seenIndexOf("shop")], [["a", "a", "far"], 9]);

  const { runner, hosts } = open([
    moved(),
    moved("other"),
    moved(),
    failure("sql_error", { database: "shop" }),
  ]);
  await rejects(runner.run({ ...WRITE, destroys: true }), /do not follow a move/);
  await rejects(runner.run(WRITE), /Scripted database_moved/);
  await rejects(runner.run({ ...WRITE, cluster: runner.router.routes.home }), /Scripted database_moved/);
  await rejects(runner.run(WRITE), { code: "sql_error" });
  equal(hosts.length, 4);
  await rejects(open([moved(), failure("forbidden")]).runner.run(WRITE), /Cannot follow database shop/);
});

Deno.test("endless redirects between clusters count as attempts", async () => {
  const { runner, hosts } = open([moved(), fleet(), ...Array(50).fill(() => moved())], { attemptsMax: 2 });
  await rejects(runner.run(WRITE), { code: "database_moved", retry: "safe" });
  equal(hosts.length, 1 + FREE_HOPS + 2);
});

Deno.test("a route is dropped if its cluster was replaced, unless the write may have run there", async () => {
  const replaced = open([moved(), fleet(), failure("wrong_cluster")]);
  await replaced.runner.run(WRITE);
  deepStrictEqual(replaced.hosts, ["a", "a", "far", "a"]);
  const ran = open([moved(), fleet(), answer({}, { headers: { "walraft-cluster": "3" } })]);
  await rejects(ran.runner.run(WRITE), { mayHaveCommitted: true });
  const down = open([moved(), fleet(), broken()]);
  await rejects(down.runner.run(WRITE));
  await setImmediate();
  equal(new URL(down.requests.at(-1)!.url).pathname, "/v1/databases/shop/location");
});

Deno.test("a read at the client's index is linearizable after an index from another Raft log", async () => {
  const { runner } = open([]);
  const required: unknown[] = [];
  const read = () => runner.run({ ...KEYED, atIndex: (index) => ({ path: `/${required.push(index)}` }) });
  await read();
  runner.sawIndex(3);
  await read();
  runner.sawIndex(2 ** 52);
  // A bookmark that arrives during a read is not covered by it.
  await Promise.all([read(), Promise.resolve().then(() => runner.sawIndex(2 ** 52))]);
  await read();
  await read();
  deepStrictEqual(required, [0, 5, undefined, undefined, 5]);
});

Deno.test("a rejected long timeout is lowered, unless an earlier attempt may have committed", async () => {
  const tooLong = () => failure("bad_request", { field: "timeout_ms" }, 400);
  const cases: [Step[], number[]][] = [
    [[tooLong()], [900_000, 600_000]],
    [[broken(), tooLong()], [900_000]],
    [[failure("sql_error")], [900_000]],
  ];
  for (const [steps, expected] of cases) {
    const sent: number[] = [];
    await runLongCall(open(steps).runner, (toNodeMs) => {
      sent.push(toNodeMs(900_000));
      return { ...KEYED, timeoutMs: 900_000 };
    }).catch(() => {});
    deepStrictEqual(sent, expected);
  }
});

Deno.test("a transaction notices an awaited write only to its own database, while it may hold the lock", async () => {
  const cases = [
    ["shop", true, true],
    ["sho", true, true],
    ["shop", false, true],
    ["shop", true, false],
  ] as const;
  for (const [at, [name, isSuspect, isWrite]] of cases.entries()) {
    const watch = { path: `/v1/databases/${name}`, isSuspect: () => isSuspect, hasAwaitedWrite: false };
    await watchWrites(watch, async () => await open([]).runner.run({ ...WRITE, isWrite }));
    equal(watch.hasAwaitedWrite, at === 0);
  }
});

Deno.test("a call retries an unreachable cluster for as long as the timeout that the application set", async () => {
  const timeoutMs = 120_000;
  const calls: ((client: Client, options: CallOptions) => Promise<unknown>)[] = [
    (client, options) => client.database("a").query("SELECT 1", [], options),
    (client, options) => client.database("a").stream("SELECT 1", [], options).next(),
    (client, options) => client.database("a").execute("DELETE FROM t", [], options),
    (client, options) => client.database("a").module("m", options).f!(),
    (client, options) => client.database("a").migrate(["SELECT 1"], options),
    (client, options) => client.database("a").begin(options).then((tx) => tx.run("SELECT 1")),
    (client, options) => client.database("a").outcome("k", options),
    (client, options) => client.database("a").backup(options).getReader().read(),
    (client, options) => client.database("a").backupLink(options),
    (client, options) => client.database("a").restore(new Uint8Array(1), options),
    (client, options) => client.database("a").branch("b", options),
    (client, options) => client.database("a").diff({ from: "b", ...options }),
    (client, options) => client.database("a").checkpoint(options),
    (client, options) => client.database("a").activity(options),
    (client, options) => client.database("a").consumers.list(options),
    (client, options) =>
      client.database("a").changes({ follow: false, ...options })[Symbol.asyncIterator]().next(),
    (client, options) => client.databases(options),
    (client, options) => client.createDatabase("a", options),
  ];
  const cases: [ClientOptions, CallOptions, boolean][] = [
    [{}, { timeoutMs }, true],
    [{ timeoutMs }, {}, true],
    [{}, {}, false],
    [{}, { timeoutMs: LONGEST_MS }, false],
    [{ attemptsMax: 16 }, { timeoutMs }, false],
  ];
  for (const call of calls) {
    for (const [shared, own, recovers] of cases) {
      const runtime = new ManualRuntime();
      runtime.fetch = () =>
        runtime.nowMs() < 100_000
          ? Promise.reject(refused())
          : Promise.resolve(failure("forbidden", { retry: "never" }, 403));
      await rejects(
        call(new Client("a", { discover: false, ...shared }, runtime), own),
        { code: recovers ? "forbidden" : "network_error" },
        `${call} with ${JSON.stringify([shared, own])}`,
      );
    }
  }
});

Deno.test("an outage ends a call at its timeout, and uses up none of the attempts for other errors", async () => {
  const outage = (count: number) => Array.from({ length: count }, refused);
  const busy = (count: number) => Array.from({ length: count }, () => failure("queue_full"));
  const down = open(outage(1_000), { timeoutMs: 60_000 });
  await rejects(down.runner.run({ ...KEYED, timeoutMs: 60_000 }), { code: "network_error" });
  equal(Math.round(down.runtime.pauses.reduce((sum, ms) => sum + ms) / 2_000), 30);
  // The client's timeout also bounds the outage for a call that has a longer one by default.
  await rejects(open(outage(1_000), { timeoutMs: 60_000 }).runner.run({ ...KEYED, timeoutMs: LONGEST_MS }));
  const call = { ...KEYED, timeoutMs: 120_000, ownTimeoutMs: 120_000 };
  for (const code of ["no_leader", "not_leader", "stopping"] as const) {
    const errors = Array.from({ length: 20 }, () => failure(code));
    await open([...outage(20), ...errors, ...busy(15)]).runner.run(call);
  }
  await rejects(open(busy(16)).runner.run(call), { code: "queue_full" });
});

Deno.test("the error for a host with several addresses gives each reason once", async () => {
  const errors = ["connect ECONNREFUSED ::1:80", "connect ETIMEDOUT", "connect ETIMEDOUT"].map((text) =>
    Error(text)
  );
  await rejects(open([broken(new AggregateError(errors))], { attemptsMax: 1 }).runner.run(KEYED), {
    message: "Cannot reach http://a: connect ECONNREFUSED ::1:80, connect ETIMEDOUT",
  });
});

Deno.test("a call whose backoff overruns its deadline names its last failure", async () => {
  const { runner, runtime, hosts } = open([
    failure("fleet_unavailable", { retry: "safe", message: "restoring" }, 503),
  ]);
  const [nowMs, sleep] = [runtime.nowMs.bind(runtime), runtime.sleep.bind(runtime)];
  runtime.sleep = (ms, signal) => {
    if (hosts.length === 0) return sleep(ms, signal);
    runtime.nowMs = () => nowMs() + WRITE.timeoutMs;
    return Promise.resolve();
  };
  await rejects(runner.run(WRITE), { code: "timeout", message: /last attempt failed: restoring/ });
  equal(hosts.length, 1);
});
