/** Tests workers that serve a pattern of databases. */
import assert from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import type { Job } from "./job.ts";
import type { PatternWorkerOptions } from "./jobs.ts";

const TEAMS = { databases: "team-*" };

const withCluster = (test: (fixture: ClientCluster) => Promise<void>) =>
  ClientCluster.with(1, "CREATE TABLE t (a)", test);

function pass({ cluster }: ClientCluster, ms: number): Promise<void> {
  return new Promise((resolve) => void cluster.network.clock.after(ms, resolve));
}

async function until(fixture: ClientCluster, condition: () => boolean): Promise<void> {
  while (!condition()) await pass(fixture, 10);
}

/** Starts a worker that records the database of each job that it completes. */
function startWorker(
  { client }: ClientCluster,
  work: (job: Job) => unknown = () => {},
  options: Partial<PatternWorkerOptions> = {},
): { readonly seen: string[]; stop(): Promise<void> } {
  const [seen, end] = [[] as string[], new AbortController()];
  const running = client.jobs("mail.*", { ...TEAMS, ...options, signal: end.signal }).each(async (job) => {
    await work(job);
    seen.push(job.database);
  });
  return { seen, stop: () => (end.abort(), running) };
}

Deno.test("a pattern worker serves existing and later databases, but no others and no rollback copies", () =>
  withCluster(async (fixture) => {
    const { client, db } = fixture;
    await db.jobs.add("mail.template");
    const red = client.database("team-red");
    await red.jobs.add("mail.welcome", { to: "Ada" });
    await red.jobs.add("sms");
    const { keptAs } = await red.rollback({ asOf: client.lastIndex });
    assert.match(keptAs, /^team-/);
    const seen: string[] = [];
    for await (const job of client.jobs<{ to: string }>("mail.*", TEAMS)) {
      seen.push(`${job.database} ${job.data.to}`);
      await job.done((tx) => tx.run("CREATE TABLE sent (a)"));
      if (seen.length === 2) break;
      void pass(fixture, 2_000).then(async () => {
        await client.createDatabase("team-green", { from: "main" });
        await client.database("team-green").jobs.add("mail.welcome", { to: "Bo" });
      });
    }
    assert.deepEqual(seen, ["team-red Ada", "team-green Bo"]);
    assert.deepEqual((await red.query("SELECT * FROM sent")).rows, []);
    for await (const job of client.jobs("mail.*", { databases: keptAs })) {
      assert.deepEqual([job.database, job.attempt], [keptAs, 1]);
      break;
    }
  }));

Deno.test("a pattern worker queries a database only when it changes or a job becomes due", () =>
  withCluster(async (fixture) => {
    const { client, cluster } = fixture;
    const names = Array.from({ length: 60 }, (_, i) => `team-${i}`);
    await Promise.all(names.map((name) => client.database(name).jobs.add("sms")));
    await client.database("team-1").jobs.add("mail.delayed", null, { delayMs: 28_000 });
    await client.database("team-2").jobs.add("mail.abandoned");
    await client.database("team-2").execute(`CALL jobs.take('{"names":"mail.*","lease_ms":26000}')`);
    const node = cluster.node(1);
    const [query, write] = [node.query.bind(node), node.write.bind(node)];
    const requests: string[] = [];
    node.query = (request) => (requests.push(request.database), query(request));
    node.write = (request) => (requests.push(request.database), write(request));
    const { seen, stop } = startWorker(fixture);
    await until(fixture, () => requests.length >= names.length);
    assert.deepEqual(requests.splice(0).sort(), names.toSorted());
    // This wait outlasts one long poll.
    await pass(fixture, 22_000);
    assert.deepEqual(requests, []);
    await client.database("team-7").jobs.add("mail.new");
    await until(fixture, () => seen.length === 3);
    assert.deepEqual(seen, ["team-7", "team-2", "team-1"]);
    assert.deepEqual([...new Set(requests)], seen);
    await stop();
  }));

Deno.test("a busy tenant does not starve the others", () =>
  withCluster(async (fixture) => {
    const { client } = fixture;
    for (const concurrency of [1, 4]) {
      await client.database("team-busy").jobs.add(Array.from({ length: 100 }, () => ({ name: "mail.bulk" })));
      const { seen, stop } = startWorker(fixture, () => pass(fixture, 50), { concurrency });
      await until(fixture, () => seen.length > 0);
      await client.database("team-quiet").jobs.add("mail.one");
      await until(fixture, () => seen.includes("team-quiet"));
      assert.ok(seen.length < 10 * concurrency, seen.join());
      await stop();
      assert.deepEqual(await client.database("team-busy").jobs.list({ state: "running" }), []);
    }
  }));

