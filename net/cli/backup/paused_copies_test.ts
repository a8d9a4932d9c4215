/** Which copies are paused, what a paused database does not do, and how its state survives. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { MemoryObjectStore } from "../../../tests/support/memory_object_store.ts";
import { deployment } from "../../../tests/support/module_text.ts";
import { NodeCluster, type NodeTuning } from "../../../tests/support/node_cluster.ts";
import { runBackup, runRestore } from "./copy_databases.ts";
import { noteDueTimers } from "./paused_notes.ts";

const EVERY_MS = 10_000;
const SHOP = deployment("shop", 'purge: () => ask("DELETE FROM basket")', [], {
  purge: { every_ms: EVERY_MS },
});

/** `main` has a row, a timer that deletes it, and a pending job. */
async function start(size: number, tuning: NodeTuning = {}) {
  const cluster = await NodeCluster.start(size, { retainMs: 3_600_000, ...tuning });
  const { client, db } = new ClientCluster(cluster);
  const { index } = await cluster.finish(db.batch([
    { sql: "CREATE TABLE basket AS SELECT 1 AS id" },
    { sql: "CALL modules.deploy(?)", params: [SHOP] },
    { sql: `CALL jobs.add('{"name":"charge"}')` },
  ]));
  return {
    cluster,
    client,
    db,
    index,
    paused: async () =>
      (await cluster.finish(client.databases())).filter((each) => each.paused).map(({ name }) => name),
    /** Lets the timers become due, and returns the number of rows. */
    async rowsAfterTimer(name: string) {
      await cluster.advance(EVERY_MS + 2_000, 100);
      return (await cluster.rows(cluster.leaderId, "SELECT * FROM basket", { database: name })).length;
    },
    [Symbol.asyncDispose]: () => cluster.close(),
  };
}

Deno.test("a branch runs no timer and matches no pattern until it is resumed, also after restarts", async () => {
  await using scene = await start(3);
  const { cluster, client, db, index } = scene;
  for (const [name, options] of [["main-now", {}], ["main-then", { asOf: index }]] as const) {
    strictEqual((await cluster.finish(db.branch(name, options))).paused, true);
  }
  await cluster.finish(client.database("main-restored").restoreAsOf(index, { from: "main" }));
  await cluster.finish(client.createDatabase("tenant", { from: "main-now" }));
  deepStrictEqual(await scene.paused(), ["main-now", "main-restored", "main-then"]);
  deepStrictEqual([await scene.rowsAfterTimer("main"), await scene.rowsAfterTimer("main-now")], [0, 1]);

  const [stop, worked] = [new AbortController(), [] as string[]];
  const worker = client.jobs("*", { databases: "main*", signal: stop.signal }).each((job) =>
    worked.push(job.database)
  );
  await cluster.advance(2_000, 50);
  deepStrictEqual(worked, ["main"]);
  const resume = () => cluster.finish(client.database("main-now").resume());
  deepStrictEqual([await resume(), await resume()], [true, false]);
  await cluster.advance(2_000, 50);
  deepStrictEqual(worked, ["main", "main-now"]);
  stop.abort();
  await cluster.finish(worker);
  deepStrictEqual(await cluster.rows(2, "SELECT * FROM basket", { database: "main-now" }), []);

  for (const id of [1, 2, 3]) cluster.crash(id);
  for (const id of [1, 2, 3]) await cluster.boot(id);
  await cluster.until(() => cluster.leader !== undefined);
  strictEqual(await scene.rowsAfterTimer("main-then"), 1);
  deepStrictEqual(["main-now", "main-then"].map((name) => cluster.node(3).isPaused(name)), [false, true]);
});

Deno.test("a resume that never commits leaves the database paused", async () => {
  await using scene = await start(3);
  const { cluster, db } = scene;
  await cluster.finish(db.branch("copy"));
  const { store } = cluster.node(1).member.group.options;
  const { catalog } = cluster.node(1).member.group.writes;
  const resuming = catalog.resume("copy", cluster.network.clock.nowMs() + 5_000).catch(() => {});
  const { append } = store;
  store.append = (entry, body) => {
    append.call(store, entry, body);
    if (store.find("copy")!.tipState === "live") cluster.network.partition([1], [2, 3]);
  };
  await cluster.finish(resuming);
  deepStrictEqual([store.find("copy")!.tipState, store.find("copy")!.state], ["live", "paused"]);
  strictEqual(store.catalog().databases.find(({ name }) => name === "copy")!.names![0]!.resumedAt, undefined);
  store.append = append;
  await cluster.until(() => cluster.node(2).leads() || cluster.node(3).leads());
  cluster.network.partition([1], [2, 3], false);
  await cluster.until(() => store.find("copy")!.tipState === "paused");
});

