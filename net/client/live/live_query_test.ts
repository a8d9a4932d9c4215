/** Tests the client's live queries against complete nodes, with a manual clock. */
import assert from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { LiveCluster } from "../../../tests/support/live_cluster.ts";
import { deployment } from "../../../tests/support/module_text.ts";
import { type Database, type LiveQuery, sql, type WalraftError } from "../mod.ts";

const TASKS = sql`SELECT title FROM task ORDER BY id`;

async function titles(live: LiveQuery<{ title?: unknown }>): Promise<unknown[] | undefined> {
  const { value } = await live.next();
  return value?.map((row: { title?: unknown }) => row.title);
}

const add = (db: Database, title: string) => db.execute(sql`INSERT INTO task (title) VALUES (${title})`);

Deno.test("live() yields each new result, and a slow loop gets only the latest", () =>
  LiveCluster.with(1, async (fixture) => {
    const db = fixture.connect().database("main");
    const [live, fast] = [db.live(TASKS), db.live(TASKS)];
    assert.deepEqual(await Promise.all([titles(live), titles(fast)]), [[], []]);
    let index = 0;
    for (const title of ["a", "b", "c"]) {
      ({ index } = await add(db, title));
      assert.equal((await titles(fast))!.at(-1), title);
    }
    assert.deepEqual([await titles(live), live.columns], [["a", "b", "c"], ["title"]]);
    assert.ok(live.index >= index);
    assert.equal(fixture.streams.length, 1);
    db.close();
  }));

Deno.test("live() decodes values like query()", () =>
  LiveCluster.with(1, async (fixture) => {
    const db = fixture.connect().database("main");
    const query = sql`SELECT 3 AS a, 3.0 AS b, ${2n ** 60n} AS c, x'01' AS d, ${"å\n\r"} AS e`;
    for (const options of [{}, { integers: "bigint" }, { rows: "arrays" }] as const) {
      for await (const rows of db.live(query, undefined, options)) {
        assert.deepEqual(rows, (await db.query(query, undefined, options)).rows);
        break;
      }
    }
    assert.throws(() => db.live(query, undefined, { asOf: 1 } as object), { code: "invalid_argument" });
  }));

Deno.test("return(), a signal and close() each end a waiting loop and release the connection", () =>
  LiveCluster.with(1, async (fixture) => {
    const client = fixture.connect();
    const db = client.database("main");
    const endings: ((live: LiveQuery<object>, controller: AbortController) => unknown)[] = [
      (live) => live.return(),
      (_, controller) => controller.abort(),
      () => db.close(),
      () => client.close(),
    ];
    for (const end of endings) {
      const controller = new AbortController();
      const live = db.live(TASKS, undefined, { signal: controller.signal });
      await live.next();
      const waiting = live.next();
      end(live, controller);
      assert.equal((await waiting).done, true);
      await fixture.until(() => fixture.streams.at(-1)!.isClosed);
    }
    assert.equal((await db.live(TASKS, undefined, { signal: AbortSignal.abort() }).next()).done, true);
    assert.equal(fixture.streams.length, endings.length);
  }));

Deno.test("a subscription that fails does not end or repeat the others", () =>
  LiveCluster.with(1, async (fixture) => {
    const client = fixture.connect();
    const db = client.database("main");
    const live = db.live(TASKS);
    await live.next();
    await Promise.all([
      assert.rejects(db.live("SELECT * FROM missing").next(), { code: "sql_error" }),
      assert.rejects(db.live("").next(), { code: "bad_request" }),
      assert.rejects(db.live("DELETE FROM task").next(), { code: "read_only" }),
      assert.rejects(client.database("other").live(TASKS).next(), { code: "database_not_found" }),
      db.live("SELECT 1").next(),
    ]);
    const next = titles(live);
    await add(db, "a");
    assert.deepEqual(await next, ["a"]);
    await db.execute("DROP TABLE task");
    await assert.rejects(live.next(), { code: "sql_error" });
    client.close();
  }));

