/** Checks which databases an erasure reports as copies, and that it is not confirmed before they are erased. */
import { deepStrictEqual, doesNotMatch, match, ok, strictEqual } from "node:assert/strict";
import { undoneName } from "../../../core/base/names/undone_name.ts";
import { automaticEnding } from "../../../core/codec/automatic_ending.ts";
import { failStore } from "../../../tests/support/archiving_cluster.ts";
import { mark, start } from "../../../tests/support/erasure_scene.ts";

type Scene = Awaited<ReturnType<typeof start>>;

const FILL = `CREATE TABLE note AS SELECT '${mark("row")}' AS body`;
const LONG = "workspace-3f2b8c1e-9d4a-4e7b-a1c5-7b6e5d4c3b2a";

async function copiesOf({ cluster, client }: Scene, database: string): Promise<string[]> {
  const { copies } = await cluster.finish(client.database(database).erasure());
  return copies.map(({ name, certain }) => certain ? name : `${name}?`);
}

/** Has the effect of a restart after the Raft log was compacted. */
function forgetDrops({ cluster }: Scene): void {
  cluster.node(1).member.group.options.store.recentDrops.clear();
}

/** Uploads a backup of `shop` under another name. */
async function restore(
  { cluster, client }: Scene,
  name: string,
  options: { undone?: true } = {},
): Promise<void> {
  const { chunks } = await cluster.finish(cluster.node(1).backup("shop", 10_000));
  const bytes = new Uint8Array(Buffer.concat(await cluster.finish(Array.fromAsync(chunks))));
  await cluster.finish(client.database(name).restore(bytes, options));
}

Deno.test("an erasure names its own copies, and is confirmed after its commands have erased them", async () => {
  for (const [database, hasArchive] of [["acme", false], [LONG, true]] as const) {
    await using scene = await start(1, { hasArchive });
    const { cluster, client } = scene;
    const neighbor = `${database}-eu`;
    await scene.run(FILL, database);
    await scene.run("CREATE TABLE other (a)", neighbor);
    await cluster.finish(client.database(neighbor).branch(`${database}-test`));
    await scene.rollBack(neighbor);
    await scene.rollBack(neighbor, { keepAs: undoneName(database, 0, 1) });
    const copies = [await scene.rollBack(database), await scene.rollBack(database, { keepAs: "zz-kept" })];
    await cluster.finish(client.dropDatabase(database));
    const { code, text } = await scene.erase({ database });
    deepStrictEqual([code, await copiesOf(scene, database)], [1, copies], text);
    match(text, /cannot know your own branches, backups/);

    // The rows of a dropped database are live rows in its copy.
    for (const copy of [...copies, "shop"]) await scene.erase({ database: copy });
    await scene.expireLog();
    strictEqual((await scene.erase({ database, status: true })).code, 1);
    deepStrictEqual(await scene.follow(text), copies.flatMap((copy) => [`drop ${copy}`, `erase ${copy}`]));
    strictEqual((await scene.erase({ database, status: true })).code, 3);
    await scene.expireLog();
    const last = await scene.erase({ database, status: true });
    deepStrictEqual(
      [last.code, scene.inFiles(), scene.inLogs(), scene.inArchive()],
      [0, [], [], []],
      last.text,
    );
  }
});

