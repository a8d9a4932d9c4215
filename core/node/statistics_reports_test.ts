import { deepStrictEqual, doesNotMatch, ok, rejects, strictEqual } from "node:assert/strict";
import { deployment } from "../../tests/support/module_text.ts";
import { metric, NO_INLINE_WORK, NodeCluster, type NodeTuning } from "../../tests/support/node_cluster.ts";
import { createRows, ViewBorrower } from "../../tests/support/view_borrower.ts";
import { SETTINGS_DATABASE } from "../base/settings.ts";
import { IDLE_MS_MAX } from "../executor/pool/pool_timing.ts";
import { CREATE_QUOTAS } from "../service/quota_table.ts";
import type { Transaction } from "../service/sql.ts";
import type { ModuleTimers } from "../sql/procedures/built_in/timers.ts";
import { newTally, type Tally } from "../sql/statistics/tally.ts";

const OPTIONS = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;
const INSERT = "INSERT INTO t (v) VALUES (?)";

function test(
  name: string,
  size: number,
  body: (cluster: NodeCluster) => Promise<void>,
  tuning: NodeTuning = {},
): void {
  Deno.test(name, async () => {
    const cluster = await NodeCluster.start(size, tuning);
    await cluster.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
    await cluster.execute("INSERT INTO t VALUES (1, 'secret'), (2, 'b'), (3, 'c')");
    await body(cluster);
    await cluster.close();
  });
}

const report = (cluster: NodeCluster) => cluster.finish(cluster.node(1).statistics("main"));

async function tallyOf(cluster: NodeCluster, sql: string, procedure = ""): Promise<Tally> {
  const { statements } = await report(cluster);
  const found = statements.find(({ key }) => key === `${procedure} ${sql}`);
  ok(found, statements.map(({ key }) => key).join("\n"));
  return found;
}

test("inline and executor statements count once, summed over the reachable nodes", 3, async (cluster) => {
  const read = (id: number) => cluster.rows(id, "SELECT id FROM t WHERE v = 'b'");
  const count = await cluster.untilInline(2, "reads", () => read(2)) + 1;
  await read(3);
  const { calls, rows, fullScanRows, pagesRead } = await tallyOf(cluster, "SELECT id FROM t WHERE v = ?");
  deepStrictEqual([calls, rows, fullScanRows], [count, count, 2 * count]);
  ok(pagesRead >= count);
  const write = () => cluster.execute("INSERT INTO t (v) VALUES (1)", "main", 2);
  const writes = await cluster.untilInline(1, "writes", write);
  const statements = [1, 2].map((value) => ({ sql: INSERT, parameters: [value] }));
  await cluster.finish(cluster.write(2, "", { kind: "batch", statements }));
  const insert = await tallyOf(cluster, INSERT);
  deepStrictEqual([insert.calls, insert.rows, insert.pagesWritten], [writes + 2, writes + 2, writes + 1]);
  cluster.crash(3);
  deepStrictEqual((await report(cluster)).unreachable, [3]);
  await cluster.restart(3);
});

test("a failed inline query adds nothing to the next one", 1, async (cluster) => {
  const [point, scan] = ["SELECT v FROM t WHERE id = ?", "SELECT (SELECT v LIMIT 1 OFFSET ?) FROM t"];
  const read = (sql: string, value: number) => cluster.rows(1, sql, { parameters: [value] });
  for (const sql of [point, scan]) await cluster.untilInline(1, "reads", () => read(sql, 0));
  const cost = async () => {
    const before = await tallyOf(cluster, point);
    await read(point, 1);
    const { pagesRead, fullScanRows } = await tallyOf(cluster, point);
    return [pagesRead - before.pagesRead, fullScanRows];
  };
  const usual = await cost();
  await rejects(read(scan, 0.5), /datatype mismatch/);
  deepStrictEqual(await cost(), usual);
});

test("a transaction's replayed writes and verified reads count once", 1, async (cluster) => {
  const transact = async (access: "write" | "deferred", ...texts: string[]) => {
    const open = await cluster.finish(cluster.node(1).beginTransaction("main", { access, timeoutMs: 5_000 }));
    for (const sql of texts) {
      const needsWriter = !sql.startsWith("SELECT");
      await cluster.finish(open.run({ sql, parameters: [1] }, { ...OPTIONS, needsWriter }));
      if (!needsWriter) await cluster.execute("DELETE FROM t WHERE id = 3");
    }
    await cluster.finish(open.commit(5_000));
  };
  const count = await cluster.untilInline(1, "writes", () => transact("write", INSERT));
  await transact("write", INSERT, "UPDATE t SET v = random() WHERE id = ?");
  await transact("deferred", "SELECT v FROM t WHERE id = ?", INSERT);
  const { calls, pagesWritten } = await tallyOf(cluster, INSERT);
  deepStrictEqual([calls, pagesWritten], [count + 2, count + 1]);
  strictEqual((await tallyOf(cluster, "SELECT v FROM t WHERE id = ?")).calls, 1);
});

