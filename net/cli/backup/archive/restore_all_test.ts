/** Restores an in-memory archive into another cluster. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { tmpdir } from "node:os";
import { readOwner } from "../../../../core/archive/owners.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import { ArchivingCluster } from "../../../../tests/support/archiving_cluster.ts";
import { CallScript } from "../../../../tests/support/call_script.ts";
import { capturedContext } from "../../../../tests/support/captured_context.ts";
import { ClientCluster } from "../../../../tests/support/client_cluster.ts";
import { MemoryObjectStore } from "../../../../tests/support/memory_object_store.ts";
import { NodeCluster } from "../../../../tests/support/node_cluster.ts";
import { failing, returning, stubContext } from "../../../../tests/support/stub_client.ts";
import { BeforeArrival, type FleetRestore } from "../fleet_restore.ts";
import { once } from "../once.ts";
import { ArchiveSource } from "./archive_source.ts";
import { runRestoreAll } from "./restore_all.ts";
import { runRestoreOne } from "./restore_one.ts";
import { beginRestore, isUnfinished } from "./unfinished_restore.ts";

const OPTIONS = { asOf: undefined, replace: false, timeoutMs: 600_000, skip: [], concurrency: 1 };

/** An archive with a quota, two states of `shop`, one of `blog`, and the dropped database `gone`. */
const archived = once(async (): Promise<MemoryObjectStore> => {
  await using origin = await ArchivingCluster.start(1);
  for (const name of ["blog", "gone", "shop"]) {
    await origin.write("CREATE TABLE t AS SELECT 'first' AS a", name);
  }
  await origin.cluster.finish(
    new ClientCluster(origin.cluster).client.setQuota("shop", { sizeBytes: 1_000_000 }),
  );
  await origin.settle();
  await origin.write("UPDATE t SET a = 'second'", "shop");
  await origin.cluster.finish(origin.leader.dropDatabase("gone", 10_000));
  await origin.settle();
  return origin.store;
});

class Scene extends ClientCluster {
  readonly store = new MemoryObjectStore();
  readonly context = { ...capturedContext(), client: this.client };

  async #source(): Promise<ArchiveSource> {
    return new ArchiveSource(
      this.store,
      await Array.fromAsync(this.store.listDirectories("")),
      false,
      this.context.signal,
    );
  }

  async restoreAll(options: Partial<Parameters<typeof runRestoreAll>[1]> = {}): Promise<number> {
    using source = await this.#source();
    return await runRestoreAll(source, { ...OPTIONS, ...options }, this.context);
  }

  async restoreOne(directory: string, name: string, replace = false): Promise<number> {
    using source = await this.#source();
    return await runRestoreOne(source, directory, name, { ...OPTIONS, replace }, this.context);
  }

  async valueIn(name: string): Promise<unknown> {
    return (await this.client.database(name).first("SELECT a FROM t"))?.a;
  }

  corrupt(pattern: RegExp): void {
    for (const [name, { bytes }] of this.store.objects) if (pattern.test(name)) bytes.fill(7, -40);
  }

  /** Runs the action before each upload of `shop`, until the returned function is called. */
  beforeUpload(action: () => Promise<unknown>): () => void {
    const node = this.cluster.node(1);
    const restore = node.restore.bind(node);
    node.restore = (...given) =>
      given[0] === "shop" ? action().then(() => restore(...given)) : restore(...given);
    return () => node.restore = restore;
  }
}

function scene(name: string, body: (scene: Scene) => Promise<void>): void {
  Deno.test(`restoring an archive ${name}`, async () => {
    const { objects } = await archived();
    const cluster = await NodeCluster.start(1, {}, 2);
    const scene = new Scene(cluster);
    for (const [key, object] of objects) scene.store.objects.set(key, structuredClone(object));
    await cluster.finish(body(scene));
    await cluster.close();
  });
}