Deno.test("a dropped copy is found among the archive's names, and a truncated name gets no command", async () => {
  await using scene = await start(1);
  const { cluster, client } = scene;
  await scene.run(FILL, LONG);
  const hashed = (name: string) => ({ keepAs: undoneName(name, 0, 1, automaticEnding(name)) });
  await scene.run("CREATE TABLE other (a)", `${LONG}-eu`);
  const copies = [
    await scene.rollBack("shop"),
    await scene.rollBack(LONG),
    await scene.rollBack(LONG, hashed(LONG)),
  ];
  for (const copy of [...copies, await scene.rollBack(`${LONG}-eu`, hashed(`${LONG}-eu`))]) {
    await cluster.finish(client.dropDatabase(copy));
  }
  await cluster.advance(3_000, 100);
  forgetDrops(scene);
  const [shop, long] = [await scene.erase(), await scene.erase({ database: LONG })];
  deepStrictEqual([shop.code, long.code, await copiesOf(scene, LONG)], [1, 1, [copies[2], `${copies[1]}?`]]);
  match(long.text, /\(dropped\) may be a copy, but its name is truncated/);
  doesNotMatch(shop.text, /may be a copy/);
  deepStrictEqual(await scene.follow(shop.text + long.text), [`erase ${copies[0]}`, `erase ${copies[2]}`]);

  // The archive has no file of this copy now, but its erasure is unfinished.
  deepStrictEqual(await copiesOf(scene, "shop"), [copies[0]]);
  await scene.expireLog();
  const codes = [await scene.erase({ status: true }), await scene.erase({ database: LONG, status: true })];
  deepStrictEqual(codes.map(({ code }) => code), [0, 1]);
});

Deno.test("a named copy that was dropped and forgotten keeps an erasure from being confirmed", async () => {
  await using scene = await start(1);
  const { cluster, client } = scene;
  const keepAndDrop = async (database: string, keepAs: string): Promise<void> => {
    await scene.rollBack(database, { keepAs });
    await cluster.advance(3_000, 100);
    await cluster.finish(client.dropDatabase(keepAs));
    await cluster.advance(3_000, 100);
  };
  for (const name of ["neighbor", "mine", "gone"]) await scene.run("CREATE TABLE other (a)", name);
  await scene.erase({ database: "gone" });
  await keepAndDrop("neighbor", "theirs");
  for (const name of ["mine", "gone"]) await cluster.finish(client.dropDatabase(name));
  await scene.erase();
  await scene.expireLog();
  // The leader knows whose copy it was, and later that it is newer than the database.
  strictEqual((await scene.erase({ status: true })).code, 0);
  forgetDrops(scene);
  strictEqual((await scene.erase({ status: true })).code, 0);
  await scene.erase({ database: "theirs" });

  await scene.run(FILL);
  await keepAndDrop("shop", "mine");
  await scene.run("DELETE FROM note");
  forgetDrops(scene);
  await scene.erase();
  await scene.expireLog();
  const { code, text } = await scene.erase({ status: true });
  deepStrictEqual([code, await copiesOf(scene, "shop"), await scene.follow(text)], [1, ["mine?"], []], text);
  match(text, /mine \(dropped\) may be a copy, but its original is uncertain/);
  match(text, /until it is erased too.*name is in use again/s);
  await scene.erase({ database: "mine" });
  await scene.expireLog();
  deepStrictEqual([(await scene.erase({ status: true })).code, scene.inArchive()], [0, []]);
});

Deno.test("a named copy does not count if the leader knows that it is a neighbor's, or later than the erasure", async () => {
  await using scene = await start(1);
  const { cluster, client } = scene;
  const keep = async (database: string, keepAs: string): Promise<void> => {
    await scene.rollBack(database, { keepAs });
    await cluster.advance(3_000, 100);
  };
  await scene.run("CREATE TABLE other (a)", "neighbor");
  // The return to the copy gives the name to a database that is older than both named copies.
  await keep("shop", "former");
  const { keptAs } = await cluster.finish(scene.db.rollback({ to: "former" }));
  await keep("neighbor", "theirs");
  for (const name of [keptAs, "theirs"]) await cluster.finish(client.dropDatabase(name));
  await scene.follow((await scene.erase()).text);
  await keep("shop", "later");
  await cluster.finish(client.dropDatabase("later"));
  await scene.expireLog();
  const { code, text } = await scene.erase({ status: true });
  deepStrictEqual(
    [code, (await copiesOf(scene, "shop")).filter((name) => name.endsWith("?"))],
    [0, []],
    text,
  );
});