test("a procedure's statements are listed under it, but not added to the totals", 1, async (cluster) => {
  const code = `find: () => ask("SELECT id FROM t WHERE v = 'b'"), bad: () => ask("SELECT x FROM t"),
    boom() { throw new TypeError("secret"); }`;
  const statements = [{ sql: "CALL modules.deploy(?)", parameters: [deployment("m", code)] }];
  await cluster.finish(cluster.write(1, "", { statements }));
  await rejects(cluster.rows(1, "CALL m.find()"), { code: "read_only" });
  await cluster.execute(`CALL m.find('"secret"')`);
  for (const name of ["bad", "boom"]) await rejects(cluster.execute(`CALL m.${name}()`));
  const { calls, errors, rows } = await tallyOf(cluster, "CALL m.find");
  deepStrictEqual([calls, errors, rows], [1, 0, 1]);
  strictEqual((await tallyOf(cluster, "SELECT id FROM t WHERE v = ?", "m.find")).fullScanRows, 2);
  const { databases: [totals], failed } = await report(cluster);
  deepStrictEqual([totals?.calls, totals?.errors], [6, 2]);
  deepStrictEqual(failed.map(({ key, error }) => `${key}: ${error?.message}`), [
    " CALL m.boom: The procedure threw TypeError",
    " CALL m.bad: no such column: x",
    "m.bad SELECT x FROM t: no such column: x",
  ]);
});

test("a JavaScript error keeps its kind, but not the property name", 1, async (cluster) => {
  const code = "read: (key) => undefined[key], call: (key) => ({})[key]()";
  const statements = [{ sql: "CALL modules.deploy(?)", parameters: [deployment("m", code)] }];
  await cluster.finish(cluster.write(1, "", { statements }));
  for (const name of ["call", "read"]) await rejects(cluster.execute(`CALL m.${name}('"secret"')`));
  deepStrictEqual((await report(cluster)).failed.map(({ error }) => error?.message), [
    "The procedure threw TypeError: cannot read property of undefined",
    "The procedure threw TypeError: not a function",
  ]);
});

test("failures keep names but no values", 1, async (cluster) => {
  await cluster.execute("CREATE VIRTUAL TABLE f USING fts5(a)");
  await cluster.execute(
    `CREATE TABLE c (a DEFAULT "secret" CHECK (a <> 'secret') REFERENCES t DEFERRABLE INITIALLY DEFERRED)`,
  );
  await cluster.execute("CREATE TRIGGER r BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT, old.v); END");
  const messages = {
    "INSERT INTO t VALUES (1, 'secret')": "UNIQUE constraint failed: t.id",
    "INSERT INTO c DEFAULT VALUES": "CHECK constraint failed",
    "INSERT INTO c VALUES (9) RETURNING a": "FOREIGN KEY constraint failed",
    "DELETE FROM t": "A trigger raised an error",
    "SELECT * FROM f WHERE f MATCH 'top-secret'": "no such column",
    'SELECT "secret"': "no such column",
    "SELECT json_extract('{}', 'secret')": "bad JSON path",
    "SELECT 'it's a secret'": "syntax error",
    "SELECT 'secret": "unrecognized token",
    "SELECT vector32('[secret]')": "SQLite rejected the statement.",
  };
  for (const [sql, message] of Object.entries(messages)) {
    await rejects(cluster.execute(sql));
    strictEqual((await report(cluster)).failed[0]?.error?.message, message);
  }
  await cluster.rows(1, "EXPLAIN QUERY PLAN SELECT 1");
  doesNotMatch(JSON.stringify(await report(cluster)), /secret|EXPLAIN/);
});

test("a statement that crashes its executor counts as one error", 1, async (cluster) => {
  cluster.isDeadly = ({ sql }) => sql.includes("666");
  await rejects(cluster.rows(1, "SELECT 666"));
  await rejects(cluster.execute("INSERT INTO t (v) VALUES (666)"));
  for (const sql of ["SELECT ?", INSERT]) strictEqual((await tallyOf(cluster, sql)).errors, 1);
}, { inline: NO_INLINE_WORK });

test("a serving process's queries count, but not toward a recreated database", 1, async (cluster) => {
  const node = cluster.node(1);
  const recreate = async () => {
    await cluster.finish(node.dropDatabase("main", 5_000));
    await rejects(report(cluster), { code: "database_not_found" });
    await createRows(cluster, "main", 1);
  };
  const calls = async () => (await report(cluster)).databases[0]!.calls;
  await recreate();
  const initial = await calls();
  const borrower = new ViewBorrower(cluster, 1);
  await borrower.warm();
  const [before, reads] = [await calls(), borrower.views.takeReads()];
  borrower.lender.count(reads);
  strictEqual(await calls(), before + 1);
  borrower.close();
  await recreate();
  borrower.lender.count(reads);
  strictEqual(await calls(), initial);
  await cluster.until(() => node.member.statistics.tables.size === 1, 100);
});

function begin(cluster: NodeCluster, id: number, access: "write" | "deferred"): Promise<Transaction> {
  return cluster.finish(cluster.node(id).beginTransaction("main", { access, timeoutMs: 300 }));
}

