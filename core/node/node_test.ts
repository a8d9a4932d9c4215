import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { inExecutor } from "../../tests/support/inline_engine.ts";
import { DatabaseSync } from "node:sqlite";
import { assertDefined } from "../base/assert.ts";
import { NodeError } from "../base/errors.ts";
import { metric, NodeCluster } from "../../tests/support/node_cluster.ts";
import type { WriteRequest } from "../service/sql.ts";
import { encodePages } from "../pages/entry_body.ts";
import { decodeResponse, encodeRequest, type PeerMethods } from "./calls/peer_calls.ts";

const COUNT = "SELECT name, COUNT(*) FROM t GROUP BY name ORDER BY name";
const TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)";

async function withCluster(
  size: number,
  body: (cluster: NodeCluster) => Promise<void>,
  tuning: { checkpointBytes?: number; createDatabases?: boolean } = {},
): Promise<void> {
  const cluster = await NodeCluster.start(size, tuning);
  if (tuning.createDatabases === false) {
    await cluster.finish(cluster.node(1).createDatabase("main", true, 10_000));
  }
  await body(cluster);
  await cluster.close();
}

function insert(name: string): string {
  return `INSERT INTO t (name) VALUES ('${name}')`;
}

/** Partitions the leader until another is elected, then heals the partition. */
async function depose(cluster: NodeCluster, id: number, others: readonly number[]): Promise<number> {
  cluster.network.partition([id], others);
  await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== id);
  await cluster.until(() => metric(cluster.node(id), "is_leader") === 0);
  cluster.network.partition([id], others, false);
  await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
  return cluster.leader!.id;
}

Deno.test("a write through any node can be read through every node", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(3, TABLE));
    await cluster.finish(cluster.write(2, insert("a")));
    for (const id of [1, 2, 3]) deepStrictEqual(await cluster.rows(id, COUNT), [["a", 1]]);
  });
});

Deno.test("followers in an idle cluster learn of a commit well before the next heartbeat", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const heartbeatMs = 100;
    for (let round = 0; round < 5; round++) {
      await cluster.advance(35); // Varies the timing relative to the next heartbeat.
      await cluster.finish(cluster.write(1, insert("a")));
      const beganMs = cluster.network.clock.nowMs();
      const committed = metric(cluster.node(1), "commit_index");
      await cluster.until(() => [2, 3].every((id) => metric(cluster.node(id), "commit_index") >= committed));
      ok(cluster.network.clock.nowMs() - beganMs < heartbeatMs / 4, `round ${round}`);
    }
  });
});

Deno.test("an executor result from a previous leadership is never returned for a new write (promise 5)", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const { writerGate } = cluster.member(1);
    writerGate.hold();
    const before = cluster.write(1, insert("before"), { timeoutMs: 60_000 });
    await cluster.advance(50);
    const next = await depose(cluster, 1, [2, 3]);
    await cluster.finish(before);
    await cluster.finish(cluster.node(next).transferLeadership(1, 10_000));
    const after = cluster.write(1, "INSERT INTO t (id, name) VALUES (77, 'after') RETURNING id");
    await cluster.advance(50);
    writerGate.release();
    const response = await cluster.finish(after);
    ok(
      new TextDecoder().decode(response.fields.bytes).includes("77"),
      "the response belongs to this write",
    );
    for (const id of [1, 2, 3]) deepStrictEqual(await cluster.rows(id, COUNT), [["after", 1], ["before", 1]]);
  });
});

Deno.test("a write whose outcome is unknown at its deadline fails with commit_unknown, even on an idle node (promise 5)", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const { writerGate } = cluster.member(1);
    writerGate.hold();
    const write = cluster.write(1, insert("a"), { timeoutMs: 400 });
    await cluster.advance(100);
    cluster.network.partition([1], [2, 3]);
    writerGate.release();
    const startMs = cluster.network.clock.nowMs();
    await rejects(cluster.finish(write), { code: "commit_unknown" });
    ok(cluster.network.clock.nowMs() - startMs < 500);
    cluster.network.partition([1], [2, 3], false);
  });
});