Deno.test("the database that replaced a named copy may be a copy too", async () => {
  for (const replacement of ["restore", "rollback", "rollback, and its copies stay"]) {
    await using scene = await start(1, { hasArchive: false });
    const { cluster, client } = scene;
    await scene.run(FILL);
    await scene.rollBack("shop", { keepAs: "kept" });
    const copies: string[] = [];
    if (replacement === "restore") await restore(scene, "kept");
    else copies.push(await scene.rollBack("kept"), await scene.rollBack("kept"));
    if (replacement === "rollback") {
      for (const copy of copies.splice(0)) await cluster.finish(client.dropDatabase(copy));
    }
    await scene.run("DELETE FROM note", "kept");
    await scene.erase({ database: "kept" });
    await scene.run("DELETE FROM note");
    const { code, text } = await scene.erase();
    deepStrictEqual(
      [code, await copiesOf(scene, "shop")],
      [1, ["kept?", ...copies.map((copy, at) => at > 0 ? `${copy}?` : copy)]],
      text,
    );
    const commands = copies.slice(0, 1).flatMap((copy) => [`drop ${copy}`, `erase ${copy}`]);
    deepStrictEqual(text.match(/(?<=walraft )(?:drop|erase) kept\S*/g) ?? [], commands);
    if (copies.length === 0) deepStrictEqual(await scene.follow(text), []);

    // The copy is unchanged since its last erasure, but that one preceded the original's.
    await scene.erase({ database: "kept" });
    for (const database of copies) {
      await cluster.finish(client.dropDatabase(database));
      await scene.erase({ database });
    }
    await scene.expireLog();
    deepStrictEqual([(await scene.erase({ status: true })).code, scene.inFiles()], [0, []]);
  }
});

Deno.test("an erasure is not confirmed after a rollback to the database that replaced its copy", async () => {
  await using scene = await start(1, { hasArchive: false });
  await scene.rollBack("shop", { keepAs: "kept" });
  await scene.erase();
  await scene.rollBack("kept");
  await scene.cluster.finish(scene.db.rollback({ to: "kept" }));
  match((await scene.erase({ status: true })).text, /database from before the erasure/);
  doesNotMatch((await copiesOf(scene, "shop")).join(), /^shop\??(,|$)/);
});

Deno.test("a named copy that was restored without its former name may be a copy", async () => {
  await using scene = await start(1, { hasArchive: false });
  const { cluster, client } = scene;
  await restore(scene, "kept", { undone: true });
  await cluster.finish(client.dropDatabase("shop"));
  const { code, text } = await scene.erase();
  deepStrictEqual([code, await copiesOf(scene, "shop")], [1, ["kept?"]], text);
  match(text, /until it is dropped and erased too/);
  doesNotMatch(text, /name is in use again/);
  await cluster.finish(client.dropDatabase("kept"));
  await scene.erase({ database: "kept" });
  await scene.expireLog();
  strictEqual((await scene.erase({ status: true })).code, 0);
});

Deno.test("the archive shows a named copy that was resumed or replaced, or whose name was reused", async () => {
  const histories = [
    "resume drop forget",
    "drop create",
    "drop create drop",
    "rollback forget",
    "drop create drop restart",
    "earlier drop create drop restart",
  ];
  for (const steps of histories) {
    await using scene = await start(1);
    const { cluster, client } = scene;
    // The leader has searched the archive before the copy exists.
    if (!steps.includes("resume")) await scene.erase();
    if (steps.includes("earlier")) {
      await scene.run("CREATE TABLE other AS SELECT 1", "kept");
      await cluster.advance(3_000, 100);
      await cluster.finish(client.dropDatabase("kept"));
    }
    await scene.run(FILL);
    await scene.rollBack("shop", { keepAs: "kept" });
    for (const step of steps.replace("earlier ", "").split(" ")) {
      await cluster.advance(3_000, 100);
      if (step === "resume") await cluster.finish(client.database("kept").resume());
      else if (step === "drop") await cluster.finish(client.dropDatabase("kept"));
      else if (step === "create") await scene.run("CREATE TABLE other AS SELECT 1", "kept");
      else if (step === "forget") forgetDrops(scene);
      else if (step === "restart") {
        await scene.restart();
        await cluster.advance(20_000, 100);
      } else {
        const copy = await scene.rollBack("kept");
        await cluster.finish(client.dropDatabase(copy));
        await scene.erase({ database: copy });
        await scene.run("DELETE FROM note", "kept");
      }
    }
    await scene.run("DELETE FROM note");
    await scene.erase();
    await scene.expireLog();
    const { code, text } = await scene.erase({ status: true });
    deepStrictEqual(
      [code, await copiesOf(scene, "shop"), await scene.follow(text)],
      [1, ["kept?"], []],
      steps,
    );
    await scene.erase({ database: "kept" });
    await scene.expireLog();
    deepStrictEqual([(await scene.erase({ status: true })).code, scene.inArchive()], [0, []], steps);
  }
});

