import { deepStrictEqual, match, notStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { createHash } from "node:crypto";
import { type DirectoryMachine, withMachines } from "../../../../tests/support/directory_machine.ts";
import type { GuardedFiles } from "../../../../tests/support/guarded_files.ts";
import { sized } from "../../../../tests/support/rotation.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import {
  putSnapshot,
  snapshotsAfter,
  TABLE,
  UNFINISHED,
} from "../../../../tests/support/sqlite_snapshots.ts";
import { CHUNK_BYTES } from "../stored_format.ts";

const PARTS = ["dir/db", "dir/db-journal", "dir/db-wal"];
const RUNNING = { aborted: false };

function stateOf({ disk }: DirectoryMachine) {
  return PARTS.map((path) => disk.status(path) && createHash("md5").update(disk.bytes(path)).digest("hex"))
    .join();
}

async function changeRandomly(files: GuardedFiles, random: SeededRandom) {
  const path = random.pick(PARTS);
  const bytes = () => new Uint8Array(random.integer(1, CHUNK_BYTES)).fill(random.integer(1, 255));
  if (files.disk.status(path) === undefined) return await files.put(path, bytes());
  await random.pick([
    () => files.write(path, random.integer(0, 4 * CHUNK_BYTES), bytes()),
    () => files.write(path, random.integer(0, 4 * CHUNK_BYTES), bytes()),
    () => files.truncate(path, random.pick([0, random.integer(1, 2 * CHUNK_BYTES)])),
    () => files.remove(path),
    () => files.rename(path, "moved"),
    () => files.disk.status("moved") ? files.rename("moved", path) : undefined,
    () =>
      files.rename("dir", "other").then(() => files.put("dir/db", bytes())).then(() => clear(files, "other")),
  ])();
}

async function clear(files: GuardedFiles, directory: string) {
  for (const [name] of [...files.disk.list(directory)]) {
    await files.rename(`${directory}/${name}`, `old-${name}`);
  }
  await files.remove(directory);
}

Deno.test("a reader's files are from one instant and stay so, while the owner changes them between any two queries", async () => {
  for (let seed = 1; seed <= sized(2, 40); seed++) {
    await withMachines(async (owner, standby) => {
      const random = new SeededRandom(seed);
      const files = await owner.mount();
      await files.put("dir/db", "first");
      const states = new Set<string>();
      files.onChange = () => states.add(stateOf(owner));
      const change = async () => {
        for (let count = 0; count < 3; count++) await changeRandomly(files, random);
        await files.put("count", `${states.size}`);
        await files.guard.sync();
      };
      await change();
      await standby.prepare();
      const { readers } = standby.directory;
      for (let round = 0; round < 6; round++) {
        let changesLeft = 4;
        standby.beforeQuery = () => changesLeft-- > 0 && change();
        await standby.follow();
        changesLeft = random.integer(0, 2);
        ok(await readers.begin("dir/db", RUNNING));
        standby.beforeQuery = () => {};
        const seen = stateOf(standby);
        ok(states.has(seen), `Seed ${seed}, round ${round}`);
        await change();
        await standby.follow();
        strictEqual(stateOf(standby), seen, `Seed ${seed}`);
        strictEqual(standby.disk.text("count"), owner.disk.text("count"));
        readers.end("dir/db");
        if (random.chance(0.5)) {
          await readers.begin("dir/db", RUNNING);
          strictEqual(stateOf(standby), stateOf(owner), `Seed ${seed}`);
          readers.end("dir/db");
        }
        await standby.follow();
        deepStrictEqual(standby.disk.describe(), owner.disk.describe(), `Seed ${seed}`);
      }
      deepStrictEqual([standby.kept, standby.log], [{}, ""]);
    });
  }
});

Deno.test("during an outage, a reader waits only if its files are from several instants", () =>
  withMachines(async (owner, standby) => {
    const files = await owner.mount();
    for (const path of ["quiet", "dir/db"]) await files.put(path, "1");
    await files.guard.sync();
    await standby.prepare();
    const { readers } = standby.directory;
    await readers.begin("quiet", RUNNING);
    await files.put("quiet", "2");
    standby.beforeQuery = () => files.write("dir/db", 0, Uint8Array.of(7)).then(() => files.guard.sync());
    await standby.follow();
    readers.end("quiet");

    standby.beforeQuery = () => Promise.reject(new Error("no leader"));
    ok(await readers.begin("quiet", RUNNING));
    const canceled = { aborted: false };
    const waits = [canceled, RUNNING].map((signal) => readers.begin("dir/db", signal));
    await standby.sleep(1_000);
    match(standby.log, /^(A reader of dir\/db waits for the cluster: no leader\n){2}$/);
    canceled.aborted = true;
    strictEqual(await waits[0], false);
    standby.beforeQuery = () => {};
    ok(await waits[1]);

    // A takeover overrides both readers.
    await owner.stop();
    await standby.own();
    deepStrictEqual(standby.disk.describe(), owner.disk.describe());
    strictEqual(await readers.begin("quiet", RUNNING), false);
  }));

