import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import { assertDefined } from "../../../core/base/assert.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { FakeNodeService } from "../../../tests/support/fake_node_service.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { Access } from "./access.ts";
import { ClientMemory } from "../sessions/client_memory.ts";
import type { Principal } from "../../common/principal.ts";
import { Session } from "../sessions/session.ts";
import { readKeys, SignedTokens } from "./signed_tokens.ts";
import { statementsOf } from "../../../core/sql_text/statements.ts";
import type { TokenRequest } from "./tokens.ts";
import type { MountCommitPart } from "../../../core/service/mounts.ts";
import { mountRequest } from "../../../tests/support/mounted_file.ts";

const TOKEN_REQUEST: TokenRequest = {
  role: "client",
  grants: [{ database: "shop", right: "schema" }],
  expiresMs: undefined,
  note: "",
};
const RESPONSE = { timeoutMs: 1_000, format: "json", rowShape: "arrays" } as const;

function count(node: NodeService, database = "shop") {
  const query = {
    ...RESPONSE,
    database,
    sql: "SELECT count(*) FROM t",
    parameters: [],
    level: "stale",
  } as const;
  return Promise.resolve(node.query(query));
}

async function admit(access: Access, token: string): Promise<Principal> {
  return await access.admit(token);
}

Deno.test("a token works on every node immediately and stops working on all of them when revoked", async () => {
  const cluster = await NodeCluster.start(3);
  const { clock } = cluster.network;
  const accesses = cluster.members.map(({ node }) => openAccess(node, clock, "first"));
  const [first] = accesses as [Access, ...Access[]];
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)", { database: "shop" }));

  const { id, token } = await cluster.finish(first.tokens.create(TOKEN_REQUEST));
  const nodes: NodeService[] = [];
  for (const access of accesses) {
    const principal = await cluster.finish(admit(access, token));
    const { createdMs } = principal;
    deepStrictEqual(principal, {
      id,
      role: "client",
      grants: TOKEN_REQUEST.grants,
      expiresMs: undefined,
      createdMs,
    });
    nodes.push(access.nodeFor(principal));
  }
  await cluster.advance(500);
  for (const node of nodes) await cluster.finish(count(node));

  await cluster.finish(first.tokens.revoke(id));
  await cluster.advance(500);
  for (const [at, access] of accesses.entries()) {
    // Already authenticated connections are rejected too.
    await rejects(cluster.finish(count(assertDefined(nodes[at], "node"))), { code: "unauthorized" });
    await rejects(cluster.finish(admit(access, token)), { code: "unauthorized" });
  }
  await cluster.close();
});

Deno.test("a password account is visible on every node until it is revoked", async () => {
  const cluster = await NodeCluster.start(3);
  const { clock } = cluster.network;
  const accesses = cluster.members.map(({ node }) => openAccess(node, clock, "first"));
  const [first] = accesses as [Access, ...Access[]];
  const account = { id: "wp@localhost", digest: new Uint8Array(32).fill(7), ...TOKEN_REQUEST };
  await cluster.finish(first.tokens.keepAccount(account));
  for (const access of accesses) {
    const found = await cluster.finish(access.tokens.accountsOf("wp", "linearizable"));
    deepStrictEqual(found.map(({ id, digest }) => [id, digest[0]]), [["wp@localhost", 7]]);
    for (const other of ["w", "wp@localhost", "W%"]) {
      deepStrictEqual(await cluster.finish(access.tokens.accountsOf(other, "linearizable")), [], other);
    }
    equal(await cluster.finish(access.passwordOf("wp@localhost")), undefined);
  }
  deepStrictEqual((await cluster.finish(first.tokens.list())).map(({ id }) => id), ["wp@localhost"]);
  await cluster.finish(first.tokens.revoke("wp@localhost"));
  for (const access of accesses) {
    deepStrictEqual(await cluster.finish(access.tokens.accountsOf("wp", "linearizable")), []);
  }
  await cluster.close();
});