Deno.test("the search for named copies keeps to the request budget, and a report does not wait for its end", async () => {
  await using scene = await start(1);
  const { cluster, client, store } = scene;
  await scene.run("CREATE TABLE other (a)", "tenant");
  await cluster.advance(3_000, 100);
  await cluster.finish(client.dropDatabase("tenant"));
  await cluster.advance(3_000, 100);
  await scene.erase();
  await scene.expireLog();
  const files = [...store.objects].filter(([name]) => name.startsWith("tenant/"));
  for (let count = 0; count < 300; count++) {
    for (const [name, object] of files) store.objects.set(name.replace("tenant", `tenant-${count}`), object);
  }
  await scene.restart();
  await cluster.advance(20_000, 100);
  const countRequests = (): number => store.requests.splice(0).filter((each) => / tenant-/.test(each)).length;
  countRequests();
  const { code, text } = await scene.erase({ status: true });
  match(`${code} ${text}`, /^1 .*archive +waiting: it is being searched for rollback copies/s);
  const first = countRequests();
  ok(first < 300, `${first} requests`);
  await cluster.advance(20_000, 100);
  strictEqual(first + countRequests(), 600);
  deepStrictEqual([(await scene.erase({ status: true })).code, countRequests()], [0, 0]);
});

Deno.test("a failed search for named copies resumes, and erased copies do not fill the report", async () => {
  await using scene = await start(1);
  const { cluster, client, db, store } = scene;
  const names = Array.from({ length: 21 }, (_, at) => `kept-${at}`);
  for (const keepAs of names) await scene.rollBack("shop", { keepAs });
  await cluster.advance(3_000, 100);
  const last = names.pop()!;
  await scene.rollBack("shop", { keepAs: "lost" });
  await cluster.advance(3_000, 100);
  for (const name of [last, "lost"]) await cluster.finish(client.dropDatabase(name));
  await cluster.advance(3_000, 100);
  forgetDrops(scene);
  const list = store.list;
  store.list = (prefix, after) =>
    prefix === "lost/" ? failStore("it is down") : list.call(store, prefix, after);
  await cluster.finish(db.erase());
  for (const name of names) await cluster.finish(client.database(name).erase());
  await cluster.advance(5_000, 100);
  await scene.expireLog();
  match((await scene.erase({ status: true })).text, /archive +NOT ERASED: its copies cannot be listed/);
  store.list = list;
  deepStrictEqual((await copiesOf(scene, "shop")).filter((name) => name.endsWith("?")), [
    `${last}?`,
    "lost?",
  ]);
});

Deno.test("a restored copy is identified by its name, and so is a copy of a copy", async () => {
  await using scene = await start(1, { hasArchive: false });
  const [short, truncated] = [undoneName("shop", 0, 1), undoneName(LONG, 0, 1)];
  for (const name of [short, truncated, LONG, undoneName("shop-eu", 0, 1)]) await scene.run(FILL, name);
  const nested = await scene.rollBack(short);
  await scene.erase();
  deepStrictEqual(await copiesOf(scene, "shop"), [short, nested]);
  const { code, text } = await scene.erase({ database: LONG });
  deepStrictEqual([code, await copiesOf(scene, LONG)], [1, [`${truncated}?`]]);
  doesNotMatch(text, /walraft drop/);
});

