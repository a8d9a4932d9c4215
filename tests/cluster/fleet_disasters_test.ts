/** Tests the commands that replace, restore and recover a cluster of a fleet. */
import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { SystemClock } from "../../core/host/system_clock.ts";
import { SystemRandom } from "../../core/host/system_random.ts";
import { openStore } from "../../net/common/object_stores/open_store.ts";
import { isMinioMissing, Minio } from "../support/minio.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";
import { ProcessFleet, QUICK_ELECTION } from "./process_fleet.ts";
import { walraft } from "./run_walraft.ts";

const TOKEN = "admin-secret-0123456789";
const REPLACE = ["fleet", "replace", "a", "--nodes-stopped"];

async function add(fleet: ProcessFleet, cluster: string, name: string, value: string): Promise<void> {
  await fleet.client(cluster).pinned().database(name).batch([
    { sql: "CREATE TABLE IF NOT EXISTS t (v)" },
    { sql: "INSERT INTO t VALUES (?)", params: [value] },
  ]);
}

async function valuesIn(
  fleet: ProcessFleet,
  cluster: string,
  name: string,
  token = TOKEN,
): Promise<unknown[]> {
  const { rows } = await fleet.client(cluster, { token }).pinned().database(name).query("SELECT v FROM t");
  return rows.map(({ v }) => v);
}

async function untilArchived(fleet: ProcessFleet, cluster: string): Promise<void> {
  const startMs = performance.now();
  await eventually("the archive has every change", async () => {
    const elapsedMs = performance.now() - startMs;
    const { archive } = await fleet.client(cluster).cluster();
    return archive!.behindMs < elapsedMs && archive!.waitingDatabases === 0;
  });
}

Deno.test("a lost cluster is replaced from its archive", { ignore: isMinioMissing }, async () => {
  using minio = await Minio.start();
  const setup = { bucket: minio.url, environment: minio.environment, archives: true, token: TOKEN };
  await using fleet = await ProcessFleet.start(
    { a: 1, b: 1 },
    { ...setup, extra: ["--archive-every=1s", QUICK_ELECTION] },
  );
  const grants = [{ database: "*", right: "write" }] as const;
  const [kept, revoked] = await Promise.all([0, 1].map(() => fleet.client("a").createToken({ grants })));
  for (const name of ["stayed", "gone"]) await add(fleet, "a", name, "first");
  for (const name of ["came", "erased"]) await add(fleet, "b", name, "first");
  await fleet.ok("a", "move", "came,erased", "--to", "a");
  // Release 0.7 records a drop only in the archive.
  await fleet.client("a").dropDatabase("erased");
  await add(fleet, "a", "came", "second");
  await untilArchived(fleet, "a");
  await fleet.ok("a", "move", "gone", "--to", "b");

  const sources = { variable: (name: string) => minio.environment[name], readFile: () => undefined };
  const store = openStore(fleet.store, { clock: new SystemClock(), random: new SystemRandom() }, sources);
  await store.remove(await Array.fromAsync(store.list("drops/"), ({ name }) => name));
  const [lost] = fleet.cluster("a").nodes;
  await fleet.add("a", 1);
  match(await fleet.fails("a", ...REPLACE), /it still responds at http/);
  await lost!.kill();
  match(await fleet.fails("b", "token", "revoke", revoked!.id, "--timeout", "1s"), /in cluster a/);
  const restore = ["restore", "--all", fleet.archiveOf("a")];
  match(await fleet.fails("a", ...restore), /run walraft fleet replace first/);
  equal((await fleet.run("a", ...REPLACE.slice(0, -1))).code, 2);
  for (let run = 0; run < 2; run++) match(await fleet.ok("a", ...REPLACE), /Now restore/);

  // Applications have no access yet, and the restore reports a write by an admin.
  const application = fleet.client("a", { token: kept!.token, attemptsMax: 1 });
  await rejects(application.database("stayed").query("SELECT 1"), { code: "fleet_unavailable" });
  // On a busy machine, the short timeout can end an attempt before its response.
  const backup = ["backup", "--all", `${fleet.directory}/files`, "--timeout", "1s"];
  await eventually(
    "a backup is rejected",
    async () => /being restored/.test(await fleet.fails("b", ...backup)),
  );
  match(await fleet.fails("b", "move", "*", "--to", "b"), /cluster a is being restored/);
  equal((await fleet.client("a").locate("came")).state, "lost");
  await add(fleet, "a", "stayed", "early");
  match(await fleet.fails("a", ...restore), /Cannot restore stayed: it already exists/);
  const printed = await fleet.ok("a", ...restore, "--replace");
  match(printed, /gone: in cluster b, skipped[^]*now archives to/);
  deepStrictEqual(await valuesIn(fleet, "a", "stayed", kept!.token), ["first"]);
  deepStrictEqual(await valuesIn(fleet, "a", "came"), ["first", "second"]);
  await rejects(valuesIn(fleet, "a", "gone"), { code: "database_moved" });
  await rejects(valuesIn(fleet, "a", "stayed", revoked!.token), { code: "unauthorized" });
  await fleet.ok("b", "move", "gone", "--to", "a");
  await eventually("the fleet has no problem", async () => (await fleet.run("b", "fleet")).code === 0);

  await using rehearsal = await ProcessCluster.start(1, ["--exit-with-parent", "--token", TOKEN]);
  match(await fleet.ok("a", ...restore, "--url", rehearsal.nodes[0]!.url), /Databases: 3 restored/);
});

