import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../base/errors.ts";
import type { RunStep } from "../../../net/cli/fleet/move_database.ts";
import { before, FleetClusters } from "../../../tests/support/fleet_clusters.ts";

const AS_ARRAYS = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
const COUNT = "SELECT count(*) FROM t";

async function withShop(sizes: Record<string, number> = { a: 3, b: 3 }): Promise<FleetClusters> {
  const fleet = await FleetClusters.start(sizes);
  await fleet.execute("a", "shop", "CREATE TABLE t (id INTEGER PRIMARY KEY, body)");
  await fleet.execute("a", "shop", "INSERT INTO t (body) VALUES ('first')");
  return fleet;
}

function stateOf(fleet: FleetClusters, cluster: string, name = "shop") {
  const { placements, publishedIndex } = fleet.cluster(cluster).leader!.node.member.group.options.store;
  return placements.at(name, publishedIndex)?.state;
}

function insert(fleet: FleetClusters, cluster: string, id?: number, body = "'x'") {
  const statements = [{ sql: `INSERT INTO t (body) VALUES (${body})`, parameters: [] }];
  return fleet.service(cluster, id).write({ database: "shop", kind: "execute", statements, ...AS_ARRAYS });
}

Deno.test("a database moves and moves back, and every node of its former cluster names the new one", async () => {
  await using fleet = await withShop();
  for (const [from, to, count] of [["a", "b", 2], ["b", "a", 3]] as const) {
    await fleet.move("shop", from, to);
    await fleet.execute(to, "shop", "INSERT INTO t (body) VALUES ('next')", 2);
    deepStrictEqual(await fleet.rows(to, "shop", COUNT, 3), [[count]]);
    const details = { database: "shop", cluster: to, location: fleet.urlsOf(to).join() };
    for (const id of [1, 2, 3]) {
      await rejects(fleet.rows(from, "shop", COUNT, id), { code: "database_moved", details });
      await rejects(fleet.finish(insert(fleet, from, id)), { code: "database_moved", details });
    }
    deepStrictEqual((await fleet.finish(fleet.service(from).listDatabases())).map(({ name }) => name), []);
    deepStrictEqual(await fleet.finish(fleet.service(from).listMoved()), ["shop"]);
  }
});

Deno.test("a name belongs to the cluster that creates it first", async () => {
  await using fleet = await withShop({ a: 1, b: 1 });
  await rejects(fleet.execute("b", "shop", "CREATE TABLE u (a)"), { code: "database_moved" });
  await rejects(fleet.rows("b", "nothing", "SELECT 1"), { code: "database_not_found" });
  const create = (cluster: string) => fleet.service(cluster).createDatabase("new", true, 10_000);
  const outcomes = await fleet.finish(Promise.allSettled([create("a"), create("b")]));
  deepStrictEqual(outcomes.map((each) => each.status === "fulfilled" || each.reason.code).sort(), [
    "database_moved",
    true,
  ]);
  await fleet.execute("b", "Shop", "CREATE TABLE u (a)");
  await rejects(fleet.finish(fleet.service("a").branch("shop", { name: "Shop", timeoutMs: 10_000 })), {
    code: "database_exists",
    message: /belongs to cluster b/,
  });
  const rollback = { target: { index: 1 }, keepAs: "Shop", timeoutMs: 10_000 };
  await rejects(fleet.finish(fleet.service("a").rollback("shop", rollback)), { code: "database_exists" });
});

Deno.test("a call's second database is not reported as missing if another cluster created it", async () => {
  await using fleet = await withShop({ a: 1, b: 1 });
  await fleet.execute("b", "other", "CREATE TABLE t (a)");
  const [service, timeoutMs] = [fleet.service("a"), 10_000];
  for (const [from, code] of [["other", "database_moved"], ["nothing", "database_not_found"]] as const) {
    const asOf = { wallMs: fleet.clock.wallMs() };
    const calls: (() => Promise<unknown>)[] = [
      () => service.diff("shop", { from, rowsMax: 1, format: "json", timeoutMs }),
      () => service.rollback("shop", { target: { database: from }, keepAs: "kept", timeoutMs }),
      () => service.restoreAsOf("shop", { from, asOf, replace: true, timeoutMs }),
    ];
    for (const call of calls) await rejects(fleet.finish(call()), { code });
  }
});

