/** Tests the change feed end to end, through the client and the HTTP API. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import type { Change, ChangesOptions, Database } from "../../../net/client/mod.ts";
import { fetchFrom } from "../../../net/embedded/app_fetch.ts";
import { Changes } from "../../../net/server/api/response_schemas.ts";
import { createApp } from "../../../net/server/http/app.ts";
import { ChangeWaits } from "../../../net/server/waits/change_waits.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { LIMITS } from "../../base/limits.ts";

const SCHEMA = ["CREATE TABLE t (id INTEGER PRIMARY KEY, v)", "CREATE TABLE other (a)"];

async function withCluster(size: number, test: (fixture: ClientCluster, start: number) => Promise<void>) {
  const cluster = await NodeCluster.start(size, { retainMs: 3_600_000 });
  const fixture = new ClientCluster(cluster);
  const { index } = await cluster.finish(fixture.db.batch(SCHEMA));
  await cluster.finish(test(fixture, index));
  await cluster.close();
}

const read = (db: Database, options: ChangesOptions) =>
  Array.fromAsync(db.changes({ follow: false, ...options }));
const summary = (changes: readonly Change[]) =>
  changes.map((change) => change.op === "reset" ? change.reason : `${change.op} ${change.table}`);

function httpOf(cluster: NodeCluster, changeWaits?: ChangeWaits) {
  const { clock } = cluster.network;
  const app = createApp({
    clock,
    version: "test",
    access: openAccess(cluster.node(1), clock),
    ...changeWaits && { changeWaits },
  });
  return (query: string, init: RequestInit = {}) =>
    fetchFrom(app)(`http://localhost/v1/databases/main/changes?${query}`, init);
}

Deno.test("Database.changes() returns the net difference between two indexes, with typed rows", () =>
  withCluster(1, async ({ db }, start) => {
    const { index: first } = await db.execute(
      "INSERT INTO t VALUES (1, 'a'), (2, 2.0), (-9223372036854775808, x'01')",
    );
    await db.batch(["UPDATE t SET v = 'b' WHERE id = 1", "INSERT INTO t VALUES (3, 'gone')"]);
    const { index: until } = await db.batch([
      "UPDATE t SET v = 'c' WHERE id = 1",
      "DELETE FROM t WHERE id > 1",
    ]);
    await db.execute("DELETE FROM t");
    const rows: unknown[] = [];
    type Tables = { t: { id: bigint; v: unknown }; other: { a: string } };
    for await (const change of db.changes<Tables>({ after: first, until, integers: "bigint" })) {
      if (change.op === "reset" || change.table !== "t") throw new Error("unexpected change");
      // @ts-expect-error: the table has no such column
      void change.old?.a;
      rows.push(change.op === "update" ? [change.old.v, change.new.v] : [change.op, change.key, change.old]);
    }
    deepStrictEqual(rows, [["a", "c"], ["delete", { id: 2n }, { id: 2n, v: 2 }]]);
    deepStrictEqual(await read(db, { after: start }), []);
    const [lowest] = await read(db, { after: 0, until });
    ok(lowest?.op === "insert");
    deepStrictEqual(lowest.new, { id: -(2n ** 63n), v: Uint8Array.of(1) });
  }));

Deno.test("a batch's start repeats the batch, so that a reader sees the deletion of a row that it received", () =>
  withCluster(1, async ({ db }, after) => {
    await db.execute("INSERT INTO t VALUES (1, 1)");
    const [batch] = await Array.fromAsync(db.changes({ after, follow: false }).batches());
    await db.execute("DELETE FROM t");
    deepStrictEqual(await read(db, { after }), []);
    deepStrictEqual(summary(await read(db, { after: batch!.start })), ["insert t", "delete t"]);
  }));

Deno.test("a table filter hides the rows and the schema changes of other tables", () =>
  withCluster(1, async ({ db }, after) => {
    await db.batch(["INSERT INTO t VALUES (1, 1)", "INSERT INTO other VALUES (1)"]);
    deepStrictEqual(summary(await read(db, { after, tables: ["OTHER", "t"] })), ["insert t", "insert other"]);
    await db.execute("ALTER TABLE other ADD COLUMN b");
    deepStrictEqual(summary(await read(db, { after, tables: ["t"] })), ["insert t"]);
    deepStrictEqual(summary(await read(db, { after })), ["schema"]);
    await rejects(read(db, { tables: ["missing"] }), { code: "not_found" });
    await rejects(read(db, { after, tables: ["sqlite_walraft_keys"] }), { code: "not_found" });
  }));

Deno.test("the change feed rejects positions that it cannot have returned", () =>
  withCluster(1, async ({ db }, start) => {
    const { index } = await db.execute("INSERT INTO t VALUES (1, 1)");
    const wrong = [{ after: "now" }, { until: index + 1_000 }, { after: index, until: start }];
    for (const options of [...wrong, { after: `v1-${start}-${index}-2-1-0.7-0` }]) {
      await rejects(read(db, options), { code: "bad_request" });
    }
  }));

Deno.test("a large transaction arrives in bounded batches that later writes do not affect", () =>
  withCluster(1, async ({ db }, after) => {
    const size = LIMITS.changeBytesMax / 8;
    const { index } = await db.execute(
      `INSERT INTO t SELECT value, zeroblob(iif(value = 7, 9, 1) * ${size}) FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8]')`,
    );
    const batches: unknown[] = [];
    for await (const batch of db.changes({ after, until: index }).batches()) {
      batches.push([batch.changes.length, batch.more]);
      await db.execute("DELETE FROM t");
    }
    deepStrictEqual(batches, [[4, true], [3, true], [1, false]]);
  }));

Deno.test("expired history causes a reset only if no node has it, and re-creation always does", () =>
  withCluster(3, async ({ db, cluster }, after) => {
    const expire = (id: number) => cluster.node(id).checkpoint("main", "full", 10_000);
    const { index } = await db.execute("INSERT INTO t VALUES (1, 1)");
    await Promise.all([1, 2].map(expire));
    for (let i = 0; i < 3; i++) deepStrictEqual(summary(await read(db, { after })), ["insert t"]);
    await expire(3);
    deepStrictEqual(summary(await read(db, { after })), ["expired"]);
    deepStrictEqual(await read(db, { after: index }), []);
    await cluster.node(1).dropDatabase("main", 10_000);
    await rejects(read(db, { after: index }), { code: "database_not_found" });
    await db.batch(SCHEMA);
    deepStrictEqual(summary(await read(db, { after: index })), ["replaced"]);
  }));

Deno.test("a following client continues when the node that it waits on is killed", () =>
  withCluster(3, async (fixture, after) => {
    const { db, cluster } = fixture;
    const stop = new AbortController();
    const feed = db.changes({ after, signal: stop.signal })[Symbol.asyncIterator]();
    for (const member of cluster.members) {
      const next = feed.next();
      await cluster.advance(200);
      fixture.kill(member);
      await db.execute("INSERT INTO t VALUES (?, 0)", [member.id]);
      const { value } = await next;
      deepStrictEqual(value?.op === "insert" && value.key, { id: member.id });
      await cluster.boot(member.id);
      fixture.serve(member);
    }
    const last = feed.next();
    stop.abort();
    strictEqual((await last).done, true);
  }));

Deno.test("a long poll ends at a write, at its time limit, and when the node stops", () =>
  withCluster(1, async ({ db, cluster }, start) => {
    const waits = new ChangeWaits(cluster.network.clock);
    const get = httpOf(cluster, waits);
    deepStrictEqual((await (await get(`after=${start}&wait_ms=100`)).json()).changes, []);
    const polled = get(`after=${start}&wait_ms=30000`);
    await cluster.advance(100);
    const { index } = await db.execute("INSERT INTO other VALUES ('a')");
    deepStrictEqual(Changes.parse(await (await polled).json()).changes, [
      { op: "insert", table: "other", key: { rowid: 1 }, old: null, new: { a: "a" }, position: `${index}` },
    ]);
    const stopped = get(`after=${index}&wait_ms=30000`);
    await cluster.advance(100);
    waits.stop();
    strictEqual((await (await stopped).json()).error.code, "stopping");
  }));

Deno.test("event IDs have the history ID unless the URL does, so a stream resets exactly once", () =>
  withCluster(1, async ({ db, cluster }, start) => {
    const read = async (
      headers: Record<string, string>,
      query = `after=${start}&history=old`,
    ): Promise<{ id: string; history: string; reset?: string }> => {
      const stop = new AbortController();
      const init = { headers: { accept: "text/event-stream", ...headers }, signal: stop.signal };
      const { body } = await httpOf(cluster)(query, init);
      for await (const text of body!.pipeThrough(new TextDecoderStream())) {
        const [, id, data] = /id: (.*)\ndata: (.*)\n/.exec(text) ?? [];
        if (id === undefined) continue;
        stop.abort();
        return { id, ...JSON.parse(data!) };
      }
      throw new Error("The stream ended");
    };
    const first = await read({ "last-event-id": `${start}` });
    strictEqual(first.reset, "replaced");
    await db.execute("INSERT INTO t VALUES (1, 1)");
    const second = await read({ "last-event-id": first.id });
    strictEqual(second.reset, undefined);
    strictEqual((await read({ "last-event-id": second.id })).reset, undefined);
    strictEqual((await read({}, `after=${start}`)).id, second.id);
    strictEqual(
      `${(await read({}, `after=${start}&history=${second.history}`)).id}@${second.history}`,
      second.id,
    );
    strictEqual((await read({ "last-event-id": `${start}@old` }, "")).reset, "replaced");
    strictEqual((await read({}, `after=${second.id}`)).reset, undefined);
    strictEqual((await read({}, `after=${start}@old`)).reset, "replaced");
  }));

Deno.test("an event stream follows changes, and resumes at Last-Event-ID", () =>
  withCluster(1, async ({ db, cluster }, start) => {
    const get = httpOf(cluster);
    const { index } = await db.execute("INSERT INTO t VALUES (1, 1), (2, 2)");
    const headers = { accept: "text/event-stream" };
    const first = await (await get(`after=${start}&until=${index}&limit=1`)).json();
    const resumed = await get(`after=${start}&until=${index}`, {
      headers: { ...headers, "last-event-id": first.position },
    });
    const [, id, data] = /id: (.*)\ndata: (.*)\n\n$/.exec(await resumed.text())!;
    deepStrictEqual(
      [id, JSON.parse(data!).changes.map(({ key }: { key: object }) => key)],
      [`${index}@${first.history}`, [{
        id: 2,
      }]],
    );
    const stop = new AbortController();
    const { body } = await get("", { headers, signal: stop.signal });
    await db.execute("DELETE FROM t WHERE id = 1");
    for await (const text of body!.pipeThrough(new TextDecoderStream())) {
      if (text.includes('"op":"delete"')) break;
    }
    stop.abort();
  }));
