/** Tests rollbacks in full clusters, with every feature that refers to a database by name. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { MemoryObjectStore } from "../../tests/support/memory_object_store.ts";
import { deployment } from "../../tests/support/module_text.ts";
import { metric } from "../../tests/support/node_cluster.ts";
import { RollbackCluster } from "../../tests/support/rollback_cluster.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { readRemains, recoverData } from "./start/recover_data.ts";
import { verifyData } from "./start/verify_data.ts";

const BEFORE = { main: [1, 2] };
const AFTER = { main: [1], undone: [1, 2] };
const UNDO = { target: { database: "undone" } };
const SMALL_LOG = { logBytesMax: 2 * 1024 * 1024 };
const RUN = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;

Deno.test("a rollback gives the name to the past state, keeps the current state without copying it, and can be undone", async () => {
  const cluster = await RollbackCluster.start(3);
  const idOf = async (name: string) => (await cluster.finish(cluster.node(3).describeDatabase(name))).id;
  const id = await idOf("main");
  const { index, shows } = await cluster.rollBack({}, 2);
  deepStrictEqual([shows?.index, shows?.source, await idOf("undone")], [cluster.past, "log", id]);
  deepStrictEqual(await cluster.rows(3, "SELECT a FROM t", { level: "index", index }), [[1]]);
  await cluster.insert(3);
  await cluster.insert(4, "undone");
  await cluster.expect({ main: [1, 3], undone: [1, 2, 4] });

  const undo = await cluster.rollBack({ ...UNDO, keepAs: "attempt" }, 3);
  await cluster.insert(5);
  await cluster.expect({ main: [1, 2, 4, 5], attempt: [1, 3] });
  strictEqual(await idOf("main"), id);
  // A client that cached the change index for this name must see a new value.
  strictEqual(cluster.node(1).changeIndex("attempt"), undo.index);
  await cluster.close();
});

Deno.test("a name's history follows the database that had the name at the time, even after compaction and a restart", async () => {
  const cluster = await RollbackCluster.start(1, { ...SMALL_LOG, retainMs: 3_600_000 });
  // Fill a log segment first, so that the history that this test reads is in a later segment.
  await cluster.fillLog();
  cluster.past = await cluster.insert(3);
  const late = await cluster.insert(4);
  const file = async () => {
    const view = await cluster.finish(cluster.node(1).openPages("main", late, 10_000));
    return await cluster.finish(view.read(1, view.pageCount).finally(() => view.close()));
  };
  const bytes = await file();
  const { index } = await cluster.rollBack();
  const trims = metric(cluster.node(1), "log_trims_total");
  await cluster.execute("CREATE TABLE t (a)", "later");
  while (metric(cluster.node(1), "log_trims_total") === trims) {
    await cluster.execute("REPLACE INTO t (rowid, a) VALUES (1, randomblob(20000))", "filler");
    await cluster.advance(50);
  }
  await cluster.restart(1);
  await cluster.until(() => cluster.node(1).isReady());
  const rowsAt = async (index: number, database = "main") =>
    (await cluster.rows(1, "SELECT a FROM t", { database, level: "as_of", asOf: { index } })).flat();
  deepStrictEqual([await rowsAt(late), await rowsAt(index)], [[1, 2, 3, 4], [1, 2, 3]]);
  deepStrictEqual(await file(), bytes);
  await rejects(rowsAt(late, "undone"), { code: "database_not_found" });
  const changes = await cluster.finish(cluster.node(1).changes("main"));
  deepStrictEqual(changes.at(-1)?.index, index);
  // The first rollback went too far, so roll back to a later index.
  await cluster.rollBack({ target: { index: late }, keepAs: "attempt" });
  await cluster.expect({ attempt: [1, 2, 3], later: [], main: [1, 2, 3, 4], undone: [1, 2, 3, 4] });
  await cluster.close();
});

Deno.test("a rollback to a database that is dropped concurrently fails and changes nothing", async () => {
  const cluster = await RollbackCluster.start(1);
  await cluster.execute("CREATE TABLE t (a)", "other");
  await cluster.checkpointAll("other");
  const { readerGate, node } = cluster.member(1);
  readerGate.hold();
  const rollback = cluster.begin({ target: { database: "other" } });
  await cluster.advance(50);
  await cluster.finish(node.dropDatabase("other", 10_000));
  await cluster.advance(500);
  readerGate.release();
  await rejects(cluster.finish(rollback), { code: "database_not_found" });
  await cluster.expect({ main: [1, 2] });
  await cluster.close();
});

Deno.test("an invalid rollback fails with a clear error before copying anything", async () => {
  const cluster = await RollbackCluster.start(2);
  await cluster.execute("CREATE TABLE t (a)", "other");
  const tip = cluster.node(1).member.group.options.log.lastIndex();
  for (
    const [options, name, code, message] of [
      [{ keepAs: "other" }, "main", "database_exists", /database other already exists; choose another name/],
      [{ keepAs: "main" }, "main", "bad_request", /must have a different name/],
      [{ keepAs: "a/b" }, "main", "bad_request", /Cannot use "a\/b"/],
      [{ keepAs: "_walraft" }, "main", "bad_request", /tokens and settings/],
      [{}, "_walraft", "bad_request", /tokens and settings/],
      [{}, "none", "database_not_found", /use a restore to bring back/],
      [{ target: { database: "main" } }, "main", "bad_request", /must have a different name/],
      [UNDO, "main", "database_not_found", /there is no database undone/],
      [{ target: { index: cluster.past - 1 } }, "main", "view_expired", /its history begins at/],
    ] as const
  ) await rejects(cluster.rollBack(options, 2, name), { code, message });
  strictEqual(cluster.node(1).member.group.options.log.lastIndex(), tip);
  await cluster.close();
});

Deno.test("each write during a rollback is rejected or goes to the database that had the name at its index (promise 5)", async () => {
  const cluster = await RollbackCluster.start(3);
  const written: { value: number; index: number }[] = [];
  let [next, isOver] = [10, false];
  const writers = [1, 1, 2, 3].map(async (id) => {
    while (!isOver) {
      const value = next++;
      await cluster.write(id, `INSERT INTO t VALUES (${value})`).then(
        ({ index }) => written.push({ value, index }),
        (error) => strictEqual(error.retry, "safe"),
      );
    }
  });
  const { index } = await cluster.rollBack({}, 2);
  await cluster.until(() => written.some((write) => write.index > index));
  isOver = true;
  await cluster.finish(Promise.all(writers));
  const values = (isBefore: boolean) =>
    written.filter((write) => write.index < index === isBefore).map(({ value }) => value).sort((a, b) =>
      a - b
    );
  ok(values(true).length > 0);
  await cluster.expect({ main: [1, ...values(false)], undone: [1, 2, ...values(true)] });
  await cluster.close();
});

Deno.test("transactions and mounts opened before a rollback cannot write to either database", async () => {
  const cluster = await RollbackCluster.start(2);
  const begin = (access: "write" | "deferred") =>
    cluster.finish(cluster.node(1).beginTransaction("main", { access, timeoutMs: 10_000 }));
  const insert = { sql: "INSERT INTO t VALUES (7)", parameters: [] };
  const reader = await begin("deferred");
  await cluster.finish(reader.run({ sql: "SELECT a FROM t", parameters: [] }, RUN));
  const writer = await begin("write");
  await cluster.finish(writer.run(insert, RUN));
  await cluster.rollBack();
  await rejects(cluster.finish(writer.commit(10_000)));
  await rejects(cluster.finish(reader.run(insert, { ...RUN, needsWriter: true })), {
    code: "transaction_conflict",
  });
  await reader.rollback();

  const mount = (name: string) =>
    cluster.finish(
      cluster.node(1).openPageWriter(name, { holder: "a program", holdMs: 60_000, timeoutMs: 10_000 }),
    );
  const mounts = [await mount("main"), await mount("undone")];
  await cluster.rollBack({ ...UNDO, keepAs: "undone" });
  for (const each of mounts) {
    await rejects(async () => await each.commit(each.index, [], 10_000), /was rolled back/);
  }
  await cluster.expect({ main: [1, 2], undone: [1] });
  await cluster.close();
});

Deno.test("an uncommitted rollback is reverted and is never visible (promise 2)", async () => {
  const cluster = await RollbackCluster.start(3);
  await cluster.rollBack();
  const { group } = cluster.node(1).member;
  const { raft, store } = group.options;
  const propose = raft.propose.bind(raft);
  raft.propose = (...bodies) => {
    cluster.network.partition([1], [2, 3]);
    return propose(...bodies);
  };
  const lost = cluster.begin({ ...UNDO, keepAs: "attempt", timeoutMs: 200 }, 1).catch((error) => error);
  await cluster.until(() => store.findAtTip("attempt") !== undefined);
  deepStrictEqual(await cluster.rows(1, "SELECT a FROM t", { level: "stale" }), [[1]]);
  await rejects(cluster.write(1, "INSERT INTO t VALUES (9)", { database: "attempt" }), { retry: "safe" });
  await cluster.until(() => cluster.leaderId !== 1);
  await cluster.insert(3);
  cluster.network.partition([1], [2, 3], false);
  strictEqual((await cluster.finish(lost)).code, "commit_unknown");
  await cluster.expect({ main: [1, 3], undone: [1, 2] });
  deepStrictEqual(["main", "undone", "attempt"].map((name) => store.findAtTip(name)?.name), [
    "main",
    "undone",
    undefined,
  ]);
  await cluster.close();
});

Deno.test("a rollback is atomic if the leader crashes at any of its entries", async () => {
  const outcomes = new Set<number>();
  for (let entries = 1; entries <= 3; entries++) {
    const cluster = await RollbackCluster.start(3);
    const { log, store } = cluster.node(2).member.group.options;
    const last = log.lastIndex() + entries;
    const append = store.append.bind(store);
    store.append = (entry) => {
      append(entry);
      if (entry.index === last) cluster.crash(1);
    };
    const error = await cluster.rollBack({}, 2).then(() => undefined, (error) => error);
    await cluster.boot(1);
    const isDone = "undone" in await cluster.contents(2);
    ok(isDone ? error?.mayHaveCommitted ?? true : error !== undefined, String(error));
    await cluster.expect(isDone ? AFTER : BEFORE);
    deepStrictEqual(store.staged(), []);
    outcomes.add(Number(isDone));
    await cluster.close();
  }
  strictEqual(outcomes.size, 2);
});

Deno.test("databases keep their files across crashes, and the files are renamed when the node stops", async () => {
  const cluster = await RollbackCluster.start(1, SMALL_LOG);
  await cluster.rollBack();
  await cluster.checkpointAll("main");
  await cluster.restart(1);
  await cluster.expect(AFTER);
  await cluster.stop(1);
  await cluster.boot(1);
  deepStrictEqual(cluster.files(1), ["main.db", "undone.db"]);

  // After this rollback, the two databases use each other's file names. Only the catalog records which files
  // belong to which database.
  await cluster.rollBack({ ...UNDO, keepAs: "undone" });
  await cluster.fillLog();
  cluster.crash(1);
  deepStrictEqual((await verifyData(cluster.member(1).disk)).filter(({ state }) => state === "damaged"), []);
  await cluster.boot(1);
  await cluster.expect({ main: [1, 2], undone: [1] });
  await cluster.close();
});

Deno.test("a database's files are not overwritten by its successor after its original name is forgotten", async () => {
  const cluster = await RollbackCluster.start(1);
  await cluster.rollBack();
  await cluster.insert(3, "undone");
  await cluster.checkpointAll("undone");
  await cluster.execute("CREATE TABLE t (a)", "other");
  await cluster.rollBack({ target: { database: "other" }, keepAs: "old" }, 1, "undone");
  await cluster.checkpointAll("main");
  strictEqual(cluster.files(1).length, 2);
  await cluster.expect({ main: [1], old: [1, 2, 3], undone: [] });
  await cluster.close();
});

Deno.test("a node that missed a rollback gets both databases from a snapshot", async () => {
  for (const hasEntry of [false, true]) {
    const cluster = await RollbackCluster.start(3, SMALL_LOG);
    await cluster.checkpointAll("main");
    if (!hasEntry) cluster.network.partition([3], [1, 2]);
    await cluster.execute("CREATE TABLE t AS SELECT 7 AS a", "other");
    await cluster.rollBack({ target: { database: "other" } });
    if (hasEntry) await cluster.expect({ main: [7], undone: [1, 2] });
    cluster.network.partition([3], [1, 2]);
    await cluster.insert(8);
    await cluster.fillLog();
    cluster.network.partition([3], [1, 2], false);
    await cluster.until(() => metric(cluster.node(3), "snapshots_installed_total") === 1);
    await cluster.expect({ main: [7, 8], undone: [1, 2] });
    await cluster.restart(3);
    await cluster.expect({ main: [7, 8], undone: [1, 2] });
    deepStrictEqual(cluster.node(3).member.group.options.store.find("undone")?.state, "undone");
    await cluster.close();
  }
});

Deno.test("recovery keeps both databases of a rollback", async () => {
  const cluster = await RollbackCluster.start(3);
  await cluster.rollBack();
  await cluster.expect(AFTER);
  for (const id of [1, 2, 3]) cluster.crash(id);
  const { disk } = cluster.member(2);
  await recoverData(disk, await readRemains(disk), new SeededRandom(1), cluster.network.clock.wallMs());
  await cluster.boot(2);
  deepStrictEqual(await cluster.contents(2), AFTER);
  await cluster.stop(2);
  deepStrictEqual(cluster.files(2), ["main.db", "undone.db"]);
});

Deno.test("timers run in the database that has the name, not in the rolled-back one", async () => {
  const cluster = await RollbackCluster.start(2);
  const module = deployment("shop", `beat: () => ask("INSERT INTO t VALUES (0)")`, [], {
    beat: { every_ms: 1_000 },
  });
  const statements = [{ sql: "CALL modules.deploy(?)", parameters: [module] }];
  cluster.past = (await cluster.finish(cluster.write(1, "", { statements }))).index;
  const beating = async () => {
    const before = await cluster.contents(1);
    await cluster.advance(3_000, 50);
    return Object.entries(await cluster.contents(1)).filter(([name, rows]) =>
      rows.length > before[name]!.length
    ).map(([name]) => name);
  };
  const listed = async () =>
    (await cluster.rows(1, "SELECT database FROM own_tables WHERE name = 'modules'", {
      database: "_walraft",
    })).flat();
  await cluster.rollBack();
  deepStrictEqual([await beating(), await listed()], [["main"], ["main", "undone"]]);
  await cluster.finish(cluster.node(1).transferLeadership(2, 5_000));
  deepStrictEqual(await beating(), ["main"]);
  await cluster.rollBack({ ...UNDO, keepAs: "attempt" });
  deepStrictEqual([await beating(), await listed()], [["main"], ["attempt", "main"]]);
  await cluster.close();
});

Deno.test("the archive stores each state under the name that it had at the time", async () => {
  const archive = {
    store: new MemoryObjectStore(),
    everyMs: 1_000,
    keepMs: 86_400_000,
    requestsPerSecond: 20,
  };
  const cluster = await RollbackCluster.start(2, { archive });
  const archived = async () => {
    await cluster.advance(5_000, 50);
    return { wallMs: cluster.network.clock.wallMs() - 1 };
  };
  const first = await archived();
  await cluster.insert(3);
  const second = await archived();
  await cluster.checkpointAll("main");
  strictEqual((await cluster.rollBack({ target: first })).shows?.source, "archive");
  const third = await archived();
  await cluster.insert(4, "undone");
  await cluster.rollBack({ ...UNDO, keepAs: "attempt" });
  const fourth = await archived();
  for (const name of ["main", "attempt"]) await cluster.finish(cluster.node(1).dropDatabase(name, 10_000));
  const states = {
    a: ["main", second],
    b: ["main", third],
    c: ["undone", third],
    d: ["main", fourth],
    e: ["attempt", fourth],
  } as const;
  for (const [name, [from, asOf]] of Object.entries(states)) {
    await cluster.finish(
      cluster.node(2).restoreAsOf(name, { from, asOf, replace: false, timeoutMs: 10_000 }),
    );
  }
  const freed = cluster.node(2).restoreAsOf("undone", { asOf: fourth, replace: false, timeoutMs: 10_000 });
  await rejects(cluster.finish(freed), { code: "database_not_found" });
  await cluster.expect({ a: [1, 2, 3], b: [1, 2], c: [1, 2, 3], d: [1, 2, 3, 4], e: [1, 2] });
  await cluster.close();
});

Deno.test("a database uploaded as undone keeps that flag on every node, even after compaction", async () => {
  const cluster = await RollbackCluster.start(3, { logBytesMax: 2 * 1024 * 1024 });
  cluster.crash(3);
  const { chunks } = await cluster.finish(cluster.node(2).backup("main", 10_000));
  await cluster.finish(cluster.node(2).restore("kept", chunks, 10_000, 0, undefined, "undone"));
  await cluster.restart(2);
  await cluster.until(() => cluster.leader !== undefined);
  await cluster.fillLog();
  await cluster.boot(3);
  await cluster.stop(1);
  await cluster.boot(1);
  await cluster.expect({ main: [1, 2], kept: [1, 2] });
  for (const { node } of cluster.members) {
    const databases = await cluster.finish(node.listDatabases());
    deepStrictEqual(databases.filter(({ isUndone }) => isUndone).map(({ name }) => name), ["kept"]);
  }
  await cluster.close();
});
