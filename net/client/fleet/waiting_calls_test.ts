/** Tests the calls that are waiting when their database moves: live queries, change feeds and job workers. */
import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";

/** Waits for less time than a long poll lasts, so that only a prompt wake-up passes. */
async function soon({ fleet }: ClientFleet, condition: () => boolean, waitMs = 3_000): Promise<void> {
  const endMs = fleet.clock.nowMs() + waitMs;
  await fleet.until(() => condition() || fleet.clock.nowMs() > endMs);
  ok(condition(), String(condition));
}

Deno.test("live queries continue across moves, and after their cluster is shut down", async () => {
  await using fixture = await ClientFleet.start({ a: 2, b: 2 });
  const { fleet } = fixture;
  const client = fixture.client("a");
  const seen = { shop: [] as unknown[], other: [] as unknown[] };
  for (const name in seen) await fleet.execute("a", name, "CREATE TABLE t (a)");
  const loops = Object.entries(seen).map(async ([name, counts]) => {
    for await (const [row] of client.database(name).live("SELECT count(*) AS n FROM t")) counts.push(row!.n);
  });
  await soon(fixture, () => seen.shop.length + seen.other.length === 2);
  for (const [at, [from, to]] of ["ab", "ba", "ab"].entries()) {
    await fleet.move("shop", from!, to!);
    await fleet.advance(200);
    await fleet.execute(to!, "shop", "INSERT INTO t VALUES (1)");
    await fleet.execute("a", "other", "INSERT INTO t VALUES (1)");
    await soon(fixture, () => seen.shop.length + seen.other.length === 4 + 2 * at);
  }
  // A second subscription makes the client reopen the stream, which now fails.
  fixture.unreachable.add("b");
  const second = client.database("shop").live("SELECT 1")[Symbol.asyncIterator]().next();
  await fleet.advance(1_500);
  await fleet.move("shop", "b", "a");
  await fleet.execute("a", "shop", "INSERT INTO t VALUES (1)");
  await soon(fixture, () => seen.shop.length === 5, 20_000);
  await fleet.finish(second);
  client.close();
  await fleet.finish(Promise.all(loops));
  deepStrictEqual(seen, { shop: [0, 1, 2, 3, 4], other: [0, 1, 2, 3] });
});

Deno.test("a change feed gets a reset after each move, and its event stream ends with database_moved", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  const [seen, end] = [[] as string[], new AbortController()];
  const loop = (async () => {
    for await (const { op } of fixture.client("a").database("shop").changes({ signal: end.signal })) {
      seen.push(op);
    }
  })();
  const url = `${fleet.urlsOf("a")[0]}/v1/databases/shop/changes`;
  const events = (await fleet.finish(fixture.fetch(url, { headers: { accept: "text/event-stream" } })))
    .text();
  await fleet.advance(100);
  for (const [at, [from, to]] of ["ab", "ba"].entries()) {
    await fleet.finish(fleet.beginMove("shop", from!, to!));
    await soon(fixture, () => seen.length === 1 + 2 * at);
    await fleet.execute(to!, "shop", "INSERT INTO t VALUES (1)");
    await soon(fixture, () => seen.length === 2 + 2 * at);
    await fleet.release("shop", from!);
  }
  end.abort();
  await fleet.finish(loop);
  deepStrictEqual(seen, ["reset", "insert", "reset", "insert"]);
  // Clients that cannot follow a move must not retry forever.
  ok(/"database_moved".*"retry":"never"/.test(await fleet.finish(events)));
});

Deno.test("workers follow a move, and a pattern worker also serves a cluster that joins later", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  const [client, producer] = [fixture.client("a"), fixture.client("a")];
  const add = (name: string, job: string, delayMs = 0) =>
    fleet.finish(producer.database(name).jobs.add(job, null, { delayMs }));
  const [seen, end] = [[] as string[], new AbortController()];
  const { signal } = end;
  await add("team-1", "mail");
  await add("team-2", "mail");
  const workers = [
    client.jobs("mail", { databases: "team-*", signal }),
    client.database("team-1").jobs("sms", { signal }),
  ]
    .map((worker) => worker.each((job) => void seen.push(`${job.database} ${job.name}`)));
  await soon(fixture, () => seen.length === 2);
  await add("team-1", "mail", 1_500);
  await fleet.move("team-1", "a", "b");
  await add("team-1", "sms");
  await soon(fixture, () => seen.length === 4);
  await fleet.add("c", 1);
  await fleet.join("c");
  await fleet.move("team-2", "a", "c");
  fixture.unreachable.add("b");
  await add("team-2", "mail");
  await soon(fixture, () => seen.length === 5, 12_000);
  equal(seen[4], "team-2 mail");
  end.abort();
  await fleet.finish(Promise.all(workers));
});