Deno.test("a leader that does not know it was replaced returns no stale data, even through the write path", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    cluster.network.partition([1], [2, 3]);
    for (const id of [2, 3]) cluster.node(id).member.onDisconnected(1);
    await cluster.until(() =>
      metric(cluster.node(2), "is_leader") + metric(cluster.node(3), "is_leader") === 1
    );
    strictEqual(metric(cluster.node(1), "is_leader"), 1, "the old leader does not know yet");
    await cluster.finish(cluster.write(2, "INSERT INTO t VALUES (1, 'new')"));
    let responded = 0;
    const stale = ["SELECT COUNT(*) FROM t", "INSERT INTO t VALUES (NULL, 1, 2)"].map((sql) =>
      cluster.write(1, sql, { timeoutMs: 30_000 }).then((response) => {
        responded++;
        return new TextDecoder().decode(response.fields.bytes);
      })
    );
    stale[1]!.catch(() => {});
    await cluster.advance(100);
    strictEqual(responded, 0);
    cluster.network.partition([1], [2, 3], false);
    ok((await cluster.finish(stale[0]!)).includes("[[1]]"), "the request was retried on the new leader");
    await rejects(cluster.finish(stale[1]!), { code: "sql_error" });
  });
});

Deno.test("a database can be dropped and recreated during reads, writes and checkpoints (promises 2, 3)", async () => {
  await withCluster(3, async (cluster) => {
    for (let round = 1; round <= 6; round++) {
      await cluster.finish(cluster.write(2, TABLE));
      for (let i = 0; i < 3; i++) await cluster.finish(cluster.write(2, insert(`round ${round}`)));
      const backup = await cluster.finish(cluster.node(3).backup("main", 10_000));
      const reads = [1, 2, 3].map((id) => cluster.rows(id, COUNT));
      const late = cluster.write(2, insert("late")).then(() => "done", (error) => error.code as string);
      await cluster.advance(20 * round);
      await cluster.finish(cluster.node(1).dropDatabase("main", 10_000));
      for (const rows of await Promise.all(reads)) ok(rows[0]![1] as number >= 1);
      ok(["done", "database_not_found", "sql_error"].includes(await cluster.finish(late)));
      await cluster.advance(30 * (round % 3));
      const file = await collect(cluster, backup.chunks);
      deepStrictEqual(openFile(file), [[`round ${round}`, 3]], "the backup shows the state at its start");
      await cluster.finish(cluster.node(1).dropDatabase("main", 10_000)).catch(() => {});
    }
    await cluster.finish(cluster.write(1, TABLE));
    await cluster.finish(cluster.write(1, insert("last")));
    for (const id of [1, 2, 3]) deepStrictEqual(await cluster.rows(id, COUNT), [["last", 1]]);
    await cluster.advance(500);
    for (const { disk } of cluster.members) {
      deepStrictEqual(disk.list("db"), ["main.db", "main.meta", "main.sum"]);
      deepStrictEqual(openFile(disk.contentOf("db/main.db")), [["last", 1]]);
    }
  }, { checkpointBytes: 1 });
});

Deno.test("a write to a table of a missing database names the database", async () => {
  await withCluster(3, async (cluster) => {
    const notFound = { code: "database_not_found", message: "There is no database absent: no such table: t" };
    await rejects(cluster.finish(cluster.write(2, insert("a"), { database: "absent" })), notFound);

    const options = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;
    const tx = await cluster.finish(
      cluster.node(1).beginTransaction("absent", { access: "write", timeoutMs: 5_000 }),
    );
    const run = (sql: string) => cluster.finish(Promise.try(() => tx.run({ sql, parameters: [] }, options)));
    await rejects(run(insert("a")), notFound);
    await run("CREATE TABLE other (a)");
    await rejects(run(insert("a")), { code: "sql_error" });
    await cluster.finish(tx.commit(5_000));
    await rejects(cluster.finish(cluster.write(2, insert("a"), { database: "absent" })), {
      code: "sql_error",
    });
  });
});