Deno.test("a token expires, and its stored digest cannot be used to authenticate", async () => {
  const cluster = await NodeCluster.start(1);
  const { clock } = cluster.network;
  const access = openAccess(cluster.node(1), clock, "first");
  const expiresMs = clock.wallMs() + 10_000;
  const { id, token } = await cluster.finish(access.tokens.create({ ...TOKEN_REQUEST, expiresMs }));
  await cluster.finish(admit(access, token));
  const kept = assertDefined(await cluster.finish(access.passwordOf(id)), "password");
  const digest = assertDefined(kept.digests[0], "digest");
  for (const stolen of [digest.toHex(), digest.toBase64(), `wr_${id}_${"A".repeat(43)}`]) {
    await rejects(cluster.finish(admit(access, stolen)), { code: "unauthorized" });
  }
  await cluster.advance(10_000);
  await rejects(cluster.finish(admit(access, token)), { code: "unauthorized" });
  equal(await cluster.finish(access.passwordOf(id)), undefined);
  await cluster.close();
});

Deno.test("a user-created tokens table is left alone, and the error suggests a fix", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const access = openAccess(node, cluster.network.clock, "first");
  const write = (sql: string) => {
    const statements = [{ sql, parameters: [] }];
    return cluster.finish(node.write({
      database: "_walraft",
      kind: "execute",
      statements,
      timeoutMs: 10_000,
      format: "json",
      rowShape: "arrays",
    }));
  };
  await write("CREATE TABLE tokens (word TEXT)");
  deepStrictEqual(await cluster.finish(access.tokens.list()), []);
  await rejects(
    cluster.finish(access.tokens.create(TOKEN_REQUEST)),
    /ALTER TABLE tokens RENAME TO my_tokens/,
  );
  await write("ALTER TABLE tokens RENAME TO my_tokens");
  const { token } = await cluster.finish(access.tokens.create(TOKEN_REQUEST));
  await cluster.finish(admit(access, token));
  await cluster.close();
});

Deno.test("a malformed token ID causes no query", async () => {
  const node = new FakeNodeService();
  node.queryFields = `"rows":[]`;
  const access = openAccess(node, new ManualClock(), "first");
  equal(await access.passwordOf("root".repeat(10_000)), undefined);
  equal(node.queries.length, 0);
  await access.passwordOf("0123456789ab");
  equal(node.queries.length, 2);
});

Deno.test("signed tokens grant the same access as on a libSQL server", async () => {
  const cluster = await NodeCluster.start(1);
  const { clock } = cluster.network;
  const random = new SeededRandom(1);
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const pem = publicKey.export({ type: "spki", format: "pem" }) as string;
  const { x } = publicKey.export({ format: "jwk" }) as { x: string };
  const claims: [object, Principal["grants"]][] = [
    [{}, [{ database: "main", right: "schema" }]],
    [{ a: "ro" }, [{ database: "main", right: "read" }]],
    [{ id: "shop", a: "rw" }, [{ database: "shop", right: "schema" }]],
    [{ id: "x", p: { rw: { ns: ["shop"] }, ro: { ns: ["blog"] } } }, [
      { database: "shop", right: "schema" },
      { database: "blog", right: "read" },
    ]],
    [{ p: { ro: null, rw: { ns: ["shop"] }, roa: null, rwa: { ns: null } } }, [
      { database: "shop", right: "schema" },
    ]],
    // Claims contain literal names, not patterns.
    [{ id: "*" }, []],
    [{ p: { ro: { ns: ["*", "blog"] } } }, [{ database: "blog", right: "read" }]],
    [{ aud: ["other", "walraft"], a: "ro" }, [{ database: "main", right: "read" }]],
  ];
  const sign = (payload: object, key = privateKey) =>
    new SignJWT({ ...payload }).setProtectedHeader({ alg: "EdDSA" }).sign(key);
  for (const text of [pem, x]) {
    const signed = new SignedTokens(readKeys(text), clock);
    const access = new Access(cluster.node(1), { clock, random, token: "first", signed });
    for (const [payload, grants] of claims) {
      deepStrictEqual((await admit(access, await sign(payload))).grants, grants);
    }
    const now = clock.wallMs() / 1_000;
    await rejects(admit(access, await sign({ exp: now - 70 })), /expired/);
    await rejects(admit(access, await sign({ nbf: now + 70 })), { code: "unauthorized" });
    // Some clock skew is tolerated.
    await admit(access, await sign({ exp: now - 50, nbf: now + 50 }));
    for (const aud of ["shop", ["shop", "blog"], []]) {
      await rejects(admit(access, await sign({ aud })), /names other services/);
    }
    await rejects(admit(access, await sign({}, generateKeyPairSync("ed25519").privateKey)), {
      code: "unauthorized",
    });
    const short = await sign({ exp: Math.ceil(now) - 55 });
    await admit(access, short);
    await cluster.advance(7_000);
    await rejects(admit(access, short), /expired/);
    const none = `${btoa('{"alg":"none"}')}.${btoa("{}")}.`;
    await rejects(admit(access, none), { code: "unauthorized" });
  }
  await cluster.close();
});

