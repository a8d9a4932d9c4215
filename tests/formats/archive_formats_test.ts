/**
 * Golden archive files from walraft and Litestream, which must stay readable forever. Each directory has two
 * files from one database: one written before a row was updated, and one written afterward. Each Litestream
 * file was created by running `litestream replicate -once notes.db file://FOLDER`.
 */
import { Buffer } from "node:buffer";
import { deepStrictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { decodeDropNote, encodeDropNote } from "../../core/archive/drop_note.ts";
import { unpackFile } from "../../core/archive/files/unpack_file.ts";
import { decodeHeader, encodeHeader, type LtxHeader, stateIdOf } from "../../core/archive/ltx/header.ts";
import { PagePacker } from "../../core/archive/ltx/packed_pages.ts";
import { LtxWriter } from "../../core/archive/ltx/writer.ts";
import { decodeLocalRecord, encodeLocalRecord } from "../../core/archive/history/local_record.ts";
import { reacquireArchive, readOwner } from "../../core/archive/owners.ts";
import { decodeProgress, encodeProgress } from "../../core/archive/progress.ts";
import { DenoDisk } from "../../core/host/deno_disk.ts";
import { MemoryObjectStore } from "../support/memory_object_store.ts";

const DIRECTORY = new URL("./archive/", import.meta.url);
const PAGE_SIZE = 512;
const ROWS = Array.from({ length: 30 }, (_, i) => [i + 1, "word ".repeat(i + 1)]);
const CHANGED = ROWS.with(6, [7, "changed"]);

const headerOf = (number: number, pageCount: number): LtxHeader => ({
  pageSize: PAGE_SIZE,
  pageCount,
  first: number,
  last: number,
  timeMs: 1_798_106_400_000 + number,
  index: 4_711 + number,
  clusterHash: 0x8765_4321,
  databaseId: 2,
});

function pack(number: number, file: Uint8Array, before: Uint8Array): Uint8Array {
  const writer = new LtxWriter(headerOf(number, file.length / PAGE_SIZE));
  const packer = new PagePacker(PAGE_SIZE, file.length / PAGE_SIZE, writer.crc);
  for (let at = 0; at < file.length; at += PAGE_SIZE) {
    const [page, old] = [file, before].map((bytes) => bytes.subarray(at, at + PAGE_SIZE));
    if (Buffer.compare(page!, old!) !== 0) packer.add(at / PAGE_SIZE + 1, page!);
  }
  return new Uint8Array(Buffer.concat([writer.head, writer.add(packer.finish()), ...writer.end()]));
}

function withDirectory(body: (directory: string) => void): void {
  const directory = Deno.makeTempDirSync();
  try {
    body(directory);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

if (Deno.env.get("UPDATE_FORMATS") === "1") {
  withDirectory((directory) => {
    using db = new DatabaseSync(`${directory}/notes.db`);
    db.exec(`PRAGMA page_size=${PAGE_SIZE}; CREATE TABLE note (id INTEGER PRIMARY KEY, text)`);
    for (const row of ROWS) db.prepare("INSERT INTO note VALUES (?, ?)").run(...row as [number, string]);
    const first = Deno.readFileSync(`${directory}/notes.db`);
    db.exec("UPDATE note SET text = 'changed' WHERE id = 7");
    const second = Deno.readFileSync(`${directory}/notes.db`);
    Deno.writeFileSync(new URL("walraft/1.ltx", DIRECTORY), pack(1, first, new Uint8Array()));
    Deno.writeFileSync(new URL("walraft/2.ltx", DIRECTORY), pack(2, second, first));
  });
}

// Before 0.5.16, Litestream compressed pages as LZ4 frames rather than blocks.
for (const writer of ["walraft", "litestream_0.5.14", "litestream_0.5.18"]) {
  Deno.test(`archive files written by ${writer} restore their database`, () => {
    withDirectory((directory) => {
      Deno.copyFileSync(new URL(`${writer}/1.ltx`, DIRECTORY), `${directory}/1.ltx`);
      Deno.copyFileSync(new URL(`${writer}/2.ltx`, DIRECTORY), `${directory}/2.ltx`);
      const disk = new DenoDisk(directory);
      for (const [i, expected] of [ROWS, CHANGED].entries()) {
        const { pageSize, first, last } = unpackFile(disk, `${i + 1}.ltx`, "notes.db");
        deepStrictEqual([pageSize, first, last], [PAGE_SIZE, i + 1, i + 1]);
        Deno.copyFileSync(`${directory}/notes.db`, `${directory}/copy.db`);
        using db = new DatabaseSync(`${directory}/copy.db`);
        const rows = db.prepare("SELECT id, text FROM note").all().map(({ id, text }) => [id, text]);
        deepStrictEqual(rows, expected);
        deepStrictEqual({ ...db.prepare("PRAGMA integrity_check").get() }, { integrity_check: "ok" });
      }
    });
  });
}

Deno.test("archive file headers match their golden files", () => {
  for (const number of [1, 2]) {
    const file = Deno.readFileSync(new URL(`walraft/${number}.ltx`, DIRECTORY));
    const pageCount = new DataView(file.buffer).getUint32(12);
    deepStrictEqual(encodeHeader(headerOf(number, pageCount)), file.slice(0, 100));
  }
});

Deno.test("archive notes match their golden files and can be read", () => {
  const drop = { index: 4_713, timeMs: 1_798_106_400_003, last: 2 };
  const running = { index: 4_712, after: 2, provenCount: 1, hasGap: false };
  const check = {
    count: 3,
    beganMs: 1_798_106_400_000,
    proven: { index: 17, wallMs: 1_798_020_000_000 },
    running,
  };
  const progress = { clusterId: "0123456789abcdef", index: 4_712, check };
  const golden = (name: string): Uint8Array => Deno.readFileSync(new URL(`walraft/${name}.note`, DIRECTORY));
  deepStrictEqual(encodeDropNote(drop), golden("dropped"));
  deepStrictEqual(decodeDropNote(golden("dropped")), drop);
  deepStrictEqual(encodeProgress(progress), golden("progress"));
  deepStrictEqual(decodeProgress(golden("progress")), progress);
});

Deno.test("the header of an undone database's file matches its golden file", () => {
  const kept = Uint8Array.fromHex(
    Deno.readTextFileSync(new URL("walraft/undone_header.hex", DIRECTORY)).trim(),
  );
  const header = { ...headerOf(1, 8), isUndone: true } as const;
  deepStrictEqual(encodeHeader(header), kept);
  deepStrictEqual(decodeHeader(kept), header);
});

const stored = (name: string): Uint8Array => Deno.readFileSync(new URL(`walraft/${name}`, DIRECTORY));
const MARK = { index: 4_712, epoch: 0x1122_3344, hash: 0x8899_aabb };
const SITE = {
  host: "db1",
  machine: "a1",
  boot: "b2",
  device: "2049",
  directory: "7-1798",
  path: "/data",
  mounts: "m",
};

Deno.test("a stamped header matches its golden file", () => {
  const kept = Uint8Array.fromHex(new TextDecoder().decode(stored("stamped_header.hex")).trim());
  const stamp = { owner: 3, epoch: MARK.epoch, hash: MARK.hash, base: 0xdead_beef, hasSnapshot: true };
  const header = { ...headerOf(2, 8), stamp };
  deepStrictEqual(encodeHeader(header), kept);
  deepStrictEqual(decodeHeader(kept), header);
  deepStrictEqual(stateIdOf(header), 1291362040);

  const stepped = { ...header, clockRun: 5, isRepeat: true as const };
  const bytes = Uint8Array.fromHex(new TextDecoder().decode(stored("clock_step_header.hex")).trim());
  deepStrictEqual([encodeHeader(stepped), decodeHeader(bytes)], [bytes, stepped]);
  deepStrictEqual(stateIdOf(stepped), stateIdOf(header), "older releases must compute the same id");
});

Deno.test("notes with marks, and a node's local record, match their golden files", async () => {
  const clusterId = "0123456789abcdef";
  const writer = { nodeId: 2, site: SITE };
  const origin = { clusterHash: 7, index: 4_712, stamp: { owner: 3, epoch: MARK.epoch, hash: MARK.hash } };
  const drop = { index: 4_712, timeMs: 1_798_106_400_003, last: 2, origin };
  deepStrictEqual(
    [encodeDropNote(drop), drop],
    [stored("marked_dropped.note"), decodeDropNote(stored("marked_dropped.note"))],
  );

  const loss = { wallMs: 1_798_106_400_000, text: "files were deleted" };
  const check = { count: 0, beganMs: 0 };
  const progress = {
    clusterId,
    index: 4_712,
    check,
    owner: 3,
    reach: MARK,
    complete: MARK,
    writer,
    loss,
    isReleased: true,
  } as const;
  deepStrictEqual(
    [encodeProgress(progress), progress],
    [stored("marked_progress.note"), decodeProgress(stored("marked_progress.note"))],
  );

  const epochs = [{ first: 2, last: 4_712, term: 2, hash: MARK.epoch, hasData: true }];
  const conflict = { owner: "3-17", problem: "a copy wrote to it" };
  const record = {
    clusterId,
    epochs,
    site: SITE,
    memberSites: [SITE],
    url: "s3://b/p",
    notedIndex: 4_712,
    conflict,
    behindSinceMs: 17,
  };
  deepStrictEqual(
    [encodeLocalRecord(record), record],
    [stored("archive-state"), decodeLocalRecord(stored("archive-state"))],
  );

  const store = new MemoryObjectStore();
  await reacquireArchive(store, clusterId, { reach: MARK, writer }, 1_798_106_400_000);
  const { bytes, takeover } = (await readOwner(store))!;
  deepStrictEqual([bytes, takeover], [stored("takeover.note"), { reach: MARK, writer }]);
});
