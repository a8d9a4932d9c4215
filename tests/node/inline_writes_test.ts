/** Tests which writes run inline on the main thread, and that their results are the same as in an executor. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { inExecutor } from "../support/inline_engine.ts";
import { metric, NodeCluster, type NodeTuning } from "../support/node_cluster.ts";
import { NodeError } from "../../core/base/errors.ts";
import { Log } from "../../core/log/log.ts";

const INSERT = "INSERT INTO t (v) VALUES (?)";
const ALL = "SELECT id, v FROM t ORDER BY id";

interface Response {
  readonly changes: number;
  readonly last_insert_rowid: number;
  readonly rows?: unknown[][];
}

type Run = (sql: string, parameters?: readonly (number | string)[]) => Promise<Response>;

async function withTable(
  body: (cluster: NodeCluster, run: Run) => Promise<void>,
  { size = 1, ...tuning }: NodeTuning & { size?: number } = {},
): Promise<void> {
  const cluster = await NodeCluster.start(size, tuning);
  const run: Run = async (sql, parameters = []) => {
    const { fields } = await cluster.finish(cluster.write(1, sql, { statements: [{ sql, parameters }] }));
    return JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`);
  };
  await run("CREATE TABLE t (id INTEGER PRIMARY KEY, v UNIQUE)");
  await body(cluster, run);
  await cluster.close();
}

const shortWrites = (cluster: NodeCluster): number => metric(cluster.node(1), "short_writes_total");

/** Whether the work ran inline. */
async function isShort(cluster: NodeCluster, work: () => Promise<unknown>): Promise<boolean> {
  const before = shortWrites(cluster);
  await work();
  return shortWrites(cluster) > before;
}

/** Inserts rows until an insert runs inline. Returns the number of rows inserted. */
function warm(cluster: NodeCluster, run: Run, prefix = "warm"): Promise<number> {
  return cluster.untilInline(1, "writes", (round) => run(INSERT, [`${prefix} ${round}`]));
}

Deno.test("short writes run inline, and replicate to every node", async () => {
  await withTable(async (cluster, run) => {
    const rows = await warm(cluster, run);
    for (let row = rows + 1; row <= rows + 50; row++) {
      const response = await run(INSERT, [`row ${row}`]);
      deepStrictEqual([response.changes, response.last_insert_rowid], [1, row]);
    }
    strictEqual(shortWrites(cluster), 51);
    const expected = await cluster.rows(1, ALL);
    strictEqual(expected.length, rows + 50);
    for (const id of [2, 3]) deepStrictEqual(await cluster.rows(id, ALL), expected);
    await cluster.restart(1);
    await cluster.until(() => cluster.leader !== undefined);
    deepStrictEqual(await cluster.rows(1, ALL), expected);
  }, { size: 3 });
});

Deno.test("updates, deletes, upserts, RETURNING and batches also run inline", async () => {
  await withTable(async (cluster, run) => {
    await warm(cluster, run);
    const texts: [string, (number | string)[]][] = [
      ["UPDATE t SET v = 'x' || ? WHERE id = 1", [1]],
      ["DELETE FROM t WHERE id = ?", [2]],
      ["INSERT INTO t VALUES (?, 'y') ON CONFLICT DO UPDATE SET v = v || 'z' RETURNING id, v", [3]],
      ["REPLACE INTO t VALUES (?, 'four')", [4]],
    ];
    for (const [sql, parameters] of texts) {
      await cluster.untilInline(1, "writes", () => run(sql, parameters));
    }
    const statements = texts.map(([sql, parameters]) => ({ sql, parameters }));
    const batch = () => cluster.finish(cluster.write(1, "", { kind: "batch", statements }));
    ok(await isShort(cluster, batch));
    deepStrictEqual((await cluster.rows(1, ALL)).slice(0, 3).map(([id]) => id), [1, 3, 4]);
  });
});

Deno.test("constraint failures and parameter mismatches are returned without falling back to an executor", async () => {
  await withTable(async (cluster, run) => {
    const rows = await warm(cluster, run);
    const twice = () => rejects(run(INSERT, ["warm 1"]), { code: "constraint_failed" });
    ok(await isShort(cluster, twice));
    const tooMany = () => rejects(run(INSERT, ["a", "b"]), { code: "parameter_mismatch" });
    ok(await isShort(cluster, tooMany));
    ok(await isShort(cluster, () => run(INSERT, ["next"])));
    strictEqual((await cluster.rows(1, ALL)).length, rows + 1);
  });
});

