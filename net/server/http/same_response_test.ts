/** Sends the same requests to the leader and to a follower, and compares the whole responses. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { bundleModule } from "../../cli/procedures/bundle_module.ts";

/** A route is relative to the database `main` unless it begins with a slash. */
type Request = readonly [
  status: number | undefined,
  route: string,
  body?: unknown,
  headers?: Record<string, string>,
];

const DEPLOY = "CALL modules.deploy(?)";
const NOTES = JSON.stringify({
  name: "notes",
  ...await bundleModule(fileURLToPath(new URL("../../../tests/support/notes.ts", import.meta.url))),
});
const SCHEMA = [
  "CREATE TABLE t (id INTEGER PRIMARY KEY, u TEXT UNIQUE, n INT NOT NULL DEFAULT 1 CHECK (n > 0), p INT REFERENCES t) STRICT",
  "CREATE TRIGGER keep BEFORE DELETE ON t BEGIN SELECT raise(ABORT, 'kept'); END",
  "INSERT INTO t (u) VALUES ('a')",
  "INSERT INTO note VALUES (1, 'ann', 'a')",
];
const STATEMENTS = [
  "SELECT 9007199254740993, -0.0, 1e999, 2.0, x'00ff', 'é😀' || char(0), NULL",
  "INSERT INTO t (u) VALUES (NULL) RETURNING *",
  "UPDATE t SET n = n + 1",
  "INSERT INTO t (u) VALUES ('a')",
  "INSERT INTO t (n) VALUES (NULL)",
  "INSERT INTO t (n) VALUES (0)",
  "INSERT INTO t (n) VALUES ('text')",
  "INSERT INTO t (p) VALUES (999)",
  "INSERT INTO t (u) VALUES ('😀') oops",
  "INSERT INTO t (u) VALUES (?)",
  "DELETE FROM t",
  `UPDATE t SET n = ${"x".repeat(40_000)}`,
  "SELECT zeroblob(2e9)",
  "ATTACH 'other' AS other",
  "PRAGMA table_info(t)",
  `CALL notes.remove('{"id":1}')`,
  "CALL notes.missing()",
];

function requestsFor(sql: string): Request[] {
  const steps = ["BEGIN IMMEDIATE", sql, "COMMIT"].map((sql) => ({ type: "execute", stmt: { sql } }));
  return [
    [undefined, "POST query", { sql }],
    [undefined, "POST execute", { sql }],
    [undefined, "POST execute", { sql }, { accept: "application/msgpack" }],
    [undefined, "POST batch", { statements: [{ sql: "SELECT 1" }, { sql }] }],
    [200, "POST v2/pipeline", { requests: [steps[1], ...steps, { type: "close" }] }],
  ];
}

const KEY = { "idempotency-key": "key" };
const REQUESTS: readonly Request[] = [
  ...STATEMENTS.flatMap(requestsFor),
  [200, "POST call/notes/whoami", null],
  [422, "POST call/notes/add", { text: 1 }],
  [422, "POST call/notes/remove", { id: 2 }],
  [422, "POST call/notes/echo", '{"__proto__":{"a":[1.5,null]}}'],
  [200, "POST execute", { sql: "SELECT ?, ?, ?", params: [null, 1.5, "é"] }],
  [200, "POST execute", { sql: "UPDATE t SET n = 1" }, KEY],
  [200, "POST execute", { sql: "UPDATE t SET n = 1" }, KEY],
  [422, "POST execute", { sql: "UPDATE t SET n = 2" }, KEY],
  [400, "POST execute", { sql: "SELECT 1", unknown: true }],
  [200, "GET changes?after=0&table=t"],
  [400, "GET changes?until=999999"],
  [200, "GET consumers"],
  [404, "POST /v1/databases/missing/query", { sql: "SELECT 1" }],
  [404, "GET /v1/databases/missing"],
  [404, "DELETE /v1/databases/missing"],
  [409, "POST /v1/databases", { name: "main" }],
  [201, "POST /v1/databases", { name: "other" }],
  [200, "POST /v1/databases/other/execute", { sql: "CREATE TABLE note (taken)" }],
  [400, "POST /v1/databases/other/execute", { sql: DEPLOY, params: [NOTES] }],
  [409, "POST branches", { name: "other" }],
  [404, "POST rollback", { to: "missing", keep_as: "undone" }],
  [200, "POST diff", { from: "main" }],
  [200, "DELETE /v1/databases/other"],
  [404, "DELETE /v1/cluster/members/9"],
  [404, "DELETE /v1/tokens/0123456789ab"],
];

/** Each node gets the requests in its own, identical cluster, so that successful writes are comparable too. */
async function responsesOf(id: number) {
  const cluster = await NodeCluster.start(2);
  const fixture = new ClientCluster(cluster);
  await cluster.finish(fixture.db.execute(DEPLOY, [NOTES]));
  for (const sql of SCHEMA) await cluster.execute(sql);
  const responses = [];
  for (const [, route, body, headers] of REQUESTS) {
    const [method, path] = route.split(" ") as [string, string];
    const response = await cluster.finish(
      fixture.fetch(id, path.startsWith("/") ? path : `/v1/databases/main/${path}`, {
        method,
        headers: { "content-type": "application/json", ...headers },
        body: JSON.stringify(body),
        signal: new AbortController().signal,
      }),
    );
    // Only times may differ. In MessagePack, the elapsed time takes one byte.
    const text = (await cluster.finish(response.text())).replace(/time_ms(?:":\d+|[^])|"time":"[^"]*"/g, "");
    responses.push({ status: response.status, headers: Object.fromEntries(response.headers), text });
  }
  strictEqual(cluster.leaderId, 1);
  await cluster.close();
  return responses;
}

Deno.test("the leader and a follower return the same status, headers and body", async () => {
  const [leader, follower] = [await responsesOf(1), await responsesOf(2)];
  REQUESTS.forEach(([status, route], at) => {
    deepStrictEqual({ route, ...follower[at] }, { route, ...leader[at] });
    if (status !== undefined) strictEqual(leader[at]!.status, status, `${route}: ${leader[at]!.text}`);
  });
  for (const detail of ["thrown", "sql_offset", "constraint", "migration", "statement_index"]) {
    ok(follower.some(({ text }) => text.includes(`"${detail}":`)), detail);
  }
});