Deno.test("only the subscriptions beyond the limit of a stream fail", () =>
  LiveCluster.with(1, async (fixture) => {
    const db = fixture.connect().database("main");
    const length = LIMITS.subscriptionsPerStreamMax + 1;
    const all = Array.from({ length }, () => db.live(TASKS).next().then(() => "ok", (error) => error.code));
    const outcomes = await Promise.all(all);
    assert.deepEqual(
      [outcomes.lastIndexOf("ok"), outcomes.indexOf("invalid_argument")],
      [length - 2, length - 1],
    );
    db.close();
  }));

Deno.test("watch() follows a read-only procedure, even one named watch, and reports errors", () =>
  LiveCluster.with(1, async (fixture) => {
    const db = fixture.connect().database("main");
    const code =
      `watch: (input) => [input, ask("SELECT count(*) FROM task")[0]], clear: () => ask("DELETE FROM task")`;
    await db.execute("CALL modules.deploy(?)", [deployment("board", code, ["watch"])]);
    const board = db.module("board");
    const [seen, errors] = [[] as unknown[], [] as WalraftError[]];
    const stop = board.watch!.watch({ big: 2n ** 60n }, (result) => seen.push(result));
    board.clear!.watch(() => assert.fail(), { onError: (error) => errors.push(error) });
    await fixture.until(() => seen.length === 1 && errors.length === 1);
    const expected = [await board.watch!({ big: 2n ** 60n })];
    await add(db, "a");
    await fixture.until(() => seen.length === 2);
    assert.deepEqual(seen, [...expected, await board.watch!({ big: 2n ** 60n })]);
    assert.equal(errors[0]!.code, "read_only");
    stop();
    await fixture.until(() => fixture.streams.at(-1)!.isClosed);
  }));

for (const added of ["fast", "slow"]) {
  Deno.test(`a slow live query delivers results while ${added} subscriptions keep reopening the stream`, () =>
    LiveCluster.with(1, async (fixture) => {
      const { pool } = fixture.cluster.node(1).member;
      const read = pool.read.bind(pool);
      pool.read = async (view, query) => {
        if (query.kind === "live" && query.live.queries[0]?.sql.includes("slow")) await fixture.sleep(2_500);
        return await read(view, query);
      };
      await fixture.cluster.execute("CREATE TABLE t (v)", "other");
      const client = fixture.connect();
      const db = client.database("main");
      const slow = db.live<{ slow: number }>("SELECT count(*) AS slow FROM task");
      let previous = -1;
      let delayMsMax = 0;
      const { clock } = fixture.cluster.network;
      for (const which of ["first", "second", "third"]) {
        let count: number | undefined;
        void slow.next().then(({ value }) => count = value?.[0]?.slow);
        for (let round = 0; count === undefined; round++) {
          assert.ok(round < 50, `the ${which} result never arrived`);
          await add(db, "a");
          const startMs = clock.nowMs();
          void client.database("other").live(`SELECT ${round} AS ${added}`).next()
            .then(() => delayMsMax = Math.max(delayMsMax, clock.nowMs() - startMs));
          await fixture.sleep(400);
        }
        assert.ok(count > previous);
        previous = count;
      }
      if (added === "fast") assert.ok(delayMsMax < 1_500, `a fast subscription waited ${delayMsMax} ms`);
      client.close();
    }));
}

const FAULTS: Readonly<Record<string, (fixture: LiveCluster, id: number) => void>> = {
  "stops sending": (fixture, id) => fixture.silence(id),
  "is cut off from the cluster": (fixture, id) => fixture.isolate(id),
  "shuts down": (fixture, id) => fixture.stopStreams(id),
};