Deno.test("a rollback keeps its database's state unless it is asked to pause, and names the timers that are due", async () => {
  await using scene = await start(1);
  const { cluster, client, db, index } = scene;
  strictEqual(await scene.rowsAfterTimer("main"), 0);
  const made = await cluster.finish(db.rollback({ asOf: index, keepAs: "old", paused: true }));
  strictEqual(await scene.rowsAfterTimer("main"), 1);
  deepStrictEqual(await scene.paused(), ["main", "old"]);
  await cluster.finish(db.branch("fixed"));
  const asOf = (await cluster.finish(db.execute("INSERT INTO basket VALUES (2)"))).index;
  for (const [keepAs, target] of [["p1", { asOf }], ["p2", { to: "p1" }]] as const) {
    strictEqual((await cluster.finish(db.rollback({ ...target, keepAs }))).paused, true);
    strictEqual(await scene.rowsAfterTimer("main"), 2);
  }
  await cluster.finish(db.resume());
  strictEqual((await cluster.finish(db.rollback({ to: "fixed", keepAs: "older" }))).paused, undefined);
  deepStrictEqual(await scene.paused(), ["old", "older", "p2"]);
  strictEqual(await scene.rowsAfterTimer("main"), 0);

  const context = { ...capturedContext(), client };
  await cluster.finish(noteDueTimers("older", made.index + 1_000, "advice", context));
  match(context.output.err, /timers of older are due, .*: shop\.purge; advice/);
});

Deno.test("a restored file is paused only if it has work, and another name than the database", async () => {
  await using scene = await start(1);
  const { cluster, client, db } = scene;
  const directory = await Deno.makeTempDir();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(directory, { recursive: true }));
  const context = { ...capturedContext(), client };
  const common = {
    urls: [],
    token: undefined,
    replace: true,
    timeoutMs: 600_000,
    level: "linearizable",
  } as const;
  const restore = (database: string | undefined, path: string) =>
    cluster.finish(runRestore({ ...common, keepCopy: false, database, path }, context));
  await cluster.finish(db.branch("copy"));
  await cluster.finish(client.database("plain").execute("CREATE TABLE t (a)"));
  await cluster.finish(
    runBackup({ ...common, database: undefined, path: directory, asOf: undefined }, context),
  );
  for (const name of ["main", "copy"]) await cluster.finish(client.dropDatabase(name));

  await restore("other", `${directory}/main.db`);
  match(context.output.err, /other is paused.*\n.*walraft resume other --url/);
  await restore("harmless", `${directory}/plain.db`);
  await restore("main", `${directory}/main.db`);
  await restore("copy", `${directory}/copy.db`);
  deepStrictEqual(await scene.paused(), ["copy", "other"]);

  await restore("other", `${directory}/plain.db`);
  await restore("plain", `${directory}/copy.db`);
  await cluster.finish(client.database("other").restore(() => db.backup(), { keepAs: "kept" }));
  deepStrictEqual(await scene.paused(), ["copy", "kept", "other"]);
  await cluster.finish(client.database("copy").resume());
  await restore(undefined, directory);
  deepStrictEqual(await scene.paused(), ["copy", "kept", "other"]);
});

Deno.test("the archive records a pause, and a resume without any write", async () => {
  const archive = {
    store: new MemoryObjectStore(),
    everyMs: 1_000,
    keepMs: 86_400_000,
    requestsPerSecond: 20,
  };
  await using scene = await start(1, { archive });
  const { cluster, client } = scene;
  await cluster.finish(client.database("plain").execute("CREATE TABLE t (a)"));
  for (const name of ["paused", "resumed"]) await cluster.finish(client.database("plain").branch(name));
  await cluster.advance(4_000, 50);
  await cluster.finish(client.database("resumed").resume());
  await cluster.advance(4_000, 50);
  const time = new Date(cluster.network.clock.wallMs() - 1);
  for (const name of ["paused", "resumed"]) {
    await cluster.finish(client.dropDatabase(name));
    await cluster.finish(client.database(name).restoreAsOf(time));
  }
  deepStrictEqual(await scene.paused(), ["paused"]);
  await rejects(cluster.finish(client.database("missing").resume()), { code: "database_not_found" });
});