Deno.test("a restore fails if another cluster took a name after the store and its owner were lost", async () => {
  await using fleet = await ProcessFleet.start(
    { a: 1, b: 1 },
    { archives: true, token: TOKEN, extra: ["--archive-every=1s", QUICK_ELECTION] },
  );
  for (const name of ["early", "kept", "taken"]) await add(fleet, "a", name, "first");
  await untilArchived(fleet, "a");
  await fleet.cluster("a").nodes[0]!.kill();
  await Deno.remove(`${fleet.store}/claims`, { recursive: true });
  await fleet.add("a", 1);
  await fleet.ok("a", ...REPLACE);
  await fleet.ok("b", "fleet", "repair");
  await add(fleet, "b", "taken", "new");

  const restore = ["restore", "--all", fleet.archiveOf("a")];
  await add(fleet, "a", "early", "second");
  match(await fleet.fails("a", ...restore), /Cannot restore early: it already exists/);
  // A join must not make an unfinished restore look complete.
  match((await fleet.run("a", "fleet", "join", "a")).err, /a restore from an archive is unfinished/);
  match(await fleet.fails("b", "move", "*", "--to", "b"), /cluster a is being restored/);
  const printed = await fleet.fails("a", ...restore, "--replace");
  match(printed, /taken: not restored, because cluster b has since created its own/);
  deepStrictEqual(await valuesIn(fleet, "a", "kept"), ["first"]);
});