for (const [what, cause] of Object.entries(FAULTS)) {
  Deno.test(`live() continues on another node if its only known node ${what}`, () =>
    LiveCluster.with(3, async (fixture) => {
      const db = fixture.connect({}, 3).database("main");
      const live = db.live(TASKS);
      await live.next();
      const { nodeId } = fixture.streams.at(-1)!;
      cause(fixture, nodeId);
      const next = titles(live);
      await add(fixture.connect({ discover: false }, nodeId % 3 + 1).database("main"), "a");
      assert.deepEqual(await next, ["a"]);
      assert.notEqual(fixture.streams.at(-1)!.nodeId, nodeId);
      db.close();
    }));
}

Deno.test("live() leaves a spare, which has no data, for another node", () =>
  LiveCluster.with(3, async (fixture) => {
    await fixture.connect().changeMember(3, { role: "spare" });
    await fixture.until(() => !fixture.cluster.node(3).runsHere("read"));
    const db = fixture.connect({}, 3).database("main");
    assert.deepEqual(await titles(db.live(TASKS)), []);
    assert.deepEqual(fixture.streams.map(({ nodeId }) => nodeId === 3), [true, false]);
    db.close();
  }));

Deno.test("live() never goes back in time when it resumes on a node that lags", () =>
  LiveCluster.with(3, async (fixture) => {
    const db = fixture.connect({ discover: false }, 1, 3).database("main");
    const live = db.live(TASKS);
    await live.next();
    fixture.isolate(3);
    await add(db, "a");
    assert.deepEqual(await titles(live), ["a"]);
    fixture.stopStreams(1);
    const next = titles(live);
    await fixture.until(() => fixture.streams.at(-1)!.nodeId === 3);
    await add(fixture.connect({}, 2).database("main"), "b");
    await fixture.sleep(300);
    fixture.rejoin(3);
    assert.deepEqual(await next, ["a", "b"]);
    db.close();
  }));

Deno.test("a reopened stream accepts no result older than a subscription's last one", () =>
  LiveCluster.with(1, async (fixture) => {
    const db = fixture.connect().database("main");
    const tasks = db.live(TASKS);
    await tasks.next();
    await add(db, "a");
    await tasks.next();
    const node = fixture.cluster.node(1);
    const live = node.live.bind(node);
    const requests: unknown[] = [];
    node.live = (
      request,
      listener,
    ) => (requests.push([request.level, request.minIndex]), live(request, listener));
    await db.live("SELECT 1").next();
    assert.deepEqual(requests, [["index", tasks.index], ["linearizable", undefined]]);
    db.close();
  }));

Deno.test("live() fails if no node can be reached for its first result", () =>
  LiveCluster.with(1, async (fixture) => {
    const db = fixture.connect({ timeoutMs: 2_000 }, 9).database("main");
    await assert.rejects(db.live(TASKS).next(), { code: "network_error" });
  }));

Deno.test("the client's timeoutMs is the time limit of a live query", () =>
  LiveCluster.with(1, async (fixture) => {
    const node = fixture.cluster.node(1);
    const live = node.live.bind(node);
    const timeouts: number[] = [];
    node.live = (request, listener) => (timeouts.push(request.timeoutMs), live(request, listener));
    const db = fixture.connect({ timeoutMs: 90_000 }).database("main");
    await db.live(TASKS).next();
    assert.deepEqual(timeouts, [90_000]);
    db.close();
  }));

Deno.test("a revoked token ends a subscription, unless the client can get a new one", () =>
  LiveCluster.with(1, async (fixture) => {
    const admin = fixture.connect();
    const newToken = () => admin.createToken({ grants: [{ database: "main", right: "read" }] });
    const first = await newToken();
    let { token } = first;
    const [fixed, renewed] = [fixture.connect({ token }), fixture.connect({ token: () => token })];
    const [ending, live] = [fixed.database("main").live(TASKS), renewed.database("main").live(TASKS)];
    await Promise.all([ending.next(), live.next()]);
    ({ token } = await newToken());
    await admin.revokeToken(first.id);
    await add(admin.database("main"), "a");
    await assert.rejects(ending.next(), { code: "unauthorized" });
    assert.deepEqual(await titles(live), ["a"]);
    renewed.close();
  }));
