import { deepStrictEqual, match, notStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { RequestKeys } from "../../../core/service/request_keys.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SettingsNode } from "../../../tests/support/settings_node.ts";
import { digestOf as bufferOf, idOf, isTokenId, Tokens } from "./tokens.ts";

/** Stored digests are plain arrays, which never equal a Buffer. */
const digestOf = (token: string) => Uint8Array.from(bufferOf(token));
const REQUEST = {
  role: "client",
  grants: [{ database: "shop", right: "read" }],
  expiresMs: undefined,
  note: "n",
} as const;
const ACCOUNT = { ...REQUEST, digest: digestOf("password") };
const UNKNOWN = "0123456789ab";

function open() {
  const [node, clock] = [new SettingsNode(), new ManualClock(1_000)];
  const tokens = new Tokens(node, clock, new SeededRandom(1));
  /** Returns whether the token exists, and the levels of the reads that this took. */
  const find = async (id: string) => {
    node.queries.length = 0;
    return [await tokens.find(id) !== undefined, ...node.queries.map(({ level }) => level)];
  };
  return { node, clock, tokens, find, [Symbol.dispose]: () => node.close() };
}

Deno.test("Tokens stores a digest instead of the secret, and lists tokens by age without it", async () => {
  using fixture = open();
  const { node, clock, tokens } = fixture;
  deepStrictEqual(await tokens.list(), []);
  const expected = [];
  for (const expiresMs of [undefined, 5_000, 6_000, 7_000]) {
    const { id, token } = await tokens.create({ ...REQUEST, expiresMs });
    const listed = { ...REQUEST, expiresMs, id, createdMs: clock.wallMs() };
    strictEqual(idOf(token), id);
    deepStrictEqual(await tokens.find(id), { ...listed, digest: digestOf(token) });
    strictEqual(JSON.stringify(node.writes).includes(token.slice(-43)), false);
    expected.push(listed);
    clock.advance(1);
  }
  deepStrictEqual([await tokens.list(), node.queries.at(-1)?.level], [expected, "linearizable"]);
  strictEqual(node.calls[0], "createDatabase(_walraft, false, 30000)");
});

Deno.test("Tokens asks the leader only about an unknown token, and caches until the settings change", async () => {
  using fixture = open();
  const { node, tokens, find } = fixture;
  const { id } = await tokens.create(REQUEST);
  deepStrictEqual([await find(id), await find(id)], [[true, "stale"], [true]]);
  deepStrictEqual([await find(UNKNOWN), await find(UNKNOWN)], [[false, "stale", "linearizable"], [false]]);
  deepStrictEqual(await find("malformed"), [false]);
  node.apply([]);
  node.isBehind = true;
  deepStrictEqual(await find(id), [true, "stale", "linearizable"]);
  await tokens.revoke(id);
  deepStrictEqual(await find(id), [false, "stale", "linearizable"]);
  await rejects(tokens.revoke(id), { code: "not_found" });
  node.failure = new NodeError("no_leader", "unavailable");
  await rejects(find(UNKNOWN), { code: "no_leader" });
});

Deno.test("Tokens does not cache a token that was revoked while it was being read", async () => {
  using fixture = open();
  const { node, tokens, find } = fixture;
  for (const isChangeNoticed of [false, true]) {
    const { id } = await tokens.create(REQUEST);
    const reading = tokens.find(id);
    node.apply([{ sql: "DELETE FROM tokens", parameters: [] }]);
    await Promise.all([reading, isChangeNoticed && tokens.find(UNKNOWN)]);
    strictEqual((await find(id))[0], false);
  }
});

Deno.test("Tokens caches nothing on a spare, which would never notice a revocation", async () => {
  using fixture = open();
  const { node, tokens, find } = fixture;
  node.isSpare = true;
  const { id } = await tokens.create(REQUEST);
  deepStrictEqual([await find(id), await find(id)], [[true, "stale"], [true, "stale"]]);
});

Deno.test("Tokens hides a token from its expiry time on, whether or not it is cached", async () => {
  using fixture = open();
  const { node, clock, tokens, find } = fixture;
  const { id } = await tokens.create({ ...REQUEST, expiresMs: 1_010 });
  clock.advance(9);
  deepStrictEqual(await find(id), [true, "stale"]);
  clock.advance(1);
  deepStrictEqual(await find(id), [false]);
  node.apply([]);
  deepStrictEqual(await find(id), [false, "stale"]);
});

Deno.test("Tokens.createOnce() shows the same token again only for the same credentials", async () => {
  using fixture = open();
  const { node, clock, tokens } = fixture;
  const create = (key: string, secret: string) =>
    tokens.createOnce(REQUEST, new RequestKeys(node, clock), {
      database: "",
      key,
      request: "r",
      timeoutMs: 9,
    }, secret);
  const first = await create("a", "secret");
  deepStrictEqual(await create("a", "secret"), { id: idOf(first.token), token: first.token });
  deepStrictEqual((await tokens.find(idOf(first.token)!))?.digest, digestOf(first.token));
  await rejects(create("a", "other"), { code: "idempotency_mismatch" });
  notStrictEqual((await create("b", "secret")).token.slice(-43), first.token.slice(-43));
  strictEqual((await tokens.list()).length, 2);
  node.writeFailure = new NodeError("sql_error", "table tokens has no column named digest");
  await rejects(create("c", "secret"), /ALTER TABLE tokens RENAME/);
});

Deno.test("Tokens acknowledges no change that failed", async () => {
  using fixture = open();
  const { node, tokens } = fixture;
  const { id } = await tokens.create(REQUEST);
  const additions = [() => tokens.create(REQUEST), () => tokens.keepAccount({ ...ACCOUNT, id: "ann@%" })];
  for (const add of additions) {
    node.failure = new NodeError("no_leader", "the database was not created");
    await rejects(add(), { code: "no_leader" });
  }
  node.writeFailure = new NodeError("commit_unknown", "unknown");
  for (const change of [...additions, () => tokens.revoke(id)]) {
    await rejects(change(), { code: "commit_unknown" });
  }
});

Deno.test("Tokens finds accounts by their exact user name, and keeps a replaced account's creation time", async () => {
  using fixture = open();
  const { node, clock, tokens } = fixture;
  const ids = ["an@%", "ann@%", "ann@b@c", "ann@host", "annA@%", "anna@%"];
  for (const id of ids.toReversed()) await tokens.keepAccount({ ...ACCOUNT, id });
  strictEqual(node.calls[0], "createDatabase(_walraft, false, 30000)");
  await tokens.create(REQUEST);
  const idsOf = async (name: string | undefined) =>
    (await tokens.accountsOf(name, "stale")).map(({ id }) => id);
  deepStrictEqual(
    [await idsOf(undefined), await idsOf("ann"), await idsOf("ann@b")],
    [ids, ["ann@%", "ann@host"], ["ann@b@c"]],
  );
  deepStrictEqual(node.queries.map(({ level }) => level), ["stale", "stale", "stale"]);
  clock.advance(1);
  const replaced = {
    id: "ann@%",
    digest: digestOf("new"),
    role: "monitor",
    grants: [],
    note: "m",
    expiresMs: undefined,
  } as const;
  await tokens.keepAccount(replaced);
  deepStrictEqual(await tokens.find("ann@%"), { ...replaced, createdMs: 1_000 });
  await rejects(tokens.keepAccount({ ...ACCOUNT, id: `${"x".repeat(33)}@%` }), { code: "bad_request" });
});

Deno.test("Tokens names the other clusters that are still in the fleet", async () => {
  using fixture = open();
  deepStrictEqual(await fixture.tokens.otherClusters(), []);
  const clusters = [
    { name: "own", state: "active" },
    { name: "west", state: "active" },
    { name: "old", state: "left" },
  ];
  fixture.node.fleetView = () => Promise.resolve({ cluster: "own", clusters } as never);
  deepStrictEqual(await fixture.tokens.otherClusters(), ["west"]);
});

Deno.test("tokens and their IDs have an exact form, and their digest is MySQL's double SHA-256", () => {
  const token = `wr_${UNKNOWN}_${"x".repeat(43)}`;
  deepStrictEqual([token, `${token}x`, `x${token}`, token.slice(0, -1)].map(idOf), [
    UNKNOWN,
    undefined,
    undefined,
    undefined,
  ]);
  for (const id of [UNKNOWN, `${"x".repeat(32)}@${"h".repeat(255)}`]) {
    deepStrictEqual([id, `${id}a`, `a${id}`].map(isTokenId), [true, false, false]);
  }
  match(digestOf("").toHex(), /^5df6e0e2761359d3/);
});
