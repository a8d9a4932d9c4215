/** Tests multi-request transactions against in-process nodes with a manual clock. */
import assert from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import type { Member } from "../../../tests/support/node_cluster.ts";
import type { Database } from "../database.ts";
import { sql } from "../values/sql_tag.ts";
import { isWalraftError } from "../walraft_error.ts";

const withCluster = (size: number, test: (fixture: ClientCluster) => Promise<void>) =>
  ClientCluster.with(size, "CREATE TABLE t (id INTEGER PRIMARY KEY, v UNIQUE)", test);

const values = async (db: Database) =>
  (await db.query<{ v: unknown }>("SELECT v FROM t ORDER BY id", [], { level: "index" })).rows.map(({ v }) =>
    v
  );

Deno.test("transaction() commits its function's changes and returns its result", () =>
  withCluster(1, async ({ db }) => {
    const before = db.lastIndex;
    const big = 2n ** 60n;
    const total = await db.transaction(async (tx) => {
      const { lastInsertRowid, changes } = await tx.execute(sql`INSERT INTO t (v) VALUES (${big})`);
      assert.deepEqual([lastInsertRowid, changes], [1, 1]);
      const { rows, types, columns } = await tx.query("SELECT id, v, 1.5 AS r FROM t WHERE v = :v", {
        v: big,
      });
      assert.deepEqual(
        [rows, columns, types],
        [[{ id: 1, v: big, r: 1.5 }], ["id", "v", "r"], ["INTEGER", null, null]],
      );
      const { results } = await tx.batch([
        "INSERT INTO t (v) VALUES ('a')",
        sql`INSERT INTO t (v) VALUES (${new Uint8Array([7])})`,
      ]);
      return results.length + ((await tx.first<{ n: number }>("SELECT count(*) AS n FROM t"))?.n ?? 0);
    });
    assert.equal(total, 5);
    assert.ok(db.lastIndex > before, "a read at level index sees it");
    assert.deepEqual(await values(db), [big, "a", new Uint8Array([7])]);
  }));

Deno.test("transaction() rolls back and releases the write lock when its function throws", () =>
  withCluster(1, async ({ db, cluster }) => {
    const failure = new Error("mine");
    const work = db.transaction(async (tx) => {
      await tx.run("INSERT INTO t (v) VALUES (1)");
      throw failure;
    });
    await assert.rejects(work, failure);
    const nowMs = cluster.network.clock.nowMs();
    await db.execute("INSERT INTO t (v) VALUES (2)");
    assert.ok(cluster.network.clock.nowMs() - nowMs < 1_000);
    assert.deepEqual(await values(db), [2]);
  }));

Deno.test("transaction() undoes a failed statement or batch and continues", () =>
  withCluster(1, async ({ db }) => {
    await db.transaction(async (tx) => {
      await tx.run("INSERT INTO t (v) VALUES (1)");
      await assert.rejects(
        tx.run("INSERT INTO t (v) VALUES (1)"),
        (error) =>
          isWalraftError(error, "constraint_failed") && error.details.sqlite_code === 2067 &&
          !error.mayHaveCommitted,
      );
      const batch = tx.batch(["INSERT INTO t (v) VALUES (2)", "INSERT INTO t (v) VALUES (1)", "SELECT 1"]);
      await assert.rejects(
        batch,
        (error) => isWalraftError(error, "constraint_failed") && error.details.statement_index === 1,
      );
      await tx.run("INSERT INTO t (v) VALUES (3)");
    });
    assert.deepEqual(await values(db), [1, 3]);
  }));

Deno.test("transaction() rejects COMMIT, late calls and values that cannot be sent", () =>
  withCluster(1, async ({ db }) => {
    const invalid = (error: unknown) => isWalraftError(error, "invalid_argument");
    const late = await db.transaction(async (tx) => {
      await tx.run("INSERT INTO t (v) VALUES (1)");
      await assert.rejects(tx.run("/* now */ COMMIT"), invalid);
      await assert.rejects(tx.run("INSERT INTO t (v) VALUES (?)", [Infinity]), invalid);
      await tx.run("SAVEPOINT a");
      await tx.run("ROLLBACK TO a");
      return tx;
    });
    await assert.rejects(late.run("INSERT INTO t (v) VALUES (2)"), invalid);
    assert.deepEqual(await values(db), [1]);
  }));