Deno.test("a failed first write leaves no database, unless another request needs it", async () => {
  await withCluster(3, async (cluster) => {
    const write = (database: string, sql: string, id = 1) => cluster.write(id, sql, { database });
    const fails = (database: string, id = 1) =>
      rejects(
        cluster.finish(write(database, "INSERT INTO missing VALUES (1)", id)),
        /no such table: missing/,
      );
    const names = async () => (await cluster.finish(cluster.node(2).listDatabases())).map(({ name }) => name);

    for (const id of [1, 2]) await fails("nobody", id);
    deepStrictEqual(await names(), []);

    // These requests all arrive while the first write is creating the database.
    const all = Promise.all([
      fails("table"),
      write("table", TABLE),
      fails("table"),
      fails("asked"),
      cluster.node(1).createDatabase("asked", false, 5_000),
      fails("begun"),
      cluster.node(1).beginTransaction("begun", { access: "write", timeoutMs: 5_000 }).then(
        async (transaction) => {
          const options = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;
          await transaction.run({ sql: TABLE, parameters: [] }, options);
          await transaction.commit(5_000);
        },
      ),
      fails("begun"),
    ]);
    await cluster.finish(all);
    deepStrictEqual((await names()).sort(), ["asked", "begun", "table"]);

    await fails("asked");
    await cluster.finish(write("table", "DROP TABLE t"));
    await fails("table");
    deepStrictEqual((await names()).sort(), ["asked", "begun", "table"]);
  });
});

Deno.test("an upload interrupted by a leader change changes nothing and leaves no files", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    await cluster.finish(cluster.write(1, insert("kept")));
    const file = makeFile(4_000);
    const { readerGate } = cluster.member(2);
    readerGate.hold();
    const restore = cluster.node(2).restore("main", chunksOf(file), 10_000);
    restore.catch(() => {});
    await cluster.advance(50);
    readerGate.release();
    // Wait until the first pages are in the leader's log, then replace the leader.
    await cluster.until(() => metric(cluster.node(1), "databases") === 2);
    await depose(cluster, 1, [2, 3]);
    await cluster.finish(
      restore.then(
        () => ok(false, "the upload should have been interrupted"),
        (error) => ok(error.code, String(error)),
      ),
    );
    await cluster.until(() => cluster.members.every(({ node }) => metric(node, "databases") === 1));
    for (const id of [1, 2, 3]) deepStrictEqual(await cluster.rows(id, COUNT), [["kept", 1]]);
    const again = await cluster.finish(cluster.node(2).restore("main", chunksOf(file), 10_000));
    strictEqual(again.pages * again.pageSize, file.length);
    for (const id of [1, 2, 3]) deepStrictEqual(await cluster.rows(id, COUNT), [["uploaded", 4_000]]);
    await cluster.finish(cluster.write(3, insert("after")));
    deepStrictEqual(await cluster.rows(2, COUNT), [["after", 1], ["uploaded", 4_000]]);
    deepStrictEqual(cluster.member(2).disk.list("tmp"), []);
  });
});

Deno.test("a restarted follower is ready only after it has caught up", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    cluster.crash(3);
    for (let i = 0; i < 20; i++) await cluster.finish(cluster.write(1, insert("a")));
    await cluster.restart(3);
    strictEqual(cluster.node(3).isReady(), false);
    await cluster.until(() => cluster.node(3).isReady());
    deepStrictEqual(await cluster.rows(3, COUNT, { level: "stale" }), [["a", 20]]);
  });
});

Deno.test("a follower that has a leader but lacks entries is not ready, and reports its true staleness", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    await cluster.advance(2_000);
    const fresh = { level: "stale", maxAgeMs: 500 } as const;
    deepStrictEqual(await cluster.rows(3, COUNT, fresh), []);
    const link = cluster.network.link(1, 3);
    link.drop = ({ kind }) => kind === "append";
    await cluster.finish(cluster.write(1, insert("a")));
    await cluster.advance(1_000);
    await rejects(cluster.rows(3, COUNT, fresh), { code: "too_stale" });
    await cluster.until(() => !cluster.node(3).isReady());
    deepStrictEqual(await cluster.rows(3, COUNT, { level: "stale" }), []);
    link.drop = () => false;
    await cluster.until(() => cluster.node(3).isReady());
    deepStrictEqual(await cluster.rows(3, COUNT, fresh), [["a", 1]]);
  });
});