/**
 * The minimum access that each method requires. If a NodeService method is missing from this list,
 * compilation fails.
 */
type Need = "nothing" | "monitor" | "read" | "write" | "schema" | "admin";
const bytes = async function* (): AsyncGenerator<Uint8Array> {
  yield new Uint8Array(1);
};
const PAST = { index: 1 };
const DIFF = { rowsMax: 1, format: "json", timeoutMs: 1_000 };
const OWNED = { owner: "1.a:shop", database: "shop", version: 0 };
const MOUNT = { holder: "a test", holdMs: 1_000, timeoutMs: 1_000 };
const CALLS: {
  readonly [K in keyof NodeService]: readonly [Need, (node: NodeService) => unknown];
} = {
  nodeId: ["nothing", (node) => node.nodeId],
  clusterId: ["nothing", (node) => node.clusterId],
  query: ["read", (node) => count(node)],
  confirmReads: ["nothing", (node) => node.confirmReads(1_000)],
  testify: ["nothing", (node) => node.testify()],
  listWitnesses: ["nothing", (node) => node.listWitnesses()],
  confirmByWitness: ["nothing", (node) => node.confirmByWitness({ nodeId: 2, term: 1 })],
  write: ["write", (node) => write(node, "DELETE FROM t")],
  writeOutcome: [
    "write",
    (node) =>
      node.writeOutcome({
        database: "shop",
        idempotencyKey: "k",
        timeoutMs: 1_000,
        format: "json",
        rowShape: "arrays",
      }),
  ],
  beginTransaction: [
    "read",
    (node) => node.beginTransaction("shop", { access: "deferred", timeoutMs: 1_000 }),
  ],
  forward: ["admin", (node) => node.forward(1, { protocol: "none", body: new Uint8Array() }, 1_000)],
  handleForwarded: ["admin", (node) => node.handleForwarded("none", () => Promise.resolve(new Uint8Array()))],
  changeIndex: ["nothing", (node) => node.changeIndex("shop")],
  schemaIndex: ["nothing", (node) => node.schemaIndex("shop")],
  keepMysqlText: ["nothing", (node) => node.keepMysqlText("shop", "SELECT 1", () => "SELECT ?")],
  readSpooled: ["nothing", (node) => node.readSpooled({ holder: 1, id: 1, partCount: 1 }, 0)],
  closeSpooled: ["nothing", (node) => node.closeSpooled({ holder: 1, id: 1, partCount: 1 })],
  watch: ["nothing", (node) => node.watch("shop", () => {})()],
  live: ["read", (node) =>
    new Promise((resolve, reject) => {
      const request = {
        ...RESPONSE,
        database: "shop",
        sql: "SELECT 1",
        parameters: [],
        level: "stale",
      } as const;
      const stop = node.live(request, (update) => update instanceof Error ? reject(update) : resolve(stop()));
    })],
  listDatabases: ["nothing", (node) => node.listDatabases()],
  describeDatabase: ["monitor", (node) => node.describeDatabase("shop")],
  createDatabase: ["schema", (node) => node.createDatabase("shop", false, 1_000)],
  dropDatabase: ["schema", (node) => node.dropDatabase("shop", 1_000)],
  backupFailure: ["read", (node) => node.backupFailure("shop", "1-1")],
  backup: ["read", async (node) => await (await node.backup("shop", 1_000)).chunks.return?.()],
  openPages: ["read", async (node) => (await node.openPages("shop", undefined, 1_000)).close()],
  openPageWriter: ["schema", async (node) => (await node.openPageWriter("shop", MOUNT)).close()],
  acquireMount: ["schema", (node) => node.acquireMount(mountRequest("", "shop"), 1_000)],
  renewMount: ["schema", (node) => node.renewMount(OWNED.owner, 1_000)],
  recordMount: [
    "schema",
    (node) => node.recordMount(OWNED.owner, { database: "shop", excludes: [], named: [] }, 1_000),
  ],
  accessMount: ["schema", (node) => node.accessMount(OWNED.owner, "shop", undefined, 1_000)],
  describeMounts: ["nothing", (node) => node.describeMounts([], 1_000)],
  releaseMount: ["schema", (node) => node.releaseMount(OWNED.owner, 1_000)],
  fenceMount: ["schema", (node) => node.fenceMount(OWNED.owner, "shop", 1_000)],
  readMount: ["schema", (node) => node.readMount({ ...OWNED, first: 1, count: 1 }, 1_000)],
  commitMount: ["schema", (node) => node.commitMount(OWNED as MountCommitPart, 1_000)],
  erase: ["admin", (node) => node.erase("shop", 1_000)],
  erasure: ["admin", (node) => node.erasure("shop", 1_000)],
  clearMark: ["admin", (node) => node.clearMark("shop", 1_000)],
  restore: ["schema", (node) => node.restore("shop", bytes(), 1_000)],
  restoreAsOf: [
    "schema",
    (node) => node.restoreAsOf("shop", { asOf: PAST, replace: true, timeoutMs: 1_000 }),
  ],
  branch: ["schema", (node) => node.branch("shop", { name: "shop", timeoutMs: 1_000 })],
  rollback: ["schema", (node) => node.rollback("shop", { target: PAST, keepAs: "shop", timeoutMs: 1_000 })],
  resume: ["schema", (node) => node.resume("shop", 1_000)],
  changes: ["read", (node) => node.changes("shop")],
  readChanges: [
    "read",
    (node) => node.readChanges({ database: "shop", changesMax: 1, format: "json", timeoutMs: 1_000 }),
  ],
  diff: ["read", async (node) => (await node.diff("shop", DIFF)).rest.return?.()],
  statistics: ["monitor", (node) => node.statistics("shop")],
  clusterStatistics: ["nothing", (node) => node.clusterStatistics()],
  activity: ["monitor", (node) => node.activity("shop")],
  listConsumers: ["read", (node) => node.listConsumers("shop", 1_000)],
  acknowledge: ["write", (node) => node.acknowledge("shop", "search", undefined, 1_000)],
  startReplica: ["read", (node) => node.startReplica("shop", 1_000)],
  exportReplica: ["read", (node) => node.exportReplica("shop", 2, 1_000)],
  readFrames: [
    "read",
    (node) => node.readFrames({ database: "shop", generation: 2, first: 1, count: 1, timeoutMs: 1_000 }),
  ],
  deleteConsumer: ["write", (node) => node.deleteConsumer("shop", "search", 1_000)],
  cancel: ["write", (node) => node.cancel("shop", "1-1")],
  checkpoint: ["admin", (node) => node.checkpoint("shop", "passive", 1_000)],
  cluster: ["nothing", (node) => node.cluster()],
  traffic: ["nothing", (node) => node.traffic()],
  isPaused: ["nothing", (node) => node.isPaused("main")],
  mayAwaitRestore: ["nothing", (node) => node.mayAwaitRestore()],
  httpAddresses: ["nothing", (node) => node.httpAddresses()],
  addMember: ["admin", (node) => node.addMember({ raftAddress: "", httpAddress: "" }, 1_000)],
  removeMember: ["admin", (node) => node.removeMember(9, 1_000)],
  changeMember: ["admin", (node) => node.changeMember(9, {}, 1_000)],
  traits: ["nothing", (node) => node.traits()],
  transferLeadership: ["admin", (node) => node.transferLeadership(9, 1_000)],
  allowNewFormats: ["admin", (node) => node.allowNewFormats("A test")],
  beginIndexRange: ["admin", (node) => node.beginIndexRange(1_000)],
  hasFleetStore: ["nothing", (node) => node.hasFleetStore()],
  fleetView: ["nothing", (node) => node.fleetView()],
  listMoved: ["nothing", (node) => node.listMoved()],
  locate: ["monitor", (node) => node.locate("shop", 1_000)],
  describeMoved: ["nothing", (node) => node.describeMoved()],
  fleetStep: ["admin", (node) => node.fleetStep("survey", {}, 1_000)],
  takeOverArchive: ["admin", (node) => node.takeOverArchive("1-a")],
  runsHere: ["nothing", (node) => node.runsHere("read")],
  isReady: ["nothing", (node) => node.isReady()],
  metrics: ["monitor", (node) => node.metrics()],
};