Deno.test("a write that does too much work inline is undone and runs once in an executor (promise 5)", async () => {
  await withTable(async (cluster, run) => {
    await run(
      "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50000) INSERT INTO t SELECT i, i FROM n",
    );
    await warm(cluster, run);
    const add = "UPDATE t SET v = v + 100000 WHERE id <= ?";
    await cluster.untilInline(1, "writes", () => run(add, [1]));
    const [[before]] = await cluster.rows(1, "SELECT v FROM t WHERE id = 2") as [[number]];
    ok(!await isShort(cluster, async () => strictEqual((await run(add, [30_000])).changes, 30_000)));
    deepStrictEqual(await cluster.rows(1, "SELECT v FROM t WHERE id IN (2, 30000, 30001)"), [
      [before + 100_000],
      [130_000],
      [30_001],
    ]);
    ok(!await isShort(cluster, () => run(add, [1])), "the session stays in the executor");
    deepStrictEqual(await cluster.rows(1, "SELECT v FROM t WHERE id = 2"), [[before + 100_000]]);
  });
});

Deno.test("a write with large parameters runs in an executor", async () => {
  await withTable(async (cluster, run) => {
    await warm(cluster, run);
    ok(await isShort(cluster, () => run(INSERT, ["x".repeat(60_000)])));
    ok(!await isShort(cluster, () => run(INSERT, ["x".repeat(70_000)])));
  });
});

Deno.test("a trigger runs inline, and exactly once if it rejects the row or has too much work", async () => {
  await withTable(async (cluster, run) => {
    await run("CREATE TABLE tally (id INTEGER PRIMARY KEY, n)");
    await run(
      "INSERT INTO tally WITH r (i) AS (SELECT 1 UNION SELECT i + 1 FROM r LIMIT 90000) SELECT i, 0 FROM r",
    );
    await run(`CREATE TRIGGER counts AFTER INSERT ON t BEGIN
      UPDATE tally SET n = n + 1 WHERE id <= iif(new.v = 'all', 90000, 1);
      SELECT RAISE(ABORT, 'not this one') WHERE new.v = 'bad';
    END`);
    const rows = await warm(cluster, run);
    ok(await isShort(cluster, () => rejects(run(INSERT, ["bad"]), /not this one/)));
    ok(!await isShort(cluster, () => run(INSERT, ["all"])));
    deepStrictEqual(await cluster.rows(1, "SELECT max(n), sum(n) FROM tally"), [[rows + 1, rows + 90_000]]);
  });
});

Deno.test("a keyed write runs inline once an executor has created the key table, and is applied once", async () => {
  await withTable(async (cluster, run) => {
    const keyed = (key: string, value = key) =>
      cluster.finish(
        cluster.write(1, INSERT, { idempotencyKey: key, statements: [{ sql: INSERT, parameters: [value] }] }),
      );
    const rows = await warm(cluster, run);
    ok(!await isShort(cluster, () => keyed("first")));
    const more = await cluster.untilInline(1, "writes", (round) => keyed(`key ${round}`));
    ok(await isShort(cluster, () => keyed("last")));
    for (const key of ["first", "last"]) strictEqual((await keyed(key)).replayed, true);
    await rejects(keyed("last", "other"), { code: "idempotency_mismatch" });
    await cluster.restart(1);
    await cluster.until(() => cluster.leader !== undefined);
    strictEqual((await keyed("last")).replayed, true);
    strictEqual((await cluster.rows(1, ALL)).length, rows + more + 2);
  });
});

Deno.test("an inline write fires a trigger that was created after its last run", async () => {
  await withTable(async (cluster, run) => {
    await warm(cluster, run);
    const other = "DELETE FROM t WHERE id = ?";
    await cluster.untilInline(1, "writes", () => run(other, [1]));
    await run("CREATE TABLE gone (id)");
    await run("CREATE TRIGGER goes AFTER DELETE ON t BEGIN INSERT INTO gone VALUES (old.id); END");
    await warm(cluster, run, "again");
    ok(await isShort(cluster, () => run(other, [3])));
    deepStrictEqual(await cluster.rows(1, "SELECT id FROM gone"), [[3]]);
  });
});

