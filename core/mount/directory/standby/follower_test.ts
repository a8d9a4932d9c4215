import { deepStrictEqual, match, rejects, strictEqual, throws } from "node:assert/strict";
import { withMachines } from "../../../../tests/support/directory_machine.ts";
import { GuardedFiles, isRandomExcluded } from "../../../../tests/support/guarded_files.ts";
import { sized } from "../../../../tests/support/rotation.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { CHUNK_BYTES } from "../stored_format.ts";

const LARGE = "x".repeat(130 * CHUNK_BYTES);

Deno.test("a standby follows random changes, and an owner that crashes or loses power returns to them", async () => {
  for (let seed = 1; seed <= sized(2, 30); seed++) {
    await withMachines(async (owner, standby) => {
      const random = new SeededRandom(seed);
      let files = await owner.mount();
      await standby.prepare();
      for (let round = 0; round < 8; round++) {
        for (let i = 0; i < 25; i++) await files.changeRandomly(random);
        await files.guard.sync();
        const synced = owner.disk.describe(isRandomExcluded);
        await standby.follow();
        deepStrictEqual(standby.disk.describe(), synced, `Seed ${seed}`);
        if (random.chance(0.5)) continue;
        await owner.crash();
        for (let i = 0; i < 5; i++) await owner.unmounted.changeRandomly(random);
        if (random.chance(0.5)) owner.disk.losePower(random);
        files = await owner.mount();
        deepStrictEqual(owner.disk.describe(isRandomExcluded), synced, `Seed ${seed}`);
      }
      deepStrictEqual([standby.kept, standby.log], [{}, ""]);
    });
  }
});

Deno.test("a standby downloads only changed chunks, and keeps renamed files", () =>
  withMachines(async (a, b) => {
    const files = await a.mount();
    await files.put("dir/large", LARGE);
    await files.write("dir/large", 200 * CHUNK_BYTES, new Uint8Array(CHUNK_BYTES));
    await files.change("dir/large", { mode: 0o104755 });
    await files.guard.sync();
    await b.prepare();
    deepStrictEqual([b.downloaded, b.disk.status("dir/large")!.mode], [LARGE.length, 0o100755]);
    await b.unmounted.put("dir/own.log", "log");
    await files.rename("dir", "moved");
    await files.write("moved/large", 5, Uint8Array.of(1));
    await files.write("moved/large", CHUNK_BYTES, new Uint8Array(CHUNK_BYTES));
    await files.guard.sync();
    await b.follow();
    strictEqual(b.disk.text("moved/large"), a.disk.text("moved/large"));
    for (const size of [5, 3 * CHUNK_BYTES]) await files.truncate("moved/large", size);
    await b.follow();
    strictEqual(b.disk.text("moved/large"), a.disk.text("moved/large"));
    await files.put("moved/large", "");
    await b.follow();
    strictEqual(b.disk.status("moved")!.modifiedNs, a.disk.status("moved")!.modifiedNs);
    deepStrictEqual([b.downloaded - LARGE.length, b.kept], [2 * CHUNK_BYTES, { "dir/own.log": "log" }]);
    deepStrictEqual(
      [b.directory.request.position, b.directory.request.setAside],
      [a.lease!.report!().position, 1],
    );
  }));

Deno.test("a crash's leftovers are set aside and reported, and after a power loss even those with an old stamp", () =>
  withMachines(async (a) => {
    let files = await a.mount();
    for (const path of ["same", "changed", "removed", "hidden"]) await files.put(path, "old");
    await a.stop();
    files = await a.mount();
    await files.put("changed", "new");
    await files.put("added", "new");
    await files.remove("removed");
    await a.crash();
    await a.mount();
    match(a.log, /moved local files .*set-aside.*: added, changed\..*set-aside has files/s);
    strictEqual(a.log.match(/has every acknowledged commit.*may be older/g)?.length, 2);
    deepStrictEqual(a.kept, { added: "new", changed: "new" });
    deepStrictEqual(["changed", "removed"].map((path) => a.disk.text(path)), ["old", "old"]);

    await a.sleep(2_500);
    await a.crash();
    // The content reached the disk, but the new times did not.
    const { status, list } = a.disk;
    const before = a.disk.status("hidden")!;
    await a.unmounted.write("hidden", 0, new TextEncoder().encode("new"));
    const after = a.disk.status("hidden")!;
    const masked = (found: typeof before | undefined) =>
      found?.changedNs === after.changedNs ? before : found;
    a.disk.status = (path) => masked(status.call(a.disk, path));
    a.disk.list = (path) => [...list.call(a.disk, path)].map(([name, found]) => [name, masked(found)!]);
    a.disk.bootId = "rebooted";
    await a.sleep(10);
    await a.mount();
    deepStrictEqual(
      [a.disk.text("hidden"), a.kept],
      ["old", {
        added: "new",
        changed: "new",
        hidden: "new",
      }],
    );
  }));

