/** Runs the real client, socket and application on a cluster, and compares each query with its HTTP request. */
import { deepStrictEqual, equal, notEqual, ok, rejects } from "node:assert/strict";
import { Abort } from "../../../../core/base/async/abort.ts";
import { replacing } from "../../../../core/base/replacing.ts";
import type { QueryRequest } from "../../../../core/service/sql.ts";
import { manualRuntime } from "../../../../tests/support/client_cluster.ts";
import { socketPair } from "../../../../tests/support/memory_sockets.ts";
import { NodeCluster } from "../../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../../tests/support/open_access.ts";
import { Client, type ClientOptions } from "../../../client/client.ts";
import type { Database } from "../../../client/database.ts";
import type { WalraftError } from "../../../client/walraft_error.ts";
import { CALL_LIMITS, type CallsVersion } from "../../../common/call_messages.ts";
import { fetchFrom } from "../../../embedded/app_fetch.ts";
import { QueryRequestBody } from "../../api/schemas.ts";
import { createApp } from "../app.ts";
import { HttpMetrics } from "../metrics.ts";

const ADMIN = "an-admin-token-that-is-long-enough";
const LAST = "SELECT id AS n FROM t ORDER BY id DESC LIMIT 1";

/** Returns a node's application, with a client for each transport. */
function serve(cluster: NodeCluster, id: number, version: CallsVersion = 2) {
  const { clock } = cluster.network;
  const node = cluster.node(id);
  const seen = { rounds: 0, queries: [] as QueryRequest[] };
  const watched = replacing(node, {
    confirmReads: (timeoutMs) => (seen.rounds++, node.confirmReads(timeoutMs)),
    query: (request) => (request.database === "main" && seen.queries.push(request), node.query(request)),
  });
  const metrics = new HttpMetrics();
  const app = createApp({ clock, metrics, version: "test", access: openAccess(watched, clock, ADMIN) });
  const runtime = manualRuntime(clock, fetchFrom(app));
  const { client: shared } = socketPair(runtime, { handle: app, metrics }, undefined, false, version);
  const callSockets = { socketFor: () => shared, close() {} };
  const connect = (socket: boolean, token = ADMIN, options: ClientOptions = {}) =>
    new Client(
      "http://127.0.0.1",
      { socket, token, discover: false, attemptsMax: 1, ...options },
      { ...runtime, callSockets },
    );
  return { app, seen, metrics, connect, db: connect(true).database("main") };
}

function withCluster(test: (cluster: NodeCluster) => Promise<void>, size = 3): () => Promise<void> {
  return async () => {
    const cluster = await NodeCluster.start(size);
    await cluster.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, v REAL)");
    await cluster.execute("INSERT INTO t VALUES (1, 3.0), (2, 0.5)");
    await cluster.finish(test(cluster));
    await cluster.close();
  };
}

function together<T>(count: number, call: (at: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, at) => call(at)));
}

function outcomeOf(call: Promise<object>): Promise<object> {
  return call.then(
    (result) => ({ ...result, timeMs: 0, ageMs: typeof Reflect.get(result, "ageMs") }),
    ({ code, message, status, retry, details }: WalraftError) => ({ code, message, status, retry, details }),
  );
}

const QUERIES: readonly Parameters<Database["query"]>[] = [
  ["SELECT * FROM t WHERE id = ?", [1]],
  ["SELECT * FROM t WHERE id = ?", [9]],
  ["SELECT * FROM t WHERE id = ?", [1], { integers: "bigint" }],
  ["SELECT * FROM t WHERE id = ?", [1], { rows: "arrays", level: "stale" }],
  ["SELECT * FROM t WHERE id = ?", [1], { level: "stale", maxAgeMs: 60_000 }],
  ["SELECT * FROM t WHERE id = ?", [1], { level: "index", index: 1 }],
  ["SELECT * FROM t WHERE id = ?", [1], { timeoutMs: 3_600_000 }],
  ['SELECT :a AS __proto__, :b AS "é""],""rows"":\n"', { a: "é\u{1f600}", b: new Uint8Array([1]) }],
  ["SELECT ?, ?, ?, typeof(?), ?", [2n ** 60n, 1e300, -0, { real: 2 }, null]],
  ["SELECT length(?)", ["x".repeat(16_000)]],
  ["SELECT length(?)", ["é".repeat(9_000)]],
  ["SELECT zeroblob(?)", [40_000]],
  ["SELECT format('%.*c', ?, 'я') AS a, 9e999, CAST(x'e282' AS TEXT) FROM t", [50_000]],
  [`SELECT 1 /* ${"\u0001".repeat(4_000)} */`],
  [`SELECT 2 /* ${"\u0001".repeat(14_000)} */`],
  ...[16_310, 16_330, 16_350].map((length) => ["SELECT format('%.*c', ?, 'x') AS a", [length]]),
  ["PRAGMA wal_autocheckpoint"],
  ["SELECT * FROM t WHERE id = ?", []],
  ["CALL cache.get(?)", ['{"key":"a"}']],
  ["SELECT * FROM missing"],
  ["SELECT '\0'"],
  [""],
  ["DELETE FROM t"],
  ["SELECT 1", [], { maxAgeMs: 5 }],
  ["SELECT 1", [], { timeoutMs: NaN }],
  ["SELECT 1", [], { level: "x".repeat(200_000) }],
] as never;