Deno.test("an interactive transaction shares the inline session with the writes behind it", async () => {
  await withTable(async (cluster, run) => {
    const rows = await warm(cluster, run);
    const transaction = await cluster.finish(
      cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 10_000 }),
    );
    const statement = { sql: INSERT, parameters: ["inside"] };
    await cluster.finish(
      transaction.run(statement, { format: "json", rowShape: "arrays", timeoutMs: 10_000 }),
    );
    const waiting = cluster.write(1, INSERT, { statements: [{ sql: INSERT, parameters: ["behind"] }] });
    await cluster.finish(transaction.commit(10_000));
    await cluster.finish(waiting);
    strictEqual(shortWrites(cluster), 3);
    strictEqual((await cluster.rows(1, ALL)).length, rows + 2);
  });
});

Deno.test("an inline session survives checkpoints and does not block log compaction", async () => {
  await withTable(async (cluster, run) => {
    const rows = await warm(cluster, run);
    for (let round = 0; round < 5; round++) {
      for (let row = 0; row < 20; row++) await run(INSERT, [`round ${round} row ${row}`]);
      await cluster.checkpoint(1);
      ok(await isShort(cluster, () => run(INSERT, [`behind ${round}`])), `after checkpoint ${round}`);
    }
    strictEqual((await cluster.rows(1, ALL)).length, rows + 5 * 21);
    deepStrictEqual(await cluster.rows(1, "PRAGMA integrity_check"), [["ok"]]);
  });
});

Deno.test("inline writes on a partitioned leader are discarded and never visible (promises 2 and 5)", async () => {
  await withTable(async (cluster, run) => {
    const rows = await warm(cluster, run);
    cluster.network.partition([1], [2, 3]);
    const lost = cluster.write(1, INSERT, {
      statements: [{ sql: INSERT, parameters: ["lost"] }],
      timeoutMs: 500,
    });
    await rejects(cluster.finish(lost), { code: "commit_unknown" });
    strictEqual((await cluster.rows(1, ALL, { level: "stale" })).length, rows);
    await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== 1);
    const { id } = cluster.leader!;
    const write = (value: string) =>
      cluster.finish(cluster.write(id, INSERT, { statements: [{ sql: INSERT, parameters: [value] }] }));
    for (let row = 0; row < 30; row++) await write(`new leader ${row}`);
    cluster.network.partition([1], [2, 3], false);
    await cluster.finish(cluster.node(id).transferLeadership(1, 10_000));
    await cluster.until(() => metric(cluster.node(1), "is_leader") === 1);
    await warm(cluster, run, "back");
    const values = (await cluster.rows(1, ALL)).map(([, value]) => value);
    strictEqual(values.includes("lost"), false);
    ok(values.includes("new leader 29") && values.includes("back 1"));
    for (const other of [2, 3]) {
      deepStrictEqual((await cluster.rows(other, ALL)).map(([, value]) => value), values);
    }
  }, { size: 3 });
});

Deno.test("an inline write that reads a corrupt page falls back to an executor and succeeds after the repair (promise 6)", async () => {
  await withTable(async (cluster, run) => {
    await run("CREATE TABLE large (id INTEGER PRIMARY KEY, v)");
    for (let row = 0; row < 40; row++) {
      await run(inExecutor("INSERT INTO large (v) VALUES (hex(randomblob(1500)))"));
    }
    const update = "UPDATE large SET v = 'small' WHERE id = ?";
    await cluster.untilInline(1, "writes", () => run(update, [1]));
    await cluster.checkpoint(1);
    const corruptPage = 20;
    cluster.member(1).disk.flipBit("db/main.db", corruptPage * 4096 + 77, 3);
    for (let id = 2; id <= 40; id++) {
      await run(update, [id]).catch(async ({ code }) => {
        strictEqual(code, "data_damaged");
        await cluster.until(() => cluster.events.some(({ name }) => name === "damage_repaired"));
        await run(update, [id]);
      });
    }
    ok(cluster.events.some(({ name }) => name === "damage_repaired"));
    deepStrictEqual(await cluster.rows(1, "SELECT COUNT(*) FROM large WHERE v = 'small'"), [[40]]);
  }, { size: 3 });
});

