/** Tests that MySQL's functions give the same results on the main thread as in an executor. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { ARGUMENT_LENGTH_MAX } from "../../../../core/sql/policy/inline_rules.ts";
import type { Transaction } from "../../../../core/service/sql.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { metric, NodeCluster } from "../../../../tests/support/node_cluster.ts";
import { MYSQL_FUNCTIONS } from "./mysql_functions.ts";

const OPTIONS = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
const INT64_MAX = 2n ** 63n - 1n;
const ADD = "UPDATE t SET n = walraft_mysql_integer(n + ?, 0) WHERE id = 1";
const ASSIGN = "SELECT walraft_mysql_assign(?, ?, ?, 1)";

async function withCounter(body: (cluster: NodeCluster) => Promise<void>): Promise<void> {
  const cluster = await NodeCluster.start(1, { inline: { isEager: true } });
  await cluster.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)");
  await cluster.execute("INSERT INTO t VALUES (1, 0)");
  await body(cluster);
  await cluster.close();
}

/** Returns the query's value, and whether it ran inline. */
async function query(cluster: NodeCluster, sql: string, ...parameters: SqlParameter[]): Promise<unknown[]> {
  const before = metric(cluster.node(1), "short_reads_total");
  const [row] = await cluster.rows(1, sql, { parameters });
  return [row![0], metric(cluster.node(1), "short_reads_total") > before];
}

Deno.test("every inline function is deterministic", () => {
  for (const [name, added] of MYSQL_FUNCTIONS) {
    if ("run" in added && added.place === "inline") ok(added.isDeterministic, name);
  }
});

Deno.test("an overflow hands an inline transaction over, and undoes only its own statement", () =>
  withCounter(async (cluster) => {
    const begin = () =>
      cluster.finish(cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 10_000 }));
    const add = (open: Transaction, amount: number | bigint) =>
      cluster.finish(open.run({ sql: ADD, parameters: [amount] }, OPTIONS));
    const count = await cluster.untilInline(1, "writes", async () => {
      const open = await begin();
      await add(open, 1);
      await cluster.finish(open.commit(10_000));
    });
    const open = await begin();
    await add(open, 5);
    strictEqual(cluster.handoverCount, 0);
    await rejects(add(open, INT64_MAX), /BIGINT value is out of range/);
    strictEqual(cluster.handoverCount, 1);
    await add(open, 2);
    await cluster.finish(open.commit(10_000));
    deepStrictEqual(await cluster.rows(1, "SELECT n FROM t"), [[count + 7]]);
  }));

Deno.test("a call with a long string or blob runs in an executor", () =>
  withCounter(async (cluster) => {
    const digits = (length: number): string => "7".padStart(length, "0");
    for (
      const [at, valueOf] of [digits, (length: number) => new TextEncoder().encode(digits(length))].entries()
    ) {
      const sql = `SELECT walraft_mysql_signed(?) AS n${at}`;
      await cluster.untilInline(1, "reads", () => query(cluster, sql, 1));
      deepStrictEqual(await query(cluster, sql, valueOf(ARGUMENT_LENGTH_MAX)), [7, true]);
      deepStrictEqual(await query(cluster, sql, valueOf(ARGUMENT_LENGTH_MAX + 1)), [7, false]);
    }
  }));

Deno.test("an assignment runs in an executor if it needs a time zone or the current date", () =>
  withCounter(async (cluster) => {
    const column = (declared: string, zone?: string) =>
      JSON.stringify({ name: "c", declared, isMarked: true, isStrict: true, zone });
    const noon = "2026-01-02 12:00:00";
    const cases = [
      [column("int", "Europe/Paris"), 3, "integer", true],
      [column("timestamp"), noon, "text", true],
      [column("timestamp", "Europe/Paris"), noon, "text", false],
      [column("datetime"), "12:00:00", "time", false],
    ] as const;
    for (const [at, [destination, value, from, isInline]] of cases.entries()) {
      const sql = `${ASSIGN} AS v${at}`;
      await cluster.untilInline(1, "reads", () => query(cluster, sql, column("int"), 1, "integer"));
      strictEqual((await query(cluster, sql, destination, value, from))[1], isInline, destination);
    }
  }));

Deno.test("only the functions that are declared inline run on the main thread", () =>
  withCounter(async (cluster) => {
    const [cheap, costly] = ["add", "remainder"].map((name) =>
      `SELECT walraft_mysql_decimal_${name}(?, '2', 1)`
    );
    await cluster.untilInline(1, "reads", () => query(cluster, cheap!, "5"));
    deepStrictEqual(await query(cluster, cheap!, "5"), ["7.0", true]);
    for (let run = 0; run < 5; run++) deepStrictEqual(await query(cluster, costly!, "5"), ["1.0", false]);
  }));

Deno.test("a concurrent transaction whose call needs an executor commits without a conflict", () =>
  withCounter(async (cluster) => {
    await cluster.execute("PRAGMA concurrent_transactions = ON");
    const sql = "UPDATE t SET n = n + walraft_mysql_signed(?) WHERE id = 1";
    const values = [...Array(8).fill("1"), ...Array(4).fill("1".padStart(ARGUMENT_LENGTH_MAX + 1, "0"))];
    for (const value of values) {
      const open = await cluster.finish(
        cluster.node(1).beginTransaction("main", { access: "deferred", timeoutMs: 10_000 }),
      );
      await cluster.finish(
        open.run({ sql, parameters: [value] }, { ...OPTIONS, needsWriter: true, mayRehearse: true }),
      );
      await cluster.finish(open.commit(10_000));
      await cluster.advance(200);
    }
    deepStrictEqual(await cluster.rows(1, "SELECT n FROM t"), [[values.length]]);
  }));