Deno.test("a reader also finds the files that were saved before its state, and its next transaction has the same state", () =>
  withMachines(async (owner, standby) => {
    const files = await owner.mount();
    let count = 0;
    const commit = async () => {
      await files.put(`upload-${++count}`, "content");
      await files.put("dir/db", `${count}`);
      await files.guard.sync();
    };
    await commit();
    await standby.prepare();
    const { readers } = standby.directory;
    const read = async () => {
      await readers.begin("dir/db", RUNNING);
      const seen = standby.disk.text("dir/db");
      strictEqual(standby.disk.text(`upload-${seen}`), "content");
      readers.end("dir/db");
      return seen;
    };
    for (const failing of [undefined, 2]) {
      await readers.begin("dir/db", RUNNING);
      await commit();
      await standby.follow();
      readers.end("dir/db");
      const outdated = standby.disk.text("dir/db");
      let queries = 0;
      standby.beforeQuery = () => ++queries === failing ? Promise.reject(new Error("no leader")) : commit();
      const first = read();
      const [seen] = await Promise.all([first, read(), standby.sleep(100).then(read)]);
      notStrictEqual(seen, outdated);
      // A backup in steps starts again after any change.
      strictEqual(await read(), seen);
      standby.beforeQuery = () => {};
    }
    match(standby.log, /^(A reader of dir\/db waits for the cluster: no leader\n)$/);
  }));

Deno.test("a standby does not report a version that a reader keeps from it", () =>
  withMachines(async (owner, standby) => {
    const files = await owner.mount();
    const follow = async (path: string, text: string) => {
      await files.put(path, text).then(() => files.guard.sync());
      await standby.follow();
      return standby.directory.request.position;
    };
    await files.put("db", "1").then(() => files.guard.sync());
    await standby.prepare();
    const { readers, request: { position: first } } = standby.directory;
    await readers.begin("db", RUNNING);
    const second = await follow("other", "1");
    ok(second! > first!);
    deepStrictEqual([await follow("db", "2"), await follow("other", "2")], [second, second]);
    readers.end("db");
    await standby.follow();
    const { position } = standby.directory.request;
    ok(position! > second!);
    strictEqual(position, owner.lease?.report?.().position);
  }));

Deno.test("overlapping readers get an update, and one that never ends causes a warning and few delays", () =>
  withMachines(async (owner, standby) => {
    const files = await owner.mount();
    const change = (text: string) => files.put("dir/db", text).then(() => files.guard.sync());
    await change("1");
    await standby.prepare();
    const { readers } = standby.directory;
    await readers.begin("dir/db", RUNNING);
    await change("2");
    await standby.follow();
    const second = readers.begin("dir/db", RUNNING);
    await standby.sleep(300);
    readers.end("dir/db");
    await second;
    deepStrictEqual([standby.disk.text("dir/db"), standby.log], ["2", ""]);

    await change("3");
    await standby.follow();
    const isDelayed = async () => {
      const begun = readers.begin("dir/db", RUNNING);
      const result = await Promise.race([begun.then(() => false), standby.sleep(500).then(() => true)]);
      await begun;
      readers.end("dir/db");
      return result;
    };
    deepStrictEqual([await isDelayed(), await isDelayed(), standby.log], [true, false, ""]);
    for (const _ of [1, 2]) await standby.sleep(30_000).then(() => standby.follow());
    match(
      standby.log,
      /^Warning: dir\/db has had a read transaction .* outdated state of dir, dir\/db\. .*\n$/,
    );
    deepStrictEqual([await isDelayed(), standby.disk.text("dir/db")], [true, "2"]);
  }));

Deno.test("a reader sees the pages of a hot journal, and a new change counter for each change", () =>
  withMachines(async (owner, standby) => {
    const [before, during, after] = snapshotsAfter([
      `PRAGMA locking_mode = EXCLUSIVE; ${TABLE}`,
      `UPDATE t SET n = 1; ${UNFINISHED}`,
      "ROLLBACK",
    ]);
    const files = await owner.mount();
    await standby.prepare().catch(() => {});
    const view = standby.directory.readers.newView("app.db");
    const read = async (snapshot: typeof before) => {
      await putSnapshot(files, snapshot!);
      await files.guard.sync();
      await standby.follow();
      deepStrictEqual([await view.update(), await view.update()], [true, false]);
      const bytes = standby.disk.bytes("app.db").slice(0, after!["app.db"]!.length);
      for (const [at, end] of [[0, 5_000], [5_000, bytes.length]] as const) {
        view.amend(at, bytes.subarray(at, end));
      }
      view.amendCounter(0, bytes);
      return bytes;
    };
    const first = await read(before);
    deepStrictEqual([first, view.overlay !== undefined], [before!["app.db"], false]);
    const second = await read(during);
    deepStrictEqual(
      [second.subarray(100), view.overlay !== undefined],
      [after!["app.db"]!.subarray(100), true],
    );
    strictEqual(before!["app.db"]![27], after!["app.db"]![27]);
    notStrictEqual(second[27], first[27]);
    strictEqual(second[27], second[95]);
  }));