scene("resumes after an unknown outcome, and restores the settings only at the end", async (scene) => {
  const { client, context } = scene;
  const state = async () => [(await client.quotas()).length, await isUnfinished(undefined, context)];
  const recover = scene.beforeUpload(() =>
    Promise.reject(new NodeError("commit_unknown", "The leader failed"))
  );
  await rejects(scene.restoreAll(), /Not restored: shop\./);
  match(context.output.err, /outcome is unknown/);
  deepStrictEqual(await state(), [0, true]);
  await client.database("blog").execute("UPDATE t SET a = 'newer'");
  recover();
  strictEqual(await scene.restoreAll({ replace: true }), 0);
  match(context.output.out, /1 restored, 1 already present, 1 dropped\n[^]*has no archive/);
  deepStrictEqual(
    [await scene.valueIn("blog"), await scene.valueIn("shop"), await state()],
    ["newer", "second", [1, false]],
  );
  ok((await client.cluster()).commitIndex > 2 ** 40);
});

scene("changes nothing if it cannot restore any database", async (scene) => {
  const { commitIndex } = await scene.client.cluster();
  await rejects(scene.restoreAll({ skip: ["shpo"] }), /Cannot skip shpo/);
  await rejects(scene.restoreAll({ asOf: { wallMs: 1 } }), /starts after/);
  scene.corrupt(/^(blog|shop)\//);
  await rejects(scene.restoreAll(), /Not restored: blog, shop\./);
  scene.corrupt(/^_walraft\/.*ltx$/);
  await rejects(scene.restoreAll(), /--skip _walraft/);
  const get = scene.store.get.bind(scene.store);
  scene.store.get = (name, range) =>
    name.endsWith(".ltx") ? Promise.reject(new NodeError("archive_failed", "")) : get(name, range);
  await rejects(scene.restoreAll(), { code: "archive_failed" });
  scene.store.get = (name, range) => {
    if (name.endsWith(".ltx")) scene.context.interrupt();
    return get(name, range);
  };
  await rejects(scene.restoreAll({ skip: ["_walraft"] }), (reason) => reason === "SIGINT");
  scene.store.objects.clear();
  await rejects(scene.restoreAll(), /is not an archive/);
  strictEqual((await scene.client.cluster()).commitIndex, commitIndex);
});

scene("overwrites existing or concurrent writes only with --replace", async (scene) => {
  const stop = scene.beforeUpload(() =>
    scene.client.database("shop").execute("CREATE TABLE t AS SELECT 'own' AS a")
  );
  await rejects(scene.restoreOne("shop", "shop"), { code: "database_exists" });
  stop();
  await rejects(scene.restoreOne("gone", "shop"), /dropped/);
  await rejects(scene.restoreAll(), /Not restored: shop\./);
  await scene.client.setQuota("shop", { sizeBytes: 2_000_000 });
  strictEqual(await scene.restoreAll({ skip: ["shop"] }), 0);
  deepStrictEqual(
    [await scene.valueIn("shop"), (await scene.client.quotas())[0]?.sizeBytes],
    ["own", 2_000_000],
  );
  strictEqual(await scene.restoreOne("shop", "shop", true), 0);
  strictEqual(await scene.valueIn("shop"), "second");
});

scene("fails if the latest changes are corrupt, or if the takeover fails", async (scene) => {
  scene.corrupt(/^shop\/.*2\.ltx$/);
  await rejects(scene.restoreAll(), /latest changes to shop were lost/);
  await rejects(scene.restoreOne("shop", "copy"), /later changes are missing/);
  strictEqual(await scene.valueIn("copy"), "first");
  scene.client.takeOverArchive = failing("not_leader");
  await rejects(scene.restoreAll({ skip: ["blog", "shop"] }), { code: "not_leader" });
  ok(await isUnfinished(scene.store.name, scene.context));
});

scene("in a fleet leaves out moved and outdated databases", async (scene) => {
  const script = new CallScript();
  const steps = [
    "setRestoring",
    "requireCurrent",
    "acceptDrop",
    "copyRevocations",
    "copyTokens",
    "requireNoneLost",
  ];
  const fleet = {
    ...Object.fromEntries(
      steps.map((step) => [step, (first = "") => script.call(`${step} ${first}`.trim())]),
    ),
    otherOwner: (name: string) => Promise.resolve(name === "blog" ? "b" : undefined),
    isTakenBy: returning(false),
  } as unknown as FleetRestore;
  script.before("requireCurrent", () => Promise.reject(new BeforeArrival()));
  strictEqual(await scene.restoreAll({ fleet }), 1);
  match(scene.context.output.out, /0 restored, 1 dropped, 1 in other clusters, 1 outdated/);
  deepStrictEqual(script.take(), [
    "acceptDrop gone",
    "requireCurrent shop",
    "setRestoring true",
    "copyRevocations",
    "copyTokens",
    "setRestoring false",
    "requireNoneLost",
  ]);
  fleet.isTakenBy = returning(true);
  strictEqual(await scene.restoreAll({ fleet }), 1);
  match(scene.context.output.out, /1 restored, 1 dropped, 1 with a taken name/);
});

scene("starts over for another archive or point in time", async ({ context }) => {
  const first = await beginRestore("a", "", context);
  strictEqual(await beginRestore("a", "", context), first);
  ok(await beginRestore("a", "noon", context) > first);
  await beginRestore("b", "noon", context);
  strictEqual(await isUnfinished("a", context), false);
  await rejects(isUnfinished("a", stubContext({}, failing("no_leader"))), { code: "no_leader" });
});

scene(
  "keeps the history of a database that it leaves out, and starts over once it may discard it",
  async (scene) => {
    const { client } = scene;
    const hasNewRange = async (): Promise<boolean> => (await client.cluster()).commitIndex > 2 ** 40;
    const recover = scene.beforeUpload(() => Promise.reject(new NodeError("database_full", "Too large")));
    for (const [name, skip] of [["shop", ["shop"]], ["gone", []]] as const) {
      await client.database(name).execute("CREATE TABLE t (a)");
      await client.database(name).consumers.create("search");
      const restore = scene.restoreAll({ replace: true, skip });
      await (name === "shop" ? restore : rejects(restore, /Not restored: shop/));
      strictEqual(await hasNewRange(), false);
    }
    recover();
    await client.database("gone").consumers.delete("search");
    await scene.restoreAll({ replace: true });
    ok((await client.describeDatabase("blog")).index > 2 ** 40);
  },
);

scene(
  "into its own cluster keeps the settings, and the databases unless it must replace them",
  async (scene) => {
    const { client, store } = scene;
    const { clusterId } = (await readOwner(store))!;
    client.cluster = returning({ ...await client.cluster(), clusterId });
    await client.database("shop").execute("CREATE TABLE t AS SELECT 'own' AS a");
    await scene.restoreAll();
    await rejects(
      scene.restoreAll({ asOf: { wallMs: scene.cluster.network.clock.wallMs() + 60_000 } }),
      /Not restored/,
    );
    strictEqual(await scene.valueIn("shop"), "own");
    await scene.restoreAll({ replace: true });
    deepStrictEqual([await scene.valueIn("shop"), await client.quotas()], ["second", []]);
  },
);

scene("reports directories that it cannot restore, and stops after 20 failures in a row", async (scene) => {
  const { objects } = scene.store;
  const [name, object] = [...objects].find(([name]) => name.startsWith("blog/"))!;
  for (const key of ["a/generations/x/y", `aa/${name}`]) objects.set(key, object);
  for (let count = 0; count < 18; count++) objects.set(`ab ${count}${name}`, object);
  await rejects(scene.restoreAll(), /3 were not tried/);
  for (const reason of [/Litestream 0.3/, /in subdirectories/, /not a valid database name/]) {
    match(scene.context.output.err, reason);
  }
});

scene("works if TMPDIR is a symbolic link", async (scene) => {
  const [original, directory] = [tmpdir(), Deno.makeTempDirSync()];
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.removeSync(directory, { recursive: true }));
  cleanup.defer(() => Deno.env.set("TMPDIR", original));
  Deno.symlinkSync(directory, `${directory}/link`);
  Deno.env.set("TMPDIR", `${directory}/link`);
  strictEqual(await scene.restoreAll(), 0);
  strictEqual(await scene.valueIn("shop"), "second");
});
