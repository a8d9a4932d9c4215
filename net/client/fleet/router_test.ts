/** Tests calls that follow a move. */
import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { sleep } from "../../../core/base/async/sleep.ts";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { Client } from "../client.ts";
import { ServerTransaction } from "../scripts/server_transaction.ts";

async function withShop(sizes: Record<string, number> = { a: 1, b: 1 }): Promise<ClientFleet> {
  const fixture = await ClientFleet.start(sizes);
  await fixture.fleet.execute("a", "shop", "CREATE TABLE t (a)");
  return fixture;
}

const COUNT = "SELECT count(*) AS n FROM t";

Deno.test("every kind of write follows moves under load and lost responses, exactly once", async () => {
  await using fixture = await withShop({ a: 3, b: 3 });
  const { fleet } = fixture;
  let requests = 0;
  fixture.intercept = async (url, { body }, send) => {
    const response = await send();
    // A transaction that loses an earlier response keeps its write lock, which would make a move fail.
    const isWrite = /(execute|batch)$/.test(url) || String(body).includes("COMMIT");
    if (isWrite && ++requests % 7 === 0) throw new TypeError("connection reset");
    return response;
  };
  const db = fixture.client("a").database("shop");
  const insert = "INSERT INTO t VALUES (?)";
  const writes: ((value: number) => Promise<unknown>)[] = [
    (value) => db.execute(insert, [value]),
    (value) => db.batch([{ sql: insert, params: [value] }, "SELECT 1"]),
    (value) =>
      db.transaction(async (tx) => {
        await tx.run(COUNT);
        await sleep(fleet.clock, 20);
        await tx.run(insert, [value]);
      }),
    async (value) => {
      const key = await db.queue({ sql: insert, params: [value] });
      for (let state = "waiting"; state !== "committed"; await sleep(fleet.clock, 10)) {
        ({ state } = await db.outcome(key));
        ok(state === "waiting" || state === "committed", state);
      }
    },
  ];
  let [count, isOver] = [0, false];
  const load = Promise.all(writes.map(async (write) => {
    while (!isOver) {
      const value = ++count;
      await write(value);
      ok(await db.first("SELECT 1 FROM t WHERE a = ?", [value], { level: "index" }));
      await sleep(fleet.clock, 10);
    }
  })).finally(() => isOver = true);
  load.catch(() => {});
  for (const [from, to] of ["ab", "ba", "ab", "ba"]) {
    await fleet.advance(300);
    await fleet.move("shop", from!, to!);
  }
  isOver = true;
  await fleet.finish(load);
  const expected = Array.from({ length: count }, (_, at) => [at + 1]);
  deepStrictEqual(await fleet.rows("a", "shop", "SELECT a FROM t ORDER BY a"), expected);
});

Deno.test("a write or a COMMIT whose response is lost just before a move is resolved in the new cluster", async () => {
  await using fixture = await withShop();
  const { fleet } = fixture;
  const db = fixture.client("a").database("shop");
  const cases = [
    ["INSERT", "a", "b", () => db.execute("INSERT INTO t VALUES (1)")],
    ["COMMIT", "b", "a", () => db.transaction((tx) => tx.run("INSERT INTO t VALUES (2)"))],
  ] as const;
  for (const [word, from, to, write] of cases) {
    let lose: (() => void) | undefined;
    fixture.intercept = async (_, { body }, send) => {
      const response = await send();
      if (lose !== undefined || !String(body).includes(word)) return response;
      return await new Promise((_, reject) => lose = () => reject(new TypeError("connection reset")));
    };
    const written: Promise<unknown> = write();
    await fleet.until(() => lose !== undefined);
    await fleet.move("shop", from, to);
    lose!();
    await fleet.finish(written);
  }
  deepStrictEqual(await fleet.rows("a", "shop", "SELECT a FROM t"), [[1], [2]]);
});

Deno.test("an explicit transaction follows until its first statement, and is lost afterward", async () => {
  await using fixture = await withShop();
  const { fleet } = fixture;
  const db = fixture.client("a").database("shop");
  const [unused, used] = [await db.begin(), await db.begin({ mode: "deferred" })];
  await fleet.finish(used.run(COUNT));
  await fleet.move("shop", "a", "b");
  await fleet.finish(unused.run("INSERT INTO t VALUES (1)").then(() => unused.commit()));
  const late = used.run("INSERT INTO t VALUES (2)").then(() => used.commit());
  await rejects(fleet.finish(late), { retry: "safe", mayHaveCommitted: false });
  deepStrictEqual(await fleet.rows("b", "shop", "SELECT a FROM t"), [[1]]);
});

