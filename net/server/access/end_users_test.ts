/** Tests what an identity provider's token can do and see, through the HTTP API and the client. */
import assert from "node:assert/strict";
import { createPublicKey } from "node:crypto";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { AS_ROWS, toRows } from "../../../core/base/settings.ts";
import type { LiveUpdate } from "../../../core/service/live.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { AUDIENCE, ISSUER, keySetText, SigningKey } from "../../../tests/support/identity_provider.ts";
import { deployment } from "../../../tests/support/module_text.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { fetchFrom } from "../../embedded/app_fetch.ts";
import { HranaHttp } from "../../protocols/hrana/http.ts";
import { HranaService } from "../../protocols/hrana/service.ts";
import { ROUTES } from "../api/routes.ts";
import { createApp } from "../http/app.ts";
import { Access } from "./access.ts";
import { storedKey } from "./end_users.ts";
import { ProviderKeys } from "./provider/provider_keys.ts";
import { ProviderTokens } from "./provider/provider_tokens.ts";
import { SignedTokens } from "./signed_tokens.ts";

const BOARD = `
  add: (title, { user }) => { walraftPrint("secret"); return ask("INSERT INTO task VALUES (?, ?) RETURNING *", title, user?.id ?? null); },
  who: (_, { user }) => user.id,
  peek: () => own.fail(),
  fail: () => { walraftPrint("secret"); throw { message: "no", code: "mine", stack: "at fail (board.ts:16:3)" }; }`;
const MAIN = "/v1/databases/main";

/** Starts a leader and a follower. All requests go to the follower. */
async function board() {
  const cluster = await NodeCluster.start(2);
  await cluster.execute("CREATE TABLE task (title, owner)");
  const statements = ["board", "other"].map((name) => ({
    sql: "CALL modules.deploy(?)",
    parameters: [deployment(name, BOARD, ["who", "peek"])],
  }));
  await cluster.finish(cluster.write(1, "", { kind: "batch", statements }));
  const [{ clock }, node, random] = [cluster.network, cluster.node(2), new SeededRandom(1)];
  const key = new SigningKey(clock, "first", "EdDSA");
  const keys = new ProviderKeys(() => Promise.resolve(keySetText(key)), clock, { event: () => {} });
  const database = { prefix: "main", claim: undefined, suffix: "" };
  const options = {
    issuer: ISSUER,
    audiences: [AUDIENCE],
    audienceClaim: "aud",
    rules: [{ ...database, modules: ["board"] }],
  };
  // The same key also verifies signed tokens, which would grant full access.
  const signed = new SignedTokens([createPublicKey({ format: "jwk", key: { ...key.jwk } })], clock);
  const provider = new ProviderTokens(options, keys, clock);
  const access = new Access(node, { clock, random, token: "admin", signed, provider });
  const extensions = [new HranaHttp(new HranaService(node, access, true, clock, random), "0")];
  const fetch = fetchFrom(createApp({ clock, version: "test", access, extensions }));
  const send = async (token: string, request: string, body?: unknown, idempotencyKey?: string) => {
    const [method = "", path] = request.split(" ");
    const headers = {
      authorization: `Bearer ${token}`,
      "content-type": "application/json",
      ...idempotencyKey && { "idempotency-key": idempotencyKey },
    };
    const init = { method, headers, ...body !== undefined && { body: JSON.stringify(body) } };
    const response = await cluster.finish(fetch(`http://127.0.0.1:8002${path}`, init));
    return { status: response.status, ...await response.json() };
  };
  const issue = async (right: "call" | "write") => {
    const request = {
      role: "client",
      grants: [{ database: "main", right }],
      expiresMs: undefined,
      note: "",
    } as const;
    return (await cluster.finish(access.tokens.create(request))).token;
  };
  return { cluster, access, key, send, issue };
}

