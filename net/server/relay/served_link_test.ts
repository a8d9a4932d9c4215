import { deepStrictEqual, doesNotMatch, equal } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { RelayPeer } from "../../../tests/support/relay_peer.ts";
import { ADMIN, type Principal } from "../../common/principal.ts";
import { ClientMemory } from "../sessions/client_memory.ts";
import { ServedLink, type ServedLinkDeps } from "./served_link.ts";

const SPOOLED = { holder: 1, id: 7, partCount: 2 };
const BEGIN = { step: "begin", database: "shop", options: {} };
const RUN = { step: "run", id: 1, statement: { sql: "SELECT 1", parameters: [] }, options: {} };
const READ = { result: SPOOLED, part: 0 };

function serve() {
  const effects: string[] = [];
  const fields = { bytes: new Uint8Array(), spooled: SPOOLED };
  const end = (how: string) => () => {
    effects.push(how);
    transaction.isOpen = false;
    return {};
  };
  const transaction = { isOpen: true, run: () => fields, commit: end("commit"), rollback: end("rollback") };
  const node = {
    nodeId: 1,
    runsHere: () => true,
    isReady: () => true,
    query: (_: { signal: CancelSignal }): unknown => ({ fields }),
    write: (): unknown => ({ index: effects.push("write"), committedMs: 5 }),
    beginTransaction: (): unknown => transaction,
    locate: () => Promise.resolve({ state: "away", cluster: { name: "c", urls: [] } }),
    readSpooled: () => Uint8Array.of(1),
    closeSpooled: () => effects.push("close"),
  };
  const principals: Principal[] = [];
  const nodeFor = (principal: Principal) => {
    principals.push(principal);
    return node;
  };
  // A credential is the principal itself, or the code with which admitting it fails.
  const admit = (credential: unknown) =>
    typeof credential === "string"
      ? Promise.reject(new NodeError(credential as "unauthorized", "No"))
      : credential as Principal;
  const peer = new RelayPeer();
  const memory = new ClientMemory();
  const clock = new ManualClock();
  const link = new ServedLink(
    peer,
    admit,
    { node, access: { nodeFor }, memory, clock } as unknown as ServedLinkDeps,
  );
  let id = 0;
  /** Returns the response's error code, or else its kind. */
  const call = async (method: string, request: object = {}, credential: unknown = ADMIN) => {
    await peer.send(++id, { method, request, timeoutMs: 1_000, credential });
    const [kind, value] = (peer.messagesOf(id)[0] ?? []) as [string?, { code?: string; error?: NodeError }?];
    return value?.code ?? value?.error?.code ?? kind;
  };
  const state = () => setImmediate().then(() => (peer.messagesOf(0).at(-1) as string[])[1]);
  return { node, transaction, fields, effects, principals, peer, memory, clock, link, call, state };
}

Deno.test("a stopping owner finishes what is open, and runs nothing after it reports closed", async () => {
  const stories = [
    [["transaction", BEGIN], ["transaction", { step: "commit", id: 1 }]],
    [["query", {}], ["read_spooled", READ], ["close_spooled", READ]],
  ] as const;
  for (const [first, ...rest] of stories) {
    const { call, link, state, effects, clock, peer } = serve();
    await call(first[0], first[1]);
    equal(link.drain(), false);
    clock.advance(1_000);
    equal(await state(), "stopping");
    deepStrictEqual([await call("write"), await call("transaction", BEGIN)], ["unserved", "unserved"]);
    for (const [method, request] of rest) equal(await call(method, request), "result");
    link.drain();
    clock.advance(1_000);
    equal(await state(), "closed");
    deepStrictEqual([await call("write"), effects.includes("write")], [undefined, false]);
    await peer.close();
    equal(link.drain(), true);
  }
});

Deno.test("an owner does not report closed while a write is running", async () => {
  const { node, call, link, state } = serve();
  node.write = () => new Promise(() => {});
  await call("write");
  link.drain();
  equal(await state(), "stopping");
});

Deno.test("an owner reports lost leadership with its next response", async () => {
  const { node, call, state, clock } = serve();
  equal(await state(), "leader");
  node.runsHere = () => false;
  await call("write");
  equal(await state(), "ready");
  node.isReady = () => false;
  clock.advance(1_000);
  equal(await state(), "unready");
});

