import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { metric, NodeCluster, type NodeTuning } from "../support/node_cluster.ts";
import { LIMITS } from "../../core/base/limits.ts";
import { fileChunks } from "../../core/group/reads/file_view.ts";
import type { SqlParameters } from "../../core/sql/values.ts";
import type { Transaction, TransactionAccess } from "../../core/service/sql.ts";

const CONFLICT = { code: "transaction_conflict", retry: "safe" };
const SUM = "SELECT sum(n) FROM account WHERE owner = 'ann'";

/** A client with a transaction started by a plain BEGIN. */
class Client {
  readonly #cluster: NodeCluster;

  constructor(cluster: NodeCluster, readonly transaction: Transaction) {
    this.#cluster = cluster;
  }

  static async begin(
    cluster: NodeCluster,
    id = 1,
    access: TransactionAccess = "deferred",
  ): Promise<Client> {
    const options = { access, timeoutMs: 5_000 };
    return new Client(cluster, await cluster.finish(cluster.node(id).beginTransaction("main", options)));
  }

  async run(sql: string, parameters: SqlParameters = []): Promise<unknown[][] | undefined> {
    const needsWriter = !sql.startsWith("SELECT");
    const options = { needsWriter, format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;
    const { bytes } = await this.#cluster.finish(this.transaction.run({ sql, parameters }, options));
    return JSON.parse(`{${new TextDecoder().decode(bytes)}}`).rows;
  }

  commit(): Promise<{ index: number }> {
    return this.#cluster.finish(this.transaction.commit(5_000));
  }

  rollback(): Promise<void> {
    return this.#cluster.finish(this.transaction.rollback());
  }
}

async function withCluster(
  size: number,
  body: (cluster: NodeCluster, write: (sql: string) => Promise<unknown>) => Promise<void>,
  tuning: NodeTuning = {},
): Promise<void> {
  const cluster = await NodeCluster.start(size, tuning);
  const write = (sql: string) => cluster.finish(cluster.write(1, sql, { timeoutMs: 2_000 }));
  await write("CREATE TABLE account (owner TEXT, n INTEGER)");
  await write("INSERT INTO account VALUES ('ann', 10), ('bob', 20)");
  await body(cluster, write);
  await cluster.close();
}

Deno.test("a deferred transaction reads one point in time, blocks no writer, and logs nothing", () =>
  withCluster(1, async (cluster, write) => {
    const reader = await Client.begin(cluster);
    deepStrictEqual(await reader.run(SUM), [[10]]);
    const [[now] = []] = await reader.run("SELECT datetime('now', 'subsec')") ?? [];
    await write("UPDATE account SET n = n + 1");
    await write("DROP TABLE account");
    const tip = metric(cluster.node(1), "log_tip_index");
    deepStrictEqual(await reader.run(SUM), [[10]]);
    deepStrictEqual(await reader.run("SELECT datetime('now', 'subsec')"), [[now]]);
    await reader.commit();
    strictEqual(reader.transaction.isOpen, false);
    await rejects(reader.run(SUM), /no transaction is open/);
    strictEqual(metric(cluster.node(1), "log_tip_index"), tip);
  }));

Deno.test("a follower serves a read-only transaction, even after the leader is lost", () =>
  withCluster(3, async (cluster) => {
    const reader = await Client.begin(cluster, 2, "read");
    deepStrictEqual(await reader.run(SUM), [[10]]);
    await rejects(reader.run("DELETE FROM account"), { code: "read_only" });
    cluster.crash(1);
    cluster.crash(3);
    await cluster.advance(3_000);
    deepStrictEqual(await reader.run("SELECT n FROM account ORDER BY n"), [[10], [20]]);
    await reader.commit();
    await cluster.boot(1);
    await cluster.boot(3);
  }));

Deno.test("a follower's client can write in a deferred transaction", () =>
  withCluster(3, async (cluster, write) => {
    const client = await Client.begin(cluster, 2);
    deepStrictEqual(await client.run(SUM), [[10]]);
    await client.run("UPDATE account SET n = 11 WHERE owner = 'ann'");
    await client.commit();
    deepStrictEqual(await cluster.rows(1, SUM), [[11]]);
    const late = await Client.begin(cluster, 2);
    await late.run(SUM);
    await write("UPDATE account SET n = 12 WHERE owner = 'ann'");
    await rejects(late.run("DELETE FROM account"), CONFLICT);
    await late.rollback();
  }));

Deno.test("a deferred transaction acquires the write lock if the data it read is unchanged", () =>
  withCluster(1, async (cluster, write) => {
    const client = await Client.begin(cluster);
    deepStrictEqual(await client.run(SUM), [[10]]);
    await rejects(client.run("SELECT * FROM audit"), /no such table/);
    await client.run("SELECT datetime('now', 'subsec')");
    await cluster.advance(1_000);
    await write("UPDATE account SET n = 21 WHERE owner = 'bob'");
    await client.run("INSERT INTO account VALUES ('ann', 5)");
    deepStrictEqual(
      await client.run("SELECT n FROM account ORDER BY n"),
      [[5], [10], [21]],
      "the transaction now sees the latest state",
    );
    const waiting = cluster.write(1, "DELETE FROM account WHERE owner = 'bob'");
    await cluster.advance(500);
    await client.commit();
    await cluster.finish(waiting);
    deepStrictEqual(await cluster.rows(1, "SELECT n FROM account ORDER BY n"), [[5], [10]]);
  }));

Deno.test("a deferred transaction's first write fails if the data it read has changed, without blocking others", () =>
  withCluster(1, async (cluster, write) => {
    const both = [await Client.begin(cluster), await Client.begin(cluster)] as const;
    for (const client of both) deepStrictEqual(await client.run(SUM), [[10]]);
    const [first, second] = both;
    await first.run("UPDATE account SET n = ? WHERE owner = 'ann'", [11]);
    const late = second.run("UPDATE account SET n = ? WHERE owner = 'ann'", [11]);
    late.catch(() => {});
    await first.commit();
    await rejects(late, CONFLICT);
    await write("DELETE FROM account WHERE owner = 'bob'");
    // As in SQLite, the transaction stays open and keeps its view, but can no longer write.
    deepStrictEqual(await second.run(SUM), [[10]]);
    await rejects(second.run("DELETE FROM account"), CONFLICT);
    await second.rollback();
    deepStrictEqual(await cluster.rows(1, "SELECT * FROM account"), [["ann", 11]]);
  }));

Deno.test("a deferred transaction also detects conflicts in errors, column names and recreated databases", () =>
  withCluster(1, async (cluster, write) => {
    for (
      const [seen, change] of [
        ["SELECT * FROM audit", "CREATE TABLE audit (n)"],
        ["SELECT * FROM account", "ALTER TABLE account RENAME COLUMN owner TO name"],
      ] as const
    ) {
      const client = await Client.begin(cluster);
      await client.run(seen).catch(() => {});
      await write(change);
      await rejects(client.run("CREATE TABLE other (n)"), CONFLICT);
      await client.rollback();
    }
    const client = await Client.begin(cluster);
    await client.run("SELECT count(*) FROM account");
    await cluster.finish(cluster.node(1).dropDatabase("main", 5_000));
    await write("CREATE TABLE fresh (n)");
    deepStrictEqual(await client.run("SELECT count(*) FROM account"), [[2]]);
    await rejects(client.run("INSERT INTO fresh VALUES (1)"), CONFLICT);
    await client.rollback();
  }));

Deno.test("a deferred transaction treats reads that are too large to repeat as changed", () =>
  withCluster(1, async (cluster, write) => {
    const large = `SELECT length(?), zeroblob(${LIMITS.transactionAnswersBytesMax})`;
    for (
      const [sql, value] of [["SELECT ?", "x".repeat(LIMITS.transactionReadsBytesMax)], [large, ""]] as const
    ) {
      const client = await Client.begin(cluster);
      await client.run(sql, [value]);
      await client.run("SELECT 1");
      await client.run("DELETE FROM account WHERE owner = 'nobody'");
      await client.rollback();
      const other = await Client.begin(cluster);
      await other.run(sql, [value]);
      await write("INSERT INTO account VALUES ('eve', 1)");
      await rejects(other.run("DELETE FROM account WHERE owner = 'nobody'"), CONFLICT);
      await other.rollback();
    }
  }));

Deno.test("a deferred transaction's view expires at the time limit or when the log is full", () =>
  withCluster(1, async (cluster, write) => {
    const idle = await Client.begin(cluster);
    await idle.run(SUM);
    await write("UPDATE account SET n = 0");
    await cluster.advance(LIMITS.transactionAloneMsMax - 1_000, 1_000);
    const { readerGate } = cluster.member(1);
    readerGate.hold();
    const last = idle.run(SUM);
    await cluster.advance(2_000);
    readerGate.release();
    deepStrictEqual(await last, [[10]], "a running query keeps its view");
    await rejects(idle.run(SUM), { code: "view_expired", message: /begin a new transaction/ });
    await rejects(idle.run("DELETE FROM account"), CONFLICT);
    await idle.commit();
    const reader = await Client.begin(cluster);
    await reader.run(SUM);
    await write("CREATE TABLE filler (b BLOB)");
    for (let i = 0; i < 12; i++) await write("INSERT INTO filler VALUES (randomblob(100000))");
    await cluster.until(() => cluster.events.some(({ name }) => name === "views_expired"));
    await rejects(reader.run(SUM), { code: "view_expired", message: /log reached its limit/ });
    await reader.rollback();
  }, { logBytesMax: 1024 * 1024 }));

Deno.test("a deferred transaction that is rolled back while waiting does not keep the write lock", () =>
  withCluster(1, async (cluster, write) => {
    const holder = await cluster.finish(
      cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 }),
    );
    const client = await Client.begin(cluster);
    await client.run(SUM);
    const waiting = client.run("DELETE FROM account");
    waiting.catch(() => {});
    await cluster.advance(100);
    ok(client.transaction.isOpen);
    match(String(await client.run(SUM).catch(String)), /has not finished yet/);
    await client.rollback();
    await cluster.finish(holder.rollback());
    await rejects(waiting, /no transaction is open/);
    await write("INSERT INTO account VALUES ('eve', 1)");
    deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM account"), [[3]]);
  }));

