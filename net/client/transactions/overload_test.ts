/** Transactions on a cluster that is so slow that their timeouts and the client's suspicions take effect. */
import assert from "node:assert/strict";
import { sleep } from "../../../core/base/async/sleep.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { noteWrite } from "../calls/awaited_writes.ts";
import type { Fetch } from "../calls/runtime.ts";
import { Client } from "../client.ts";

const SCHEMA = "CREATE TABLE t (v)";
const INSERT = "INSERT INTO t VALUES (?)";

for (const [late, node] of [["first", 1], ["first", 2], ["step", 1], ["named", 2]] as const) {
  Deno.test(`a transaction releases the write lock if it times out during a response: ${late}, node ${node}`, () =>
    ClientCluster.with(node, SCHEMA, async ({ db, runtime }) => {
      const fetch: Fetch = async (url, init) => {
        const response = await runtime.fetch(url, init);
        if (String(init.body).includes(`"${late}"`)) await runtime.sleep(60_000, init.signal!);
        init.signal?.throwIfAborted();
        return response;
      };
      const bystander = await db.begin({ mode: "deferred" });
      await bystander.query("SELECT 1");
      const slow = new Client(`http://127.0.0.1:800${node}`, { discover: false }, { ...runtime, fetch })
        .database("main");
      const work = slow.transaction(async (tx) => {
        await tx.run(INSERT, ["first"]);
        await tx.run(INSERT, ["step"]);
        await tx.run("INSERT INTO t VALUES (:v)", { v: "named" });
      }, { timeoutMs: 2_000 });
      await assert.rejects(work, { code: "timeout" });
      await db.execute(INSERT, ["next"], { timeoutMs: 2_000 });
      await bystander.run(INSERT, ["bystander"]);
      await bystander.commit();
      assert.deepEqual((await db.query("SELECT v FROM t")).rows, [{ v: "next" }, { v: "bystander" }]);
    }));
}

Deno.test("a first request that arrives after its timeout keeps no lock, and its rerun is complete", () =>
  ClientCluster.with(1, SCHEMA, async ({ db, runtime }) => {
    let deliver: (() => Promise<Response>) | undefined;
    const fetch: Fetch = async (url, init) => {
      if (deliver !== undefined || !url.endsWith("pipeline")) return await runtime.fetch(url, init);
      deliver = () => runtime.fetch(url, { ...init, signal: null });
      await runtime.sleep(60_000, init.signal!);
      throw init.signal!.reason;
    };
    const options = { attemptTimeoutMs: 500, attemptsMax: 1 };
    await new Client("http://127.0.0.1:8001", options, { ...runtime, fetch }).database("main").transaction(
      async (tx) => {
        for (const value of [1, 2]) await tx.run(INSERT, [value]);
      },
    );
    assert.equal((await deliver!()).status, 400);
    await db.execute(INSERT, [3], { timeoutMs: 2_000 });
    assert.deepEqual((await db.query("SELECT v FROM t")).rows, [{ v: 1 }, { v: 2 }, { v: 3 }]);
  }));

Deno.test("a transaction that times out on a follower leaves the queue for the write lock", () =>
  ClientCluster.with(2, SCHEMA, async ({ db, runtime, cluster }) => {
    const holder = await db.begin();
    await holder.run(INSERT, ["holder"]);
    const follower = new Client("http://127.0.0.1:8002", { discover: false }, runtime).database("main");
    for (const readsFirst of [false, true]) {
      const work = follower.transaction(async (tx) => {
        if (readsFirst) await tx.query("SELECT 1");
        await tx.run(INSERT, ["late"]);
      }, { timeoutMs: 1_000 });
      await assert.rejects(work, { code: "timeout" });
      await sleep(cluster.network.clock, 500);
      assert.equal(cluster.node(1).member.group.writes.active("main").length, 1);
    }
    await holder.commit();
  }));

Deno.test("a callback that wraps its errors is rerun, although a slow write ended just before its statement", () =>
  ClientCluster.with(1, SCHEMA, async (fixture) => {
    const { db, cluster } = fixture;
    const { clock } = cluster.network;
    let runs = 0;
    await db.transaction(async (tx) => {
      await tx.run(INSERT, [++runs]);
      if (runs > 1) return;
      await sleep(clock, 6_000);
      // Another part of the application receives the response to its write.
      queueMicrotask(() => noteWrite("/v1/databases/main/execute", 2_000));
      fixture.serve(cluster.leader!, 7);
      await tx.run(INSERT, ["lost"]).catch(() => Promise.reject(new Error("Failed query")));
    });
    assert.deepEqual((await db.query("SELECT v FROM t")).rows, [{ v: 2 }]);
  }));

Deno.test("a callback that wraps its errors is not rerun if it awaited a wrapped write through db", () =>
  ClientCluster.with(1, SCHEMA, async ({ db }) => {
    const work = db.transaction(async (tx) => {
      await tx.run(INSERT, ["tx"]);
      await new Promise((resolve) => db.execute(INSERT, ["db"]).then((value) => resolve(value)));
      await tx.run(INSERT, ["lost"]).catch(() => Promise.reject(new Error("Failed query")));
    });
    await assert.rejects(work, /Failed query/);
    assert.deepEqual((await db.query("SELECT v FROM t")).rows, [{ v: "db" }]);
  }));