Deno.test("a script's transaction follows a move, also while the old copy exists", async () => {
  await using fixture = await withShop();
  const { fleet } = fixture;
  await fleet.finish(fleet.beginMove("shop", "a", "b"));
  const stream = new ServerTransaction(fixture.client("a").database("shop"), false);
  await fleet.finish(stream.begin(["BEGIN IMMEDIATE"], { timeoutMs: 60_000 }));
  await fleet.finish(
    stream.run([{ sql: "INSERT INTO t VALUES (1)" }], "on", {}).then(() => stream.commit({})),
  );
  deepStrictEqual(await fleet.rows("b", "shop", "SELECT a FROM t"), [[1]]);
});

Deno.test("a read at level index is linearizable once after each move", async () => {
  await using fixture = await withShop();
  const { fleet } = fixture;
  const db = fixture.client("a", { level: "index" }).database("shop");
  const level = async (): Promise<string> => (await fleet.finish(db.query(COUNT))).level;
  equal(await level(), "index");
  for (const [from, to] of ["ab", "ba"]) {
    await fleet.move("shop", from!, to!);
    // A lagging node of the new cluster has reached the client's old index, and may still have an old copy.
    deepStrictEqual([await level(), await level()], ["linearizable", "index"]);
    const { index } = await fleet.finish(db.execute("INSERT INTO t VALUES (1)"));
    equal(db.lastIndex, index);
  }
});

Deno.test("a route outlasts an outage of the configured cluster, and the end of the other", async () => {
  await using fixture = await withShop();
  const { fleet, unreachable } = fixture;
  const db = fixture.client("a").database("shop");
  await fleet.move("shop", "a", "b");
  const urls: string[] = [];
  fixture.intercept = (url, _, send) => (urls.push(url.slice("http://127.0.0.1:".length)), send());
  await fleet.finish(db.query(COUNT));
  deepStrictEqual(urls.slice(1), [
    "8001/v1/databases/shop/query",
    "8001/v1/fleet?level=stale",
    "8101/v1/databases/shop/query",
  ]);
  unreachable.add("a");
  await fleet.finish(db.execute("INSERT INTO t VALUES (1)"));
  ok((await fleet.finish(Array.fromAsync(db.backup()))).length > 0);
  unreachable.clear();
  await fleet.move("shop", "b", "a");
  unreachable.add("b");
  deepStrictEqual(await fleet.finish(db.first(COUNT)), { n: 1 });
});

Deno.test("a route to a cluster that has been replaced leads to the replacement, at the same URL", async () => {
  await using fixture = await withShop();
  const { fleet } = fixture;
  const db = fixture.client("a").database("shop");
  await fleet.move("shop", "a", "b");
  await fleet.finish(db.query(COUNT));
  const [oldUrl] = fleet.urlsOf("b");
  await fleet.add("new", 1);
  await fleet.finish(fleet.steps("new")("replace", { cluster: "b", urls: [oldUrl!] }));
  await fleet.finish(fleet.steps("a")("refresh", {}));
  fixture.intercept = (url, init) => fixture.fetch(url.replace(oldUrl!, fleet.urlsOf("new")[0]!), init);
  await rejects(fleet.finish(db.query(COUNT)), {
    code: "data_damaged",
    message: /moved here from cluster a/,
  });
});

Deno.test("a client keeps working after its configured cluster has left", async () => {
  await using fixture = await withShop();
  const { fleet } = fixture;
  await fleet.move("shop", "a", "b");
  await fleet.finish(fleet.steps("a")("leave", { cluster: "a" }));
  const client = fixture.client("a");
  await fleet.finish(client.createDatabase("new"));
  await fleet.finish(client.createDatabase("copy", { from: "shop" }));
  await fleet.finish(client.database("copy").execute("INSERT INTO t VALUES (1)"));
  const listed = await fleet.finish(client.databasesMatching("*"));
  deepStrictEqual(listed.map(({ name, cluster }) => `${name} ${cluster}`), ["copy b", "new b", "shop b"]);
});