Deno.test("a change underneath a standby is set aside, even during its download", () =>
  withMachines(async (a, b) => {
    const files = await a.mount();
    await files.put("idle", "1");
    await files.guard.sync();
    await b.prepare();
    const guarded = new GuardedFiles(b.disk, b.directory.standbyGuard);
    for (
      const change of [
        () => guarded.put("idle", "2"),
        () => guarded.put("new", ""),
        () => guarded.remove("idle"),
      ]
    ) {
      await rejects(change, { reason: "standby" });
    }
    await guarded.put("a.log", "1");
    await rejects(guarded.rename("a.log", "a"), { reason: "standby" });
    await files.put("large", LARGE);
    await a.stop();
    b.beforeQuery = () => {
      if (b.downloaded < CHUNK_BYTES) return;
      b.beforeQuery = () => {};
      return b.sleep(10).then(() => b.unmounted.put("large", "edited"));
    };
    await b.follow();
    await b.unmounted.put("idle", "edited");
    await b.own();
    deepStrictEqual(
      [b.kept, b.disk.text("large") === LARGE, b.disk.text("idle")],
      [{ idle: "edited", large: "edited" }, true, "1"],
    );
  }));

Deno.test("a standby with a full disk reports it once, and continues when there is space", () =>
  withMachines(async (a, b) => {
    const files = await a.mount();
    await b.prepare();
    await files.put("file", "1");
    b.disk.isFull = true;
    for (let i = 0; i < 3; i++) await b.follow();
    b.disk.isFull = false;
    await b.follow();
    deepStrictEqual(b.log.match(/^\w+ \w+/gm), ["Cannot update", "Following the"]);
    strictEqual(b.disk.text("file"), "1");
  }));

const CORRUPTIONS: [string, RegExp][] = [
  ...["../x", "/etc/x", "a//b", ".", "a' || char(0) || 'b"].map((path): [string, RegExp] => [
    `UPDATE files SET path = CAST('${path}' AS BLOB) WHERE size = 4`,
    /invalid path/,
  ]),
  ["UPDATE files SET path = CAST('link/x' AS BLOB) WHERE size = 4", /link\/x has no directory/],
  ["UPDATE files SET path = CAST('.walraft/x' AS BLOB) WHERE size = 4", /which this mount keeps local/],
  ["UPDATE files SET inode = 1", /different types/],
  ["UPDATE files SET mode = 0x2000", /row of .* is invalid/],
  ["UPDATE files SET size = 1 << 40", /row of .* is invalid/],
  ["UPDATE chunks SET data = x'00'", /wrong checksum/],
  ["UPDATE chunks SET key = key + (1 << 27)", /chunk \d+ of inode 1 is invalid/],
  ["INSERT INTO garbage VALUES (1)", /inode 1 is not allocated/],
  ["UPDATE directory SET format = 2", /format 2.*upgrade walraft/],
  ["DELETE FROM changes", /has no version/],
];

Deno.test("a mount trusts nothing in the files' database", () =>
  withMachines(async (a, b, { client }) => {
    const files = await a.mount();
    await files.put("file", "data");
    await files.symlink("link", "/tmp/x");
    await a.stop();
    for (const [index, [sql, problem]] of CORRUPTIONS.entries()) {
      const copy = client.database(`copy${index}`);
      await client.database("files").branch(copy.name);
      await copy.unmark();
      await copy.execute(sql);
      b.record = { ...b.record, database: copy.name };
      for (const path of b.disk.paths.reverse()) await b.unmounted.remove(path);
      await rejects(b.mount(), problem, sql);
    }
  }));