Deno.test("installing a snapshot expires a deferred transaction's view without affecting other readers", () =>
  withCluster(3, async (cluster, write) => {
    const reader = await Client.begin(cluster, 3, "read");
    await reader.run(SUM);
    const chunks = fileChunks(await cluster.finish(cluster.node(3).openPages("main", undefined, 5_000)));
    cluster.network.partition([3], [1, 2]);
    await write("CREATE TABLE filler (b BLOB)");
    for (let i = 0; i < 12; i++) await write("INSERT INTO filler VALUES (randomblob(100000))");
    await cluster.until(() => metric(cluster.node(1), "log_first_index") > 5);
    await write("UPDATE account SET n = 0");
    // Slow the sync down so that a query arrives while the files are being replaced.
    const { disk } = cluster.member(3);
    const syncDirectory = disk.syncDirectory.bind(disk);
    disk.syncDirectory = async (path) => {
      await new Promise<void>((resolve) => void cluster.network.clock.after(100, resolve));
      await syncDirectory(path);
    };
    cluster.network.partition([3], [1, 2], false);
    const codes = new Set<string>();
    const options = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;
    while (!codes.has("view_expired")) {
      const query = reader.transaction.run({ sql: SUM, parameters: [] }, options);
      await cluster.finish(Promise.resolve(query).then(() => codes.add("ok"), ({ code }) => codes.add(code)));
    }
    deepStrictEqual(codes, new Set(["ok", "view_expired"]));
    deepStrictEqual(await cluster.rows(3, SUM), [[0]]);
    await rejects(cluster.finish(chunks.next()), { code: "view_expired" });
    await reader.rollback();
  }, { logBytesMax: 1024 * 1024 }));
