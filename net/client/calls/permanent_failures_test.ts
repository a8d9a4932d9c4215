import assert from "node:assert/strict";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { answer, failure, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import { Client, type ClientOptions } from "../client.ts";
import type { Database } from "../database.ts";
import type { WalraftError } from "../walraft_error.ts";
import type { Fetch } from "./runtime.ts";

function open(urls: string[], options: ClientOptions, fetch?: Fetch): { db: Database; pauses: number[] } {
  const runtime = new ManualRuntime();
  if (fetch !== undefined) runtime.fetch = fetch;
  return {
    db: new Client(urls, { discover: false, ...options }, runtime).database("main"),
    pauses: runtime.pauses,
  };
}

Deno.test("a temporary redirect is retried, but not followed", async () => {
  await using proxy = new ScriptedNode();
  await using target = new ScriptedNode();
  const { db } = open([proxy.url], { attemptsMax: 4 });
  const statuses = [302, 303, 307];
  proxy.script = () =>
    statuses.length > 0 ? Response.redirect(target.url, statuses.pop()) : answer({ changes: 1, index: 1 });
  assert.equal((await db.execute("DELETE FROM t")).changes, 1);
  proxy.script = () => Response.redirect(target.url, 302);
  const expected = { code: "invalid_answer", message: /redirects to http:/, retry: "with_key" };
  await assert.rejects(db.execute("DELETE FROM t"), expected);
  await assert.rejects(db.execute("DELETE FROM t", [], { idempotencyKey: false }), {
    mayHaveCommitted: true,
  });
  assert.deepEqual([proxy.requests.length, target.requests.length], [4 + 4 + 1, 0]);
});

Deno.test("a permanent redirect is neither followed nor retried, but another URL is tried", async () => {
  await using proxy = new ScriptedNode();
  await using target = new ScriptedNode();
  const { db } = open([proxy.url], { token: "secret" });
  for (const status of [301, 308]) {
    proxy.script = () => Response.redirect(target.url, status);
    await assert.rejects(db.execute("DELETE FROM t"), {
      code: "invalid_answer",
      message: /redirects to http:/,
      retry: "never",
      mayHaveCommitted: false,
    });
  }
  await assert.rejects(db.transaction((tx) => tx.run("DELETE FROM t")), { retry: "never" });
  assert.deepEqual([proxy.requests.length, target.requests.length], [3, 0]);
  target.script = () => answer({ changes: 1, index: 1 });
  assert.equal((await open([proxy.url, target.url], {}).db.execute("DELETE FROM t")).changes, 1);
});

Deno.test("an invalid token fails immediately, and is not quoted", async () => {
  await using node = new ScriptedNode();
  const { db, pauses } = open([node.url], { token: "secret\nsecret" });
  const error = await db.execute("DELETE FROM t").catch((error) => error) as WalraftError;
  assert.deepEqual(
    [error.code, error.retry, error.mayHaveCommitted, pauses],
    ["invalid_argument", "never", false, []],
  );
  assert.doesNotMatch(Deno.inspect(error), /secret/);
});

Deno.test("a request that the runtime rejects is tried once per URL, unlike a network failure", async () => {
  const cases = [
    [new TypeError("fetch failed", { cause: new Error("bad port") }), "invalid_argument", 2],
    [new TypeError("Invalid redirect value, must be follow or manual"), "invalid_argument", 2],
    [new Error("Too many subrequests."), "invalid_argument", 2],
    [new TypeError("fetch failed", { cause: new Error("other side closed") }), "network_error", 16],
  ] as const;
  for (const [error, code, expected] of cases) {
    let attempts = 0;
    const { db } = open(["http://a", "http://b"], {}, () => {
      attempts++;
      return Promise.reject(error);
    });
    await assert.rejects(db.query("SELECT 1"), { code });
    assert.equal(attempts, expected, error.message);
  }
});

Deno.test("the digest of a Next.js error reaches the caller", async () => {
  const digest = "DYNAMIC_SERVER_USAGE";
  const { db, pauses } = open(["http://a"], {}, () => Promise.reject(Object.assign(new Error(), { digest })));
  await assert.rejects(db.query("SELECT 1"), { digest });
  await assert.rejects(db.transaction((tx) => tx.run("SELECT 1")), { digest });
  assert.deepEqual(pauses, []);
});

Deno.test("every entry of a URL list gets the first entry's scheme", () => {
  for (
    const urls of ["https://a:1,b:1", " HTTPS://a:1 , b:1/,", ",https://a:1,,b:1", ["https://a:1", "b:1", ""]]
  ) {
    assert.deepEqual(new Client(urls).nodes.urls, ["https://a:1", "https://b:1"]);
  }
  assert.deepEqual(new Client("https://a:1,http://b:1").nodes.urls, ["https://a:1", "http://b:1"]);
  assert.throws(() => new Client(" , "), /no URL was given/);
});

const UNUSABLE: readonly (readonly [string, () => Promise<Response> | Response])[] = [
  ["bad_request", () => failure("bad_request", { message: "this port requires TLS" }, 400)],
  ["bad_request", () => failure("bad_request", { field: "host" }, 400)],
  ["invalid_answer", () => new Response("<h1>Bad Request</h1>", { status: 400 })],
  ["invalid_answer", () => Response.json({ detail: "Not Found" }, { status: 404 })],
  [
    "tls_error",
    () => Promise.reject({ cause: { code: "CERT_HAS_EXPIRED", message: "certificate has expired" } }),
  ],
];

Deno.test("an unusable node is tried once, while the call waits for the others to elect a leader", async () => {
  for (const [code, unusable] of UNUSABLE) {
    for (const urls of [["http://bad", "http://good"], ["http://good", "http://bad"]]) {
      const counts = { bad: 0, good: 0 };
      const { db } = open(urls, { idempotencyKeys: false }, async (url) => {
        const host = new URL(url).host as keyof typeof counts;
        counts[host]++;
        if (host === "bad") return await unusable();
        return counts.good < 4 ? failure("stopping") : answer({ changes: 1, index: 1 });
      });
      assert.equal((await db.execute("DELETE FROM t")).changes, 1);
      assert.deepEqual(counts, { bad: 1, good: 4 }, code);
    }
  }
});

Deno.test("an unusable node's error is reported if no other node is reachable", async () => {
  for (const [code, unusable] of UNUSABLE) {
    const fetch: Fetch = async (url) =>
      await (url.includes("bad") ? unusable() : Promise.reject(new Error("down")));
    const alone = open(["http://bad"], {}, fetch);
    await assert.rejects(alone.db.execute("DELETE FROM t"), { code, mayHaveCommitted: false });
    assert.deepEqual(alone.pauses, []);
    const { db } = open(["http://bad", "http://down"], {}, fetch);
    await assert.rejects(db.query("SELECT 1"), { code });
    await assert.rejects(db.execute("DELETE FROM t"), { mayHaveCommitted: true, retry: "with_key" });
  }
});

Deno.test("a discovered address that now belongs to another cluster is skipped", async () => {
  const responses = [
    failure("not_leader", { leader: "reused" }),
    failure("wrong_cluster", {}, 409),
    answer({ changes: 1, index: 1 }),
  ];
  const { db } = open(["http://a"], {}, () => Promise.resolve(responses.shift()!));
  assert.equal((await db.execute("DELETE FROM t")).changes, 1);
});

Deno.test("an error that concerns the request is not sent to another node", async () => {
  for (
    const response of [failure("bad_request", { field: "sql" }, 400), new Response("Large", { status: 413 })]
  ) {
    let attempts = 0;
    const { db } = open(["http://a", "http://b"], {}, () => {
      attempts++;
      return Promise.resolve(response);
    });
    await assert.rejects(db.execute("DELETE FROM t"), { retry: "never" });
    assert.equal(attempts, 1);
  }
});
