import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { withMachines } from "../../../../tests/support/directory_machine.ts";
import type { GuardedFiles } from "../../../../tests/support/guarded_files.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { sealFrame } from "../../sqlite_format/wal_format.ts";

const FRAME_BYTES = 24 + 512;
const JOURNAL = Uint8Array.fromHex("d9d505f920a163d7".padEnd(1_024, "1"));

/** Returns a WAL that SQLite wrote, and its length after each commit. */
function sampleWal() {
  const directory = Deno.makeTempDirSync();
  try {
    using database = new DatabaseSync(`${directory}/db`);
    database.exec("PRAGMA page_size = 512; PRAGMA journal_mode = WAL");
    const ends = ["CREATE TABLE t (x)", "INSERT INTO t VALUES (randomblob(2000))", "INSERT INTO t VALUES (1)"]
      .map((sql) => (database.exec(sql), Deno.statSync(`${directory}/db-wal`).size));
    return { wal: Deno.readFileSync(`${directory}/db-wal`), ends };
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

/** Whether a call returns only after a change before it has reached the cluster. */
async function waits(files: GuardedFiles, call: () => unknown) {
  await files.guard.sync();
  await files.put("earlier", "1");
  await call();
  return files.guard.sync() === undefined;
}

function sync(files: GuardedFiles, path: string, thread = 1, isFirst = false) {
  return files.guard.sync({ file: files.file(path), thread, isFirst });
}

Deno.test("only the write that finishes a commit frame waits, wherever the kernel splits the writes", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    const { wal, ends } = sampleWal();
    const random = new SeededRandom(1);
    for (const path of ["db-wal", "db-copy"]) {
      await files.create(path);
      for (let at = 0, end; at < wal.length; at = end) {
        const next = ends.find((each) => each > at)!;
        end = Math.min(
          wal.length,
          random.pick([at + random.integer(1, 700), at + 700, Math.max(at + 1, next - 1), next]),
        );
        const isCommit = path === "db-wal" && next <= end;
        strictEqual(
          await waits(files, () => files.write(path, at, wal.subarray(at, end))),
          isCommit,
          `${at}-${end}`,
        );
      }
    }
    const at = wal.length - FRAME_BYTES;
    ok(!await waits(files, () => files.write("db-wal", at, wal.subarray(at))));

    // SQLite writes the salts and the checksums last if the transaction has overwritten a frame.
    files.handle++;
    const first = ends[0]!;
    await files.put("spilled-wal", wal.subarray(0, first + FRAME_BYTES));
    await files.write("spilled-wal", first + 24, BYTE.map(() => ~wal[first + 24]!));
    const last = ends[1]! - FRAME_BYTES;
    const unsealed = wal.slice(first + FRAME_BYTES, ends[1]).fill(0, -FRAME_BYTES + 8, -512);
    ok(await waits(files, () => files.write("spilled-wal", first + FRAME_BYTES, unsealed)));
    ok(await waits(files, () => files.write("spilled-wal", last, wal.subarray(last, last + 24))));
    ok(!await waits(files, () => files.write("spilled-wal", last, wal.subarray(last, last + 24))));

    // An old version omits a checksum, and the next commit continues from another one.
    await files.put("omitted-wal", wal.slice(0, ends[1]).fill(0, last + 8, last + 24));
    ok(await waits(files, () => files.write("omitted-wal", at, wal.slice(at).fill(1, 16, 24))));
    deepStrictEqual(a.disk.bytes("omitted-wal"), wal);
  }));

Deno.test("the end of a journal waits, unless the journal is excluded or could not roll anything back", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    const ends = [
      (path: string) => files.remove(path),
      (path: string) => files.truncate(path, 0),
      (path: string) => files.write(path, 0, new Uint8Array(28)),
    ];
    for (const end of ends) {
      const results = [];
      for (
        const [path, content] of [
          ["db-journal", JOURNAL],
          ["db-journal", "text"],
          ["copy", JOURNAL],
          ["tmp-journal", JOURNAL],
        ] as const
      ) {
        await files.put(path, content);
        results.push(await waits(files, () => end(path)));
      }
      deepStrictEqual(results, [true, false, false, false]);
    }
    await files.put("db-mj0123459AB", "db-journal");
    ok(await waits(files, () => files.remove("db-mj0123459AB")));
  }));

