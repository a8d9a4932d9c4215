/** Tests the call socket against the three nodes that `call_socket_test.ts` has started. */
import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { execFile, execFileSync } from "node:child_process";
import { channel } from "node:diagnostics_channel";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createHttpServer, request as httpRequest } from "node:http";
import { connect as dial, createServer } from "node:net";
import process from "node:process";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createServer as createTlsServer } from "node:tls";
import { promisify } from "node:util";
import { connect } from "walraft";

const { urls, token, processIds, tls } = JSON.parse(process.argv[2]);
const ENDLESS = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
const COUNTER = "SELECT n FROM counter WHERE id = 1";
const UNKEYED = { idempotencyKey: false };
const NAME = "calls";

const times = (count, work) => Promise.all(Array.from({ length: count }, (_, at) => work(at)));
const admin = connect(urls, { token, socket: false });
const http = admin.database(NAME);
await http.batch([
  "CREATE TABLE t (v)",
  "CREATE TABLE counter (id INTEGER PRIMARY KEY, n)",
  "INSERT INTO counter VALUES (1, 0)",
]);

/** Returns a client once its calls take this path, which is `socket` or the reason for HTTP. */
async function open(url = urls, options = {}, path = "socket") {
  const paths = [];
  const onCall = ({ transport, httpReason }) => transport && paths.push(httpReason ?? transport);
  const client = connect(url, { token, onCall, ...options });
  const db = client.database(NAME);
  const reopen = async () => {
    while ((await db.query("SELECT 1"), paths.splice(0).at(-1) !== path)) await sleep(10);
  };
  await reopen();
  return { client, db, reopen, paths: () => [...new Set(paths.splice(0))] };
}

const openOnly = (url, options) => open(url, { discover: false, socket: true, ...options });

async function outcomeOf(call) {
  try {
    const { timeMs: _, index: __, ageMs, ...result } = await call();
    return { ...result, age: typeof ageMs };
  } catch ({ stack, code, message, status, retry, mayHaveCommitted, details }) {
    match(stack, /call_socket\.mjs/);
    return { code, message, status, retry, mayHaveCommitted, details };
  }
}

