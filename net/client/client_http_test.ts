/** Tests the client against the real HTTP server, backed by a scripted node. */
import assert from "node:assert/strict";
import { NodeError } from "../../core/base/errors.ts";
import { serverFixture } from "../../tests/support/http_fixture.ts";
import { errorResponse } from "../server/http/error_response.ts";
import { type Client, connect } from "./client.ts";
import { isWalraftError } from "./walraft_error.ts";
import { until } from "../../tests/support/waits.ts";

async function withServer(
  run: (client: Client, node: ReturnType<typeof serverFixture>["node"]) => Promise<void>,
): Promise<void> {
  const fixture = serverFixture();
  // Discovery is off because the scripted node reports addresses that do not exist.
  const client = connect(`http://127.0.0.1:${fixture.server.port}`, { discover: false, timeoutMs: 7_000 });
  try {
    await run(client, fixture.node);
    assert.deepEqual(fixture.failures, []);
  } finally {
    await fixture.close();
  }
}

Deno.test("the server decodes every parameter type that the client sends", async () => {
  await withServer(async (client, node) => {
    const values = [null, 1, 2n ** 60n, -1.5, 1e300, Infinity, "a\0b", true, new Uint8Array([0, 255]), {
      real: 3,
    }];
    await client.database("main").execute("INSERT", values, { idempotencyKey: "key one" });
    await client.database("main").batch([
      { sql: "A", params: { ":a": { real: -0 }, "__proto__x": -(2n ** 63n) } },
      "B",
    ]);
    const [execute, batch] = node.writes;
    assert.deepStrictEqual(execute?.statements[0]?.parameters, [
      null,
      1,
      2n ** 60n,
      -1.5,
      // A REAL that has an integer value is tagged, so that it is not mistaken for an INTEGER.
      { real: 1e300 },
      Infinity,
      "a\0b",
      true,
      new Uint8Array([0, 255]),
      { real: 3 },
    ]);
    assert.equal(execute?.idempotencyKey, "key one");
    assert.equal(execute?.timeoutMs, 7_000);
    assert.deepEqual({ ...batch?.statements[0]?.parameters }, { ":a": -0, "__proto__x": -(2n ** 63n) });
    assert.deepEqual(batch?.statements[1]?.parameters, []);
    assert.match(batch?.idempotencyKey ?? "", /^[0-9a-f-]{36}$/);
  });
});

Deno.test("the client decodes every value type in a response", async () => {
  await withServer(async (client, node) => {
    node.queryFields = `"columns":["a","b","c","d","e"],"types":["INTEGER",null,"BLOB",null,null],` +
      `"rows":[[{"int64":"9223372036854775807"},3.0,{"base64":"AP8="},{"real":"-Infinity"},null]]`;
    const result = await client.database("main").query("SELECT", [], {
      level: "stale",
      maxAgeMs: 5,
      rows: "arrays",
    });
    assert.deepStrictEqual(result.rows, [[2n ** 63n - 1n, 3, new Uint8Array([0, 255]), -Infinity, null]]);
    assert.deepEqual([result.index, result.level, result.ageMs], [12, "stale", 0]);
    node.replayed = true;
    const written = await client.database("main").execute("DELETE");
    assert.deepEqual(
      [written.changes, written.lastInsertRowid, written.index, written.replayed],
      [1, 7, 13, true],
    );
    assert.equal((await client.database("main").batch(["A", "B"])).results.length, 2);
    await client.database("main").query("SELECT", [], { level: "index" });
    assert.equal(node.queries.at(-1)?.index, 13);
    const past = await client.database("main").query("SELECT", [], { asOf: new Date(1_000) });
    assert.deepEqual([past.level, node.queries.at(-1)?.asOf], ["as_of", { wallMs: 1_000 }]);
  });
});

Deno.test("the client and the server agree on databases, files and members", async () => {
  await withServer(async (client, node) => {
    assert.equal((await client.databases())[0]?.checkpointIndex, 8);
    assert.deepEqual(await client.createDatabase("second"), { created: true, index: 14 });
    assert.equal((await client.createDatabase("second", { ifNotExists: true })).created, false);
    assert.equal((await client.describeDatabase("second")).bytes, 12_288);
    const file = new Uint8Array(5_000).fill(7);
    const source = () => new Blob([file]).stream();
    assert.deepEqual(await client.database("second").restore(source), { index: 17, pages: 2 });
    const blob = new Blob([new Uint8Array(9_000)]);
    assert.deepEqual(await client.database("third").restore(blob), { index: 17, pages: 3 });
    assert.match((await client.database("third").backupLink()).path, /^\/v1\/links\/1-/);
    assert.deepEqual(node.databases.get("second"), file);
    assert.equal((await new Response(client.database("main").backup()).bytes()).length, 116);
    await until(() => node.backupReleased, "the backup to be released");
    assert.deepEqual(await client.database("second").checkpoint({ mode: "full", timeoutMs: 9_000 }), {
      checkpointIndex: 11,
      complete: true,
    });
    assert.deepEqual(node.calls.at(-1), "checkpoint(second, full, 9000)");
    const restored = await client.database("fourth").restoreAsOf(new Date(1_000), { from: "main" });
    assert.deepEqual(restored, {
      index: 18,
      pages: 3,
      shows: { time: new Date(1_700_000_000_000), index: 9, source: "archive" },
      damagedFiles: ["shop/0000/x.ltx"],
    });
    const rolledBack = await client.database("fourth").rollback({ to: "main", keepAs: "kept" });
    assert.deepEqual(rolledBack, { index: 18, keptAs: "kept", shows: undefined, damagedFiles: [] });
    assert.deepEqual((await client.database("fourth").history({ until: new Date(2_000) }))[0], {
      time: new Date(1_600_000_000_000),
      index: undefined,
      bytes: 5_000,
      source: "archive",
    });
    assert.equal(node.calls.at(-1), "changes(fourth, 2000)");
    assert.deepEqual(await client.dropDatabase("second"), { index: 15 });
    const cluster = await client.cluster();
    assert.deepEqual([cluster.leaderId, cluster.members[1]?.matchIndex], [1, undefined]);
    assert.deepEqual(await client.addMember({ raftAddress: "a:1", httpAddress: "a:2" }), { id: 4 });
    const [, second] = cluster.members;
    assert.deepEqual([second?.role, second?.weight, second?.failureDomain], ["voter", 5, 2n ** 63n]);
    await client.changeMember(4, { role: "spare", weight: 2n ** 64n - 1n, failureDomain: 0 });
    assert.equal(
      node.calls.at(-1),
      "changeMember(4, role spare, weight 18446744073709551615, failureDomain 0, 7000)",
    );
    await client.removeMember(4);
    assert.deepEqual(await client.transfer(2), { leaderId: 2 });
  });
});

