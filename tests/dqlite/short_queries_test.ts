/** Tests the dqlite responses of inline queries, which run on the main thread instead of in an executor. */
import { deepStrictEqual, fail, ok, strictEqual } from "node:assert/strict";
import { inExecutor } from "../support/inline_engine.ts";
import { metric } from "../support/node_cluster.ts";
import { tupleOf } from "./client_codec.ts";
import type { Request } from "../../net/protocols/dqlite/codec/request.ts";
import { ResponseType } from "../../net/protocols/dqlite/codec/response.ts";
import type { WireClient } from "./wire_client.ts";
import { WireNode } from "./wire_node.ts";

/** How many times to repeat a query while the main thread loads SQLite and opens its session. */
const RUNS_MAX = 10_000;

const WIDE = Array.from({ length: 40 }, (_, column) => `${column % 3 === 0 ? "v" : column} AS c${column}`);

/** Covers every storage class, declared types, empty and wide results, and invalid text. */
const QUERIES = [
  "SELECT * FROM t WHERE id <= ?",
  "SELECT v, at, flag FROM t WHERE id = ?",
  "SELECT v FROM t WHERE id = ? AND id < 0",
  "SELECT id AS a, id AS a, v || '' AS \"\", -id FROM t WHERE id <= ?",
  `SELECT ${WIDE.join()} FROM t WHERE id <= ?`,
];

const querySql = (sql: string): Request => ({
  kind: "query_sql",
  schema: 0,
  databaseId: 0,
  sql,
  parameters: tupleOf([10]),
});

/** Returns all frames of a response, up to the final Rows message. */
async function bytesOf(client: WireClient, request: Request): Promise<string[]> {
  await client.send(request);
  const frames: string[] = [];
  for (;;) {
    const { type, schema, body } = await client.frame() ?? fail("The server has closed the connection");
    frames.push(`${type} ${schema} ${body.toHex()}`);
    if (type === ResponseType.rows && !body.toHex().endsWith("ee".repeat(8))) return frames;
  }
}

Deno.test("an inline query returns the same bytes as an executor", async () => {
  await using wire = await WireNode.start();
  const client = await wire.open();
  await client.run("CREATE TABLE t (id INTEGER PRIMARY KEY, v, at DATETIME, flag BOOLEAN)");
  const values = [
    ["NULL", "NULL", "NULL"],
    ["1.5", "'2024-01-02 03:04:05'", "1"],
    ["9007199254740993", "1700000000", "0"],
    ["-9223372036854775808", "'soon'", "'no'"],
    ["'text'", "1.25", "2.5"],
    ["'ä\u{1f600}'", "x'00'", "x''"],
    ["CAST(x'61ff62' AS TEXT)", "CAST(x'ff' AS TEXT)", "CAST(x'c3' AS TEXT)"],
    ["'nul' || char(0) || 'inside'", "''", "'t'"],
    ["x'00ff'", "CAST('2024-02-30' AS TEXT)", "-1"],
    ["hex(zeroblob(300))", "1e300", "9223372036854775807"],
  ];
  for (const row of values) await client.run(`INSERT INTO t (v, at, flag) VALUES (${row.join()})`);
  const count = () => metric(wire.node, "short_reads_total");
  for (const sql of QUERIES) {
    const query = querySql(sql);
    const byExecutor = await bytesOf(client, querySql(inExecutor(sql)));
    const before = count();
    for (let runs = 0; count() === before; runs++) {
      ok(runs < RUNS_MAX, `${sql} never ran inline`);
      deepStrictEqual(await bytesOf(client, query), byExecutor, sql);
    }
    // Run the query several times, because later runs may use state that the first run cached.
    for (let round = 0; round < 3; round++) {
      deepStrictEqual(await bytesOf(client, query), byExecutor, sql);
    }
    strictEqual(count(), before + 4, sql);
  }
});