const STATE_OF_DATABASE: ReadonlySet<string> = new Set([
  "describeDatabase",
  "locate",
  "activity",
  "statistics",
]);

function write(node: NodeService, sql: string): Promise<unknown> {
  return node.write({
    ...RESPONSE,
    database: "shop",
    kind: "execute",
    statements: [{ sql, parameters: [] }],
  });
}

const CLIENTS: readonly { readonly may: readonly Need[]; readonly principal: Omit<Principal, "id"> }[] = [
  { may: ["nothing"], principal: { role: "client", grants: [{ database: "blog", right: "schema" }] } },
  { may: ["nothing", "monitor"], principal: { role: "monitor", grants: [] } },
  { may: ["nothing", "read"], principal: { role: "client", grants: [{ database: "shop", right: "read" }] } },
  {
    may: ["nothing", "read", "write"],
    principal: { role: "client", grants: [{ database: "sh*", right: "write" }] },
  },
  {
    may: ["nothing", "read", "write", "schema"],
    principal: { role: "client", grants: [{ database: "*", right: "schema" }] },
  },
];

Deno.test("every NodeService method rejects callers without the required access", async () => {
  const cluster = await NodeCluster.start(1);
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  for (const { may, principal } of CLIENTS) {
    const node = access.nodeFor({ id: undefined, ...principal });
    for (const [name, [need, call]] of Object.entries(CALLS)) {
      await cluster.finish(
        access.nodeFor({ id: "admin", ...principal }).createDatabase("shop", false, 1_000),
      );
      // Read permission on a database also allows the client to see the database's status.
      const isAllowed = may.includes(need) || (STATE_OF_DATABASE.has(name) && may.includes("read"));
      const code = await codeOf(cluster, async () => await call(node));
      equal(code === "forbidden", !isAllowed, `${name} by ${JSON.stringify(principal)}: ${code}`);
    }
  }
  await cluster.close();
});