Deno.test("drops, uploads and restores never follow, even along a known route", async () => {
  await using fixture = await withShop();
  const { fleet } = fixture;
  const client = fixture.client("a");
  const db = client.database("shop");
  await fleet.move("shop", "a", "b");
  const file = await fleet.finish(new Response(db.backup()).bytes());
  const { index } = await fleet.finish(db.execute("INSERT INTO t VALUES (1)"));
  const calls = [
    () => client.dropDatabase("shop"),
    () => db.restore(file),
    () => db.restoreAsOf(index, { replace: true }),
  ];
  for (const call of calls) {
    const message = /in cluster b, .* connect to http:\/\/127.0.0.1:8101 instead/;
    await rejects(fleet.finish<unknown>(call()), { code: "database_moved", retry: "never", message });
  }
  deepStrictEqual(await fleet.finish(db.first(COUNT)), { n: 1 });
});

Deno.test("a drop with followMove reaches the owner, and fails if it arrives after further moves", async () => {
  await using fixture = await withShop();
  const { fleet } = fixture;
  const drop = () => fixture.client("a").dropDatabase("shop", { followMove: true, timeoutMs: 600_000 });
  await fleet.move("shop", "a", "b");
  const [isSent, isReleased] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  fixture.intercept = async (_, { method }, send) => {
    if (method === "DELETE") await (isSent.resolve(), isReleased.promise);
    return await send();
  };
  const delayed = drop();
  await fleet.finish(isSent.promise);
  await fleet.move("shop", "b", "a");
  await fleet.move("shop", "a", "b");
  isReleased.resolve();
  await rejects(fleet.finish(delayed), { code: "fleet_refused", message: /in epoch 1: its epoch is 3/ });
  equal((await fleet.finish(drop())).movedFrom, "a");
  await rejects(fleet.rows("b", "shop", COUNT), { code: "database_not_found" });
});

Deno.test("the token goes only to listed clusters, and never from https to http", async () => {
  await using fixture = await withShop();
  const { fleet } = fixture;
  await fleet.move("shop", "a", "b");
  const origins = new Set<string>();
  let cluster = "b";
  fixture.intercept = async (url, _, send) => {
    origins.add(new URL(url).origin);
    const response = await send();
    if (response.status !== 421) return response;
    const { error } = await response.json();
    return Response.json(
      { error: { ...error, cluster, location: "http://127.0.0.1:8999" } },
      { status: 421 },
    );
  };
  const query = (url: string) =>
    fleet.finish(new Client(url, {}, fixture.runtime).database("shop").query(COUNT));
  await rejects(query("https://127.0.0.1:8001"), { message: /never sends its token over http/ });
  deepStrictEqual([...origins], ["https://127.0.0.1:8001"]);
  await query("http://127.0.0.1:8001");
  cluster = "unlisted";
  await rejects(query("http://127.0.0.1:8001"), { message: /does not list that cluster/ });
  ok(!origins.has("http://127.0.0.1:8999"));
});

Deno.test("creating a copy of a template finds a database of that name in another cluster", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  const create = (name: string, ifNotExists: boolean) =>
    fleet.finish(fixture.client("a").createDatabase(name, { from: "template", ifNotExists }));
  await fleet.execute("a", "template", "CREATE TABLE t (a)");
  for (const name of ["moved", "stayed"]) await create(name, true);
  await fleet.move("moved", "a", "b");
  equal((await create("moved", true)).created, false);
  await rejects(create("moved", false), { code: "database_exists" });
  await fleet.move("template", "a", "b");
  equal((await create("stayed", true)).created, false);
  await fleet.finish(fixture.client("a").dropDatabase("stayed"));
  // A cluster that runs release 0.7 keeps the name of a dropped database.
  const error = { code: "bad_request", message: "Unknown step", retry: "never", details: { field: "step" } };
  fixture.intercept = (url, _init, send) =>
    url.endsWith("/steps") ? Promise.resolve(Response.json({ error }, { status: 400 })) : send();
  await rejects(create("stayed", true), { code: "fleet_refused", message: /cluster a owns that name/ });
  fixture.intercept = (_url, _init, send) => send();
  equal((await create("stayed", false)).created, true);
  deepStrictEqual(await fleet.rows("b", "stayed", "SELECT count(*) FROM t"), [[0]]);
  await rejects(fleet.execute("a", "stayed", "CREATE TABLE u (a)"), { code: "database_moved" });
});