Deno.test("end users", async (t) => {
  const { cluster, access, key, send, issue } = await board();
  const [ann, bob, callOnly] = [await key.sign(), await key.sign({ sub: "bob" }), await issue("call")];

  await t.step("can call the named modules, one procedure per request, and nothing else", async () => {
    assert.equal((await send(bob, `POST ${MAIN}/call/board/who`)).result, "bob");
    const call = { sql: "CALL board.add('1')" };
    const requests: readonly (readonly [string, unknown?])[] = [
      [`POST ${MAIN}/call/other/who`],
      ["POST /v1/databases/blog/call/board/who"],
      [`POST ${MAIN}/call/modules/list`],
      [`POST ${MAIN}/call/writes/answer`, { key: "k" }],
      [`POST ${MAIN}/call/jobs/take?wait_ms=20000`, { names: ["a"] }],
      [`POST ${MAIN}/call/board/who?as_of=1`],
      [`POST ${MAIN}/call/board/add?dry_run=true`, 1],
      [`POST ${MAIN}/query`, { sql: "SELECT 1" }],
      [`POST ${MAIN}/query`, { sql: "CALL board.who((SELECT 1))" }],
      [`POST ${MAIN}/execute`, { sql: "DELETE FROM task" }],
      [`POST ${MAIN}/execute`, { ...call, queued: true }],
      ["POST /v1/jobs/ready", { names: ["*"], databases: ["*"] }],
      ["POST /v1/databases", { name: "copy", from: "main" }],
      [`POST ${MAIN}/backup`],
      [`PUT ${MAIN}/consumers/mine?position=1`],
      [`POST ${MAIN}/batch`, { statements: [call], foreign_keys: "off" }],
      ["POST /v2/pipeline", { requests: [{ type: "execute", stmt: call }] }],
    ];
    for (const [request, body] of requests) {
      assert.equal((await send(ann, request, body, "forbidden")).status, 403, request);
    }
    const allowed = ["root", "live", "ready", "openapi", "me", "outcome", "open_link", "fleet", "locate"];
    for (const { id, path } of ROUTES.filter(({ id, method }) => method === "GET" && !allowed.includes(id))) {
      const query = id.startsWith("diff") ? "?from_as_of=1" : id === "backup_failure" ? "?id=1-1" : "";
      const { error } = await send(ann, `GET ${path.replace(/\{\w+\}/g, "main")}${query}`);
      assert.equal(error.code, "forbidden", `${id}: ${error.message}`);
    }
    await assert.rejects(access.admitProgram(ann), { code: "forbidden" });
    const node = access.nodeFor(await access.admit(ann));
    await assert.rejects(node.beginTransaction("main", { access: "write", timeoutMs: 1_000 }), {
      code: "forbidden",
    });
    assert.equal(
      (await send(await key.sign({ iss: "own", aud: undefined, id: "main" }), "GET /v1/cluster")).status,
      200,
    );
  });

  await t.step("see no diagnostics, and neither does any other call-only token", async () => {
    const { error } = await send("admin", `POST ${MAIN}/call/board/fail`);
    assert.deepEqual([error.message, error.printed], ["board.fail failed: no (board.ts:16)", "secret"]);
    assert.ok(error.leader && error.thrown.stack);
    assert.equal((await send("admin", `POST ${MAIN}/call/board/add`, 1)).printed, "secret");
    const plain = {
      code: "procedure_failed",
      message: "board.fail failed: no",
      retry: "never",
      may_have_committed: false,
      thrown: { code: "mine" },
    };
    for (const token of [ann, callOnly]) {
      assert.deepEqual((await send(token, `POST ${MAIN}/call/board/fail`)).error, plain);
      assert.equal((await send(token, `POST ${MAIN}/call/board/add`, 1)).printed ?? null, null);
    }
    const node = access.nodeFor(await access.admit(callOnly));
    const options = { timeoutMs: 10_000, format: "json", rowShape: "arrays" } as const;
    const transaction = await cluster.finish(node.beginTransaction("main", { ...options, access: "write" }));
    await assert.rejects(
      cluster.finish(transaction.run({ sql: "CALL board.fail()", parameters: [] }, options)),
      {
        message: plain.message,
      },
    );
    await cluster.finish(transaction.rollback());
  });

  await t.step("get their own results, and no diagnostics, from identical subscriptions", async () => {
    const subscribe = async (token: string, sql: string) => {
      const node = access.nodeFor(await access.admit(token));
      const request = {
        database: "main",
        sql,
        parameters: [],
        level: "linearizable",
        timeoutMs: 10_000,
      } as const;
      const { promise, resolve } = Promise.withResolvers<LiveUpdate | NodeError>();
      const stop = node.live({ ...request, format: "json", rowShape: "arrays" }, resolve);
      const update = await cluster.finish(promise).finally(stop);
      return update instanceof NodeError ? [update.message, update.details] : toRows(update.result!.bytes)[0];
    };
    assert.deepEqual(await subscribe(ann, "CALL board.who()"), ['"ann"', null]);
    assert.deepEqual(await subscribe(bob, "CALL board.who()"), ['"bob"', null]);
    assert.deepEqual(await subscribe(ann, "CALL board.peek()"), ["board.peek failed: no", {
      thrown: { code: "mine" },
    }]);
    for (const sql of ["SELECT 1", "CALL other.who()"]) {
      assert.match(String(await subscribe(ann, sql)), /does not grant/);
    }
  });

  await t.step("have private idempotency keys, which survive a token refresh", async () => {
    const add = (token: string, title: string) => send(token, `POST ${MAIN}/call/board/add`, title, "k");
    const outcome = (token: string) => send(token, `GET ${MAIN}/outcome`, undefined, "k");
    assert.deepEqual((await add(ann, "a")).result, [{ title: "a", owner: "ann" }]);
    for (const token of [bob, "admin"]) assert.equal((await outcome(token)).outcome, "not_done");
    assert.equal((await outcome(callOnly)).status, 403);
    assert.deepEqual((await add(bob, "a")).result, [{ title: "a", owner: "bob" }]);
    const refreshed = await key.sign({ jti: "second" });
    assert.equal((await add(refreshed, "a")).replayed, true);
    assert.match(JSON.stringify(await outcome(refreshed)), /"committed".*ann|ann.*"committed"/);
    assert.match((await add(ann, "b")).error.message, /the idempotency key k again/);
    // Other tokens store the key as it was sent, like every release, and share it.
    assert.equal((await add(callOnly, "c")).replayed, undefined);
    for (const token of ["admin", await issue("write")]) assert.equal((await add(token, "c")).replayed, true);
    const stored = await cluster.rows(1, `CALL writes.answer('{"key":"k"}')`);
    assert.doesNotMatch(String(stored[0]![0]), /null/);
    const annsKey = storedKey(await access.admit(ann), "k");
    assert.equal(annsKey, "\u001f07c7e8246cd0cc810f5f87c016f456daa8511a33984d8665e7b823c85b582e45");
    const program = await access.admit(callOnly);
    assert.throws(() => storedKey(program, annsKey), { code: "bad_request" });
  });

  await t.step("cannot fill a queue that they share with other users", async () => {
    const [annsNode, bobsNode] = [await access.admit(ann), await access.admit(bob)].map((each) =>
      access.nodeFor(each)
    );
    /** Returns the name of the limit that rejected the call, if any. */
    const call = (node: NodeService, input: string) => {
      const statements = [{ sql: "CALL board.who(?)", parameters: [input] }];
      const request = {
        database: "main",
        kind: "execute",
        statements,
        timeoutMs: 60_000,
        ...AS_ROWS,
      } as const;
      return node.write(request).then(
        () => undefined,
        (error: NodeError) => error.details.limit?.name ?? error,
      );
    };
    const cases = [
      ["user_calls", LIMITS.userCallsMax, "1"],
      ["user_call_bytes", 1, "1".padEnd(LIMITS.userCallBytesMax)],
    ] as const;
    for (const [limit, length, input] of cases) {
      const admitted = Array.from({ length }, () => call(annsNode!, input));
      const calls = Promise.all([...admitted, call(annsNode!, "1"), call(bobsNode!, "1")]);
      assert.deepEqual(await cluster.finish(calls), [...Array(length).fill(undefined), limit, undefined]);
    }
  });

  await t.step("see no addresses in errors, even when the cluster has no quorum", async () => {
    const { members } = await send(callOnly, "GET /v1/cluster");
    assert.deepEqual(members.map((each: { raft_address: string }) => each.raft_address), ["", ""]);
    cluster.crash(1);
    for (const token of [ann, callOnly, "admin"]) {
      const { error } = await send(token, `POST ${MAIN}/call/board/add?timeout_ms=3000`, 1);
      assert.notEqual(error.retry, "never");
      assert.equal(/\w:\d{4}/.test(JSON.stringify(error)), token === "admin", JSON.stringify(error));
    }
  });
  await cluster.close();
});
