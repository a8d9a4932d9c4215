/** Tests walraft's call extension at the message level, using a raw protocol client. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import type { CallStatement, ReadRequest, WriteRequest } from "../../net/common/dqlite/call.ts";
import { type Parameter, tupleOf } from "../../net/common/dqlite/parameters.ts";
import type { WireClient } from "./wire_client.ts";
import { WireNode } from "./wire_node.ts";

const HELLO = { kind: "hello", version: 1 } as const;

const statement = (sql: string, ...parameters: Parameter[]): CallStatement => ({
  sql,
  parameters: tupleOf(parameters),
});

const read = (sql: string, more: Partial<ReadRequest> = {}): ReadRequest => ({
  kind: "read",
  database: "main",
  level: "linearizable",
  at: 0,
  timeoutMs: 10_000,
  statement: statement(sql),
  ...more,
});

const write = (statements: CallStatement[], more: Partial<WriteRequest> = {}): WriteRequest => ({
  kind: "write",
  database: "main",
  isBatch: false,
  timeoutMs: 10_000,
  idempotencyKey: "",
  statements,
  ...more,
});

async function greeted(wire: WireNode): Promise<WireClient> {
  const client = await wire.connect();
  await client.expect("greeting", HELLO);
  return client;
}

/** Sends a call and returns the response header with each statement's outcome and rows. */
async function responded(client: WireClient, request: ReadRequest | WriteRequest) {
  const head = await client.expect("head", request);
  const outcomes: unknown[] = [];
  while (outcomes.length < head.outcomes) {
    const message = await client.receive();
    ok(message.kind === "outcome", JSON.stringify(message));
    for (const { changes, lastInsertRowid, types } of message.outcomes) {
      const rows = types.length === 0 ? [] : (await client.rows()).rows.map(({ values }) => [...values]);
      outcomes.push([changes, lastInsertRowid, types, rows]);
    }
  }
  return { ...head, outcomes };
}

async function rejected(client: WireClient, request: ReadRequest | WriteRequest): Promise<string> {
  const { error, retry, mayHaveCommitted } = await client.expect("error", request);
  return `${error.code} ${error.details.field ?? ""} ${retry} ${mayHaveCommitted}`;
}

Deno.test("calls: are rejected as unknown requests until the client sends Hello", async () => {
  await using wire = await WireNode.start();
  const client = await wire.open("main");
  for (const request of [read("SELECT 1"), write([statement("CREATE TABLE t (a)")])]) {
    const failure = await client.expect("failure", request);
    deepStrictEqual([failure.code, failure.message], [1_005, "unrecognized request type"]);
  }
  strictEqual((await client.expect("failure", { kind: "hello", version: 0 })).code, 1_005);
  strictEqual((await client.expect("failure", read("SELECT 1"))).code, 1_005);
  deepStrictEqual(await client.expect("greeting", { kind: "hello", version: 9 }), {
    kind: "greeting",
    version: 1,
  });
  strictEqual((await responded(client, read("SELECT 1"))).outcomes.length, 1);
  deepStrictEqual(
    await client.values("SELECT 2"),
    [[2]],
    "dqlite requests still work on the same connection",
  );
});

Deno.test("calls: a write returns its index, changes and RETURNING rows; a read returns column types and data age", async () => {
  await using wire = await WireNode.start();
  const client = await greeted(wire);
  const created = await responded(
    client,
    write([statement("CREATE TABLE t (a INTEGER PRIMARY KEY, b, at DATETIME, f BOOLEAN)")]),
  );
  const inserted = await responded(
    client,
    write([
      statement(
        "INSERT INTO t (b, at, f) VALUES (?, ?, ?), (?, 7, 1) RETURNING a, b",
        1.5,
        "now",
        true,
        null,
      ),
    ]),
  );
  ok(inserted.index > created.index);
  deepStrictEqual(inserted.outcomes, [[2, 2, ["INTEGER", ""], [[1, 1.5], [2, null]]]]);
  const batch = await responded(
    client,
    write([
      statement("DELETE FROM t WHERE a = 2"),
      statement("SELECT count(*) FROM t"),
      statement("PRAGMA user_version = 3"),
    ], {
      isBatch: true,
    }),
  );
  deepStrictEqual(batch.outcomes, [[1, 0, [], []], [0, 0, [""], [[1]]], [0, 0, [], []]]);
  strictEqual(batch.ageMs, undefined);
  // Values are sent by storage class, ignoring the declared types.
  const shown = await responded(
    client,
    read("SELECT *, x'00ff' FROM t", { level: "index", at: batch.index }),
  );
  deepStrictEqual(shown.outcomes, [[0, 0, ["INTEGER", "", "DATETIME", "BOOLEAN", ""], [[
    1,
    1.5,
    "now",
    1,
    new Uint8Array([0, 255]),
  ]]]]);
  strictEqual(shown.index, batch.index);
  ok(shown.ageMs !== undefined && shown.ageMs < 5_000);
  const named = { ...statement("SELECT :b - $a", 1, 5), names: ["a", ":b"] };
  deepStrictEqual((await responded(client, read("", { statement: named }))).outcomes, [[0, 0, [""], [[
    4,
  ]]]]);
});