/** Starts a TCP proxy to the second node. `onResponse` can return false to drop the bytes. */
async function startProxy(context) {
  const proxy = { onResponse: () => true, onRequest: (chunk) => chunk };
  const server = createServer((client) => {
    const node = dial(new URL(urls[1]).port, "127.0.0.1");
    client.unref().on("data", (chunk) => node.write(proxy.onRequest(chunk, client)));
    node.unref().on("data", (chunk) => proxy.onResponse(chunk, client) && client.write(chunk));
    for (const [from, to] of [[client, node], [node, client]]) {
      from.on("error", () => {}).on("close", () => to.destroy());
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close());
  return Object.assign(proxy, { url: `http://127.0.0.1:${server.address().port}` });
}

test("results and errors equal those of HTTP", async () => {
  const values = [
    null,
    true,
    -0,
    { real: -0 },
    1.5,
    1e21,
    { real: 3 },
    2n ** 62n,
    "",
    'é"\\\n\0😀\ud800',
    Uint8Array.of(0, 255),
  ];
  const calls = [
    ...values.map((value) => (db) => db.query("SELECT ?1 AS v, typeof(?1) AS type", [value])),
    (db) => db.query('SELECT :a AS "__proto__", 2 AS b, 3 AS b', { a: 1 }),
    (db) => db.query("SELECT 1, 2.0", [], { rows: "arrays", integers: "bigint" }),
    (db) => db.query("SELECT 1", [], { level: "index" }),
    (db) => db.query("SELECT 1", [], { level: "stale", index: 1 }),
    (db) => db.query("SELECT zeroblob(1e6) AS b"),
    (db) => db.query("SELECT * FROM absent"),
    (db) => db.query("SELECT ?"),
    (db) => db.query(""),
    (db) => db.query("DELETE FROM t"),
    (db) => db.execute("DELETE FROM t", [], { guard: true }),
    (db) => db.execute("INSERT INTO counter VALUES (1, 0)", [], { idempotencyKey: "a key" }),
    (db) => db.execute("SELECT 1", [], { idempotencyKey: "k".repeat(256) }),
    (db) => db.execute("INSERT INTO t VALUES (1) RETURNING zeroblob(1e5)", [], { dryRun: true }),
    (db) => db.batch(["SELECT 1", "SELECT nothing"]),
    (db) => db.module("absent").call(1),
    (db) => db.transaction((tx) => tx.query("SELECT ? AS v, zeroblob(1e5)", [2n ** 62n])),
    (db) => db.transaction((tx) => tx.query("SELECT * FROM absent")),
  ];
  // The first node has a serving process. An error can name the leader, so each call gets new clients.
  for (const url of urls.slice(0, 2)) {
    for (const call of calls) {
      const plain = connect(url, { token, discover: false, database: NAME });
      const expected = await outcomeOf(() => call(plain));
      const { db, paths } = await openOnly(url);
      deepStrictEqual([await outcomeOf(() => call(db)), paths()], [expected, ["socket"]], String(call));
    }
  }
});

test("calls count in the metrics and statistics of their route", async () => {
  const { db } = await openOnly(urls[0]);
  const counted = async () => {
    const response = await fetch(`${urls[0]}/metrics`, { headers: { authorization: `Bearer ${token}` } });
    return Number(/requests_total\{route="query",status="2xx"\} (\d+)/.exec(await response.text())[1]);
  };
  const before = await counted();
  for (let round = 0; round < 10; round++) {
    await times(30, () => db.query("SELECT n AS counted FROM counter"));
  }
  while (await counted() < before + 300) await sleep(50);
  equal(await counted(), before + 300);
  const runs = async () => (await http.statistics()).statements.find(({ sql }) => /counted/.test(sql))?.calls;
  while (await runs() !== 300) await sleep(50);
});

test("reads on every node see each acknowledged write", async () => {
  const readers = await Promise.all(urls.map((url) => openOnly(url)));
  let [acknowledged, isDone] = [0, false];
  const reading = times(12, async (at) => {
    while (!isDone) {
      const least = acknowledged;
      ok((await readers[at % 3].db.first(COUNTER)).n >= least);
    }
  });
  for (let count = 0; count < 30; count++) {
    acknowledged = (await http.execute("UPDATE counter SET n = n + 1 RETURNING n")).rows[0].n;
  }
  isDone = true;
  await reading;
  deepStrictEqual(readers.flatMap(({ paths }) => paths()), ["socket", "socket", "socket"]);
});

test("clients that share a socket keep their own permissions, and a revocation applies to the next call", async () => {
  const issued = await admin.createToken({ grants: [{ database: NAME, right: "read" }] });
  const [full, limited] = [await open(), await open(urls, { token: () => issued.token })];
  const remove = ({ db }) => db.execute("DELETE FROM t WHERE false").then(() => "ok", ({ code }) => code);
  deepStrictEqual(await Promise.all([full, limited, full].map(remove)), ["ok", "forbidden", "ok"]);
  await rejects(limited.client.database("_walraft").query("SELECT * FROM tokens"), { code: "forbidden" });
  await admin.revokeToken(issued.id);
  await rejects(limited.db.query("SELECT 1"), { code: "unauthorized" });
  deepStrictEqual([full.paths(), limited.paths()], [["socket"], ["socket"]]);
});

test("a slow query delays no other, and an abort stops it", async () => {
  const { db, paths } = await open();
  const controller = new AbortController();
  const aborted = rejects(db.query(ENDLESS, [], { signal: controller.signal }), { code: "cancelled" });
  const isRunning = async () => JSON.stringify(await http.activity()).includes("RECURSIVE");
  while (!await isRunning()) await sleep(10);
  await times(5, () => db.query(COUNTER));
  controller.abort();
  await aborted;
  while (await isRunning()) await sleep(10);
  deepStrictEqual(paths(), ["socket"]);
});

test("a transaction can mix both paths, and a burst beyond the socket's limit is served", async () => {
  const { db, paths } = await open();
  await db.transaction(async (tx) => {
    await tx.execute("INSERT INTO t VALUES ('mixed')");
    await tx.execute("INSERT INTO t VALUES (substr(?, 1, 0) || 'mixed')", ["é😀".repeat(50_000)]);
    deepStrictEqual(await tx.first("SELECT count(*) AS n FROM t WHERE v = 'mixed'"), { n: 2 });
  });
  deepStrictEqual(paths(), ["socket", "size"]);
  await times(1_050, async (at) => equal((await db.first("SELECT ? AS n", [at])).n, at));
  deepStrictEqual(paths().sort(), ["socket"]);
});

test("beyond the budget for stacks, an error still names its line, and the caller keeps its context", async () => {
  const storage = new AsyncLocalStorage();
  const { db } = await open();
  await times(50, (at) =>
    storage.run(at, async function applicationFunction() {
      for (let count = 0; count < 30; count++) {
        await db.query(COUNTER, [], { level: "stale" }).catch(() => {});
      }
      try {
        await db.first("SELECT nothing");
      } catch (error) {
        match(error.stack, /applicationFunction.*call_socket\.mjs/);
      }
      equal(storage.getStore(), at);
    }));
});

test("mocks, tracing and fake timers that are installed later see every call", async (context) => {
  const { db, paths, reopen } = await open(urls, { attemptsMax: 1 });
  const mocked = context.mock.method(
    globalThis,
    "fetch",
    () => Promise.resolve(Response.json({ columns: ["a"], rows: [["mocked"]] })),
  );
  deepStrictEqual([await db.first("SELECT 1 AS a"), paths()], [{ a: "mocked" }, ["fetch"]]);
  mocked.mock.restore();
  const traced = [];
  const listener = ({ request }) => traced.push(request.method);
  channel("undici:request:create").subscribe(listener);
  await db.query("SELECT 1");
  channel("undici:request:create").unsubscribe(listener);
  deepStrictEqual([traced.at(-1), paths()], ["POST", ["tracing"]]);
  await reopen();
  const clearReal = clearTimeout;
  context.mock.timers.enable();
  // `fetch` must still clear the real timer of an idle connection, or that timer crashes after a garbage collection.
  const clearFake = clearTimeout;
  globalThis.clearTimeout = (timer) => (clearReal(timer), clearFake(timer));
  const late = rejects(db.query(ENDLESS, [], { timeoutMs: 20_000 }), { code: "timeout" });
  await db.query("SELECT 1");
  context.mock.timers.tick(20_000);
  context.mock.timers.reset();
  await late;
  deepStrictEqual(paths(), ["timers"]);
});

test("a MockAgent gets HTTP, and a ProxyAgent gets the socket", async (context) => {
  const { db, reopen } = await openOnly(urls[0]);
  const { default: undici } = await import("undici");
  const stock = undici.getGlobalDispatcher();
  context.after(() => undici.setGlobalDispatcher(stock));
  const mock = new undici.MockAgent();
  mock.get(urls[0]).intercept({ path: /query/, method: "POST" }).reply(200, { columns: ["a"], rows: [[7]] });
  undici.setGlobalDispatcher(mock);
  deepStrictEqual(await db.first("SELECT 1 AS a"), { a: 7 });
  let tunneled = "";
  const server = createHttpServer().on("connect", (_, client) => {
    const node = dial(new URL(urls[0]).port, "127.0.0.1").unref().on("error", () => {});
    client.unref().on("error", () => {}).write("HTTP/1.1 200 OK\r\n\r\n");
    client.on("data", (chunk) => tunneled += chunk).pipe(node).pipe(client);
  });
  await once(server.unref().listen(0, "127.0.0.1"), "listening");
  const uri = `http://127.0.0.1:${server.address().port}`;
  undici.setGlobalDispatcher(new undici.ProxyAgent({ uri, proxyTunnel: true }));
  await reopen();
  match(tunneled, /walraft-calls2/);
});

test("the socket presents the client certificate of the current dispatcher", async (context) => {
  const key = Symbol.for("undici.globalDispatcher.2");
  const stock = globalThis[key];
  context.after(() => globalThis[key] = stock);
  const { ca } = tls;
  const load = (name) => ({
    ca,
    cert: readFileSync(tls[name].certificate),
    key: readFileSync(tls[name].key),
  });
  let recipient;
  const server = createTlsServer({ ...load("proxy"), requestCert: true }, (client) => {
    const name = client.getPeerCertificate().subject.CN;
    const node = dial(new URL(urls[1]).port, "127.0.0.1").unref().on("error", () => {});
    node.on("data", (chunk) => chunk.includes("marker") && (recipient = name));
    client.unref().on("error", () => {}).pipe(node).pipe(client);
  });
  await once(server.unref().listen(0, "127.0.0.1"), "listening");
  const url = `https://127.0.0.1:${server.address().port}`;
  let opened;
  for (const name of ["first", "second"]) {
    globalThis[key] = new stock.constructor({ connect: load(name) });
    opened = await openOnly(url, { attemptsMax: 1 });
    await opened.db.query("SELECT 'marker'");
    deepStrictEqual([recipient, opened.paths()], [name, ["socket"]]);
  }
  globalThis[key] = new stock.constructor({ connect: { ca } });
  await rejects(opened.db.query("SELECT 1"));
});

test("a proxy that adds a forwarding header gets HTTP, unless the socket is forced", async (context) => {
  const proxy = await startProxy(context);
  proxy.onRequest = (chunk) =>
    chunk.includes("GET /v1/calls")
      ? String(chunk).replace("\r\n", "\r\nx-forwarded-for: 192.0.2.1\r\n")
      : chunk;
  // A stale read causes no discovery, which would bypass the proxy.
  await open(proxy.url, { level: "stale" }, "proxy");
  await open(proxy.url, { level: "stale", socket: true });
});

test("an HTTP proxy that adds no header gets HTTP too", async (context) => {
  const forward = ({ url, method, headers }) => httpRequest(urls[0] + url, { method, headers, agent: false });
  const server = createHttpServer((request, response) => {
    request.pipe(forward(request)).on("response", (reply) => {
      reply.pipe(response.writeHead(reply.statusCode, reply.headers));
    });
  });
  server.on("upgrade", (request, client) => {
    forward(request).end().on("upgrade", ({ headers }, node) => {
      const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
      client.unref().on("error", () => {}).write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join("")}\r\n`);
      client.pipe(node.unref().on("error", () => {})).pipe(client);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close());
  const url = `http://127.0.0.1:${server.address().port}`;
  let path;
  const onCall = ({ transport, httpReason }) => path = httpReason ?? transport;
  const db = connect(url, { token, database: NAME, level: "stale", onCall });
  do await db.query("SELECT 1"); while (path === "connecting");
  equal(path, "proxy");
  await openOnly(url);
});

test("a lost response is replayed with a key, and reported without one", async (context) => {
  const proxy = await startProxy(context);
  const { db, reopen } = await openOnly(proxy.url);
  const cutNext = () => {
    proxy.onResponse = (_, client) => void (proxy.onResponse = () => true, client.destroy());
  };
  cutNext();
  ok((await db.execute("INSERT INTO t VALUES ('cut')")).replayed);
  await reopen();
  cutNext();
  await rejects(db.execute("INSERT INTO t VALUES ('cut')", [], UNKEYED), { mayHaveCommitted: true });
  await reopen();
  await db.transaction((tx) => tx.execute("INSERT INTO t VALUES ('cut')").then(cutNext));
  deepStrictEqual(await http.first("SELECT count(*) AS n FROM t WHERE v = 'cut'"), { n: 3 });
});

test("a silently dropped socket is abandoned", async (context) => {
  const proxy = await startProxy(context);
  const { db } = await openOnly(proxy.url);
  proxy.onResponse = (_, dropped) => void (proxy.onResponse = (_, client) => client !== dropped);
  await rejects(db.execute("DELETE FROM t WHERE false", [], UNKEYED), /stopped responding/);
  await db.query("SELECT 1");
});

test("a script exits after its last call, although a socket is open or its handshake hangs", async (context) => {
  const proxy = await startProxy(context);
  // The script fails if an unreferenced timer still gets to run.
  const script = `import { connect } from "walraft";
    let path;
    const onCall = ({ transport }) => path = transport;
    const db = connect("${proxy.url}", { token: "${token}", database: "${NAME}", discover: false, socket: true, onCall });
    for (let count = 0; count < 5 || path !== process.argv[1]; count++) await db.query("SELECT 1");
    db.execute("INSERT INTO t VALUES ('exit')").then(() => {
      console.log(path);
      setTimeout(() => process.exit(1), 2_000).unref();
    });`;
  for (const path of ["socket", "http"]) {
    const { stdout } = await promisify(execFile)(process.execPath, [
      "--input-type=module",
      "-e",
      script,
      path,
    ]);
    equal(stdout, `${path}\n`);
    proxy.onResponse = (chunk) => !chunk.includes("101 Switching");
  }
});

test("a script exits although fake timers were installed during its last call", async () => {
  const script = `import { connect } from "walraft";
    let path;
    const onCall = ({ transport }) => path = transport;
    const db = connect("${
      urls[1]
    }", { token: "${token}", database: "${NAME}", discover: false, socket: true, onCall });
    while (path !== "socket") await db.query("SELECT 1");
    const last = db.query("SELECT 1");
    const real = { setTimeout, clearTimeout };
    Object.assign(globalThis, { setTimeout: () => 0, clearTimeout: () => {} });
    await last;
    Object.assign(globalThis, real);
    console.log(path);
    setTimeout(() => process.exit(1), 2_000).unref();`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", script]);
  equal(stdout, "socket\n");
});

async function leaderIndex() {
  await http.query("SELECT 1");
  return urls.indexOf(`http://${(await admin.cluster()).leaderHttpAddress}`);
}

test("a leader without a majority serves no read", async (context) => {
  const leader = await leaderIndex();
  const { db, paths } = await openOnly(urls[leader], { attemptsMax: 1 });
  await times(20, () => db.query(COUNTER));
  const others = processIds.filter((_, at) => at !== leader);
  for (const id of others) process.kill(id, "SIGSTOP");
  context.after(() => others.forEach((id) => process.kill(id, "SIGCONT")));
  // A signal takes effect a little after it is sent.
  while (await db.query(COUNTER, [], { timeoutMs: 200 }).catch(() => false));
  await times(8, () => rejects(db.query(COUNTER, [], { timeoutMs: 500 })));
  ok(paths().includes("socket"));
});

test("a deposed leader serves no stale read", async (context) => {
  const leader = await leaderIndex();
  const { db, paths } = await openOnly(urls[leader]);
  await times(20, () => db.query(COUNTER));
  // The socket must not count as idle after the election, so this process is blocked and its clock stands still.
  const { now } = Date;
  const frozenMs = now();
  context.after(() => Date.now = now);
  Date.now = () => frozenMs;
  const pause = `process.kill(${processIds[leader]}, "SIGSTOP");
    const { connect } = await import("walraft");
    const db = connect("${
      urls[(leader + 1) % 3]
    }", { token: "${token}", database: "${NAME}", discover: false, timeoutMs: 120_000 });
    console.log((await db.execute("UPDATE counter SET n = n + 1 RETURNING n")).rows[0].n);`;
  context.after(() => process.kill(processIds[leader], "SIGCONT"));
  const n = Number(execFileSync(process.execPath, ["--input-type=module", "-e", pause]));
  const reads = times(32, () => db.first(COUNTER));
  await sleep(0);
  process.kill(processIds[leader], "SIGCONT");
  deepStrictEqual(await reads, Array(32).fill({ n }));
  deepStrictEqual(paths(), ["socket"]);
});