Deno.test("no restore or recovery revives a database that moved, or an older epoch", async () => {
  await using fleet = await ProcessFleet.start(
    { a: 2, b: 1 },
    { archives: true, token: TOKEN, extra: ["--election-timeout-ms=1500", "--archive-every=1s"] },
  );
  const [node, other] = fleet.cluster("a").nodes;
  const [image, oldArchive, oldFiles, newFiles] = ["image", "old-archive", "old", "new"]
    .map((name) => `${fleet.directory}/${name}`) as [string, string, string, string];
  const copy = (from: string, to: string) => new Deno.Command("cp", { args: ["-R", from, to] }).output();
  for (const name of ["stayed", "gone", "returned"]) await add(fleet, "a", name, "first");
  const { id, token } = await fleet.client("a").createToken({ role: "admin" });
  await fleet.ok("a", "backup", "--all", oldFiles);
  await untilArchived(fleet, "a");
  await node!.stop();
  await copy(node!.dataDirectory, image);
  await copy(fleet.archiveOf("a"), oldArchive);
  node!.start();
  await fleet.cluster("a").ready();
  await fleet.ok("a", "move", "gone,returned", "--to", "b");
  await add(fleet, "b", "returned", "second");
  await fleet.ok("a", "move", "returned", "--to", "a");
  await add(fleet, "a", "returned", "third");
  await fleet.ok("a", "token", "revoke", id);
  await fleet.client("a").setQuota("returned", { writesPerSecond: 100 });
  await fleet.ok("b", "backup", "--all", newFiles);

  await Promise.all([node!.kill(), other!.kill()]);
  await Deno.remove(node!.dataDirectory, { recursive: true });
  await Deno.rename(image, node!.dataDirectory);
  const { stdout } = await walraft(["recover", "--data", node!.dataDirectory, "--yes"]);
  match(stdout, /walraft fleet replace a --nodes-stopped/);
  node!.start();
  await fleet.cluster("a").ready();
  match(await fleet.fails("a", "status", "--check"), /serves no databases: this cluster was recovered/);
  await fleet.ok("a", ...REPLACE);
  deepStrictEqual(await valuesIn(fleet, "a", "stayed"), ["first"]);
  match(await fleet.fails("a", "fleet"), /returned: it moved from b to a, which lacks it/);

  for (const source of [oldArchive, oldFiles]) {
    const printed = await fleet.fails("a", "restore", "--all", source, "--replace");
    match(printed, /gone: in cluster b, skipped/);
    match(printed, /returned: not restored, because this copy precedes its move from cluster b/);
    equal((await fleet.client("a").locate("returned")).state, "lost");
    await rejects(valuesIn(fleet, "a", "stayed", token), { code: "unauthorized" });
  }
  const moveTime = (await fleet.client("a").locate("returned")).arrival!.time.toISOString();
  await fleet.ok("a", "restore", "returned", fleet.archiveOf("b"), "--as-of", moveTime);
  deepStrictEqual(await valuesIn(fleet, "a", "returned"), ["first", "second"]);
  await fleet.ok("a", "restore", "--all", newFiles, "--replace");
  deepStrictEqual(await valuesIn(fleet, "a", "returned"), ["first", "second", "third"]);
  equal((await fleet.client("a").quotas())[0]?.writesPerSecond, 100);
  await rejects(valuesIn(fleet, "a", "gone"), { code: "database_moved" });
});

Deno.test("a store that ignores If-None-Match can neither start a fleet nor admit a cluster", async () => {
  const objects = new Map<string, Uint8Array<ArrayBuffer>>();
  let checksCondition = false;
  await using store = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, async (request) => {
    const [{ pathname, search }, body] = [new URL(request.url), await request.bytes()];
    if (search.startsWith("?delete")) return new Response("<DeleteResult></DeleteResult>");
    if (search !== "") return new Response("<ListBucketResult></ListBucketResult>");
    const stored = objects.get(pathname);
    if (request.method === "GET") {
      return new Response(stored ?? "<Error><Code>NoSuchKey</Code></Error>", { status: stored ? 200 : 404 });
    }
    if (checksCondition && stored !== undefined) return new Response(null, { status: 412 });
    objects.set(pathname, body);
    return new Response();
  });
  const environment = {
    AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${store.addr.port}`,
    AWS_ACCESS_KEY_ID: "key",
    AWS_SECRET_ACCESS_KEY: "secret",
  };
  await using fleet = new ProcessFleet({ bucket: "s3://bucket", environment });
  await Promise.all([fleet.add("a", 1), fleet.add("b", 1)]);
  match(await fleet.fails("a", "fleet", "init", "a"), /it accepted a second write to the same object/);
  checksCondition = true;
  await fleet.ok("a", "fleet", "init", "a");
  checksCondition = false;
  match(await fleet.fails("b", "fleet", "join", "b"), /it accepted a second write to the same object/);
  equal((await fleet.client("a").fleet())!.clusters.length, 1);
});