Deno.test("an fsync waits, unless it is SQLite's own and a commit's wait follows", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    await files.put("dir/db", "page");
    await files.put("dir/db-journal", JOURNAL);
    const syncs = async (...paths: string[]) => {
      const results = [];
      for (const path of paths) results.push(await waits(files, () => sync(files, path)));
      return results;
    };
    deepStrictEqual(await syncs("dir/db", "dir/db-journal"), [true, true]);
    files.guard.noteLocks(files.file("dir/db"), { isLocked: true });
    deepStrictEqual(await syncs("dir/db", "dir/db-journal", "dir"), [false, false, true]);

    const syncsDirectory = (between: () => unknown, path = "dir", thread = 1) =>
      waits(files, async () => {
        await sync(files, "dir/db-journal", 1, true);
        await between();
        await sync(files, path, thread);
      });
    ok(!await syncsDirectory(() => {}));
    ok(await syncsDirectory(() => {}, ""));
    ok(await syncsDirectory(() => {}, "dir", 2));
    ok(await syncsDirectory(() => sync(files, "dir")));
    ok(await syncsDirectory(() => files.write("dir/db", 0, Uint8Array.of(1))));
    ok(await syncsDirectory(() => files.guard.noteLocks(files.file("dir/db"), { isLocked: true })));

    for (const [path, thread] of [["dir/db-journal", 0], ["dir/db", 1]] as const) {
      ok(
        await waits(files, () => Promise.all([sync(files, path, thread, true), sync(files, "dir", thread)])),
        path,
      );
    }
    await files.put("dir/closed-journal", "");
    ok(await waits(files, () => files.remove("dir/closed-journal").then(() => sync(files, "dir"))));
    await files.put("tmp", "");
    deepStrictEqual(await syncs("tmp"), [true]);
    files.guard.noteLocks(files.file("tmp"), { isLocked: true });
    deepStrictEqual(await syncs("tmp"), [false]);

    // The journal is encrypted, or has no header yet, or is in memory.
    await files.put("dir/db-journal", "encrypted");
    deepStrictEqual(await syncs("dir/db", "dir/db-journal"), [true, true]);
    await files.put("dir/db-journal", new Uint8Array(28));
    deepStrictEqual(await syncs("dir/db", "dir/db-journal"), [true, false]);
    await files.put("dir/db-wal", sampleWal().wal);
    deepStrictEqual(await syncs("dir/db", "dir/db-wal"), [false, false]);
    files.guard.noteLocks(files.file("dir/db"), { isLocked: false });
    deepStrictEqual(await syncs("dir/db", "dir/db-wal"), [true, true]);
  }));

const WAL_DATABASE = sampleWal().wal.slice(32 + 24, 32 + FRAME_BYTES);
const BYTE = Uint8Array.of(1);

Deno.test("closing a journal and releasing a write lock wait only if SQLite has a commit to send", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    for (const path of ["db", "db-journal", "copy-journal", "tmp"]) await files.put(path, JOURNAL);
    await files.put("wal", WAL_DATABASE);
    const { guard } = files;
    guard.noteLocks(files.file("db"), { isLocked: true });
    for (const path of ["db-journal", "db", "copy-journal", "tmp"]) {
      strictEqual(await waits(files, () => guard.close(files.file(path))), path === "db-journal", path);
    }
    ok(!await waits(files, () => guard.endExclusiveLock(files.file("db"))));
    for (const path of ["db", "wal", "tmp"]) {
      const commit = () => files.write(path, 200, BYTE).then(() => guard.endExclusiveLock(files.file(path)));
      strictEqual(await waits(files, commit), path === "db", path);
    }
  }));

Deno.test("at a quota, only SQLite's reads, rollbacks and checkpoints may still write", () =>
  withMachines(async (a, _, { client }) => {
    const files = await a.mount();
    for (const path of ["db", "db-journal", "closed", "lone-shm", "wal-other"]) {
      await files.put(path, JOURNAL);
    }
    await files.put("wal", WAL_DATABASE);
    for (const path of ["db", "wal"]) files.guard.noteLocks(files.file(path), { isLocked: true });
    await files.guard.sync();
    await client.setQuota("files", { sizeBytes: 100_000 });
    await files.put("large", "x".repeat(200_000));
    const FULL = { reason: "no space" };
    await rejects(async () => await files.guard.sync(), FULL);

    // This is a commit, so it fails.
    await rejects(files.remove("db-journal"), FULL);
    ok(a.disk.status("db-journal"));
    await files.write("db", 0, BYTE);
    for (const path of ["wal-wal", "wal-shm"]) await files.create(path);
    for (const path of ["wal", "wal-shm"]) await files.write(path, 5_000, BYTE);
    for (
      const change of [
        () => files.write("db", 5_000, BYTE),
        () => files.write("wal-shm", 2 ** 24, BYTE),
        ...["db-journal", "closed", "lone-shm", "wal-wal"].map((path) => () => files.write(path, 100, BYTE)),
        ...["closed-wal", "wal-journal"].map((path) => () => files.create(path)),
        () => files.makeDirectories("db-wal"),
      ]
    ) await rejects(change, FULL, `${change}`);
  }));

