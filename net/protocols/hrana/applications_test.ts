/** Tests what applications need in order to start, through a follower's HTTP handler. */
import { deepStrictEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { bodyText, request, type RequestParts } from "../../../tests/support/http_fixture.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { createApp } from "../../server/http/app.ts";
import { HEALTH_CHECK, HranaHttp } from "./http.ts";
import { HranaService } from "./service.ts";

const BASE = "/v1/databases/app/";
const TOKEN = "a-token";
const execute = (sql: string) => ({ type: "execute", stmt: { sql } });

async function start() {
  const cluster = await NodeCluster.start(2);
  const { clock } = cluster.network;
  const services: HranaService[] = [];
  const [, follower] = cluster.members.map(({ node }) => {
    const access = openAccess(node, clock, TOKEN);
    services.push(new HranaService(node, access, true, clock, new SeededRandom(1)));
    return createApp({
      clock,
      access,
      version: "0",
      extensions: [new HranaHttp(services.at(-1)!, "0"), HEALTH_CHECK],
    });
  });
  const send = async (parts: RequestParts) => {
    const headers = { authorization: `Bearer ${TOKEN}`, ...parts.headers };
    const response = await cluster.finish(Promise.resolve(follower!(request({ ...parts, headers }))));
    const text = await bodyText(response);
    return { status: response.status, body: text === "" ? undefined : JSON.parse(text) };
  };
  const post = (target: string, body: object) => send({ target, body: JSON.stringify(body) });
  return {
    send,
    post,
    /** Returns each request's first value, its rowid if it has no rows, or its error. */
    async run(requests: (string | object)[], fields = {}): Promise<unknown[]> {
      const list = requests.map((each) => typeof each === "string" ? execute(each) : each);
      const { body } = await post(`${BASE}v3/pipeline`, {
        ...fields,
        requests: [...list, { type: "close" }],
      });
      return list.map((_, at) => {
        const { error, response } = body.results[at];
        if (error !== undefined) return `${error.code}: ${error.message}`;
        return response.result.rows[0]?.[0].value ?? response.result.last_insert_rowid;
      });
    },
    async [Symbol.asyncDispose]() {
      for (const service of services) await cluster.finish(service.close());
      await cluster.close();
    },
  };
}

Deno.test("a query on a missing database names the table", async () => {
  await using app = await start();
  const sql = "SELECT (SELECT max(id) FROM migrations)";
  const expected = "SQLITE_UNKNOWN: SQLite error: no such table: migrations";
  deepStrictEqual(
    await app.run([sql, { type: "describe", sql }, { type: "sequence", sql }]),
    Array(3).fill(expected),
  );
  deepStrictEqual(await app.run(["BEGIN", sql, "SELECT 1"]), [null, expected, "1"]);
  const { status, body } = await app.post(`${BASE}v1/execute`, { stmt: { sql } });
  deepStrictEqual([status, `${body.code}: ${body.message}`], [404, expected]);
});

Deno.test("an error has the libSQL server's code, and also walraft's own error", async () => {
  await using app = await start();
  await app.run(["CREATE TABLE t (a UNIQUE)", "INSERT INTO t VALUES (1)"]);
  for (
    const [sql, ...expected] of [
      ["INSERT INTO t VALUES (1)", "SQLITE_CONSTRAINT", "constraint_failed", 2067],
      ["DELETE FROM missing", "SQLITE_UNKNOWN", "sql_error", 1],
      ["SELEC", "SQL_PARSE_ERROR", "sql_error", 1],
    ] as const
  ) {
    const pipeline = await app.post(`${BASE}v3/pipeline`, { requests: [execute(sql), { type: "close" }] });
    const single = await app.post(`${BASE}v1/execute`, { stmt: { sql } });
    for (const { code, error } of [pipeline.body.results[0].error, single.body]) {
      deepStrictEqual([code, error.code, error.sqlite_code], expected);
    }
  }
});

Deno.test("after SQLITE_BUSY for a conflict, retrying only the statement fails again", async () => {
  await using app = await start();
  await app.run(["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]);
  const send = async (baton: string | null, ...texts: string[]) =>
    (await app.post(`${BASE}v3/pipeline`, { baton, requests: texts.map(execute) })).body;
  const { baton } = await send(null, "BEGIN", "SELECT a FROM t");
  await app.run(["UPDATE t SET a = 2"]);
  const { results } = await send(baton, "DELETE FROM t", "DELETE FROM t", "ROLLBACK");
  deepStrictEqual(
    results.map(({ error }: { error?: { code: string } }) => error?.code),
    ["SQLITE_BUSY", "SQLITE_BUSY", undefined],
  );
  deepStrictEqual(await app.run(["SELECT a FROM t"]), ["2"]);
});

Deno.test("after an aborted transaction, a driver can read but not write until it ends the transaction", async () => {
  await using app = await start();
  await app.run(["CREATE TABLE t (a UNIQUE)"]);
  const abort = ["BEGIN", "INSERT INTO t VALUES (1)", "INSERT OR ROLLBACK INTO t VALUES (1)"];
  const count = "SELECT count(*) FROM t";
  const rejected = ["INSERT INTO t VALUES (2)", "PRAGMA user_version = 1", "SELECT changes()", "COMMIT"];
  const results = (await app.run([...abort, count, ...rejected, count, "PRAGMA user_version"])).slice(
    abort.length,
  );
  deepStrictEqual(
    results.map((result) => `${result}`.split(":")[0]),
    ["0", ...rejected.map(() => "SQLITE_ABORT"), "0", "0"],
  );
  match(`${(await app.run([...abort, count], { walraft_client: true })).at(-1)}`, /^SQLITE_ABORT/);
});

Deno.test("only an insert reports a rowid of 0", async () => {
  await using app = await start();
  const results = await app.run([
    "CREATE TABLE t (id INTEGER PRIMARY KEY, a)",
    "INSERT INTO t (id) VALUES (0)",
    "REPLACE INTO t (id) VALUES (0)",
    "WITH c AS (SELECT 0) INSERT OR REPLACE INTO t (id) SELECT * FROM c",
    "WITH c AS (SELECT 0) UPDATE t SET a = replace('into', 'i', '')",
    "UPDATE t SET a = 1",
  ]);
  deepStrictEqual(results, [null, "0", "0", "0", null, null]);
});

Deno.test("a native driver keeps its previous rowid after an insert that assigns none", async () => {
  await using app = await start();
  await app.run([
    "CREATE TABLE t (id INTEGER PRIMARY KEY, a)",
    "CREATE TABLE links (a PRIMARY KEY) WITHOUT ROWID",
  ]);
  const inserts = [
    ["INSERT INTO t (id) VALUES (0)", "0"],
    ["REPLACE INTO t (id) VALUES (?)", "0", { type: "integer", value: "0" }],
    ["INSERT OR IGNORE INTO t (id) VALUES (0)", null],
    ["INSERT INTO t (id) VALUES (0) ON CONFLICT DO UPDATE SET a = 1", null],
    ["INSERT INTO links VALUES (10)", null],
  ] as const;
  for (const [sql, rowid, ...args] of inserts) {
    const { body } = await app.send({
      target: `${BASE}v3/pipeline`,
      body: JSON.stringify({ requests: [{ type: "execute", stmt: { sql, args } }, { type: "close" }] }),
      headers: { "x-libsql-client-version": "libsql-remote-0.9.0" },
    });
    equal(body.results[0].response.result.last_insert_rowid, rowid, sql);
  }
});

Deno.test("plain text is accepted only on libSQL's routes, and never from a web page", async () => {
  await using app = await start();
  const statusOf = async (path: string, body: object, more = {}): Promise<number> => {
    const headers = { "content-type": "text/plain;charset=UTF-8", ...more };
    return (await app.send({ target: BASE + path, body: JSON.stringify(body), headers })).status;
  };
  const routes = {
    "v2/pipeline": { requests: [{ type: "close" }] },
    "/v3/pipeline": { requests: [{ type: "close" }] },
    "v1/execute": { stmt: { sql: "SELECT 1" } },
    "": { statements: ["SELECT 1"] },
  };
  for (const [path, body] of Object.entries(routes)) {
    // Node's fetch sends this header, but none of the others.
    equal(await statusOf(path, body, { "sec-fetch-mode": "cors" }), 200, path);
    for (const name of ["origin", "referer", "sec-fetch-site"]) {
      equal(await statusOf(path, body, { [name]: "null" }), 415);
    }
  }
  equal(await statusOf("execute", { sql: "SELECT 1" }), 415);
});

Deno.test("the health check needs no token, and reveals no database", async () => {
  await using app = await start();
  const statusOf = async (method: string, target: string) =>
    (await app.send({ method, target, headers: { authorization: "" } })).status;
  for (const target of ["/health", `${BASE}health`, `${BASE}/health`]) {
    deepStrictEqual([await statusOf("GET", target), await statusOf("HEAD", target)], [200, 200]);
    equal(await statusOf("POST", target), 401);
  }
  equal(await statusOf("GET", "/v1/databases/health"), 401);
});

Deno.test("a view returns the connection's counters or an error, but never a reader's zeros", async () => {
  await using app = await start();
  const functions = ["changes", "last_insert_rowid", "total_changes"];
  await app.run([
    "CREATE TABLE t (id INTEGER PRIMARY KEY)",
    ...functions.map((name) => `CREATE VIEW ${name}_view AS SELECT ${name}()`),
  ]);
  for (const name of functions) {
    const [insert, query] = ["REPLACE INTO t VALUES (1)", `SELECT * FROM ${name}_view`];
    for (const statements of [[insert, query], [insert, "BEGIN", query]]) {
      match(String((await app.run(statements)).at(-1)), new RegExp(`view ${name}_view.*in the query itself`));
    }
    doesNotMatch(String(await app.run([`EXPLAIN QUERY PLAN ${query}`])), /in the query itself/);
    equal((await app.run(["BEGIN", insert, query])).at(-1), "1");
    equal((await app.run([`WITH own AS (SELECT ${name}()) SELECT * FROM own`])).at(-1), "0");
  }
});