Deno.test("a node that has never reached a leader serves stale reads, but only without a maximum age", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    cluster.network.partition([3], [1, 2]);
    await cluster.restart(3);
    deepStrictEqual(await cluster.rows(3, "SELECT 1", { level: "stale" }), [[1]]);
    const limited = cluster.rows(3, COUNT, { level: "stale", maxAgeMs: 60_000 });
    await rejects(limited, {
      code: "too_stale",
      message: /has not caught up with a leader since it started/,
    });
    await rejects(cluster.rows(3, COUNT, { timeoutMs: 300 }), { code: "no_leader" });
    cluster.network.partition([3], [1, 2], false);
  });
});

Deno.test("a backup abandoned before its first chunk releases its view", async () => {
  await withCluster(1, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const backup = await cluster.finish(cluster.node(1).backup("main", 10_000));
    await cluster.finish(cluster.write(1, insert("a")));
    await cluster.advance(300);
    const before = await cluster.finish(cluster.node(1).describeDatabase("main"));
    ok(before.checkpointIndex < before.index, "the view blocks the checkpoint");
    await backup.chunks.return!();
    await cluster.advance(300);
    const after = await cluster.finish(cluster.node(1).describeDatabase("main"));
    strictEqual(after.checkpointIndex, after.index);
  }, { checkpointBytes: 1 });
});

Deno.test("Node.stop() fails pending requests without waiting for them, and leaves no timers", async () => {
  const cluster = await NodeCluster.start(1, { checkpointBytes: 1 });
  await cluster.finish(cluster.write(1, TABLE));
  const { readerGate, writerGate, node, disk } = cluster.member(1);
  readerGate.hold();
  writerGate.hold();
  const codes: Promise<string>[] = [
    node.restore("main", chunksOf(makeFile(10)), 10_000),
    cluster.write(1, insert("a"), { timeoutMs: 60_000 }),
    cluster.rows(1, inExecutor(COUNT), { timeoutMs: 60_000 }),
  ].map((asked) => (asked as Promise<unknown>).then(() => "done", (error) => String(error.code)));
  await cluster.advance(50);
  const stopped = [node.stop(), node.stop()];
  deepStrictEqual(await cluster.finish(Promise.all(codes)), ["stopping", "stopping", "stopping"]);
  readerGate.release();
  await cluster.finish(Promise.all(stopped));
  deepStrictEqual(
    disk.list("db"),
    ["main.db", "main.meta", "main.sum"],
    "the final checkpoint still ran",
  );
  await rejects(cluster.rows(1, COUNT), { code: "stopping" });
  await rejects(cluster.rows(1, COUNT, { level: "stale" }), { code: "stopping" });
  await rejects(cluster.write(1, insert("b")), { code: "stopping" });
  strictEqual(cluster.network.clock.timerCount, 0);
});

Deno.test("a write rejected by a stopping leader is served by the next leader", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    cluster.member(1).writerGate.hold();
    const write = cluster.write(2, insert("a"), { timeoutMs: 30_000 });
    await cluster.advance(50);
    const stop = cluster.node(1).stop();
    await cluster.finish(write);
    deepStrictEqual(await cluster.rows(2, COUNT), [["a", 1]]);
    cluster.member(1).writerGate.release();
    await cluster.finish(stop);
  });
});

Deno.test("acknowledged writes survive a power failure on each node in turn (promises 1, 3)", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    for (let i = 1; i <= 9; i++) {
      const through = 1 + i % 3;
      await cluster.finish(
        cluster.write(through, insert("a"), { timeoutMs: 60_000, idempotencyKey: `key ${i}` }),
      );
      await cluster.restart(1 + (i + 1) % 3);
      await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
      deepStrictEqual(await cluster.rows(through, COUNT), [["a", i]]);
    }
  }, { checkpointBytes: 20_000 });
});