Deno.test("a restricted node exposes only the members of NodeService", () => {
  const node = Object.assign(new FakeNodeService(), { stop: () => {} });
  const principal = { id: "x", role: "admin", grants: [] } as const;
  const granted = openAccess(node, new ManualClock(), "first").nodeFor(principal);
  equal(Reflect.get(granted, "stop"), undefined);
  equal(Reflect.get(granted, "queries"), undefined);
  equal(granted.nodeId, node.nodeId);
});

async function codeOf(cluster: NodeCluster, call: () => Promise<unknown>): Promise<string | undefined> {
  try {
    await cluster.finish(call());
    return undefined;
  } catch (error) {
    return error instanceof NodeError ? error.code : String(error);
  }
}

Deno.test("a client cannot copy or diff a database that it may not read", async () => {
  const cluster = await NodeCluster.start(1);
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)", { database: "blog" }));
  const grants = [{ database: "shop", right: "schema" }] as const;
  const node = access.nodeFor({ id: undefined, role: "client", grants });
  const options = { from: "blog", asOf: { wallMs: Infinity }, replace: true, timeoutMs: 1_000 };
  equal(await codeOf(cluster, () => node.restoreAsOf("shop", options)), "forbidden");
  equal(await codeOf(cluster, () => node.restore("shop", bytes(), 1_000, { keepAs: "copy" })), "forbidden");
  for (const [target, keepAs] of [[PAST, "copy"], [{ database: "blog" }, "shop"]] as const) {
    equal(
      await codeOf(cluster, () => node.rollback("shop", { target, keepAs, timeoutMs: 1_000 })),
      "forbidden",
    );
  }
  equal(await codeOf(cluster, () => node.branch("blog", { name: "shop", timeoutMs: 1_000 })), "forbidden");
  equal(await codeOf(cluster, () => node.branch("shop", { name: "copy", timeoutMs: 1_000 })), "forbidden");
  equal(await codeOf(cluster, () => node.diff("shop", { ...DIFF, from: "blog" })), "forbidden");
  equal(await codeOf(cluster, () => node.diff("blog", { ...DIFF, from: "shop" })), "forbidden");
  await cluster.close();
});