Deno.test(
  "a repeated query has the result, error and metrics of its HTTP request",
  withCluster(async (cluster) => {
    const admin = serve(cluster, cluster.leaderId).connect(false);
    const reader = await admin.createToken({ grants: [{ database: "main", right: "read" }] });
    const other = await admin.createToken({ grants: [{ database: "other", right: "read" }] });
    for (const id of [cluster.leaderId, cluster.leaderId % 3 + 1]) {
      const run = async (socket: boolean, version?: CallsVersion) => {
        const { connect, metrics } = serve(cluster, id, version);
        const outcomes = [];
        for (const token of [ADMIN, reader.token, other.token, "wrong", reader.token]) {
          const [main, missing] = ["main", "other"].map((name) => connect(socket, token).database(name));
          const calls = QUERIES.map((query) => main!.query(...query));
          outcomes.push(await Promise.all([...calls, missing!.query(LAST)].map(outcomeOf)));
        }
        const { routes, totals } = metrics.take();
        return {
          outcomes,
          counts: routes.map(([route, { byClass }]) => [route, byClass]),
          open: totals.inFlight,
        };
      };
      const expected = await run(false);
      for (const version of [1, 2] as const) deepStrictEqual(await run(true, version), expected);
    }
  }),
);

Deno.test("a size limit rejects a result on the socket only if it does over HTTP", async () => {
  // This limit applies only to executors, so the results must be too large to run inline.
  const cluster = await NodeCluster.start(1, { limits: { resultBytesMax: 500_000 } });
  await cluster.execute("CREATE TABLE t (v)");
  const { connect } = serve(cluster, 1);
  // A row takes 6 bytes as JSON, and 10 as MessagePack.
  const sql =
    "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) SELECT 0.5 FROM n";
  const run = (count: number, answerBytesMax: number): Promise<unknown[]> => {
    const seen: unknown[] = [];
    const db = connect(true, ADMIN, { answerBytesMax, onCall: ({ httpReason }) => seen.push(httpReason) });
    return cluster.finish(db.database("main").query(sql, [count]))
      .then(({ rows }) => [rows.length, ...seen], ({ message }) => [/\d+ bytes/.exec(message)?.[0]]);
  };
  deepStrictEqual(await run(45_000, 1e6), [45_000, undefined]);
  deepStrictEqual(await run(75_000, 1e6), [75_000, "size"]);
  deepStrictEqual(await run(100_000, 1e6), ["500000 bytes"]);
  deepStrictEqual(await run(90, 700), [90, "size"]);
  deepStrictEqual(await run(90, 500), ["500 bytes"]);
  await cluster.close();
});

Deno.test(
  "the linearizable queries of a message share one round, and other queries do not wait for it",
  withCluster(async (cluster) => {
    const { db, seen } = serve(cluster, cluster.leaderId);
    await together(
      8,
      (at) => db.query(LAST, [], [{ level: "stale" as const }, { timeoutMs: 500 }][at] ?? {}),
    );
    const confirmations = seen.queries.map(({ confirmation }) => confirmation);
    deepStrictEqual([seen.rounds, confirmations.slice(0, 2)], [1, [undefined, undefined]]);
    ok(confirmations.slice(2).every((each) => each?.index !== undefined && each === confirmations[2]));
    await db.query(LAST);
    equal(seen.rounds, 1, "a lone query runs during its own round");
    await together(2, () => db.query(LAST));
    notEqual(seen.queries.at(-1)!.confirmation, confirmations[2]);
  }),
);

Deno.test(
  "a follower's queries see every write that was acknowledged before them",
  withCluster(async (cluster) => {
    const id = cluster.leaderId % 3 + 1;
    const { db } = serve(cluster, id);
    await cluster.untilInline(id, "reads", () => db.query(LAST));
    for (let n = 3; n < 10; n++) {
      await cluster.write(cluster.leaderId, "INSERT INTO t (v) VALUES (1)");
      deepStrictEqual(await together(2, () => db.first(LAST)), [{ n }, { n }]);
    }
  }),
);

Deno.test(
  "a leader without a majority returns no rows",
  withCluster(async (cluster) => {
    const id = cluster.leaderId;
    const { db } = serve(cluster, id);
    await cluster.untilInline(id, "reads", () => db.query(LAST));
    cluster.network.partition([id], [1, 2, 3].filter((other) => other !== id));
    const outcomes = await together(
      2,
      () => db.query(LAST, [], { timeoutMs: 5_000 }).catch(({ code }) => code),
    );
    ok(outcomes.every((code) => code === "no_quorum" || code === "no_leader"), String(outcomes));
  }),
);