Deno.test("transaction() runs its function again when the leader dies before COMMIT", () =>
  withCluster(3, async (fixture) => {
    const { db, cluster } = fixture;
    let runs = 0;
    await db.transaction(async (tx) => {
      await tx.run("INSERT INTO t (v) VALUES (1)");
      if (++runs === 1) fixture.kill(cluster.leader as Member);
      await tx.run("INSERT INTO t (v) VALUES (2)");
    });
    assert.equal(runs, 2);
    assert.deepEqual(await values(db), [1, 2]);
  }));

Deno.test("transaction() runs its function again when its node loses the transaction", () =>
  withCluster(1, async (fixture) => {
    let runs = 0;
    await fixture.db.transaction(async (tx) => {
      await tx.run("INSERT INTO t (v) VALUES (1)");
      if (++runs === 1) fixture.serve(fixture.cluster.member(1), 7);
      await tx.run("INSERT INTO t (v) VALUES (2)");
    });
    assert.equal(runs, 2);
    assert.deepEqual(await values(fixture.db), [1, 2]);
  }));

Deno.test("transaction() gives up after a bounded number of attempts without committing anything", () =>
  withCluster(1, async (fixture) => {
    const { db } = fixture;
    let runs = 0;
    fixture.onPipeline = (body) => {
      if (body.includes("baton")) throw new TypeError("connection reset");
    };
    const work = db.transaction(async (tx) => {
      runs++;
      await tx.run("INSERT INTO t (v) VALUES (1)");
      await tx.run("INSERT INTO t (v) VALUES (2)");
    }, { timeoutMs: 600_000 });
    await assert.rejects(work, (error) => isWalraftError(error, "network_error") && !error.mayHaveCommitted);
    assert.equal(runs, 8);
    assert.deepEqual(await values(db), []);
  }));

Deno.test("transaction() does not retry a rejected request and releases the write lock", () =>
  withCluster(1, async ({ db, cluster }) => {
    const { clock } = cluster.network;
    let runs = 0;
    const startMs = clock.nowMs();
    const work = db.transaction(async (tx) => {
      runs++;
      await tx.run("INSERT INTO t (v) VALUES (1)");
      await tx.run("SELECT 1", Array(LIMITS.parametersPerStatementMax + 1).fill(1));
    });
    await assert.rejects(work, (error) => isWalraftError(error, "bad_request"));
    await db.execute("INSERT INTO t (v) VALUES (2)");
    assert.deepEqual([runs, clock.nowMs() - startMs < 1_000], [1, true]);
    assert.deepEqual(await values(db), [2]);
  }));

Deno.test("transaction() releases the write lock when it is aborted or times out", () =>
  withCluster(1, async ({ db, cluster }) => {
    const { clock } = cluster.network;
    for (const [code, ends] of [["cancelled", "signal"], ["timeout", "time"]] as const) {
      const controller = new AbortController();
      const work = db.transaction(async (tx) => {
        await tx.run("INSERT INTO t (v) VALUES (1)");
        if (ends === "signal") controller.abort();
        else await new Promise<void>((resolve) => void clock.after(2_000, resolve));
        await tx.run("INSERT INTO t (v) VALUES (2)");
      }, { timeoutMs: 2_000, signal: controller.signal });
      await assert.rejects(work, (error) => isWalraftError(error, code) && !error.mayHaveCommitted);
      const nowMs = clock.nowMs();
      await db.execute("INSERT INTO t (v) VALUES (?)", [code]);
      assert.ok(clock.nowMs() - nowMs < 1_000, code);
    }
    assert.deepEqual(await values(db), ["cancelled", "timeout"]);
  }));

