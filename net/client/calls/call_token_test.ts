import assert from "node:assert/strict";
import { SigningKey } from "../../../tests/support/identity_provider.ts";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { answer, failure, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import { Client, type ClientOptions } from "../client.ts";

const EXECUTE = "/v1/databases/main/execute";
const WRITTEN = { changes: 1, last_insert_rowid: 1, index: 3, time_ms: 1 };

const tokensOf = (node: ScriptedNode) =>
  node.seen(EXECUTE).map(({ headers }) => headers.get("authorization"));

function writer(nodes: readonly ScriptedNode[], options: ClientOptions, runtime = new ManualRuntime()) {
  const db = new Client(nodes.map(({ url }) => url), options, runtime).database("main");
  return (signal = new AbortController().signal) => db.execute("DELETE FROM t", [], { signal });
}

Deno.test("a token function is called for every call, and once more if a node rejects its token", async () => {
  await using node = new ScriptedNode();
  let [current, accepted] = [1, 1];
  node.script = ({ headers }) =>
    headers.get("authorization") === `Bearer t${accepted}` ? answer(WRITTEN) : failure("unauthorized");
  const token = ({ refresh }: { refresh: boolean }) => Promise.resolve(`t${refresh ? ++current : current}`);
  const write = writer([node], { token, discover: false });
  await write();
  accepted = 2;
  await write();
  accepted = 0;
  await assert.rejects(write(), { code: "unauthorized" });
  assert.deepEqual(tokensOf(node), [1, 1, 2, 2, 3].map((number) => `Bearer t${number}`));
  const keys = node.seen(EXECUTE).map(({ headers }) => headers.get("idempotency-key"));
  assert.equal(keys[1], keys[2]);
});

Deno.test("a call fails if its token function fails or hangs", async () => {
  await using node = new ScriptedNode();
  await assert.rejects(writer([node], { token: () => Promise.reject(new Error("signed out")) })(), {
    code: "unauthorized",
    message: /token function: signed out/,
  });
  const runtime = new ManualRuntime();
  const write = writer([node], { token: () => new Promise(() => {}), timeoutMs: 500 }, runtime);
  const late = write();
  runtime.advance(500);
  await assert.rejects(late, /did not return in time/);
  const stop = new AbortController();
  const aborted = write(stop.signal);
  stop.abort();
  await assert.rejects(aborted, { code: "cancelled" });
  assert.deepEqual([node.requests.length, runtime.timerCount], [0, 0]);
});

Deno.test("a token that may not list the nodes fails over among the given URLs, and stays there", async () => {
  await using isolated = new ScriptedNode();
  await using healthy = new ScriptedNode();
  isolated.script = ({ path }) => failure(path === EXECUTE ? "no_leader" : "forbidden");
  healthy.script = () => answer(WRITTEN);
  const runtime = new ManualRuntime();
  const write = writer([isolated, healthy], { token: "t" }, runtime);
  await write();
  runtime.advance(60_000);
  await write();
  assert.deepEqual([isolated.requests.length, healthy.requests.length], [2, 2]);
});

Deno.test("the client does not try to list the nodes with an identity provider's token", async () => {
  const cases = [
    ["ES256", undefined, 0],
    ["EdDSA", "board", 0],
    ["EdDSA", "walraft", 1],
    ["EdDSA", undefined, 1],
  ] as const;
  for (const [algorithm, aud, requests] of cases) {
    await using node = new ScriptedNode();
    node.script = () => answer(WRITTEN);
    await writer([node], {
      token: await new SigningKey({ wallMs: () => 0 }, "k", algorithm).sign({ aud }),
    })();
    assert.equal(node.seen("/v1/cluster").length, requests, `${algorithm} ${aud}`);
  }
});