Deno.test("a standby stops when the patterns change, and a corrupt manifest is an error", () =>
  withMachines(async (a, b) => {
    await a.mount();
    await b.prepare();
    await a.stop();
    a.record = { ...a.record, excludes: [] };
    await a.upload();
    await b.follow();
    throws(() => b.directory.poll(), /Use the same options/);
    await a.unmounted.put(".walraft/manifest-1.json", "{");
    await rejects(a.mount(), /manifest-1.json is corrupt; delete it/);
  }));

Deno.test("a standby's replicated files cannot be opened for writing, or linked", () =>
  withMachines(async (a, b) => {
    const owner = await a.mount();
    await owner.put("file", "1");
    await owner.guard.sync();
    await b.prepare();
    const files = new GuardedFiles(b.disk, b.directory.standbyGuard);
    await files.put("own.log", "1");
    files.guard.access(files.file("file"), false);
    const uses = [
      () => Promise.try(() => files.guard.access(files.file("file"), true)),
      () => files.link("file", "other.log"),
      () => files.link("own.log", "other"),
    ];
    for (const use of uses) await rejects(use, { reason: "standby" });
  }));

Deno.test("a standby gets a change that has too many paths to list", () =>
  withMachines(async (a, b, { client }) => {
    const files = await a.mount();
    await files.guard.sync();
    await b.prepare();
    await Promise.all(Array.from({ length: 70 }, (_, i) => files.create(`${i}`.padEnd(4_000, "x"))));
    await files.guard.sync();
    const { rows } = await client.database("files").query("SELECT 1 FROM changes WHERE paths IS NULL");
    strictEqual(rows.length, 1);
    await b.follow();
    deepStrictEqual(b.disk.describe(), a.disk.describe());
  }));

Deno.test("an edit underneath a standby is set aside when the owner deletes, links or touches that file", () =>
  withMachines(async (a, b) => {
    const files = await a.mount();
    const changes = {
      deleted: () => files.remove("deleted"),
      linked: () => files.link("linked", "link"),
      touched: () => files.change("touched", { modifiedNs: 5n }),
    };
    for (const path of Object.keys(changes)) await files.put(path, "old");
    await files.guard.sync();
    await b.prepare();
    for (const [path, change] of Object.entries(changes)) {
      await b.unmounted.put(path, "edited");
      await change();
      await files.guard.sync();
      await b.follow();
      deepStrictEqual([b.kept[path], b.disk.describe()], ["edited", a.disk.describe()], path);
    }
  }));

Deno.test("a crash's leftover differs from the cluster's file if it only fills a hole", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    const contents = { hole: "", short: "1" };
    for (const [path, content] of Object.entries(contents)) {
      await files.put(path, content);
      await files.guard.sync();
      await files.truncate(path, 100);
    }
    await files.guard.sync();
    const acknowledged = a.disk.describe();
    for (const path of Object.keys(contents)) await files.write(path, 50, Uint8Array.of(1));
    await a.crash();
    await a.mount();
    deepStrictEqual([a.disk.describe(), Object.keys(a.kept).sort()], [acknowledged, ["hole", "short"]]);
  }));

Deno.test("a stop is recorded as clean only after the cluster and the disk have every change", () =>
  withMachines(async (a) => {
    const isInUse = () => a.disk.paths.some((path) => path.startsWith(".walraft/in-use."));
    await (await a.mount()).put("file", "1");
    const inFlight = a.directory.flush();
    await a.directory.close();
    await inFlight;
    await a.crash();
    strictEqual(isInUse(), true);

    await (await a.mount()).put("file", "2");
    a.disk.syncAll = () => Promise.reject(new Error("The disk failed"));
    await rejects(a.stop(), /The disk failed/);
    strictEqual(isInUse(), true);
  }));