Deno.test("a slow write moves the session to an executor for ten seconds", async () => {
  await withTable(async (cluster, run) => {
    await warm(cluster, run);
    let short = 0;
    for (let round = 0; round < 100; round++) {
      if (await isShort(cluster, () => run(INSERT, [`short ${round}`]))) short++;
      await run(inExecutor(`UPDATE t SET v = upper(v) WHERE id = ${round}`));
    }
    ok(short <= 2, String(short));
    await cluster.advance(10_000);
    ok(await isShort(cluster, () => run(INSERT, ["later"])));
  });
});

Deno.test("a write delayed by a full disk is not lost when its session moves (promises 1 and 5)", async () => {
  for (const isWarm of [true, false]) {
    await withTable(async (cluster, run) => {
      const add = "UPDATE t SET v = v + 1 WHERE id = 1";
      await run("INSERT INTO t VALUES (1, 0)");
      let count = 0;
      if (isWarm) count = await cluster.untilInline(1, "writes", () => run(add));
      // Simulate a full disk with no reserve left.
      const append = Log.prototype.append;
      Log.prototype.append = () => {
        throw new NodeError("disk_full", "no room");
      };
      const write = () => cluster.write(1, add, { timeoutMs: 60_000 }).then(() => count++, () => undefined);
      const begin = () =>
        cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 60_000 }).catch(() =>
          undefined
        );
      const first = write();
      const begun = begin();
      const second = write();
      await cluster.advance(300);
      Log.prototype.append = append;
      const transaction = await cluster.finish(begun);
      const options = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
      if (transaction !== undefined) {
        await cluster.finish(transaction.run({ sql: add, parameters: [] }, options));
        await cluster.finish(transaction.commit(10_000));
        count++;
      }
      await cluster.finish(Promise.all([first, second]));
      for (let more = 0; more < 5; more++) await cluster.finish(write());
      deepStrictEqual(await cluster.rows(1, ALL), [[1, count]]);
    });
  }
});

Deno.test("replacing or deleting a value that spans many pages does not run inline", async () => {
  await withTable(async (cluster, run) => {
    await run("CREATE TABLE large (id INTEGER PRIMARY KEY, v)");
    for (const id of [1, 2]) await run("INSERT INTO large VALUES (?, zeroblob(12000000))", [id]);
    for (let id = 3; id <= 60; id++) await run("INSERT INTO large VALUES (?, 'x')", [id]);
    await cluster.checkpoint(1);
    const update = "UPDATE large SET v = 'y' WHERE id = ?";
    const remove = "DELETE FROM large WHERE id = ?";
    for (const [sql, large] of [[update, 1], [remove, 2]] as const) {
      await cluster.untilInline(1, "writes", (round) => run(sql, [2 + round]));
      ok(!await isShort(cluster, async () => strictEqual((await run(sql, [large])).changes, 1)), sql);
    }
    deepStrictEqual(await cluster.rows(1, "SELECT id, v FROM large WHERE id < 3"), [[1, "y"]]);
    deepStrictEqual(await cluster.rows(1, "PRAGMA integrity_check"), [["ok"]]);
  });
});

Deno.test("queued writes keep their order when one of them is too slow to run inline", async () => {
  await withTable(async (cluster, run) => {
    await run(
      "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50000) INSERT INTO t SELECT i, i FROM n",
    );
    const set = "UPDATE t SET v = ? || id WHERE id <= ?";
    await cluster.untilInline(1, "writes", () => run(set, ["warm", 1]));
    const write = (value: string, last: number) =>
      cluster.write(1, set, { statements: [{ sql: set, parameters: [value, last] }] });
    const writes = [write("a", 1), write("b", 30_000), write("c", 1), write("d", 1)];
    const indexes = (await cluster.finish(Promise.all(writes))).map(({ index }) => index);
    deepStrictEqual(indexes, indexes.toSorted((a, b) => a - b));
    deepStrictEqual(await cluster.rows(1, "SELECT v FROM t WHERE id <= 2"), [["d1"], ["b2"]]);
  });
});

Deno.test("the main thread catches up on thousands of new pages in chunks, then reads and writes inline", async () => {
  await withTable(async (cluster, run) => {
    await run("CREATE TABLE large (v)");
    for (let row = 0; row < 3; row++) await run("INSERT INTO large VALUES (zeroblob(10000000))");
    const rows = await warm(cluster, run);
    const query = "SELECT v FROM t WHERE id = 1";
    await cluster.untilInline(1, "reads", () => cluster.rows(1, query));
    strictEqual((await cluster.rows(1, ALL)).length, rows);
  });
});