Deno.test("calls: a write with an idempotency key runs once, and a retry gets the full response (promise 5)", async () => {
  await using wire = await WireNode.start();
  const client = await greeted(wire);
  await responded(client, write([statement("CREATE TABLE t (a INTEGER PRIMARY KEY)")]));
  const request = write([statement("INSERT INTO t DEFAULT VALUES RETURNING a")], { idempotencyKey: "k" });
  const first = await responded(client, request);
  const other = await greeted(wire);
  const second = await responded(other, request);
  deepStrictEqual([first.isReplayed, second.isReplayed], [false, true]);
  deepStrictEqual(second.outcomes, first.outcomes);
  const batch = write([statement("INSERT INTO t DEFAULT VALUES"), statement("SELECT max(a) FROM t")], {
    idempotencyKey: "b",
    isBatch: true,
  });
  deepStrictEqual((await responded(client, batch)).outcomes, (await responded(other, batch)).outcomes);
  deepStrictEqual((await responded(client, read("SELECT count(*) FROM t"))).outcomes, [[0, 0, [""], [[
    2,
  ]]]]);
  match(
    await rejected(client, { ...request, statements: [statement("DELETE FROM t")] }),
    /^idempotency_mismatch/,
  );
});

Deno.test("calls: an invalid call returns the full error and leaves the connection open", async () => {
  await using wire = await WireNode.start();
  const client = await greeted(wire);
  await responded(client, write([statement("CREATE TABLE t (a UNIQUE)")]));
  strictEqual(await rejected(client, read("SELEC 1")), "sql_error  never false");
  strictEqual(await rejected(client, read("DELETE FROM t")), "read_only  never false");
  strictEqual(await rejected(client, read("")), "bad_request statements[0].sql never false");
  strictEqual(
    await rejected(client, read("SELECT 1", { database: "../x" })),
    "bad_request database never false",
  );
  strictEqual(
    await rejected(client, read("SELECT 1", { timeoutMs: 0 })),
    "bad_request timeout_ms never false",
  );
  strictEqual(
    await rejected(client, read("SELECT 1", { timeoutMs: 2 ** 31 })),
    "bad_request timeout_ms never false",
  );
  strictEqual(await rejected(client, write([])), "bad_request statements never false");
  const two = [statement("SELECT 1"), statement("SELECT 2")];
  strictEqual(await rejected(client, write(two)), "bad_request statements never false");
  strictEqual(
    await rejected(client, write(two, { isBatch: true, idempotencyKey: "k".repeat(257) })),
    "bad_request idempotency_key never false",
  );
  strictEqual(
    await rejected(
      client,
      read("", { statement: statement("SELECT ?", ...new Array<null>(32_767).fill(null)) }),
    ),
    "bad_request statements[0].params never false",
  );
  strictEqual(
    await rejected(client, read("SELECT 1", { level: "index", at: 1e9, timeoutMs: 20 })),
    "index_not_reached  safe false",
  );
  const failed = await client.expect(
    "error",
    write([two[0]!, statement("INSERT INTO t VALUES (1), (1)")], { isBatch: true }),
  );
  deepStrictEqual([failed.error.code, failed.error.details.statement_index], ["constraint_failed", 1]);
  deepStrictEqual((await responded(client, read("SELECT * FROM t"))).outcomes, [[0, 0, [""], []]]);
});

Deno.test("calls: a timeout or Interrupt stops a query, and multi-part results arrive complete", async () => {
  await using wire = await WireNode.start();
  const client = await greeted(wire);
  await responded(client, write([statement("CREATE TABLE t (a)")]));
  const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
  match(await rejected(client, read(endless, { timeoutMs: 50 })), /^statement_timeout/);
  await client.send(read(endless, { timeoutMs: 600_000 }), { kind: "interrupt", databaseId: 0 });
  const stopped = await client.receive();
  deepStrictEqual(stopped.kind === "error" && stopped.error.code, "cancelled");
  deepStrictEqual(await client.receive(), { kind: "empty" });
  const many =
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 30000) SELECT i, 'row' FROM n";
  const [outcome] = (await responded(client, read(many))).outcomes as [[number, number, string[], unknown[]]];
  deepStrictEqual([outcome[3].length, outcome[3].at(-1)], [30_000, [30_000, "row"]]);
});
