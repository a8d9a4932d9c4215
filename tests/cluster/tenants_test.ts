/** Tests templates and pattern workers on real processes. */
import assert from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { runCommand } from "../support/run_command.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";

const TENANTS = 6;
const JOBS_EACH = 4;
const MIGRATIONS = ["CREATE TABLE sent (job); CREATE TABLE plan (name); INSERT INTO plan VALUES ('free')"];

Deno.test("tenants are created and each of their jobs runs once while the leader is killed", async () => {
  await using cluster = await ProcessCluster.start(3);
  const urls = cluster.nodes.map(({ url }) => url);
  const client = connect(urls, { timeoutMs: 120_000, attemptsMax: 200 });
  await client.database("template").migrate(MIGRATIONS);
  await client.database("template").jobs.add("mail.template");
  const names = Array.from({ length: TENANTS }, (_, i) => `team-${i}`);
  const end = new AbortController();
  let doneCount = 0;
  // One worker finds the leader. The other keeps to one node at a time, whatever its role.
  const workers = [connect(urls), connect(urls.toReversed(), { discover: false })].map((own) =>
    own.jobs("mail.*", { databases: "team-*", leaseMs: 5_000, signal: end.signal }).each(async (job) => {
      await job.done((tx) => tx.run("INSERT INTO sent VALUES (?)", [job.name]));
      doneCount++;
    }, { concurrency: 2 })
  );
  const jobs = Array.from({ length: JOBS_EACH }, (_, i) => ({ name: `mail.${i}`, delayMs: 100 * i }));
  const create = async (name: string): Promise<void> => {
    await client.createDatabase(name, { from: "template" });
    await client.database(name).jobs.add(jobs);
  };
  const leader = await cluster.leader();
  await create(names[0]!);
  const creating = Array.fromAsync(names.slice(1), create);
  await eventually("a job is done", () => Promise.resolve(doneCount > 0));
  await leader.kill();
  await creating;
  for (const db of names.map((name) => client.database(name))) {
    await eventually(`${db.name} has no jobs`, async () => (await db.jobs.list()).length === 0);
    const { rows } = await db.query<{ job: string }>("SELECT job FROM sent ORDER BY job");
    assert.deepEqual(rows.map(({ job }) => job), jobs.map(({ name }) => name));
  }
  end.abort();
  await Promise.all(workers);
});

Deno.test("walraft create copies a template, given permission on both databases", async () => {
  await using cluster = await ProcessCluster.start(1, ["--token", "first-token-of-this-test"]);
  const url = cluster.nodes[0]!.url;
  const client = connect(url, { token: "first-token-of-this-test" });
  await client.database("template").migrate(MIGRATIONS);
  const run = (command: string, ...args: string[]) =>
    runCommand(command, "--url", url, ...args, "--token", "first-token-of-this-test");
  assert.match((await run("create", "team-a", "--from", "template")).out, /^team-a: created from template, /);
  const again = await run("create", "team-a", "--from", "template");
  assert.match(again.err, /Cannot create database team-a from template: .* already exists/);
  assert.equal((await run("create", "team-a", "--from", "template", "--if-not-exists")).code, 0);
  assert.deepEqual(await client.database("team-a").migrate(MIGRATIONS), 0);
  assert.deepEqual((await client.database("team-a").query("SELECT name FROM plan")).rows, [{ name: "free" }]);

  const reads = { database: "template", right: "read" } as const;
  const creates = { database: "team-*", right: "schema" } as const;
  const createWith = async (...grants: (typeof reads | typeof creates)[]) => {
    const { token } = await client.createToken({ grants });
    return await connect(url, { token }).createDatabase("team-b", { from: "template" });
  };
  await assert.rejects(createWith(reads), { code: "forbidden", message: /team-b/ });
  await assert.rejects(createWith(creates), { code: "forbidden", message: /template/ });
  assert.equal((await createWith(reads, creates)).created, true);
});