Deno.test("a dropped database's metadata is durably removed before its data file (promise 3)", async () => {
  await withCluster(1, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const { disk } = cluster.member(1);
    await cluster.until(() => disk.exists("db/main.meta"));
    const removed: string[] = [];
    disk.onOperation = ({ kind, path }) => {
      if (kind === "remove" && path.startsWith("db/")) removed.push(path);
      if (kind === "sync_done" && path === "db") removed.push("synced");
    };
    await cluster.finish(cluster.node(1).dropDatabase("main", 10_000));
    await cluster.until(() => removed.length === 5);
    deepStrictEqual(removed, ["db/main.meta", "synced", "db/main.db", "synced", "db/main.sum"]);
    disk.onOperation = undefined;
  }, { checkpointBytes: 1 });
});

Deno.test("upload pages that arrive out of order are rejected", async () => {
  await withCluster(1, async (cluster) => {
    const call = async <M extends "import_begin" | "import_pages">(
      method: M,
      request: PeerMethods[M]["request"],
    ): Promise<PeerMethods[M]["response"]> =>
      decodeResponse<M>(
        await cluster.finish(
          cluster.node(1).member.onCall({ id: 2 }, method, encodeRequest<M>(request, 10_000)),
        ),
      );
    const databaseId = await call("import_begin", { name: "main", pageSize: 512 });
    const part = (pageNumber: number): Uint8Array =>
      encodePages([{ pageNumber, bytes: new Uint8Array(512) }], {
        databaseId,
        pageSize: 512,
        pageCount: pageNumber,
        wallMs: 0,
        entryBytesMax: 10_000,
      })[0]!;
    await call("import_pages", { databaseId, body: part(1) });
    await rejects(call("import_pages", { databaseId, body: part(3) }), { code: "timeout" });
    await rejects(call("import_pages", { databaseId, body: part(1) }), { code: "timeout" });
    await call("import_pages", { databaseId, body: part(2) });
  });
});

Deno.test("a write that races with a drop is not acknowledged", async () => {
  await withCluster(1, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const outcome = (promise: Promise<unknown>) =>
      promise.then(() => "done", (error) => error.code as string);
    const first = outcome(cluster.write(1, insert("before")));
    const dropped = cluster.node(1).dropDatabase("main", 10_000);
    const second = outcome(cluster.write(1, insert("after")));
    deepStrictEqual(await cluster.finish(Promise.all([first, second])), [
      "database_not_found",
      "database_not_found",
    ]);
    await cluster.finish(dropped);
    await rejects(cluster.finish(cluster.write(1, insert("later"))), { code: "database_not_found" });
    await cluster.finish(cluster.node(1).createDatabase("main", true, 10_000));
    await rejects(cluster.finish(cluster.node(1).createDatabase("main", true, 10_000)), {
      code: "database_exists",
    });
  }, { createDatabases: false });
});

Deno.test("requests handle zero, fractional and huge time limits", async () => {
  await withCluster(1, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE, { timeoutMs: 1e12 }));
    deepStrictEqual(await cluster.rows(1, COUNT, { timeoutMs: 1e12 }), []);
    await rejects(cluster.rows(1, inExecutor(COUNT), { timeoutMs: 0 }));
    await rejects(cluster.finish(cluster.write(1, insert("a"), { timeoutMs: 0 })), { code: "timeout" });
    await cluster.finish(cluster.write(1, insert("b"), { timeoutMs: 1_000.25 }));
    deepStrictEqual(await cluster.rows(1, COUNT, { timeoutMs: 999.125 }), [["b", 1]]);
  });
});