Deno.test("the fence stops every call on the old copy, even without the routing", async () => {
  await using fleet = await withShop({ a: 1, b: 1 });
  await fleet.execute("a", "other", "CREATE TABLE t (a)");
  const node = fleet.cluster("a").node(1);
  const file = await fleet.finish(node.backup("other", 10_000).then(({ chunks }) => Array.fromAsync(chunks)));
  await fleet.finish(fleet.beginMove("shop", "a", "b"));
  const query = { database: "shop", sql: COUNT, parameters: [], ...AS_ARRAYS };
  const calls = {
    write: () => node.write({ ...query, kind: "execute", statements: [query] }),
    staleRead: () => node.query({ ...query, level: "stale" }),
    missingRead: () => node.query({ ...query, level: "linearizable", mayBeMissing: true }),
    transaction: () => node.beginTransaction("shop", { access: "write", timeoutMs: 10_000 }),
    mount: () => node.openPageWriter("shop", { holder: "test", holdMs: 1_000, timeoutMs: 10_000 }),
    create: () => node.createDatabase("shop", false, 10_000),
    drop: () => node.dropDatabase("shop", 10_000),
    backup: () => node.backup("shop", 10_000),
    restore: () => node.restore("shop", ReadableStream.from(file), 10_000),
    branch: () => node.branch("shop", { name: "copy", timeoutMs: 10_000 }),
    rollback: () =>
      node.rollback("shop", { target: { database: "other" }, keepAs: "old", timeoutMs: 10_000 }),
    swap: () => node.rollback("other", { target: { database: "shop" }, keepAs: "old", timeoutMs: 10_000 }),
    changes: () => node.readChanges({ database: "shop", changesMax: 10, ...AS_ARRAYS }),
  };
  for (const [name, call] of Object.entries(calls)) {
    await rejects(fleet.finish(Promise.try(call as () => unknown)), { code: "database_moved" }, name);
  }
});

Deno.test("writes during a move reach the target once, whether the database grows or shrinks", async () => {
  await using fleet = await withShop();
  const fill = "INSERT INTO t (body) SELECT randomblob(3000) FROM json_each('[" + Array(900).fill(0) + "]')";
  await fleet.execute("a", "shop", fill);
  const run = (sql: string) =>
    fleet.service("a").write({
      database: "shop",
      kind: "execute",
      statements: [{ sql, parameters: [] }],
      ...AS_ARRAYS,
    });
  let held: Promise<unknown> | undefined;
  let source = before("seal", fleet.steps("a"), async () => {
    await run("DELETE FROM t WHERE id > 100");
    await run("VACUUM");
    await run(fill.replace("3000", "1500"));
  });
  const update = "UPDATE t SET body = randomblob(3000) WHERE id % 50 = 0";
  source = before("read", source, () => stateOf(fleet, "a") === "sealed" || run(update));
  const target = before(
    "arrive",
    fleet.steps("b"),
    () => void (held = insert(fleet, "a", 2).catch((error) => error.code)),
  );
  await fleet.move("shop", "a", "b", { source, target });
  strictEqual(await fleet.finish(held), "database_moved");
  deepStrictEqual(await fleet.rows("b", "shop", COUNT), [[1_000]]);
  deepStrictEqual(await fleet.rows("b", "shop", "PRAGMA integrity_check"), [["ok"]]);
});

Deno.test("a copy that differs from the original never becomes the database", async () => {
  await using fleet = await withShop({ a: 1, b: 1 });
  const flipping = before(
    "store",
    fleet.steps("b"),
    ({ pages }: { pages: Uint8Array }) => pages[5_000]! ^= 1,
  );
  await rejects(fleet.move("shop", "a", "b", { target: flipping }), /differs from the original/);
  // A mover that skips a round's changes sends only chunks that are intact.
  const steps = fleet.steps("a");
  const skipping: RunStep = async (step, request) => {
    const response = await steps(step, request);
    if (step !== "round") return response;
    await insert(fleet, "a");
    await steps("round", { ...request as { move: string }, round: 2 });
    return response;
  };
  await rejects(fleet.move("shop", "a", "b", { source: skipping }), {
    name: "PagesDiffer",
  });
  deepStrictEqual(await fleet.rows("a", "shop", COUNT), [[2]]);
  await fleet.advance(100);
  deepStrictEqual(fleet.cluster("b").node(1).member.group.options.store.staged(), []);
});

