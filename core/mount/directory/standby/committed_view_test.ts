import { deepStrictEqual, notStrictEqual, ok, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { withMachines } from "../../../../tests/support/directory_machine.ts";
import {
  type Snapshot,
  snapshotsAfter,
  TABLE,
  UNFINISHED,
} from "../../../../tests/support/sqlite_snapshots.ts";
import { changeCounterOf } from "../../../pages/database_header.ts";
import { validFrames } from "../../sqlite_format/wal_format.ts";
import type { CommittedView } from "./committed_view.ts";

const WAL = "PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0;";
const FRAME_BYTES = 24 + 4_096;

/** `show` changes the files in place, as SQLite does, and returns the committed pages. */
function withView(
  test: (show: (snapshot: Snapshot) => Promise<Uint8Array>, view: CommittedView) => Promise<void>,
) {
  return withMachines(async (owner, standby) => {
    const files = await owner.mount();
    await standby.prepare();
    const view = standby.directory.readers.newView("app.db");
    await test(async (snapshot) => {
      for (const name of ["app.db", "app.db-wal", "app.db-journal"]) {
        if (owner.disk.status(name) === undefined) await files.create(name);
        if (Buffer.compare(owner.disk.bytes(name), snapshot[name] ?? new Uint8Array(0)) === 0) continue;
        await files.truncate(name, snapshot[name]?.length ?? 0);
        if (snapshot[name]?.length) await files.write(name, 0, snapshot[name]);
      }
      await files.guard.sync();
      await standby.follow();
      await view.update();
      const real = standby.disk.bytes("app.db");
      const bytes = new Uint8Array(view.size ?? real.length);
      bytes.set(real.subarray(0, bytes.length));
      for (let at = 0; at < bytes.length; at += 5_000) view.amend(at, bytes.subarray(at, at + 5_000));
      return bytes;
    }, view);
  });
}

function recovered(snapshot: Snapshot) {
  return snapshotsAfter(["PRAGMA user_version; PRAGMA wal_checkpoint(TRUNCATE)"], snapshot)[0]!["app.db"]!;
}

Deno.test("a view has the pages that SQLite's recovery leaves, and a new salt only for a change to those", () =>
  withView(async (show, view) => {
    const steps = [
      [`${WAL} ${TABLE}`, true],
      ["INSERT INTO t SELECT * FROM t", true],
      [UNFINISHED, false],
      ["UPDATE t SET n = 0; ROLLBACK", false],
      ["DELETE FROM t WHERE n > 3; VACUUM", true],
      ["PRAGMA wal_checkpoint(TRUNCATE)", true],
      [UNFINISHED, false],
      ["COMMIT; PRAGMA wal_checkpoint; UPDATE t SET n = 1", true],
    ] as const;
    for (const [at, snapshot] of snapshotsAfter(steps.map(([sql]) => sql)).entries()) {
      const salt = view.emptyWal?.salt;
      ok(Buffer.compare(await show(snapshot), recovered(snapshot)) === 0, `Step ${at}`);
      deepStrictEqual(
        [view.emptyWal!.salt !== salt, view.unreadable],
        [steps[at]![1], undefined],
        `Step ${at}`,
      );
    }
  }));

Deno.test("a view omits the uncommitted frames that arrive together with a WAL's last commit", () =>
  withView(async (show) => {
    const [committed, next] = snapshotsAfter([`${WAL} ${TABLE}`, "UPDATE t SET n = -n"]);
    // The frames that SQLite spills early can lack their checksums, so this commit loses its last frame instead.
    const wal = Buffer.from(next!["app.db-wal"]!.subarray(0, -FRAME_BYTES));
    const frames = [...validFrames({ readAt: (into, at) => wal.subarray(at).copy(into) })];
    strictEqual(frames.at(-1)!.pageCount, 0, "The WAL has no valid frame after its last commit");
    ok(Buffer.compare(await show({ ...next, "app.db-wal": wal }), recovered(committed!)) === 0);
  }));

Deno.test("a view notices a commit that has replaced another one in the WAL", () =>
  withView(async (show, view) => {
    const start = snapshotsAfter([`${WAL} ${TABLE} UPDATE t SET n = -n`])[0]!;
    let salt: bigint | undefined;
    for (const n of [1, 40]) {
      const snapshot = snapshotsAfter([`${WAL} UPDATE t SET text = 'x' WHERE n = -${n}`], start)[0]!;
      ok(Buffer.compare(await show(snapshot), recovered(snapshot)) === 0);
      notStrictEqual(view.emptyWal!.salt, salt);
      salt = view.emptyWal!.salt;
    }
  }));

Deno.test("a view has a database's former pages while a VACUUM to smaller ones has truncated it", () =>
  withView(async (show, view) => {
    const [before, hot] = snapshotsAfter([TABLE, `${UNFINISHED} DELETE FROM t; PRAGMA shrink_memory`]);
    const truncated = { ...hot!, "app.db": hot!["app.db"]!.subarray(0, 3 * 4_096 + 512) };
    ok(Buffer.compare(await show(truncated), recovered(truncated)) === 0);
    deepStrictEqual([view.size, view.mayUseWal], [before!["app.db"]!.length, false]);
  }));

Deno.test("a side file is unreadable if a VFS has changed pages that matter", () =>
  withView(async (show, view) => {
    const scrambled = (bytes: Uint8Array, isChanged: (at: number) => boolean) =>
      bytes.map((byte, at) => isChanged(at) ? byte ^ 0x55 : byte);
    const [logged, , uncommitted] = snapshotsAfter([
      `${WAL} ${TABLE}`,
      "PRAGMA wal_checkpoint(TRUNCATE)",
      UNFINISHED,
    ]);
    const hot = snapshotsAfter([TABLE + UNFINISHED])[0]!;
    const changed = (snapshot: Snapshot, name: string, isChanged: (at: number) => boolean) => ({
      ...snapshot,
      [name]: scrambled(snapshot[name]!, isChanged),
    });
    const inPages = (first: number) => (at: number) =>
      at >= 32 + first * FRAME_BYTES && (at - 32) % FRAME_BYTES >= 24;
    const reserving = (snapshot: Snapshot) => changed(snapshot, "app.db", (at) => at === 20);
    const cases = [
      [changed(logged!, "app.db-wal", inPages(0)), "wal"],
      [changed(reserving(logged!), "app.db-wal", inPages(2)), "wal"],
      [changed(changed(logged!, "app.db", () => true), "app.db-wal", () => true), "wal"],
      [changed(reserving(uncommitted!), "app.db-wal", inPages(0)), undefined],
      // SQLite ignores these too.
      [changed(logged!, "app.db-wal", inPages(2)), undefined],
      [changed(logged!, "app.db-wal", () => true), undefined],
      [changed(hot, "app.db-journal", (at) => at >= 516 && at < 516 + 4_096), "journal"],
      [changed(hot, "app.db-journal", () => true), "journal"],
      [changed(hot, "app.db-journal", (at) => at > 5_000), undefined],
      [{ ...hot, "app.db-journal": hot["app.db-journal"]!.subarray(0, 2_000) }, undefined],
    ] as const;
    for (const [at, [snapshot, expected]] of cases.entries()) {
      await show(snapshot);
      strictEqual(view.unreadable, expected, `Case ${at}`);
    }
  }));

Deno.test("a view never repeats a change counter, even if a replacement arrives in parts", () =>
  withView(async (show, view) => {
    const [first, second] = snapshotsAfter([TABLE, "UPDATE t SET n = 0"]);
    const empty = { "app.db": new Uint8Array(0) };
    const shown = new Set<number>();
    for (const [at, snapshot] of [first!, empty, first!, second!, first!, second!].entries()) {
      const bytes = await show(snapshot);
      if (snapshot === empty) continue;
      view.amendCounter(0, bytes);
      ok(!shown.has(changeCounterOf(bytes)), `Step ${at}`);
      shown.add(changeCounterOf(bytes));
    }
  }));