/** Returns a database before and during a transaction that has spilled its cache, and that transaction's journal. */
function sampleTransaction(synchronous: string) {
  const directory = Deno.makeTempDirSync();
  try {
    using database = new DatabaseSync(`${directory}/db`);
    database.exec(`PRAGMA page_size = 512; PRAGMA synchronous = ${synchronous};
      CREATE TABLE t AS SELECT randomblob(400) AS x FROM json_each('[${Array(30).fill(0)}]')`);
    const before = Deno.readFileSync(`${directory}/db`);
    database.exec("PRAGMA cache_size = 2; PRAGMA shrink_memory; BEGIN; UPDATE t SET x = randomblob(400)");
    return [
      before,
      Deno.readFileSync(`${directory}/db`),
      Deno.readFileSync(`${directory}/db-journal`),
    ] as const;
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

Deno.test("at a quota, a journal can end only if its database is as before, even after an earlier error", () =>
  withMachines(async (a, _, { client }) => {
    const files = await a.mount();
    const ends = {
      off: (path: string) => files.remove(path),
      full: (path: string) => files.truncate(path, 0),
      normal: (path: string) => files.write(path, 0, new Uint8Array(28)),
    };
    const cases = Object.entries(ends).map(([name, end]) => [name, end, ...sampleTransaction(name)] as const);
    for (const [name, , , during, journal] of cases) {
      await files.put(name, during);
      await files.put(`${name}-journal`, journal);
      files.guard.noteLocks(files.file(name), { isLocked: true });
    }
    await files.guard.sync();
    await client.setQuota("files", { sizeBytes: 100_000 });
    await files.put("large", "x".repeat(400_000));
    await rejects(async () => await files.guard.sync());
    for (const [name, end, before, during, journal] of cases) {
      const last = during.findLastIndex((byte, at) => byte !== before[at]);
      ok(last > 0, "The transaction has not spilled its cache");
      for (const length of [0, last]) {
        await files.write(name, 0, before.subarray(0, length));
        await rejects(end(`${name}-journal`), { reason: "no space" }, name);
        deepStrictEqual(a.disk.bytes(`${name}-journal`), journal);
      }
      await files.write(name, 0, before);
      await end(`${name}-journal`);
    }
  }));

Deno.test("an fsync of a WAL waits if its writer has finished a commit frame that did not count", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    const { wal, ends } = sampleWal();
    await files.put("db", "page");
    files.guard.noteLocks(files.file("db"), { isLocked: true });
    await files.put("db-wal", wal.subarray(0, ends[1]));
    ok(!await waits(files, () => sync(files, "db-wal")));
    const otherSalt = wal.slice(ends[1]).fill(7, 8, 16);
    ok(!await waits(files, () => files.write("db-wal", ends[1]!, otherSalt)));
    ok(await waits(files, () => sync(files, "db-wal")));
    // This is another connection's checkpoint.
    files.handle++;
    ok(!await waits(files, () => sync(files, "db-wal")));
  }));

Deno.test("an encrypted journal's end waits, or else at a quota the fsync after it", () =>
  withMachines(async (a, _, { client }) => {
    const files = await a.mount();
    const ends = {
      removed: [(path: string) => files.remove(path), ""],
      truncated: [(path: string) => files.truncate(path, 0), "truncated-journal"],
      overwritten: [(path: string) => files.write(path, 0, BYTE)],
    } as const;
    const begin = async (name: string) => {
      await files.put(`${name}-journal`, "encrypted");
      files.guard.noteLocks(files.file(name), { isLocked: true, writerPid: 1 });
    };
    for (const [name, [end]] of Object.entries(ends)) {
      await files.put(name, "page");
      await begin(name);
      ok(!await waits(files, () => end(`${name}-journal`)), name);
      await begin(name);
      await files.write(name, 0, BYTE);
      ok(await waits(files, () => end(`${name}-journal`)), name);
      await begin(name);
      await files.write(name, 0, BYTE);
    }
    await client.setQuota("files", { sizeBytes: 100_000 });
    await files.put("large", "x".repeat(400_000));
    await rejects(async () => await files.guard.sync());
    for (const name of ["removed", "truncated"] as const) {
      const [end, synced] = ends[name];
      await end(`${name}-journal`);
      await rejects(async () => await sync(files, synced), { reason: "no space" }, name);
    }
  }));

Deno.test("at a quota, the padding after a commit and an identical rewrite succeed", () =>
  withMachines(async (a, _, { client }) => {
    const files = await a.mount();
    const { wal } = sampleWal();
    await files.put("db-wal", wal);
    await client.setQuota("files", { sizeBytes: 100_000 });
    await files.put("large", "x".repeat(400_000));
    await rejects(async () => await files.guard.sync());
    const frame = wal.slice(-FRAME_BYTES);
    await files.write("db-wal", wal.length - 512, frame.subarray(24));
    sealFrame(frame, wal, frame.slice(16, 24));
    await files.write("db-wal", wal.length + 24, frame.subarray(24));
    await files.write("db-wal", wal.length, frame.subarray(0, 24));
    sealFrame(frame.fill(9, 100, 200), wal, frame.slice(16, 24));
    await rejects(files.write("db-wal", wal.length + FRAME_BYTES, frame), { reason: "no space" });
  }));