Deno.test("only the leader transfers leadership, and an unknown target is rejected", async () => {
  await withCluster(3, async (cluster) => {
    const asked = cluster.node(2).member.onCall({ id: 3 }, "transfer", encodeRequest<"transfer">({}, 1_000));
    await rejects(cluster.finish(asked), { code: "not_leader" });
    await rejects(cluster.finish(cluster.node(2).transferLeadership(9, 1_000)), { code: "member_not_found" });
    deepStrictEqual(await cluster.finish(cluster.node(3).transferLeadership(2, 5_000)), { leaderId: 2 });
    await rejects(cluster.finish(cluster.node(1).removeMember(9, 1_000)), { code: "member_not_found" });
    await cluster.finish(cluster.node(1).removeMember(1, 10_000));
    const { members } = await cluster.finish(cluster.node(2).cluster());
    deepStrictEqual(members.map(({ id, role }) => `${id} ${role}`), ["2 leader", "3 voter"]);
  });
});

async function collect(cluster: NodeCluster, chunks: AsyncIterableIterator<Uint8Array>): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for await (const chunk of chunks) {
    parts.push(chunk);
    await cluster.advance(5);
  }
  return new Uint8Array(await new Blob(parts as Uint8Array<ArrayBuffer>[]).arrayBuffer());
}

async function* chunksOf(file: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < file.length; at += 100_000) {
    yield await Promise.resolve(file.subarray(at, at + 100_000));
  }
}

function openFile(bytes: Uint8Array): unknown[][] {
  const database = new DatabaseSync(":memory:");
  const path = Deno.makeTempFileSync();
  try {
    // Clear the WAL flag in the header so that it opens as a plain file.
    const plain = bytes.slice();
    plain.fill(1, 18, 20);
    Deno.writeFileSync(path, plain);
    database.exec(`ATTACH '${path}' AS file`);
    return database.prepare(COUNT.replace("FROM t", "FROM file.t")).all().map((row) => Object.values(row));
  } finally {
    database.close();
    Deno.removeSync(path);
  }
}

function makeFile(rows: number): Uint8Array {
  const path = Deno.makeTempFileSync();
  try {
    const database = new DatabaseSync(path);
    database.exec(TABLE);
    database.exec(
      `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows}) ` +
        "INSERT INTO t (name) SELECT 'uploaded' FROM n",
    );
    database.close();
    return Deno.readFileSync(path);
  } finally {
    Deno.removeSync(path);
  }
}

Deno.test("the write stage metrics attribute time correctly and add up to the total latency", async () => {
  await withCluster(3, async (cluster) => {
    const leader = cluster.node(1);
    await cluster.finish(cluster.write(1, TABLE));
    const { clock } = cluster.network;
    const before = stages(leader);
    const { writerGate } = cluster.member(1);
    const startMs = clock.nowMs();
    writerGate.hold();
    const first = cluster.write(1, insert("a"));
    await cluster.advance(20);
    const second = cluster.write(1, insert("b"));
    await cluster.advance(40);
    cluster.network.partition([1], [2, 3]);
    writerGate.release();
    await cluster.advance(100);
    cluster.network.partition([1], [2, 3], false);
    const responses = await Promise.all([cluster.finish(first), cluster.finish(second)]);
    const spent = stages(leader);
    for (const [name, value] of Object.entries(before)) spent[name] = spent[name]! - value;
    strictEqual(spent["writes"], 2);
    ok(spent["queue"]! >= 40 && spent["queue"]! < 60, `only the second write waited: ${spent["queue"]}`);
    ok(
      spent["sqlite"]! >= 60 && spent["sqlite"]! < 80,
      `only the first write's batch was blocked: ${spent["sqlite"]}`,
    );
    for (const name of ["log", "fsync"]) {
      ok(spent[name]! >= 0 && spent[name]! < 2 * 20, `the ${name} stage was not delayed: ${spent[name]}`);
    }
    ok(spent["network"]! >= 2 * 90, `both writes waited for the followers: ${spent["network"]}`);
    const waitedMs = responses.reduce((sum, { committedMs }) => sum + committedMs!, 0) - startMs -
      (startMs + 20);
    const inAll = ["queue", "sqlite", "log", "fsync", "network"].reduce((sum, name) => sum + spent[name]!, 0);
    ok(Math.abs(inAll - waitedMs) < 1e-6, `${inAll} of ${waitedMs} ms`);
  });
});

