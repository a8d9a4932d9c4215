/**
 * Tests disaster recovery with real processes: after all nodes are lost, one command restores everything to
 * new nodes.
 */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { fileName, parseDroppedName, parseFileName } from "../../core/archive/names.ts";
import { findNewest } from "../../core/archive/write/newest_file.ts";
import { readOwner } from "../../core/archive/owners.ts";
import { runCommandLine } from "../../net/cli/command_line.ts";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { capturedContext } from "../support/captured_context.ts";
import { isLitestreamMissing, litestream } from "../support/litestream.ts";
import { isMinioMissing, Minio } from "../support/minio.ts";
import { moduleText } from "../support/module_text.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import {
  addItem,
  archived,
  clientOf,
  items,
  namesIn,
  restore,
  storeAt,
  temporaryDirectory,
} from "./restore_command.ts";

const TOKEN = "the-token-of-the-admin-of-both-clusters";
/**
 * Because this module's code is very long, it is stored in the settings database. The user's database stores
 * only the code's hash.
 */
const MODULE = {
  name: "shop",
  hash: "1",
  code: `${moduleText(`greet: () => "hello"`, [])} /* ${new SeededRandom(1).bytes(30_000).toHex()} */`,
};

const archiveFlags = (url: string) => ["--exit-with-parent", "--archive", url, "--archive-every", "1s"];

Deno.test({
  name: "restore --all recovers a lost cluster from MinIO despite an interruption, and archiving resumes",
  ignore: isMinioMissing || isLitestreamMissing,
  async fn() {
    using minio = await Minio.start();
    const url = `${minio.url}/all`;
    const { environment } = minio;
    const store = storeAt(url, environment);
    const start = () =>
      ProcessCluster.start(3, [...archiveFlags(url), "--token", TOKEN], undefined, environment);
    const tenants = Array.from({ length: 6 }, (_, i) => `tenant-${i}`);
    let shopToken: string;
    {
      await using lost = await start();
      const client = clientOf(lost, TOKEN);
      for (const name of ["shop", ...tenants]) await addItem(client, name, `of ${name}`);
      await client.database("shop").execute("CALL modules.deploy(?)", [JSON.stringify(MODULE)]);
      await client.database("tenant-5").execute("CREATE TABLE large AS SELECT randomblob(100000)");
      await Array.fromAsync(client.database("shop").changes({ consumer: "search", follow: false }));
      await client.setQuota("tenant-5", { sizeBytes: 8_192 });
      shopToken = (await client.createToken({ grants: [{ database: "shop", right: "schema" }] })).token;
      await archived(client, store);
    }
    const before = new Date().toISOString();
    const objects = await namesIn(store);

    await using cluster = await start();
    const { token } = await clientOf(cluster, TOKEN).createToken({ role: "admin" });
    const words = ["--all", url, "--token", token];
    const stopped = await restore(cluster, [...words, "--concurrency", "2"], environment, /\[2\/7\]/);
    strictEqual(stopped.code, 130, stopped.err);
    await rejects(items(clientOf(cluster, shopToken), "shop"), { code: "unauthorized" });
    deepStrictEqual(await namesIn(store), objects);
    const { code, out, err } = await restore(cluster, words, environment);
    strictEqual(code, 0, err);
    match(err, /^Warning: the restore added or changed tokens .*walraft token list\n$/);
    match(
      out,
      /^Databases: [1-5] restored, [2-6] already present\nTokens: 1, quotas: 1\nThe cluster now archives to/m,
    );

    const client = clientOf(cluster, token);
    for (const name of tenants) deepStrictEqual(await items(client, name), [`of ${name}`]);
    const shop = clientOf(cluster, shopToken);
    const { rows } = await shop.database("shop").execute("CALL shop.greet()");
    deepStrictEqual(rows, [{ result: '"hello"', printed: null }]);
    const changes = client.database("shop").changes({ consumer: "search", follow: false });
    deepStrictEqual(await Array.fromAsync(changes, ({ op }) => op), ["reset"]);
    await rejects(items(shop, "tenant-1"), { code: "forbidden" });
    deepStrictEqual((await client.quotas()).map(({ database, sizeBytes }) => [database, sizeBytes]), [[
      "tenant-5",
      8_192,
    ]]);

    await addItem(shop, "shop", "after");
    await archived(client, store);
    const after = new Date().toISOString();
    // Litestream cannot restore to a time after the last archive file, so archive one more file.
    await addItem(shop, "shop", "last");
    await archived(client, store);
    const replica =
      `${url}/shop?endpoint=${environment.AWS_ENDPOINT_URL_S3}&region=us-east-1&forcePathStyle=true`;
    for (const [time, expected] of [[before, ["of shop"]], [after, ["of shop", "after"]]] as const) {
      const path = `${cluster.directory}/${time}.db`;
      await litestream(["restore", "-timestamp", time, "-o", path, replica], environment);
      using file = new DatabaseSync(path);
      deepStrictEqual(file.prepare("SELECT value FROM item").all().map(({ value }) => value), expected);
      await client.database("copy").restoreAsOf(time, { from: "shop", replace: true });
      deepStrictEqual(await items(client, "copy"), expected);
    }
  },
});