Deno.test("tenants that hold their write locks do not block the others", () =>
  withCluster(async (fixture) => {
    const { client, cluster } = fixture;
    const locked = Array.from({ length: 20 }, (_, i) => `team-a${i}`);
    for (const name of locked) await client.database(name).jobs.add("mail.one");
    const locks = await Promise.all(
      locked.map((name) => cluster.node(1).beginTransaction(name, { access: "write", timeoutMs: 1_000 })),
    );
    const { seen, stop } = startWorker(fixture);
    await pass(fixture, 7_000);
    await client.database("team-b").jobs.add("mail.one");
    await pass(fixture, 1_000);
    assert.deepEqual([seen, locks.every(({ isOpen }) => isOpen)], [["team-b"], true]);
    await Promise.all(locks.map((lock) => lock.rollback(1_000)));
    await until(fixture, () => seen.length === locked.length + 1);
    await stop();
  }));

Deno.test("a pattern worker reports a failing tenant, retries it with backoff, and serves the others", () =>
  withCluster(async (fixture) => {
    const { client, cluster } = fixture;
    const broken = Array.from({ length: 16 }, (_, i) => `team-a${i}`);
    for (const name of broken) await client.database(name).jobs.add("mail.one");
    const node = cluster.node(1);
    const write = node.write.bind(node);
    node.write = (request) =>
      broken.includes(request.database)
        ? Promise.reject(new NodeError("database_full", "The quota is used up"))
        : write(request);
    const errors: string[] = [];
    const { seen, stop } = startWorker(fixture, undefined, {
      onError: ({ code }, database) => void (database === "team-a0" && errors.push(code)),
    });
    await pass(fixture, 12_000);
    // The attempts were about 1, 2 and 4 seconds apart.
    assert.deepEqual(errors, Array(4).fill("database_full"));
    await client.database("team-b").jobs.add("mail.one");
    await pass(fixture, 500);
    assert.deepEqual(seen, ["team-b"]);
    node.write = write;
    await until(fixture, () => seen.length === broken.length + 1);
    await stop();
  }));

Deno.test("a pattern worker's loop completes a job only if the body reaches its end", () =>
  withCluster(async ({ client }) => {
    const { jobs } = client.database("team-a");
    const names = ["mail.sent", "mail.postponed", "mail.rolled_back", "mail.thrown"];
    await jobs.add(names.map((name) => ({ name })));
    await assert.rejects(async () => {
      for await (const job of client.jobs("mail.*", TEAMS)) {
        if (job.name === "mail.postponed") await job.retry({ delayMs: 60_000 });
        if (job.name === "mail.rolled_back") await assert.rejects(job.done((tx) => tx.run("NO SQL")));
        if (job.name === "mail.thrown") throw new Error("No mail server");
      }
    }, /No mail server/);
    assert.deepEqual((await jobs.list()).map(({ name, state, attempt }) => [name, state, attempt]), [
      ["mail.postponed", "waiting", 0],
      ["mail.rolled_back", "waiting", 1],
      ["mail.thrown", "waiting", 1],
    ]);
  }));

Deno.test("a pattern worker renews leases, and survives a dropped tenant without creating it again", () =>
  withCluster(async (fixture) => {
    const { client } = fixture;
    for (const name of ["team-a", "team-b", "team-c"]) await client.database(name).jobs.add("mail.one");
    const held: unknown[] = [];
    const { seen, stop } = startWorker(fixture, async (job) => {
      if (job.database === "team-a") {
        for (const name of ["team-a", "team-b"]) await client.dropDatabase(name);
      } else await pass(fixture, 2_000);
      held.push(job.signal.aborted);
    }, { leaseMs: 900 });
    await until(fixture, () => seen.length === 2);
    await stop();
    assert.deepEqual([seen, held], [["team-a", "team-c"], [false, false]]);
    assert.deepEqual((await client.databases({ prefix: "team-" })).map(({ name }) => name), ["team-c"]);
    assert.deepEqual(await client.database("team-c").jobs.list(), []);
  }));

Deno.test("a pattern worker rejects invalid arguments", () =>
  withCluster(async ({ client }) => {
    const run = async (names: string, options: object) =>
      await client.jobs(names, options as PatternWorkerOptions).each(() => {});
    await assert.rejects(run("mail.*", {}), { code: "invalid_argument", message: /without databases/ });
    await assert.rejects(run("mail.*", { ...TEAMS, lease: 1 }), { code: "invalid_argument" });
    await assert.rejects(run("mail.*", { ...TEAMS, concurrency: 0 }), { code: "invalid_argument" });
    await assert.rejects(run("mail.*", { ...TEAMS, onError: true }), { code: "invalid_argument" });
    await assert.rejects(run("ma*", TEAMS), { code: "bad_request", message: /jobs named "ma\*"/ });
    await assert.rejects(run("mail.*", { databases: "team-%" }), { code: "bad_request", message: /team-\*/ });
    await assert.rejects(run("mail.*", { databases: [] }), { code: "bad_request" });
    await client.database("team-a").jobs.add("mail.one");
    await assert.rejects(run("mail.*", { ...TEAMS, leaseMs: -1 }), { code: "bad_request" });
  }));