Deno.test("a forwarded write is timed only on the leader, because clocks differ between nodes", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const before = metric(cluster.node(1), "writes_total");
    const { committedMs } = await cluster.finish(cluster.write(2, insert("a")));
    strictEqual(committedMs, undefined);
    strictEqual(metric(cluster.node(1), "writes_total") - before, 1);
    strictEqual(metric(cluster.node(2), "writes_total"), 0);
    ok(metric(cluster.node(2), "peer_sent_bytes_total") > 0);
    ok(metric(cluster.node(2), "peer_received_bytes_total") > 0);
  });
});

Deno.test("a write in flight when leadership is lost is not timed", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const before = metric(cluster.node(1), "writes_total");
    const tip = metric(cluster.node(1), "log_tip_index");
    cluster.network.partition([1], [2, 3]);
    const write = cluster.write(1, insert("a"));
    await cluster.until(() => metric(cluster.node(1), "log_tip_index") > tip);
    await depose(cluster, 1, [2, 3]);
    await cluster.finish(write);
    await cluster.until(() => metric(cluster.node(1), "commit_index") > tip + 1);
    strictEqual(metric(cluster.node(1), "writes_total"), before);
  });
});

/** Returns the milliseconds spent in each stage, and the number of writes. */
function stages(node: NodeCluster["members"][number]["node"]): Record<string, number> {
  const names = ["queue", "sqlite", "log", "fsync", "network"];
  const times = names.map((name) => [name, metric(node, `write_${name}_seconds_total`) * 1_000] as const);
  return Object.fromEntries([["writes", metric(node, "writes_total")], ...times]);
}

Deno.test("a forwarded message is handled by the addressed node or by the leader", async () => {
  const cluster = await NodeCluster.start(3);
  for (const { id, node } of cluster.members) {
    node.handleForwarded("echo", (body) => {
      if (body[0] === 1 && !node.leads()) throw new NodeError("not_leader", "Not here");
      return Promise.resolve(Uint8Array.of(id, ...body));
    });
  }
  const leader = assertDefined(cluster.leader, "leader");
  const follower = assertDefined(cluster.members.find(({ id }) => id !== leader.id), "follower");
  const pass = (to: number | "leader", ...body: number[]) =>
    cluster.finish(follower.node.forward(to, { protocol: "echo", body: Uint8Array.from(body) }, 5_000));
  deepStrictEqual(await pass("leader", 1, 7), Uint8Array.of(leader.id, 1, 7));
  deepStrictEqual(await pass(follower.id, 2), Uint8Array.of(follower.id, 2));
  deepStrictEqual(await pass(leader.id, 3), Uint8Array.of(leader.id, 3));
  const unknown = follower.node.forward(leader.id, { protocol: "other", body: new Uint8Array(0) }, 5_000);
  await rejects(cluster.finish(unknown), /does not serve the other protocol/);
  await cluster.close();
});

Deno.test("a dry run executes on the leader", async () => {
  await withCluster(2, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const { member: leader } = cluster.node(1);
    const { lastIndex } = leader.group.options.log;
    const dryRun = (options: Partial<WriteRequest> = {}) =>
      cluster.finish(cluster.write(2, insert("a"), { isDry: true, ...options }));
    const { fields } = await dryRun();
    match(new TextDecoder().decode(fields.bytes), /"changes":1.*"would_change":\[\{"table":"t","added":1,/);
    // A dry run does not create a database either.
    await rejects(dryRun({ database: "none" }), { code: "database_not_found" });
    await rejects(dryRun({ statements: [{ sql: "CALL none.none()", parameters: [] }] }), {
      code: "not_found",
    });
    strictEqual(leader.group.options.log.lastIndex, lastIndex);
    deepStrictEqual(await cluster.rows(2, COUNT), []);
  });
});