Deno.test("restore from an archive directory", async (test) => {
  using directory = temporaryDirectory();
  const url = `${directory.path}/archive`;
  const store = storeAt(url);
  let earlier: string;
  {
    await using lost = await ProcessCluster.start(1, archiveFlags(url));
    const client = clientOf(lost);
    for (const name of ["a", "b", "gone"]) await addItem(client, name, "first");
    await client.database("a").execute("CALL modules.deploy(?)", [JSON.stringify(MODULE)]);
    const { id } = await client.createToken({ role: "admin" });
    await archived(client, store);
    earlier = new Date().toISOString();
    await client.revokeToken(id);
    for (const name of ["a", "b", "late"]) await addItem(client, name, "second");
    await client.dropDatabase("gone");
    await archived(client, store);
    await eventually("the drop is archived", async () => (await namesIn(store)).some(parseDroppedName));
  }
  const objects = await namesIn(store);

  await test.step("restoring into a cluster with a different archive leaves the source unchanged", async () => {
    await using copy = await ProcessCluster.start(1, archiveFlags(`${directory.path}/other`));
    const client = clientOf(copy);
    const one = await restore(copy, ["single", `${url}/a`]);
    match(one.out, /^single: restored as of 20/, one.err);
    await client.database("single").execute("CALL shop.greet()");

    const tooEarly = await restore(copy, ["--all", url, "--as-of", "2020-01-01"]);
    match(tooEarly.err, /Nothing to restore: .* starts after/);
    await rejects(
      client.database("_walraft").query("SELECT * FROM unfinished_restores"),
      "nothing was changed",
    );
    const past = await restore(copy, ["--all", url, "--as-of", earlier]);
    match(
      past.out,
      /Databases: 3 restored, 1 created later\n.*\n.* is unchanged; this cluster archives to/,
      past.err,
    );
    for (const name of ["a", "b", "gone"]) deepStrictEqual(await items(client, name), ["first"]);
    deepStrictEqual(await client.tokens(), [], "a revoked token stays revoked");

    const rejected = await restore(copy, ["--all", url]);
    strictEqual(rejected.code, 1);
    match(rejected.err, /a: Cannot restore a: it already exists[^]*Not restored: a, b\./);
    deepStrictEqual(await items(client, "a"), ["first"]);
    await client.dropDatabase("late");
    await addItem(client, "late", "by an application");
    match(
      (await restore(copy, ["--all", url])).err,
      /Not restored: a, b, late\./,
      "an unrelated database must not count as restored",
    );
    const replaced = await restore(copy, ["--all", url, "--replace"]);
    match(replaced.out, /Databases: 3 restored, 1 dropped/, replaced.err);
    const used = await client.database("_walraft").query("SELECT name FROM used_names ORDER BY name");
    deepStrictEqual(used.rows.map(({ name }) => name), ["gone", "late"]);
    deepStrictEqual(await items(client, "a"), ["first", "second"]);
    deepStrictEqual(await namesIn(store), objects);
  });

  await test.step("an incomplete restore does not take over the archive", async () => {
    await using cluster = await ProcessCluster.start(1, archiveFlags(url));
    const client = clientOf(cluster);
    const { number } = await findNewest(store, "b");
    const newest = fileName("b", { level: 0, first: number, last: number });
    await store.remove(
      objects.filter((name) => name.startsWith("b/") && parseFileName(name)?.last === number),
    );
    await store.put(newest, [new Uint8Array(200)], Date.now());
    await store.remove(objects.filter((name) => name.startsWith("late/")));
    await store.put(fileName("late", { level: 0, first: 2, last: 2 }), [new Uint8Array(200)], Date.now());
    const corrupt = await namesIn(store);

    const failed = await restore(cluster, ["--all", url, "--skip", "b"]);
    match(failed.err, /Not restored: late\./);
    deepStrictEqual(await namesIn(store), corrupt);

    const { code, out, err } = await restore(cluster, ["--all", url, "--skip", "late"]);
    match(out, /b: restored .* later changes are missing[^]*The cluster now archives to/);
    match(err, /the latest changes to b were lost to corruption$/m);
    strictEqual(code, 1);
    deepStrictEqual(await items(client, "b"), ["first"]);
    await addItem(client, "late", "anew");
    await archived(client, store);
    const last = await restore(cluster, ["--all", url]);
    match(last.out, /Databases: 0 restored, 3 already present, 1 dropped/, last.err);
  });
});

Deno.test("a cluster created by recover continues the archive", async () => {
  using directory = temporaryDirectory();
  const store = storeAt(directory.path);
  await using cluster = await ProcessCluster.start(2, archiveFlags(directory.path));
  await addItem(clientOf(cluster), "shop", "before");
  await archived(clientOf(cluster), store);
  const leader = await cluster.leader();
  for (const node of cluster.nodes) await node.kill();
  strictEqual(
    await runCommandLine(["recover", "--data", leader.dataDirectory, "--yes"], capturedContext()),
    0,
  );
  leader.start();
  await cluster.ready();
  const client = clientOf(cluster);
  await addItem(client, "shop", "after");
  await archived(client, store);
  strictEqual((await readOwner(store))?.number, 2);
  match(
    (await restore(cluster, ["copy", `${directory.path}/shop`])).err,
    /^Note: copy is paused.*\n.*walraft resume copy .*\n$/,
  );
  deepStrictEqual(await items(client, "copy"), ["before", "after"]);
});
