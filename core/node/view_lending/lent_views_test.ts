/** Tests what lent views hold on the node, and when the `settings` counter advances. */
import { deepStrictEqual, notStrictEqual, ok, strictEqual } from "node:assert/strict";
import { openAccess } from "../../../tests/support/open_access.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { createRows, fillLog, ViewBorrower } from "../../../tests/support/view_borrower.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { counterOf } from "./view_messages.ts";

Deno.test("a withdrawn view blocks checkpoints until the borrower acknowledges the withdrawal (promise 3)", async () => {
  const cluster = await NodeCluster.start(1);
  const borrower = new ViewBorrower(cluster, 1);
  const index = await createRows(cluster, "main", 1);
  await borrower.warm();
  await cluster.execute("UPDATE t SET v = 2");
  const checkpoint = () => cluster.finish(cluster.node(1).checkpoint("main", "passive", 1_000));
  borrower.toBorrower.pause();
  const recalled = borrower.recall();
  borrower.lender.acknowledge(borrower.views.seen);
  deepStrictEqual(await checkpoint(), { index, complete: false });
  borrower.toBorrower.resume();
  await recalled;
  ok((await checkpoint()).complete);
  borrower.close();
  await cluster.close();
});

Deno.test("after a recall, an idle borrower holds no view, no log and no deleted file", async () => {
  const cluster = await NodeCluster.start(1, { logBytesMax: 2 * 1024 * 1024 });
  const borrower = new ViewBorrower(cluster, 1);
  const { store } = borrower;
  const { disk } = cluster.member(1);
  for (const database of ["main", "dropped"]) await createRows(cluster, database, 1);
  await cluster.checkpoint(1, "dropped");
  for (const database of ["main", "dropped"]) await borrower.warm({ database });
  await cluster.finish(cluster.node(1).dropDatabase("dropped", 1_000));
  await cluster.advance(500);
  const paths = borrower.openPaths;
  deepStrictEqual(paths.map((path) => [path.split("/")[0], disk.exists(path)]), [
    ["raft", true],
    ["db", true],
    ["db", true],
  ]);
  await borrower.recall();
  deepStrictEqual([store.find("main")?.viewCount, store.held.size], [0, 0]);
  await fillLog(cluster, 1024 * 1024);
  await cluster.until(() => !paths.some((path) => disk.exists(path)));
  ok(!cluster.events.some(({ name }) => name === "log_limit_reached"));
  await borrower.recall();
  deepStrictEqual(borrower.openPaths, []);
  borrower.close();
  await cluster.close();
});

Deno.test("close() releases current and withdrawn views, and a waiting request opens none", async () => {
  const cluster = await NodeCluster.start(3);
  await createRows(cluster, "main", 1);
  const { otherReaders } = cluster.node(1).member.pool;
  const readerCount = otherReaders.size;
  const borrower = new ViewBorrower(cluster, 1);
  await borrower.warm();
  await cluster.execute("UPDATE t SET v = 2");
  await borrower.warm();
  const database = borrower.store.find("main")!;
  strictEqual(database.viewCount, 2);
  const request = { databases: ["main"], confirmMs: 1_000, askedMs: 0, seen: 0 };
  const lending = borrower.lender.lend(request);
  borrower.close();
  const { notice } = borrower;
  await cluster.finish(lending);
  await cluster.execute("UPDATE t SET v = 3");
  deepStrictEqual(
    [database.viewCount, borrower.store.held.size, otherReaders.size, borrower.notice],
    [0, 0, readerCount, notice],
  );
  await cluster.close();
});

Deno.test("the settings counter advances when a token is revoked or the node becomes a spare", async () => {
  const cluster = await NodeCluster.start(3);
  const borrower = new ViewBorrower(cluster, 3);
  const counter = (): number => counterOf(borrower.notice, "settings");
  const caughtUp = () => cluster.finish(cluster.node(3).listDatabases());
  const { tokens } = openAccess(cluster.node(1), cluster.network.clock, "admin");
  const { id } = await cluster.finish(
    tokens.create({ role: "client", grants: [], expiresMs: undefined, note: "" }),
  );
  await caughtUp();
  const admitted = borrower.lender.watchSettings();
  await createRows(cluster, "main", 1);
  await caughtUp();
  strictEqual(counter(), admitted);
  await cluster.finish(tokens.revoke(id));
  await caughtUp();
  notStrictEqual(counter(), admitted);

  const asVoter = borrower.lender.watchSettings();
  await cluster.finish(cluster.node(1).changeMember(3, { role: "spare" }, 10_000));
  await cluster.until(() => !cluster.node(3).runsHere("read"));
  notStrictEqual(counter(), asVoter);
  borrower.close();
  await cluster.close();
});

Deno.test("the settings counter does not return to an old value while other clients are admitted", async () => {
  const cluster = await NodeCluster.start(1);
  const borrower = new ViewBorrower(cluster, 1);
  await cluster.finish(cluster.node(1).createDatabase(SETTINGS_DATABASE, false, 1_000));
  await createRows(cluster, SETTINGS_DATABASE, 0);
  const admitted = borrower.lender.watchSettings();
  for (let count = 0; count < 260; count++) {
    await cluster.execute("UPDATE t SET v = v + 1 WHERE id = 1", SETTINGS_DATABASE);
    notStrictEqual(borrower.lender.watchSettings(), admitted);
  }
  borrower.close();
  await cluster.close();
});