Deno.test("delayed copies of a mover's requests cannot make it skip a change", async () => {
  await using fleet = await withShop({ a: 1, b: 1 });
  const steps = fleet.steps("a");
  const sent: Parameters<RunStep>[] = [];
  const source: RunStep = async (step, request) => {
    if (step === "round" && sent.some(([earlier]) => earlier === "digest")) {
      await insert(fleet, "a");
      await steps("close", request as { move: string });
      for (const delayed of sent.splice(0)) await steps(...delayed).catch(() => {});
    }
    sent.push([step, request]);
    return await steps(step, request);
  };
  await rejects(fleet.move("shop", "a", "b", { source }), { code: "transaction_conflict" });
  deepStrictEqual(await fleet.rows("a", "shop", COUNT), [[2]]);
});

Deno.test("an abandoned move resolves within five seconds, and waiting requests then run", async (test) => {
  for (const [side, step, owner] of [["target", "arrive", "a"], ["source", "settle", "b"]] as const) {
    await test.step(`before ${step}`, async () => {
      await using fleet = await withShop();
      const gone = Promise.withResolvers<void>();
      const run = before(step, fleet.steps(side === "source" ? "a" : "b"), () => {
        gone.resolve();
        return new Promise(() => {});
      });
      void fleet.beginMove("shop", "a", "b", { [side]: run });
      await fleet.finish(gone.promise);
      const startMs = fleet.clock.nowMs();
      const outcome = await fleet.finish(
        insert(fleet, "a", 2).then(() => "a", (error) => error.details.cluster),
      );
      strictEqual(outcome, owner);
      ok(fleet.clock.nowMs() - startMs < 5_000);
      deepStrictEqual(await fleet.rows(owner, "shop", COUNT), [[owner === "a" ? 2 : 1]]);
    });
  }
});

Deno.test("a target that arrives after the source has aborted discards its copy", async () => {
  await using fleet = await withShop();
  const target = before("arrive", fleet.steps("b"), () => insert(fleet, "a"));
  strictEqual((await fleet.finish(fleet.beginMove("shop", "a", "b", { target }))).isMoved, false);
  await rejects(fleet.rows("b", "shop", COUNT), { code: "database_moved" });
  await fleet.move("shop", "a", "b");
  deepStrictEqual(await fleet.rows("b", "shop", COUNT), [[2]]);
});

Deno.test("the next leaders finish a move that a store outage and two crashes interrupted", async () => {
  await using fleet = await withShop();
  const target = before("arrive", fleet.steps("b"), () => fleet.store.isDown = true);
  await rejects(fleet.finish(fleet.beginMove("shop", "a", "b", { target })), { code: "fleet_unavailable" });
  for (const cluster of fleet.clusters.values()) await cluster.restart(cluster.leaderId);
  await Promise.all([fleet.ready("a"), fleet.ready("b")]);
  deepStrictEqual([stateOf(fleet, "a"), stateOf(fleet, "b")], ["sealed", "arriving"]);
  await rejects(fleet.rows("a", "shop", COUNT), { code: "database_moving" });
  fleet.store.isDown = false;
  await fleet.advance(3_000);
  const states = [stateOf(fleet, "a"), stateOf(fleet, "b")];
  deepStrictEqual(states.toSorted(), ["away", "here"]);
  deepStrictEqual(await fleet.rows(states[0] === "here" ? "a" : "b", "shop", COUNT), [[1]]);
});

Deno.test("a move waits for a transaction that holds the lock, but not for long", async () => {
  await using fleet = await withShop({ a: 3, b: 1 });
  const statement = { sql: "INSERT INTO t (body) VALUES ('tx')", parameters: [] };
  const transaction = await fleet.finish(
    fleet.service("a", 2).beginTransaction("shop", { access: "write", timeoutMs: 10_000 }),
  );
  await fleet.finish(transaction.run(statement, AS_ARRAYS));
  await rejects(fleet.move("shop", "a", "b"), /has held its write lock/);
  const source = before(
    "seal",
    fleet.steps("a"),
    () => fleet.clock.after(500, () => void transaction.commit(10_000)),
  );
  await fleet.move("shop", "a", "b", { source });
  deepStrictEqual(await fleet.rows("b", "shop", COUNT), [[2]]);
});

