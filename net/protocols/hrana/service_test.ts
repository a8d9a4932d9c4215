import { deepStrictEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { assertDefined } from "../../../core/base/assert.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { request } from "../../../tests/support/http_fixture.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { decodeJsonBody } from "../../server/api/json_body.ts";
import { validate } from "../../server/api/validate.ts";
import { ADMIN, type Principal } from "../../common/principal.ts";
import { readBaton } from "./baton.ts";
import { HranaHttp } from "./http.ts";
import { CursorRequest, PipelineRequest, StatementsRequest } from "./messages.ts";
import { HranaService } from "./service.ts";
import { joinJson } from "./stream.ts";

Deno.test("HranaService rejects a new stream before running anything if too many are open", async () => {
  const cluster = await NodeCluster.start(1);
  const { node } = assertDefined(cluster.leader, "leader");
  const { clock } = cluster.network;
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  let principal: Principal = ADMIN;
  const ask = async (...requests: object[]): Promise<string> => {
    const request = PipelineRequest.parse({ requests });
    const result = service.handle(
      { database: "main", kind: "pipeline", request, principal },
      new AbortController().signal,
    );
    return new TextDecoder().decode(joinJson(await cluster.finish(result)));
  };
  const execute = (sql: string) => ({ type: "execute", stmt: { sql } });
  await ask(execute("CREATE TABLE t (a)"), { type: "close" });
  for (let i = 0; i < LIMITS.hranaStreamsMax / 2; i++) await ask(execute("BEGIN"));
  await rejects(ask(execute("INSERT INTO t VALUES (1)")), { code: "queue_full" });
  // A stream that is opened and closed in a single request does not need a slot in the stream table.
  const counted = await ask(execute("SELECT count(*) FROM t"), { type: "close" });
  match(counted, /"type":"integer","value":"0"/);
  // Other clients can still open streams.
  principal = { id: undefined, role: "client", grants: [{ database: "main", right: "write" }] };
  match(await ask(execute("INSERT INTO t VALUES (1)")), /"affected_row_count":1/);
  // WebSocket streams also occupy slots, and release them on close.
  const open = (client = principal) => service.streamFor({ type: "get_autocommit" }, "main", client);
  await rejects(open(ADMIN), { code: "queue_full" });
  const streams = await Promise.all(Array.from({ length: 100 }, () => open()));
  for (const stream of streams) await stream.close();
  await rejects(async () => {
    for (;;) await open();
  }, { message: /2816 of 4096 are already open/ });
  // The same tokens still have places in another database.
  for (const client of [principal, ADMIN]) {
    await service.streamFor({ type: "get_autocommit" }, "other", client);
  }
  await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("idle streams make room for new ones, and their batons revive them", async () => {
  const cluster = await NodeCluster.start(1);
  const [node, { clock }] = [cluster.node(1), cluster.network];
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const ask = async (baton: string | null, ...texts: string[]) => {
    const request = PipelineRequest.parse({
      baton,
      requests: texts.map((sql) => ({ type: "execute", stmt: { sql } })),
    });
    const result = service.handle(
      { database: "main", kind: "pipeline", request },
      new AbortController().signal,
    );
    return JSON.parse(new TextDecoder().decode(joinJson(await cluster.finish(result))));
  };
  const idle = await ask(null, "CREATE TABLE t (a)", "INSERT INTO t VALUES (1)");
  const busy = await ask(null, "BEGIN IMMEDIATE", "INSERT INTO t VALUES (2)");
  for (let i = 0; i < LIMITS.hranaStreamsMax / 2 + 10; i++) await ask(null);
  equal((await ask(busy.baton, "COMMIT")).results[0].type, "ok");
  await ask(idle.baton, "INSERT INTO t VALUES (10 + last_insert_rowid())");
  deepStrictEqual(await cluster.rows(1, "SELECT a FROM t"), [[1], [2], [11]]);
  await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("HranaService encodes a stream's results in the format of each request", async () => {
  const cluster = await NodeCluster.start(1);
  const [node, { clock }] = [cluster.node(1), cluster.network];
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const request = StatementsRequest.parse({ statements: ["SELECT 7 AS n"] });
  const result = service.handle(
    { database: "main", kind: "statements", request },
    new AbortController().signal,
  );
  match(
    new TextDecoder().decode(joinJson(await cluster.finish(result))),
    /"columns":\["n"\].*"rows":\[\[7\]\]/,
  );
  await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("HranaService serves a read-only transaction on any node, even after the leader is lost", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const { clock } = cluster.network;
  const node = cluster.node(2);
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  let baton: string | null = null;
  const ask = async (...texts: string[]): Promise<string> => {
    const steps = texts.map((sql) => ({ stmt: { sql } }));
    const request = PipelineRequest.parse({ baton, requests: [{ type: "batch", batch: { steps } }] });
    const message = { database: "main", kind: "pipeline", request } as const;
    const result = await cluster.finish(service.handle(message, new AbortController().signal));
    const text = new TextDecoder().decode(joinJson(result));
    baton = JSON.parse(text).baton;
    return text;
  };
  const count = "SELECT count(*) + 40 FROM t";
  match(await ask("BEGIN TRANSACTION READONLY", count), /"value":"40"/);
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (1)"));
  match(await ask("INSERT INTO t VALUES (2)"), /"code":"READ_ONLY"/);
  for (const id of [1, 3]) cluster.crash(id);
  await cluster.advance(3_000);
  match(
    await ask(count, "SELECT random() IS NULL + 50", "COMMIT"),
    /"value":"40".*"step_errors":\[null,null,null\]/,
  );
  for (const id of [1, 3]) await cluster.boot(id);
  await cluster.finish(service.close());
  await cluster.close();
});

/** Sends pipelines to one node, each with the baton from the previous response. */
class TestClient {
  #baton: string | null = null;

  constructor(readonly cluster: NodeCluster, readonly service: HranaService) {}

  /** The node that holds the client's stream. */
  get holder(): number | undefined {
    return readBaton(this.#baton ?? "")?.member;
  }

  async ask(requests: object[]): Promise<string> {
    const request = PipelineRequest.parse({ baton: this.#baton, requests });
    const message = { database: "main", kind: "pipeline", request } as const;
    const result = await this.cluster.finish(this.service.handle(message, new AbortController().signal));
    const text = new TextDecoder().decode(joinJson(result));
    this.#baton = JSON.parse(text).baton;
    // Strip the leading baton and log index.
    return text.slice(text.indexOf('"results"'));
  }
}

Deno.test("HranaService returns the same results on a follower, with at most one round trip to the leader per request", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a INTEGER PRIMARY KEY)"));
  const { clock } = cluster.network;
  const services = [1, 2].map((id) => {
    const node = cluster.node(id);
    return new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  });
  const execute = (sql: string) => ({ type: "execute", stmt: { sql } });
  const batch = (texts: string[]) => {
    const steps = texts.map((sql, i) => ({
      stmt: { sql },
      condition: i === 0 ? undefined : { type: "ok", step: i - 1 },
    }));
    return { type: "batch", batch: { steps } };
  };
  const many = (sql: string) => Array.from({ length: 20 }, () => sql);
  const insert = "INSERT INTO t VALUES (NULL)";
  const select = "SELECT count(*) > 0 FROM t";
  const close = { type: "close" };
  const requests: [name: string, requests: object[]][] = [
    ["writes", [...many(insert).map(execute), close]],
    ["a script", [{ type: "sequence", sql: many(insert).join(";") }]],
    ["queries", [...many(select).map(execute), close]],
    ["queries of a batch", [batch(many(select))]],
    ["a transaction that reads", [batch(["BEGIN TRANSACTION READONLY", ...many(select), "COMMIT"])]],
    ["a transaction", [batch(["BEGIN IMMEDIATE", ...many(insert), "COMMIT"])]],
    ["by turns", [...many(insert).flatMap((each) => [execute(each), execute(select)]), close]],
    ["one that fails", [
      batch(["BEGIN", insert, "INSERT INTO t VALUES ('x')", "COMMIT"]),
      execute("ROLLBACK"),
    ]],
  ];
  const plainly = (service: HranaService, texts: string[]) => {
    const request = StatementsRequest.parse({ statements: texts });
    const result = service.handle(
      { database: "main", kind: "statements", request },
      new AbortController().signal,
    );
    return cluster.finish(result.then((parts) => new TextDecoder().decode(joinJson(parts))));
  };
  for (const texts of [many(select), [insert, ...many(select)]]) {
    equal(await plainly(services[1]!, texts), await plainly(services[0]!, texts));
  }
  const overHttp = (service: HranaService, pipeline: object[]) =>
    new TestClient(cluster, service).ask(pipeline);
  const overSocket = async (service: HranaService, pipeline: object[]) => {
    const [request] = PipelineRequest.parse({ requests: pipeline }).requests;
    const stream = await service.streamFor(request!, "main", ADMIN);
    const response = await cluster.finish(stream.respond(request!, new AbortController().signal));
    return new TextDecoder().decode(joinJson(response));
  };
  const delayMs = 200;
  for (const [from, to] of [[1, 2], [2, 1]] as const) cluster.network.link(from, to).delayMs = delayMs;
  for (const [name, pipeline] of requests) {
    for (const ask of pipeline.length === 1 ? [overHttp, overSocket] : [overHttp]) {
      const responses: string[] = [];
      const spentMs: number[] = [];
      for (const service of services) {
        await cluster.finish(cluster.write(1, "DELETE FROM t"));
        const sinceMs = clock.nowMs();
        responses.push(await ask(service, pipeline));
        spentMs.push(clock.nowMs() - sinceMs);
      }
      const journeys = (spentMs[1]! - spentMs[0]!) / (2 * delayMs);
      ok(journeys < 1.5, `${name}: ${journeys} round trips to the leader`);
      equal(responses[1], responses[0], name);
    }
  }
  for (const service of services) await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("HranaService moves a stream to the leader on its first write, and the stream survives a leader change", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a INTEGER PRIMARY KEY)"));
  const { clock } = cluster.network;
  const services = cluster.members.map(({ node }) =>
    new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1))
  );
  const client = new TestClient(cluster, services[1]!);
  const ask = async (...texts: string[]): Promise<string> => {
    const text = await client.ask(texts.map((sql) => ({ type: "execute", stmt: { sql } })));
    ok(!text.includes('"type":"error"'), text);
    return text;
  };
  await ask("SELECT count(*) FROM t");
  equal(client.holder, 2);
  await ask("BEGIN TRANSACTION READONLY");
  await ask("SELECT count(*) FROM t", "COMMIT");
  equal(client.holder, 2);
  match(await ask("INSERT INTO t VALUES (7)", "SELECT count(*) + 40 FROM t"), /"value":"41"/);
  equal(client.holder, 1);
  await cluster.finish(cluster.node(1).transferLeadership(3, 5_000));
  match(await ask("SELECT last_insert_rowid()"), /"value":"7"/);
  await ask("BEGIN IMMEDIATE", "INSERT INTO t VALUES (8)");
  match(await ask("SELECT count(*) + 40 FROM t", "COMMIT", "SELECT max(a) FROM t"), /"42".*"8"/);
  equal(client.holder, 3);
  for (const service of services) await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("HranaService rolls back the transaction of a client that disconnects early, on any node", async () => {
  const cluster = await NodeCluster.start(2);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const { clock } = cluster.network;
  const services = cluster.members.map(({ node }) =>
    new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1))
  );
  for (const service of services) {
    const insert = { stmt: { sql: "INSERT INTO t VALUES (1)" }, condition: { type: "ok", step: 0 } };
    const steps = [{ stmt: { sql: "BEGIN IMMEDIATE" } }, insert];
    const request = PipelineRequest.parse({ requests: [{ type: "batch", batch: { steps } }] });
    const client = new AbortController();
    const result = service.handle({ database: "main", kind: "pipeline", request }, client.signal);
    client.abort();
    await cluster.finish(result.then(() => {}, () => {}));
    const sinceMs = clock.nowMs();
    await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (2)"));
    ok(clock.nowMs() - sinceMs < 500, `the next write waited ${clock.nowMs() - sinceMs} ms`);
  }
  deepStrictEqual(await cluster.rows(1, "SELECT a FROM t"), [[2], [2]]);
  for (const service of services) await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("HranaService limits the total result size of a request across its statements", async () => {
  const cluster = await NodeCluster.start(1);
  const { node } = assertDefined(cluster.leader, "leader");
  const { clock } = cluster.network;
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const large = { sql: `SELECT hex(zeroblob(${LIMITS.resultBytesMax / 4}))` };
  const steps = [large, large, large, { sql: "CREATE TABLE t (a)" }].map((stmt) => ({ stmt }));
  const execute = steps.map(({ stmt }) => ({ type: "execute", stmt }));
  const ask = async (requests: object[]): Promise<string> => {
    const request = PipelineRequest.parse({ requests: [...requests, { type: "close" }] });
    const message = { database: "main", kind: "pipeline", request } as const;
    const result = await cluster.finish(service.handle(message, new AbortController().signal));
    return new TextDecoder().decode(joinJson(result));
  };
  for (const requests of [execute, [{ type: "batch", batch: { steps } }]]) {
    const text = await ask(requests);
    equal(text.match(/"type":"text"/g)?.length, 2);
    equal(text.match(/"code":"RESULT_TOO_LARGE"/g)?.length, 2);
  }
  // When unread responses fill the budget, large query results are rejected but the results of writes are
  // not.
  service.memory.responses.add("main", LIMITS.responsesBytesMax / 2);
  const long = "hex(zeroblob(100000))";
  const texts = [
    "CREATE TABLE t (a)",
    "SELECT 1",
    `SELECT ${long}`,
    `INSERT INTO t VALUES (1) RETURNING ${long}`,
  ];
  const result = await ask(texts.map((sql) => ({ type: "execute", stmt: { sql } })));
  deepStrictEqual(
    result.match(/"type":"(?:ok|error)"/g),
    ["ok", "ok", "error", "ok", "ok"].map((type) => `"type":"${type}"`),
  );
  await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("HranaService does not store SQL after the stream is closed", async () => {
  const cluster = await NodeCluster.start(1);
  const { node } = assertDefined(cluster.leader, "leader");
  const { clock } = cluster.network;
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const store = { type: "store_sql", sql_id: 1, sql: "SELECT 1" };
  const request = PipelineRequest.parse({ requests: [store, { type: "close" }, store] });
  const message = { database: "main", kind: "pipeline", request } as const;
  const result = await cluster.finish(service.handle(message, new AbortController().signal));
  deepStrictEqual(new TextDecoder().decode(joinJson(result)).match(/"type":"(?:ok|error)"/g), [
    '"type":"ok"',
    '"type":"ok"',
    '"type":"error"',
  ]);
  equal(service.memory.kept.bytes, 0);
  await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("HranaHttp reports an undecodable path as a client error, not an internal error", () => {
  const http = new HranaHttp({} as HranaService, "0");
  const upgrade = request({ target: "/v1/databases/%/" });
  throws(() => http.upgrade(upgrade, () => Promise.reject()), { code: "bad_request" });
});

Deno.test("HranaService rejects another client's baton without invalidating it", async () => {
  const cluster = await NodeCluster.start(1);
  const { node } = assertDefined(cluster.leader, "leader");
  const { clock } = cluster.network;
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const ask = async (database: string, sql: string, baton: string | null): Promise<string> => {
    const grants = [{ database, right: "schema" }] as const;
    const principal = { id: undefined, role: "client", grants } as const;
    const request = PipelineRequest.parse({ baton, requests: [{ type: "execute", stmt: { sql } }] });
    const message = { database, principal, kind: "pipeline", request } as const;
    const result = await cluster.finish(service.handle(message, new AbortController().signal));
    return new TextDecoder().decode(joinJson(result));
  };
  const { baton } = JSON.parse(await ask("shop", "BEGIN", null));
  await rejects(ask("blog", "SELECT 1", baton), { code: "bad_request" });
  match(await ask("shop", "SELECT 1", baton), /"type":"ok"/);
  await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("HranaService does not create a missing database until the first write", async () => {
  const cluster = await NodeCluster.start(1);
  const { node } = assertDefined(cluster.leader, "leader");
  const { clock } = cluster.network;
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const ask = async (database: string, texts: string[], principal = ADMIN): Promise<string> => {
    const requests = [...texts.map((sql) => ({ type: "execute", stmt: { sql } })), { type: "close" }];
    const request = PipelineRequest.parse({ requests });
    const message = { database, principal, kind: "pipeline", request } as const;
    const result = await cluster.finish(service.handle(message, new AbortController().signal));
    return new TextDecoder().decode(joinJson(result));
  };
  const names = async () => (await cluster.finish(node.listDatabases())).map(({ name }) => name);
  const reader: Principal = { id: undefined, role: "client", grants: [{ database: "*", right: "read" }] };
  for (const principal of [ADMIN, reader]) {
    for (const name of principal === ADMIN ? ["typo"] : ["typo", "main"]) {
      for (const texts of [["SELECT a FROM t"], ["BEGIN", "SELECT a FROM t", "COMMIT"]]) {
        match(await ask(name, texts, principal), /"message":"There is no database/);
      }
      // Applications send PRAGMAs and check for tables before creating them.
      const count = "SELECT count(*) + 40 FROM sqlite_schema";
      for (const texts of [["PRAGMA journal_mode = WAL", count], ["BEGIN", count, "COMMIT"]]) {
        match(await ask(name, texts, principal), /^(?!.*"type":"error").*"value":"40"/);
      }
      deepStrictEqual(await names(), []);
    }
  }
  const create = "CREATE TABLE t (a)";
  match(
    await ask("new", ["BEGIN", "SELECT count(*) FROM sqlite_schema", create, "COMMIT"]),
    /^(?!.*"error")/,
  );
  match(await ask("newer", ["PRAGMA user_version = 5"]), /^(?!.*"error")/);
  deepStrictEqual(await names(), ["new", "newer"]);
  await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("HranaHttp distinguishes a URL without its trailing slash from API routes for databases named v1 and v2", async () => {
  const http = new HranaHttp({} as HranaService, "0");
  const serve = (target: string) => http.serve(request({ method: "POST", target }), ADMIN, {} as never);
  for (const path of ["v1/execute", "v1/batch", "v2/execute", "v3/batch"]) {
    equal(serve(`/v1/databases/${path}`), undefined, path);
  }
  equal((await serve("/v1/databases/v2/pipeline"))?.status, 404);
});

Deno.test("Hrana values accept numbers in any JSON notation", () => {
  const read = (value: object) => {
    const body = { requests: [{ type: "execute", stmt: { sql: "SELECT ?", args: [value] } }] };
    const decoded = decodeJsonBody(new TextEncoder().encode(JSON.stringify(body)));
    const [first] = validate(PipelineRequest, decoded).requests;
    return first?.type === "execute" ? first.stmt.args?.[0] : undefined;
  };
  for (const value of [2 ** 53, 1e16, -1e16, 2 ** 63, 1e20, 999_999_999_999_999_900_000, 1e21, 3, 0.5]) {
    deepStrictEqual(read({ type: "float", value }), { type: "float", value });
  }
  const least = { type: "integer", value: "-9223372036854775808" };
  deepStrictEqual(read(least), least);
  throws(() => read({ type: "integer", value: "9223372036854775808" }), /of a 64-bit integer/);
  const plain = decodeJsonBody(
    new TextEncoder().encode('{"statements":[{"q":"","params":[1e2,1' + "0".repeat(20) + "]}]}"),
  );
  deepStrictEqual(validate(StatementsRequest, plain).statements[0]?.args, [
    { type: "float", value: 100 },
    { type: "float", value: 1e20 },
  ]);
});

Deno.test("HranaService reserves the write lock for a retry on a new stream, and for no other stream", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t AS SELECT 1 AS a");
  const { clock } = cluster.network;
  const node = cluster.node(1);
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const ask = async (
    baton: string | null,
    stmts: object[],
    principal: Principal = ADMIN,
  ): Promise<string> => {
    const request = PipelineRequest.parse({
      baton,
      requests: stmts.map((stmt) => ({ type: "execute", stmt })),
    });
    const message = { database: "main", kind: "pipeline", request, principal } as const;
    return new TextDecoder().decode(
      joinJson(await cluster.finish(service.handle(message, new AbortController().signal))),
    );
  };
  const begin = async (value: string, principal?: Principal): Promise<string> => {
    const query = { sql: "SELECT a, ? FROM t", args: [{ type: "integer", value }] };
    return JSON.parse(await ask(null, [{ sql: "BEGIN" }, query], principal)).baton;
  };
  const lockCount = async (): Promise<number> =>
    (await cluster.finish(node.activity("main"))).activities.length;
  const large = "9007199254740993";
  const first = await begin(large);
  await cluster.execute("UPDATE t SET a = 2");
  match(await ask(first, [{ sql: "DELETE FROM t" }, { sql: "ROLLBACK" }]), /"SQLITE_BUSY"/);
  await begin("1");
  await begin(large, { id: undefined, role: "client", grants: [{ database: "main", right: "write" }] });
  equal(await lockCount(), 0);
  const retry = await begin(large);
  equal(await lockCount(), 1);
  match(await ask(retry, [{ sql: "DELETE FROM t" }, { sql: "COMMIT" }]), /"affected_row_count":1/);
  await begin(large);
  equal(await lockCount(), 0);
  await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("HranaService describes transaction control and the foreign key switch without running them", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t (a)");
  const node = cluster.node(1);
  const { clock } = cluster.network;
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const texts = [
    "BEGIN",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT a",
    "RELEASE a",
    "PRAGMA foreign_keys=off",
    "BEGIN IMMEDIATE",
  ];
  const describes = texts.map((sql) => ({ type: "describe", sql }));
  const begin = { type: "execute", stmt: { sql: "BEGIN IMMEDIATE" } };
  for (const before of [[], [begin]]) {
    const requests = [...before, ...describes, { type: "get_autocommit" }, { type: "close" }];
    const message = {
      database: "main",
      kind: "pipeline",
      request: PipelineRequest.parse({ requests }),
    } as const;
    const json = await cluster.finish(service.handle(message, new AbortController().signal));
    const results = JSON.parse(new TextDecoder().decode(joinJson(json))).results.slice(before.length);
    texts.forEach((sql, i) => {
      const expected = { params: [], cols: [], is_explain: false, is_readonly: sql !== "BEGIN IMMEDIATE" };
      deepStrictEqual(results[i].response?.result, expected, sql);
    });
    equal(results[texts.length].response.is_autocommit, before.length === 0);
  }
  await cluster.close();
});

Deno.test("HranaService applies PRAGMA foreign_keys with a comment, but not with trailing tokens", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, parent REFERENCES t)");
  const node = cluster.node(1);
  const { clock } = cluster.network;
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const client = new TestClient(cluster, service);
  const execute = (sql: string): Promise<string> => client.ask([{ type: "execute", stmt: { sql } }]);
  match(await execute("PRAGMA foreign_keys = off junk junk"), /"type":"error"/);
  match(await execute("INSERT INTO t VALUES (1, 9)"), /FOREIGN KEY constraint failed/);
  match(await execute("PRAGMA foreign_keys = /* x */ OFF"), /"type":"ok"/);
  match(await execute("INSERT INTO t VALUES (1, 9)"), /"affected_row_count":1/);
  await cluster.finish(service.close());
  await cluster.close();
});

Deno.test("cursors that were left in a transaction make room for new streams, unless they have written", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const node = cluster.node(1);
  const { clock } = cluster.network;
  const service = new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(1));
  const ask = async (baton: string | null, ...texts: string[]) => {
    const request = CursorRequest.parse({ baton, batch: { steps: texts.map((sql) => ({ stmt: { sql } })) } });
    const result = service.handle(
      { database: "main", kind: "cursor", request },
      new AbortController().signal,
    );
    const lines = new TextDecoder().decode(joinJson(await cluster.finish(result))).trim().split("\n");
    return { baton: JSON.parse(lines[0]!).baton, last: lines.at(-1)! };
  };
  const writer = await ask(null, "BEGIN", "INSERT INTO t VALUES (1)");
  const reader = await ask(null, "BEGIN", "SELECT * FROM t");
  for (let i = 0; i < LIMITS.hranaStreamsMax / 2; i++) await ask(null, "BEGIN");
  match((await ask(writer.baton, "COMMIT")).last, /step_end/);
  await rejects(ask(reader.baton, "INSERT INTO t VALUES (2)"), /rolled back; begin again/);
  match((await ask(reader.baton, "BEGIN")).last, /step_end/);
  deepStrictEqual(await cluster.rows(1, "SELECT a FROM t"), [[1]]);
  await cluster.finish(service.close());
  await cluster.close();
});
