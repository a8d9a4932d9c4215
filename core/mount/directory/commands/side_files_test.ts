import { match, rejects } from "node:assert/strict";
import { type DirectoryMachine, withMachines } from "../../../../tests/support/directory_machine.ts";
import {
  putSnapshot,
  type Snapshot,
  snapshotsAfter,
  TABLE,
  UNFINISHED,
} from "../../../../tests/support/sqlite_snapshots.ts";

const UPDATE = "UPDATE t SET n = n + 100 WHERE rowid = 20;";
const [BACKUP, UPDATED, LATER, CHECKPOINTED] = snapshotsAfter([
  `PRAGMA journal_mode = WAL; ${TABLE} PRAGMA wal_checkpoint(TRUNCATE)`,
  `UPDATE t SET n = 0; PRAGMA wal_checkpoint(TRUNCATE); ${UPDATE}`,
  UPDATE,
  "PRAGMA wal_checkpoint",
]) as [Snapshot, Snapshot, Snapshot, Snapshot];
const RESTORED = BACKUP["app.db"]!;

/** Adds a transaction of several frames to a WAL, and cuts off the end of the last one. */
function withUncommitted(start: Snapshot): Snapshot {
  const snapshot = snapshotsAfter(["UPDATE t SET n = -1"], start)[0]!;
  return { ...snapshot, "app.db-wal": snapshot["app.db-wal"]!.subarray(0, -1) };
}

async function store(machine: DirectoryMachine, snapshot: Snapshot) {
  await putSnapshot(machine.unmounted, snapshot);
  await machine.upload(true);
}

for (
  const [side, snapshot] of [
    ["wal", withUncommitted(UPDATED)],
    ["journal", snapshotsAfter([TABLE + UNFINISHED])[0]!],
  ] as const
) {
  Deno.test(`an upload rejects a replaced database next to the former one's ${side}`, () =>
    withMachines(async (a) => {
      const path = `app.db-${side}`;
      const message = new RegExp(`app.db has changed, but ${path} .* Delete ${path}`);
      await store(a, snapshot);
      await a.unmounted.put("app.db", RESTORED);
      await rejects(a.upload(true), message);
      await rejects(a.replace(), message);
      await a.unmounted.put(path, snapshot[path]!);
      await a.unmounted.change(path, { mode: 0o100640 });
      await rejects(a.upload(true), message);
      await a.unmounted.remove(path);
      match(await a.upload(true), /changed: app.db; deleted/);
    }));
}

Deno.test("an upload rejects a database that the former one's WAL would cut short", () =>
  withMachines(async (a) => {
    await store(a, LATER);
    const grown = snapshotsAfter(["CREATE TABLE u (x); PRAGMA wal_checkpoint"], CHECKPOINTED)[0]!;
    await a.unmounted.put("app.db", grown["app.db"]!);
    await rejects(a.upload(), /app.db-wal still belongs/);
  }));

/** Pairs a WAL database with the file that a checkpoint leaves. */
function absorbed(stored: Snapshot): [Snapshot, Snapshot] {
  return [stored, { "app.db": snapshotsAfter(["PRAGMA wal_checkpoint"], stored)[0]!["app.db"]! }];
}

const HARMLESS: Record<string, [stored: Snapshot, edits: Snapshot]> = {
  "an empty WAL": [BACKUP, { "app.db": UPDATED["app.db"]! }],
  "a WAL without a commit": [withUncommitted(BACKUP), { "app.db": UPDATED["app.db"]! }],
  "a WAL whose commits it has": absorbed(withUncommitted(LATER)),
  "a WAL whose last commit shrank it": absorbed(
    snapshotsAfter(["UPDATE t SET n = 0; DELETE FROM t; VACUUM"], BACKUP)[0]!,
  ),
  "its own WAL": [BACKUP, UPDATED],
  "an ended journal": [snapshotsAfter([`PRAGMA journal_mode = PERSIST; ${TABLE}`])[0]!, {
    "app.db": RESTORED,
  }],
  "a WAL that SQLite would discard": [UPDATED, { "app.db": new Uint8Array(0) }],
};

for (const [name, [stored, edits]] of Object.entries(HARMLESS)) {
  Deno.test(`an upload accepts a changed database next to ${name}`, () =>
    withMachines(async (a) => {
      await store(a, stored);
      await putSnapshot(a.unmounted, edits);
      match(await a.upload(), /changed: app.db/);
    }));
}

for (const command of ["upload", "replace"] as const) {
  Deno.test(`${command} accepts a database with a WAL if only its mode has changed, or only in the cluster`, () =>
    withMachines(async (a, b) => {
      await store(a, LATER);
      await a.unmounted.change("app.db", { mode: 0o100640 });
      await a[command]();
      await b.setAside();
      await store(b, { "app.db": CHECKPOINTED["app.db"]! });
      await a.unmounted.change("app.db", {});
      await a.unmounted.put("config", "new");
      match(await a[command](), /\(added: config\)|Replaced/);
    }));
}

Deno.test("a replacement recognizes the former WAL without a manifest, and after more commits", () =>
  withMachines(async (a, b) => {
    await store(a, UPDATED);
    await putSnapshot(b.unmounted, { ...LATER, "app.db": RESTORED });
    await rejects(b.replace(), /app.db-wal still belongs/);
    await putSnapshot(b.unmounted, LATER);
    match(await b.replace(), /Replaced/);
  }));