Deno.test("a snapshot overwrites no local edit, and a reader's file is set aside only after its transaction", () =>
  withMachines(async (owner, standby) => {
    const files = await owner.mount();
    await files.put("dir/db", "1");
    await files.guard.sync();
    await standby.prepare();
    const { readers } = standby.directory;
    await readers.begin("dir/db", RUNNING);
    await files.write("dir/db", 0, new TextEncoder().encode("2"));
    await files.guard.sync();
    await standby.follow();
    const { modifiedNs } = standby.disk.status("dir/db")!;
    await standby.unmounted.write("dir/db", 0, new TextEncoder().encode("x"));
    await standby.unmounted.change("dir/db", { modifiedNs });
    // A second reader shares the first one's state.
    await readers.begin("dir/db", RUNNING);
    for (const _ of [1, 2]) {
      deepStrictEqual([standby.disk.text("dir/db"), standby.kept], ["x", {}]);
      readers.end("dir/db");
    }
    await readers.begin("dir/db", RUNNING);
    deepStrictEqual([standby.disk.text("dir/db"), standby.kept], ["2", { "dir/db": "x" }]);
  }));

Deno.test("a reader waits ten seconds for the standby's own full disk, and the log gives that reason", () =>
  withMachines(async (owner, standby) => {
    const files = await owner.mount();
    await files.put("db", "1").then(() => files.guard.sync());
    await standby.prepare();
    await files.put("db", "2").then(() => files.guard.sync());
    standby.disk.isFull = true;
    await standby.follow();
    const failed = rejects(standby.directory.readers.begin("db", RUNNING), /No space left/);
    await standby.sleep(2_000);
    const begun = standby.directory.readers.begin("db", RUNNING);
    await standby.sleep(9_000);
    await failed;
    match(standby.log, /A reader of db waits for the local disk: No space left/);
    standby.disk.isFull = false;
    ok(await begun);
    strictEqual(standby.disk.text("db"), "2");
  }));

Deno.test("a standby that stops gives each database one version, or warns", async () => {
  for (const isReachable of [true, false]) {
    await withMachines(async (owner, standby) => {
      const files = await owner.mount();
      const states = new Set<string>();
      let count = 0;
      const change = async () => {
        for (const path of ["dir/db", "dir/db-wal"]) await files.write(path, 0, Uint8Array.of(++count));
        states.add(stateOf(owner));
        await files.guard.sync();
      };
      for (const path of ["dir/db", "dir/db-wal"]) await files.put(path, "0");
      await change();
      await standby.prepare();
      await change();
      standby.beforeQuery = change;
      await standby.follow();
      if (!isReachable) standby.beforeQuery = () => Promise.reject(new Error("no leader"));
      const before = stateOf(standby);
      await standby.directory.settleDatabases();
      if (!isReachable) {
        return match(standby.log, /^Warning: the local copy of dir\/db may mix several versions/);
      }
      ok(stateOf(standby) !== before && states.has(stateOf(standby)));
      strictEqual(standby.log, "");
    });
  }
});

Deno.test("a deleted database stays readable only if it needed no side file", () =>
  withMachines(async (owner, standby) => {
    const files = await owner.mount();
    const sides = {
      "alone": {},
      "ended": { "-journal": "\0".repeat(40), "-wal": "" },
      "wal": { "-wal": "frames" },
    };
    for (const [name, contents] of Object.entries(sides)) {
      await files.put(name, new Uint8Array(512).fill(1));
      for (const [suffix, content] of Object.entries(contents)) await files.put(name + suffix, content);
    }
    await files.guard.sync();
    await standby.prepare();
    const before = Object.keys(sides).map((name) => standby.disk.status(name)!);
    for (const path of owner.disk.paths) if (!path.startsWith(".")) await files.remove(path);
    await files.guard.sync();
    await standby.follow();
    const { readers } = standby.directory;
    deepStrictEqual(before.map((status) => readers.wasRemovedWhole(status)), [true, true, false]);
    ok(!readers.wasRemovedWhole({ ...before[0]!, modifiedNs: 1n }));
  }));