function run(cluster: NodeCluster, open: Transaction, sql: string): Promise<unknown> {
  return cluster.finish(
    open.run({ sql, parameters: [] }, { ...OPTIONS, needsWriter: !sql.startsWith("SELECT") }),
  );
}

async function assertFailures(cluster: NodeCluster, expected: readonly string[]): Promise<void> {
  const { failed, databases } = await report(cluster);
  deepStrictEqual(failed.map(({ key, error }) => `${error?.code}${key}`).sort(), expected);
  strictEqual(databases[0]?.errors, expected.length);
}

test("lock timeouts and conflicts through a follower count as one error each", 2, async (cluster) => {
  const update = `UPDATE t SET "v" = 'secret' WHERE id = 2`;
  const [reader, holder] = [await begin(cluster, 2, "deferred"), await begin(cluster, 2, "write")];
  await run(cluster, reader, "SELECT * FROM t");
  await run(cluster, holder, update);
  await rejects(cluster.finish(cluster.write(2, update, { timeoutMs: 300 })));
  await rejects(begin(cluster, 2, "write"));
  await cluster.finish(holder.commit(5_000));
  await rejects(run(cluster, reader, "DELETE FROM t"));
  await cluster.finish(reader.rollback());
  await assertFailures(cluster, [
    "timeout BEGIN",
    'timeout UPDATE t SET "v" = ? WHERE id = ?',
    "transaction_conflict DELETE FROM t",
  ]);
  strictEqual((await tallyOf(cluster, "BEGIN")).error?.message, "timed out while waiting for the write lock");
});

test("commits that exceed a quota or the disk count as one error each", 1, async (cluster) => {
  await cluster.finish(cluster.node(1).createDatabase(SETTINGS_DATABASE, false, 5_000));
  await cluster.execute(CREATE_QUOTAS, SETTINGS_DATABASE);
  await cluster.execute("INSERT INTO quotas VALUES ('main', 100000, NULL, NULL)", SETTINGS_DATABASE);
  await rejects(cluster.execute("UPDATE t SET v = zeroblob(100000)"));
  const { disk } = cluster.member(1);
  disk.capacityBytes = disk.usedBytes;
  // This write uses up the reserve.
  await cluster.execute("CREATE TABLE t AS SELECT randomblob(2000000)", "other").catch(() => {});
  await rejects(cluster.execute("INSERT INTO t VALUES (4, randomblob(50000))"));
  const last = await begin(cluster, 1, "write");
  await run(cluster, last, "INSERT INTO t VALUES (5, randomblob(50000))");
  await rejects(cluster.finish(last.commit(5_000)));
  await assertFailures(cluster, [
    "database_full UPDATE t SET v = zeroblob(?)",
    "disk_full COMMIT",
    "disk_full INSERT INTO t VALUES (?, randomblob(?))",
  ]);
});

test("a query whose executor hangs counts as one error", 1, async (cluster) => {
  const gates = [cluster.member(1).readerGate, cluster.member(1).writerGate];
  for (const gate of gates) gate.hold();
  await rejects(cluster.rows(1, "SELECT 1", { timeoutMs: 100 }), { code: "timeout" });
  for (const gate of gates) gate.release();
  strictEqual((await tallyOf(cluster, "SELECT ?")).errors, 1);
}, { inline: NO_INLINE_WORK });

test("timers and live queries count once per run, and outlast their executors", 1, async (cluster) => {
  const sql = "SELECT count(*) FROM t";
  let updates = 0;
  const request = { ...OPTIONS, database: "main", sql, parameters: [], level: "stale" } as const;
  const unsubscribe = cluster.node(1).live(request, () => updates++);
  await cluster.until(() => updates === 1);
  const deploy = (timers: ModuleTimers) => {
    const parameters = [deployment("m", `add: () => ask("${INSERT}", 1)`, [], timers)];
    return cluster.finish(
      cluster.write(1, "", { statements: [{ sql: "CALL modules.deploy(?)", parameters }] }),
    );
  };
  await deploy({ add: { every_ms: 1_000 } });
  await cluster.until(() => updates === 4, 100);
  unsubscribe();
  await deploy({});
  await cluster.advance(2 * IDLE_MS_MAX, 500);
  strictEqual((await tallyOf(cluster, "CALL m.add")).calls, 3);
  strictEqual((await tallyOf(cluster, INSERT, "m.add")).calls, 3);
  strictEqual((await tallyOf(cluster, sql)).calls, metric(cluster.node(1), "live_runs_total"));
});

test("the errors of noisy databases on several nodes do not hide a quiet database's", 3, async (cluster) => {
  await rejects(cluster.rows(1, "SELECT missing"));
  for (const name of ["a", "b"]) {
    await cluster.execute("CREATE TABLE t (v)", name);
    await cluster.advance(200);
    for (const { node: { member } } of cluster.members) {
      const flood = Array.from(
        { length: 50 },
        (_, at) => newTally(` ${at}`, 1, 1, { code: "sql_error", message: "" }),
      );
      member.statistics.add(member.group.options.store.find(name)!, flood);
    }
  }
  const { failed } = await cluster.finish(cluster.node(2).clusterStatistics());
  strictEqual(failed.at(-1)?.database, "main");
});