Deno.test("transaction() runs its function again when another write changes data that it read", () =>
  withCluster(1, async (fixture) => {
    const { db } = fixture;
    const begun: string[] = [];
    fixture.onPipeline = (body) =>
      void (body.includes("BEGIN") && begun.push(/BEGIN( \w+)?/.exec(body)?.[0] ?? ""));
    await db.transaction(async (tx) => {
      const { n } = await tx.first<{ n: number }>("SELECT count(*) AS n FROM t") ?? { n: -1 };
      // A transaction that has not written anything does not block writers.
      if (begun.length === 1) await db.execute("INSERT INTO t (v) VALUES ('other')");
      await tx.run("INSERT INTO t (v) VALUES (?)", [n]);
    });
    assert.deepEqual(await values(db), ["other", 1]);
    assert.deepEqual(begun, ["BEGIN", "BEGIN IMMEDIATE"]);
  }));

Deno.test("transaction() runs its function again if it threw after a row count that was never confirmed", () =>
  withCluster(3, async ({ db, cluster }) => {
    cluster.network.partition([1], [2, 3]);
    // This row exists only in the log of the partitioned leader.
    const options = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;
    const earlier = await cluster.node(1).beginTransaction("main", {
      ...options,
      access: "write",
      isPipelined: true,
    });
    await earlier.run({ sql: "INSERT INTO t (v) VALUES ('lost')", parameters: [] }, options);
    const lost = assert.rejects(earlier.commit(options.timeoutMs));
    const counts: number[] = [];
    await db.transaction(async (tx) => {
      const { changes } = await tx.run("DELETE FROM t WHERE v = 'lost'");
      counts.push(Number(changes));
      if (changes === 0) return;
      await cluster.until(() => cluster.leaderId !== 1);
      await cluster.execute("INSERT INTO t (v) VALUES ('kept')");
      cluster.network.partition([1], [2, 3], false);
      throw new Error("The table has a row that it should not have");
    });
    await lost;
    assert.deepEqual(counts, [1, 0]);
  }));

Deno.test("a failed tx.batch() leaves no savepoint, and cannot end one of the application", () =>
  withCluster(1, async ({ db }) => {
    const insert = (v: number) => `INSERT INTO t (v) VALUES (${v})`;
    for (const name of ["batch", "_walraft_batch"]) {
      await db.transaction(async (tx) => {
        await tx.run(`SAVEPOINT ${name}`);
        await tx.run(insert(1));
        await assert.rejects(tx.batch([insert(2), insert(2)]), { code: "constraint_failed" });
        await tx.run(`ROLLBACK TO ${name}`);
        await assert.rejects(tx.batch([insert(3), `RELEASE ${name}`]), /opened outside/);
        await tx.batch(["SAVEPOINT own", insert(4), "ROLLBACK TO own"]);
      });
    }
    assert.deepEqual(await values(db), []);
  }));

Deno.test("tx.batch() is undone even if its results leave no space for the rollback", () =>
  withCluster(1, async ({ db }) => {
    const large = `INSERT INTO t (v) VALUES (NULL) RETURNING zeroblob(${LIMITS.resultBytesMax * 0.4})`;
    await db.transaction((tx) => assert.rejects(tx.batch([large, large]), { code: "result_too_large" }));
    assert.deepEqual(await values(db), []);
  }));

Deno.test("tx.batch() takes no write lock if it only reads", () =>
  withCluster(1, async ({ db, cluster: { network: { clock } } }) => {
    await db.transaction(async (tx) => {
      const reads = ["SELECT 1", "WITH c AS (SELECT * FROM t) SELECT * FROM c"];
      await tx.batch(reads);
      await tx.batch(reads, { foreignKeys: "off" });
      await assert.rejects(
        tx.batch(["SELECT 1", "SELECT missing"]),
        (error) => isWalraftError(error) && error.details.statement_index === 1,
      );
      const startMs = clock.nowMs();
      await db.execute("INSERT INTO t (v) VALUES (1)");
      assert.ok(clock.nowMs() - startMs < 1_000);
    });
  }));

Deno.test("the errors of an aborted transaction have the cause of its rollback", () =>
  withCluster(1, async ({ db }) => {
    const work = db.transaction(async (tx) => {
      await tx.run("INSERT OR ROLLBACK INTO t (v) VALUES (1), (1)").catch(() => {});
      await tx.run("SELECT 1").catch(() => {});
    });
    await assert.rejects(work, (error: Error) => isWalraftError(error.cause, "constraint_failed"));
  }));