Deno.test("a transaction that has read before a move cannot write after it", async () => {
  await using fleet = await withShop({ a: 3, b: 1 });
  for (const [id, isMoved] of [[2, false], [1, true]] as const) {
    const begin = () =>
      fleet.service("a", id).beginTransaction("shop", { access: "deferred", timeoutMs: 10_000 });
    const [reader, fresh] = await fleet.finish(Promise.all([begin(), begin()]));
    await fleet.finish(reader.run({ sql: COUNT, parameters: [] }, AS_ARRAYS));
    let outcomes: Promise<unknown[]> | undefined;
    const target = before("arrive", fleet.steps("b"), async () => {
      outcomes = Promise.all(
        [reader, fresh].map((each) =>
          Promise.try(() =>
            each.run({ sql: "DELETE FROM t", parameters: [] }, { ...AS_ARRAYS, needsWriter: true })
          )
            .then(() => each.rollback().then(() => "ran"), (error) => error.code)
        ),
      );
      if (!isMoved) await outcomes;
    });
    await fleet.finish(fleet.beginMove("shop", "a", "b", { target }));
    const expected = isMoved ? ["database_moved", "database_moved"] : ["transaction_conflict", "ran"];
    deepStrictEqual(await fleet.finish(outcomes), expected);
  }
});

Deno.test("a live query survives an aborted move, and ends with the new cluster's name", async () => {
  await using fleet = await withShop({ a: 3, b: 1 });
  const updates: string[] = [];
  const request = {
    database: "shop",
    sql: COUNT,
    parameters: [],
    level: "linearizable",
    ...AS_ARRAYS,
  } as const;
  fleet.service("a", 2).live(request, (update) => {
    if (update instanceof NodeError) updates.push(update.message);
    else if (update.result !== undefined) updates.push(new TextDecoder().decode(update.result.bytes));
  });
  await fleet.until(() => updates.length === 1);
  await fleet.finish(
    fleet.beginMove("shop", "a", "b", {
      target: before("arrive", fleet.steps("b"), () => insert(fleet, "a")),
    }),
  );
  await fleet.until(() => updates.length === 2);
  match(updates[1]!, /\[\[2\]\]/);
  await fleet.move("shop", "a", "b");
  await fleet.until(() => updates.length === 3);
  match(updates[2]!, /is in cluster b/);
});

Deno.test("another cluster's index is no bookmark and no position", async () => {
  await using fleet = await withShop();
  const inA = await fleet.finish(insert(fleet, "a"));
  await fleet.move("shop", "a", "b");
  const inB = await fleet.finish(insert(fleet, "b"));
  const changes = (cluster: string, index: number) =>
    fleet.finish(
      fleet.service(cluster).readChanges({
        database: "shop",
        after: `${index}`,
        changesMax: 10,
        ...AS_ARRAYS,
      }),
    );
  strictEqual((await changes("b", inA.index)).reset, "replaced");
  await fleet.move("shop", "b", "a");
  for (const { index } of [inA, inB]) strictEqual((await changes("a", index)).reset, "replaced");
  const query = {
    database: "shop",
    sql: COUNT,
    parameters: [],
    level: "index",
    index: inB.index,
    ...AS_ARRAYS,
  } as const;
  match(
    new TextDecoder().decode((await fleet.finish(fleet.service("a", 2).query(query))).fields.bytes),
    /\[\[3\]\]/,
  );
});

Deno.test("another cluster's index does not let a conditional upload replace later writes", async () => {
  await using fleet = await withShop({ a: 1, b: 1 });
  const backup = fleet.service("a").backup("shop", 10_000);
  const file = await fleet.finish(backup.then(({ chunks }) => Array.fromAsync(chunks)));
  for (const [from, to, count] of [["a", "b", 3], ["b", "a", 5]] as const) {
    const { index } = await fleet.finish(insert(fleet, from));
    await fleet.move("shop", from, to);
    await fleet.finish(insert(fleet, to));
    const upload = fleet.service(to).restore("shop", ReadableStream.from(file), 10_000, index);
    await rejects(fleet.finish(upload), { code: "database_exists" });
    deepStrictEqual(await fleet.rows(to, "shop", COUNT), [[count]]);
  }
});

Deno.test("a node that joins later gets the placements from a snapshot, and a spare asks the leader", async () => {
  await using fleet = await withShop({ a: 1, b: 1 });
  await fleet.move("shop", "a", "b");
  await fleet.move("shop", "b", "a");
  const b = fleet.cluster("b");
  await fleet.finish(b.node(1).beginIndexRange(10_000));
  await b.restart(1);
  await b.add(2);
  await b.add(3, { role: "spare" });
  await fleet.ready("b");
  strictEqual(b.node(2).member.group.options.store.placements.at("shop")?.epoch, 2);
  for (const id of [1, 2, 3]) await rejects(fleet.rows("b", "shop", COUNT, id), { code: "database_moved" });
  await fleet.execute("b", "blog", "CREATE TABLE t (a)", 3);
});