Deno.test("the client decodes the server's errors", async () => {
  await withServer(async (client, node) => {
    node.failure = new NodeError("constraint_failed", "No", { sqlite_code: 2067, statement_index: 3 });
    await assert.rejects(client.database("main").batch(["A"]), (error) => {
      assert.ok(isWalraftError(error, "constraint_failed"));
      assert.deepEqual([error.status, error.message, error.details.statement_index], [409, "No", 3]);
      return true;
    });
    node.failure = new NodeError("commit_unknown", "Perhaps");
    await client.database("main").execute("A");
    const [first, second] = node.writes.slice(-2);
    assert.equal(first?.idempotencyKey, second?.idempotencyKey);
    assert.deepEqual(first?.statements, second?.statements);
  });
});

Deno.test("a client rejects URLs from two clusters, and the second cluster runs nothing", async () => {
  const fixtures = [serverFixture(), serverFixture()] as const;
  const [one, two] = fixtures;
  two.node.clusterId = "decaf";
  const urls = fixtures.map(({ server }) => `http://127.0.0.1:${server.port}`);
  const options = { discover: false, timeoutMs: 7_000 };
  // Stale reads are spread over all nodes.
  const stale = { level: "stale" } as const;
  try {
    const database = connect(urls, { ...options, database: "main" });
    await database.query("SELECT 1", [], stale);
    await assert.rejects(database.query("SELECT 1", [], stale), (error) => {
      assert.ok(isWalraftError(error, "wrong_cluster"));
      assert.match(error.message, new RegExp(`Cannot use ${urls[1]}: it belongs to another cluster`));
      assert.equal(error.mayHaveCommitted, false);
      return true;
    });
    assert.deepEqual([one.node.queries.length, two.node.queries.length], [1, 0]);

    const together = connect(urls, { ...options, database: "main" });
    const outcomes = await Promise.allSettled([1, 2].map(() => together.query("SELECT 1", [], stale)));
    const [rejected] = outcomes.flatMap((outcome) => outcome.status === "rejected" ? [outcome.reason] : []);
    assert.match(String(rejected), /belongs to cluster .*, but earlier responses came from cluster/);
  } finally {
    for (const fixture of fixtures) await fixture.close();
  }
});

Deno.test("Client.traffic() returns time series for nodes and rates for databases", async () => {
  await withServer(async (client) => {
    const { members: [member], ...rest } = await client.traffic();
    const calls = { rates: [null, 12.5], medianMs: [null, 0.21], p99Ms: [null, 3] };
    assert.deepEqual(member, {
      id: 1,
      until: new Date("2026-01-02T03:04:04.000Z"),
      reads: calls,
      writes: calls,
      dataBytes: 12288,
      freeBytes: undefined,
      memoryBytes: 1024,
      ageMs: 1,
    });
    const databases = [{ name: "main", reads: 0.33, writes: 0 }];
    assert.deepEqual(rest, { stepMs: 5_000, databases, silentMembers: [2] });
  });
});

Deno.test("Client.me() fails over from a node that is too old to support it", async () => {
  const fixture = serverFixture();
  const present = `http://127.0.0.1:${fixture.server.port}`;
  const older = serverFixture(() =>
    Promise.resolve(
      errorResponse(new NodeError("not_found", "There is no /v1/me", { unrecognized: "route" }), "json"),
    )
  );
  const urls = [`http://127.0.0.1:${older.server.port}`, present];
  const client = connect(urls, { discover: false });
  for (let count = 0; count < 2; count++) {
    assert.deepEqual(await client.me(), {
      needsToken: false,
      tokenId: undefined,
      role: "admin",
      grants: [],
      expires: undefined,
    });
  }
  await assert.rejects(connect(urls.slice(0, 1), { discover: false }).me(), { code: "not_found" });
  await Promise.all([fixture.close(), older.close()]);
});