Deno.test("clients see traffic only for databases that they may read, and none for nodes", async () => {
  const cluster = await NodeCluster.start(1);
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  for (const database of ["shop", "blog"]) {
    await cluster.finish(cluster.write(1, "CREATE TABLE t (a)", { database }));
  }
  const seen = async (principal: Omit<Principal, "id">) => {
    const { members, databases } = await cluster.finish(
      access.nodeFor({ id: undefined, ...principal }).traffic(),
    );
    return [members.length, ...databases.map(({ name }) => name).sort()];
  };
  deepStrictEqual(await seen({ role: "client", grants: [{ database: "shop", right: "read" }] }), [0, "shop"]);
  deepStrictEqual(await seen({ role: "monitor", grants: [] }), [1, "blog", "shop"]);
  await cluster.close();
});

Deno.test("the disk report names only the databases that the token may see", async () => {
  const directory = { fileBytes: 0, logBytes: 0, temporaryBytes: 0, otherBytes: 0 };
  const measureHost = () => Promise.resolve({ directory, residentBytes: 0 });
  const cluster = await NodeCluster.start(1, { measureHost });
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  await cluster.execute("CREATE TABLE t (a)", "shop");
  await cluster.finish(access.tokens.create(TOKEN_REQUEST));
  const seen = async (role: Principal["role"], ...grants: Principal["grants"]) => {
    const { members } = await cluster.finish(access.nodeFor({ id: undefined, role, grants }).traffic());
    return members.flatMap(({ disk }) => disk?.largest ?? []).map(({ name }) => name).sort();
  };
  deepStrictEqual(await seen("admin"), ["_walraft", "shop"]);
  deepStrictEqual(await seen("monitor"), ["_walraft", "shop"]);
  deepStrictEqual(await seen("client", { database: "blog", right: "read" }), []);
  await cluster.close();
});

Deno.test("clients see statistics only for databases that they may read", async () => {
  const cluster = await NodeCluster.start(1);
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  for (const database of ["shop", "blog"]) await cluster.execute("CREATE TABLE t (a)", database);
  const seen = async (role: Principal["role"], ...grants: Principal["grants"]) => {
    const report = await cluster.finish(access.nodeFor({ id: undefined, role, grants }).clusterStatistics());
    return ["blog", "shop"].filter((name) => JSON.stringify(report).includes(name));
  };
  deepStrictEqual(await seen("client", { database: "sh*", right: "read" }), ["shop"]);
  deepStrictEqual(await seen("client", { database: "*", right: "call" }), []);
  deepStrictEqual(await seen("monitor"), ["blog", "shop"]);

  // A rollback copy keeps its database's statistics.
  await rejects(cluster.rows(1, "SELECT missing FROM t", { database: "shop" }));
  const target = { index: cluster.node(1).changeIndex("shop") };
  const keepAs = "shop-undone-20261220-101500";
  await cluster.finish(cluster.node(1).rollback("shop", { target, keepAs, timeoutMs: 10_000 }));
  deepStrictEqual(await seen("client", { database: "shop-*", right: "read" }), []);
  deepStrictEqual(await seen("client", { database: "shop*", right: "read" }), ["shop"]);
  await cluster.close();
});

