/** Tests the TypeScript dqlite client against three node processes. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { isWalraftError } from "../../net/client/walraft_error.ts";
import { WireDatabase } from "../../net/client/wire/wire_database.ts";
import { type NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";

const ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
const WRITERS = 8;
const WRITES_EACH = 25;

Deno.test("WireDatabase with three nodes", async (test) => {
  await using cluster = await ProcessCluster.serving("dqlite");
  const [follower] = await cluster.followers() as [NodeProcess];
  const db = new WireDatabase(cluster.protocolAddresses, { database: "main" });
  const { index } = await db.execute("CREATE TABLE t (writer, number, PRIMARY KEY (writer, number))");

  await test.step("a follower serves every consistency level and forwards writes", async () => {
    const only = follower.protocolAddress;
    const alone = new WireDatabase(only, { database: "main", discover: false });
    const read = (level: "index" | "stale" | "linearizable") =>
      alone.query("SELECT count(*) AS n FROM t", [], { level, ...(level === "index" ? { index } : {}) });
    for (const level of ["index", "stale", "linearizable"] as const) {
      const result = await read(level);
      deepStrictEqual([result.rows, result.level], [[{ n: 0 }], level]);
      ok(result.ageMs !== undefined && result.index >= index);
    }
    const written = await alone.execute("INSERT INTO t VALUES ('follower', 1)");
    strictEqual((await alone.query("SELECT * FROM t", [], { level: "index" })).rows.length, 1);
    strictEqual(alone.lastIndex, written.index);
    strictEqual((await db.first("SELECT count(*) AS n FROM t"))?.n, 1, "linearizable at the leader");
    alone.close();
  });

  await test.step("an aborted query is stopped, and later calls succeed", async () => {
    let dialled = 0;
    const one = new WireDatabase((await cluster.leader()).protocolAddress, {
      database: "main",
      connectionsMax: 1,
      discover: false,
      dial: (hostname, port) => {
        dialled++;
        return Deno.connect({ hostname, port });
      },
    });
    await one.first("SELECT 1");
    const controller = new AbortController();
    const given = one.query(ENDLESS, [], { signal: controller.signal, timeoutMs: 600_000 });
    // This call queues for the only connection.
    const next = one.first("SELECT 2 AS n");
    setTimeout(() => controller.abort(), 50);
    await rejects(given, (error) => isWalraftError(error, "cancelled") && !error.mayHaveCommitted);
    deepStrictEqual(await next, { n: 2 });
    strictEqual(dialled, 2, "aborting closes the connection, which stops the query");
    await rejects(one.query(ENDLESS, [], { timeoutMs: 100 }), (error) => {
      ok(isWalraftError(error), String(error));
      return /^(statement_)?timeout$/.test(error.code) && !error.mayHaveCommitted;
    });
    deepStrictEqual(await one.first("SELECT 3 AS n"), { n: 3 });
    one.close();
  });

  await test.step("each concurrent write is applied exactly once across kill -9 of the leader (promise 5)", async () => {
    let written = 0;
    const killing = Promise.withResolvers<void>();
    const write = async (writer: number) => {
      for (let number = 0; number < WRITES_EACH; number++) {
        await db.execute("INSERT INTO t VALUES (?, ?)", [writer, number]);
        if (++written === WRITERS * WRITES_EACH / 4) {
          killing.resolve(cluster.leader().then((node) => node.kill()));
        }
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(writer)));
    await killing.promise;
    const { n } = await db.first<{ n: number }>("SELECT count(*) AS n FROM t WHERE writer <> 'follower'") ??
      {};
    strictEqual(n, WRITERS * WRITES_EACH);
  });
  db.close();
});