Deno.test("a copy that stays must be erased after its original, and a later copy needs no erasure", async () => {
  await using scene = await start(1, { hasArchive: false });
  const copy = await scene.rollBack("shop");
  await scene.erase({ database: copy });
  strictEqual((await scene.erase()).code, 1);
  await scene.erase({ database: copy });
  await scene.rollBack("shop");
  await scene.rollBack("shop");
  await scene.expireLog();
  const { code, text } = await scene.erase({ status: true });
  deepStrictEqual([code, await copiesOf(scene, "shop"), scene.inFiles()], [0, [copy], []], text);
  match(text, /erased too, but keeps its live rows/);
});

Deno.test("a dropped copy whose name is later than the erasure does not count", async () => {
  await using scene = await start(1);
  await scene.erase();
  await scene.expireLog();
  await scene.cluster.finish(scene.client.dropDatabase(await scene.rollBack("shop")));
  await scene.cluster.advance(3_000, 100);
  forgetDrops(scene);
  strictEqual((await scene.erase({ status: true })).code, 0);
});

Deno.test("no report names a reused name, a neighbor's former copy, or a copy from after the erasure", async () => {
  await using scene = await start(1);
  const { cluster, client } = scene;
  const rollBackAndReturn = async (name: string, keepAs: string): Promise<void> => {
    await scene.rollBack(name, { keepAs });
    await cluster.advance(2_000, 100);
    const { keptAs } = await cluster.finish(client.database(name).rollback({ to: keepAs }));
    await cluster.finish(client.dropDatabase(keptAs));
  };
  await cluster.finish(client.dropDatabase(await scene.rollBack("shop", { keepAs: "reused" })));
  for (const name of ["reused", "neighbor"]) await scene.run("CREATE TABLE other (a)", name);
  await rollBackAndReturn("neighbor", "neighbor-kept");
  await cluster.finish(client.dropDatabase("neighbor"));
  await scene.erase();
  await rollBackAndReturn("shop", "later");
  const { code, text } = await scene.erase({ status: true });
  deepStrictEqual([code, await copiesOf(scene, "shop")], [3, []], text);
});

Deno.test("without an archive, a copy that was dropped before the erasure needs none of its own", async () => {
  await using scene = await start(1, { hasArchive: false });
  await scene.cluster.finish(scene.client.dropDatabase(await scene.rollBack("shop")));
  deepStrictEqual([(await scene.erase()).code, scene.inFiles()], [3, []]);
});

Deno.test("an erasure is not confirmed after a rollback has put its copy back", async () => {
  await using scene = await start(1);
  const { cluster, db } = scene;
  await scene.rollBack("shop", { keepAs: "kept" });
  await cluster.advance(3_000, 100);
  await scene.erase();
  await cluster.finish(db.rollback({ to: "kept" }));
  await scene.expireLog();
  const { code, text } = await scene.erase({ status: true });
  match(`${code} ${text}`, /^1 .*database from before the erasure.*NOT ERASED: kept \(dropped\)/s);

  // The database that was once called "kept" is no copy of that name.
  await scene.follow(text);
  deepStrictEqual(await copiesOf(scene, "kept"), []);
});

Deno.test("a copy that this cluster did not drop gets no command, and an unreadable archive confirms nothing", async () => {
  await using scene = await start(1);
  const { store } = scene;
  const copy = undoneName("shop", 0, 1);
  const files = [...store.objects].filter(([name]) => name.startsWith("shop/000"));
  await scene.erase();
  await scene.expireLog();
  for (const [name, object] of files) store.objects.set(name.replace("shop", copy), object);
  const { code, text } = await scene.erase({ status: true });
  deepStrictEqual([code, await scene.follow(text)], [1, []]);
  match(text, /delete its directory from the archive/);
  store.listDirectories = () => {
    throw new Error("it is down");
  };
  match(
    (await scene.erase({ status: true })).text,
    /archive +NOT ERASED: its copies cannot be listed[^]*Not finished/,
  );
});