Deno.test(
  "a query waits for its confirmed index, and its timeout includes the shared wait",
  withCluster(async (cluster) => {
    const { clock } = cluster.network;
    const [id, startMs] = [cluster.leaderId, clock.nowMs()];
    await cluster.untilInline(id, "reads", () => cluster.rows(id, LAST));
    const confirmation = { startMs: clock.nowMs() - 59_900, index: 1_000 };
    await rejects(cluster.rows(id, LAST, { confirmation, timeoutMs: 60_000 }), { code: "index_not_reached" });
    ok(clock.nowMs() - startMs < 30_000);
  }),
);

Deno.test(
  "a token that expires or is revoked fails the next message",
  withCluster(async (cluster) => {
    const { connect } = serve(cluster, cluster.leaderId);
    const grants = [{ database: "main", right: "read" }] as const;
    const admin = connect(false);
    const [brief, revoked] = [
      await admin.createToken({ grants, lifetimeMs: 2_000 }),
      await admin.createToken({ grants }),
    ];
    const read = ({ token }: { token: string }) =>
      together(2, () => connect(true, token).database("main").query(LAST));
    await Promise.all([read(brief), read(revoked)]);
    await admin.revokeToken(revoked.id);
    await Promise.all([read(brief), rejects(read(revoked), { code: "unauthorized" })]);
    await new Promise<void>((resolve) => cluster.network.clock.after(2_000, resolve));
    await rejects(read(brief), { code: "unauthorized" });
  }),
);

Deno.test(
  "a statement's columns follow the schema, and each result has its own",
  withCluster(async (cluster) => {
    const { db } = serve(cluster, cluster.leaderId);
    const read = () => db.query("SELECT * FROM t WHERE id = 2");
    for (let round = 0; round < 3; round++) {
      const { columns, types } = await read();
      deepStrictEqual(
        [(columns as string[]).splice(0), (types as string[]).splice(0)],
        [["id", "v"], ["INTEGER", "REAL"]],
      );
    }
    await db.execute("ALTER TABLE t RENAME v TO w");
    deepStrictEqual((await read()).rows, [{ id: 2, w: 0.5 }]);
  }),
);

Deno.test(
  "more statements than the node remembers all get their own results",
  withCluster(async (cluster) => {
    const { db, metrics } = serve(cluster, cluster.leaderId);
    for (const [count, padding] of [[CALL_LIMITS.statementsMax + 10, ""], [40, "é".repeat(4_000)]] as const) {
      const numberOf = (at: number) => at % count;
      const rows = await together(count + 20, (at) => db.first(`SELECT ${numberOf(at)} AS n -- ${padding}`));
      deepStrictEqual(rows, rows.map((_, at) => ({ n: numberOf(at) })));
      const { bytes } = metrics.memory.requests;
      ok(bytes > 0 && bytes <= CALL_LIMITS.statementsBytesMax, `${bytes}`);
    }
  }),
);

Deno.test("RepeatedQueries passes on every field of a query's body", () => {
  const passed = ["as_of", "index", "level", "max_age_ms", "params", "rows", "sql", "timeout_ms"];
  deepStrictEqual(Object.keys(QueryRequestBody.shape).sort(), passed);
});

Deno.test(
  "an overloaded node shares no rounds, so that it can reject queries immediately",
  withCluster(async (cluster) => {
    const node = cluster.node(cluster.leaderId);
    ok((await node.confirmReads(1_000))!.index! > 0);
    node.admission.onConnectionsFull(100);
    equal(node.confirmReads(1_000), undefined);
  }),
);

Deno.test(
  "a sole voter needs no round, but still checks the cluster's ID and the timeout",
  withCluster(async (cluster) => {
    const { app, db, seen } = serve(cluster, 1);
    deepStrictEqual(await together(2, () => db.first(LAST)), [{ n: 2 }, { n: 2 }]);
    deepStrictEqual(seen.queries.map(({ confirmation }) => confirmation), [undefined, undefined]);
    const statusOf = async (clusterId: string, timeoutMs: number) => {
      const [statement, params, body] = [{ sql: LAST }, [], { sql: LAST, timeout_ms: timeoutMs }]
        .map((value) => new TextEncoder().encode(JSON.stringify(value))) as [
          Uint8Array,
          Uint8Array,
          Uint8Array,
        ];
      const response = await app({
        ...{ version: "1.1", method: "POST", path: "/v1/databases/main/query", query: "" },
        headers: new Map([["authorization", `Bearer ${ADMIN}`], ["walraft-cluster", clusterId]]),
        body,
        repeated: { statement, params, timeoutMs, format: "json", group: { isAlone: true, respond() {} } },
        signal: new Abort(),
      });
      return response.status;
    };
    const { clusterId } = cluster.node(1);
    const cases = [[clusterId, 1_000], ["another", 1_000], [clusterId, 0], [clusterId, 9e9]] as const;
    deepStrictEqual(await Promise.all(cases.map(([id, timeoutMs]) => statusOf(id, timeoutMs))), [
      200,
      409,
      400,
      400,
    ]);
  }, 1),
);