Deno.test("a closed link releases its transactions and results, even those that open later", async () => {
  const early = serve();
  await early.call("transaction", BEGIN);
  await early.call("transaction", RUN);
  await early.peer.close();
  deepStrictEqual(early.effects, ["rollback", "close"]);

  const { node, call, peer, transaction, effects } = serve();
  const begun = Promise.withResolvers();
  node.beginTransaction = () => begun.promise;
  await call("transaction", BEGIN);
  await peer.close();
  begun.resolve(transaction);
  await setImmediate();
  deepStrictEqual(effects, ["rollback"]);
});

Deno.test("an abort stops one query, and a closed link stops the others", async () => {
  const { node, call, peer } = serve();
  const signals: CancelSignal[] = [];
  node.query = ({ signal }) => new Promise(() => signals.push(signal));
  await call("query");
  await call("query");
  await peer.send(1, "abort");
  await peer.send(9, "abort");
  deepStrictEqual([signals.map(({ aborted }) => aborted), peer.messagesOf(9)], [[true, false], []]);
  await peer.close();
  equal(signals[1]!.aborted, true);
});

Deno.test("only its own client continues a transaction or result, but a revoked one can release it", async () => {
  for (const [own, other] of [[{ id: "a" }, { id: "b" }], [{ grants: ["a"] }, { grants: ["b"] }]]) {
    const { call, effects } = serve();
    equal(await call("read_spooled", READ, own), "forbidden");
    await call("close_spooled", READ);
    await call("transaction", BEGIN, own);
    await call("transaction", RUN, own);
    equal(await call("transaction", { step: "commit", id: 1 }, other), "forbidden");
    equal(await call("transaction", { step: "commit", id: 1 }, "unauthorized"), "rejected");
    equal(await call("read_spooled", READ, other), "forbidden");
    equal(await call("read_spooled", READ, own), "result");
    equal(await call("transaction", { step: "stop", id: 1 }, "unauthorized"), "result");
    await call("transaction", { step: "rollback", id: 1 }, "unauthorized");
    await call("close_spooled", READ, "unauthorized");
    equal(await call("transaction", { step: "commit", id: 1 }, own), "sql_error");
    deepStrictEqual(effects, ["rollback", "close"]);
  }
});

Deno.test("a relayed transaction runs with its token's current grants", async () => {
  const { call, principals } = serve();
  await call("transaction", BEGIN, { id: "a", grants: ["write"], expiresMs: 5 });
  const own = principals.at(-1)!;
  equal(await call("transaction", RUN, { id: "a", grants: ["read"] }), "result");
  deepStrictEqual([own.grants, own.expiresMs], [["read"], undefined]);
});

Deno.test("a full memory budget rejects large requests and results, and is returned afterward", async () => {
  const { call, memory, fields, effects } = serve();
  const large = { blob: new Uint8Array(LIMITS.connectionBufferBytes) };
  equal(await call("write", large), "result");
  deepStrictEqual([memory.requests.bytes, memory.responses.bytes], [0, 0]);
  memory.requests.bytes = memory.requests.bytesMax;
  deepStrictEqual([await call("write", large), await call("write")], ["queue_full", "result"]);
  equal(memory.requests.bytes, memory.requests.bytesMax);
  memory.responses.bytes = memory.responses.bytesMax;
  fields.bytes = new Uint8Array(1024 * 1024);
  deepStrictEqual([await call("query"), effects], ["queue_full", ["write", "write", "close"]]);
});

Deno.test("the owner's errors keep their codes, and an unexpected one reveals nothing", async () => {
  const { node, call, peer } = serve();
  equal(await call("write", {}, "no_leader"), "no_leader");
  equal(await call("settings", { database: "shop" }), "database_moved");
  equal(await call("drop"), "not_found");
  node.write = () => Promise.reject(new Error("secret"));
  equal(await call("write"), "internal");
  doesNotMatch(JSON.stringify(peer.received), /secret/);
});

Deno.test("a response that cannot be sent closes the link, because its write has run", async () => {
  const { node, call, peer } = serve();
  node.write = () => ({ index: Symbol() });
  deepStrictEqual([await call("write"), peer.isClosed], [undefined, true]);
});