Deno.test("writers cannot change the schema and readers cannot write, even in transactions", async () => {
  const cluster = await NodeCluster.start(1);
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)", { database: "shop" }));
  const as = (right: "read" | "write", database = "shop") =>
    access.nodeFor({ id: undefined, role: "client", grants: [{ database, right }] });
  const options = { ...RESPONSE, needsWriter: true };
  const texts = ["DROP TABLE t", "/* SELECT */ create table u (a)", "-- INSERT\n;ALTER TABLE t RENAME TO u"];

  const writer = as("write");
  const transaction = await cluster.finish(
    writer.beginTransaction("shop", { access: "write", timeoutMs: 1_000 }),
  );
  for (const sql of texts) {
    await rejects(
      cluster.finish(transaction.run({ sql, parameters: [] }, options)),
      { code: "forbidden" },
      sql,
    );
  }
  await cluster.finish(transaction.run({ sql: "INSERT INTO t VALUES (1)", parameters: [] }, options));
  await cluster.finish(transaction.commit(1_000));
  for (const sql of texts) await rejects(cluster.finish(write(writer, sql)), { code: "forbidden" }, sql);

  // A first write would implicitly create a missing database. Write permission alone must not allow that.
  const pragma = [{ sql: "PRAGMA user_version = 1", parameters: [] }];
  const other = as("write", "other");
  const creating = other.write({ ...RESPONSE, database: "other", kind: "execute", statements: pragma });
  await rejects(cluster.finish(creating), { code: "database_not_found" });
  await rejects(cluster.finish(other.beginTransaction("other", { access: "write", timeoutMs: 1_000 })), {
    code: "database_not_found",
  });

  const reader = as("read");
  const reading = await cluster.finish(
    reader.beginTransaction("shop", { access: "write", timeoutMs: 1_000 }),
  );
  const insert = { sql: "INSERT INTO t VALUES (2)", parameters: [] };
  await rejects(cluster.finish(reading.run(insert, options)), { code: "read_only" });
  await rejects(cluster.finish(reading.run(insert, RESPONSE)), { code: "read_only" });
  await cluster.finish(reading.rollback());
  match(new TextDecoder().decode((await cluster.finish(count(reader))).fields.bytes), /\[\[1\]\]/);

  const session = new Session(reader, "shop", { format: "json", ...new ClientMemory() });
  const query = "SELECT changes(), last_insert_rowid(), random() IS NULL, 'changes (', 'random (' FROM t";
  for (const sql of [query, "BEGIN", query, "SAVEPOINT s", query, "RELEASE s", "COMMIT"]) {
    await cluster.finish(session.run(assertDefined(statementsOf(sql).next().value, "statement"), []));
  }

  // Even a read can create a missing database if it runs inside a write transaction. Read permission must not
  // allow that.
  const missing = await cluster.finish(
    as("read", "new").beginTransaction("new", { access: "write", timeoutMs: 1_000 }),
  );
  const select = { sql: "SELECT 1", parameters: [] };
  await rejects(cluster.finish(missing.run(select, RESPONSE)), { code: "database_not_found" });
  await cluster.close();
});

Deno.test("activity shows which token's statement blocks others", async () => {
  const cluster = await NodeCluster.start(1);
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)", { database: "shop" }));
  const { id, token } = await cluster.finish(
    access.tokens.create({ ...TOKEN_REQUEST, expiresMs: undefined }),
  );
  const client = access.nodeFor(await cluster.finish(admit(access, token)));
  const transaction = await cluster.finish(
    client.beginTransaction("shop", { access: "write", timeoutMs: 1_000 }),
  );
  const waiting = write(client, "DELETE FROM t");
  await cluster.advance(50);
  const { activities } = await cluster.finish(cluster.node(1).activity("shop"));
  deepStrictEqual(activities.map(({ kind, tokenId }) => [kind, tokenId]), [
    ["transaction", id],
    ["write", id],
  ]);
  await cluster.finish(transaction.rollback());
  await cluster.finish(waiting);
  await cluster.close();
});

Deno.test("only admins can see the database that stores tokens", async () => {
  const cluster = await NodeCluster.start(1);
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  await cluster.finish(access.tokens.create(TOKEN_REQUEST));
  const node = access.nodeFor({
    id: undefined,
    role: "client",
    grants: [{ database: "*", right: "schema" }, { database: "_walraft", right: "schema" }],
  });
  deepStrictEqual((await cluster.finish(node.listDatabases())).map(({ name }) => name), []);
  await rejects(cluster.finish(count(node, "_walraft")), { code: "forbidden" });
  await cluster.close();
});
