/** The ports of `core/archive` for one leader, with real pages and files but without Raft or SQLite. */
import { Buffer } from "node:buffer";
import { findDifference, packPages } from "../../core/archive/files/pack_pages.ts";
import { FilePages } from "../../core/archive/files/file_pages.ts";
import { unpackFile } from "../../core/archive/files/unpack_file.ts";
import { ArchiveMemory } from "../../core/archive/history/archive_memory.ts";
import type { Site } from "../../core/archive/history/site.ts";
import type { CrcState } from "../../core/archive/ltx/crc64.ts";
import { decodeHeader, encodeHeader, type LtxHeader } from "../../core/archive/ltx/header.ts";
import { PagePacker } from "../../core/archive/ltx/packed_pages.ts";
import { LtxReader } from "../../core/archive/ltx/reader.ts";
import { LtxWriter } from "../../core/archive/ltx/writer.ts";
import { fileName, ownerName, parseFileName, progressName } from "../../core/archive/names.ts";
import { clusterHashOf } from "../../core/archive/owners.ts";
import { decodeProgress, noProgress, type Progress } from "../../core/archive/progress.ts";
import { UnarchivedPages } from "../../core/archive/write/unarchived_pages.ts";
import type { View } from "../../core/pages/database.ts";
import { fileShapeOf } from "../../core/pages/file_shape.ts";
import { CallScript, ScriptedStore } from "./call_script.ts";
import { EntryStore } from "./entry_store.ts";
import { TracedDisk } from "./traced_disk.ts";

export const CLUSTER_ID = `${"a".repeat(31)}1`;
/** The cluster that this one was recovered from, one that was recovered from this one, and an unrelated one. */
export const [FORMER_ID, LATER_ID, OTHER_ID] = [`${"a".repeat(31)}0`, `${"a".repeat(31)}2`, "c".repeat(32)];
export const CLUSTER_HASH = clusterHashOf(CLUSTER_ID);
export const STAMP = { owner: 1, epoch: 0, hash: 0, base: 0, hasSnapshot: false };
export const RENEWAL_MS = 1_000;
export const CHECK_MS = 100_000;

export function siteOf(directory: string, change: Partial<Site> = {}): Site {
  return {
    host: "h",
    machine: "m",
    boot: "b",
    device: "d",
    directory,
    path: "/data",
    mounts: "n",
    ...change,
  };
}

/** Parses `LEVEL:FIRST-LAST`, or the number of a level 0 file. */
export function fileOf(text: string): { level: number; first: number; last: number } {
  const numbers = text.split(/[:-]/).map(Number) as [number, number, number];
  const [level, first, last] = numbers.length === 3 ? numbers : [0, numbers[0], numbers[0]];
  return { level, first, last };
}

/** By default, file n has the log index n and the time 1,000 × n. */
export function headerOf(text: string, change: Partial<LtxHeader> = {}): LtxHeader {
  const { first, last } = fileOf(text);
  const state = { pageSize: 512, pageCount: 3, timeMs: 1_000 * last, index: last, databaseId: 1 };
  return { ...state, first, last, clusterHash: CLUSTER_HASH, ...change };
}

/** @param values the byte value that fills each page, by page number */
export function ltxFile(header: LtxHeader, values: Record<number, number>): Uint8Array {
  const writer = new LtxWriter(header);
  const packer = new PagePacker(header.pageSize, Object.keys(values).length, writer.crc);
  for (const [number, value] of Object.entries(values)) {
    packer.add(Number(number), new Uint8Array(header.pageSize).fill(value));
  }
  return new Uint8Array(Buffer.concat([writer.head, writer.add(packer.finish()), ...writer.end()]));
}

export function readerOf(bytes: Uint8Array): LtxReader {
  const readAt = (into: Uint8Array, offset: number): number => Buffer.from(bytes).copy(into, 0, offset);
  return new LtxReader({ size: () => bytes.length, readAt });
}

/** An archive whose objects a test sets and reads directly. The default database is `shop`. */
export class ArchiveObjects extends ScriptedStore {
  /** Stores only the headers of these files, which are separated by spaces. */
  setHeaders(files: string, change: Partial<LtxHeader> = {}, database = "shop"): void {
    for (const file of files.split(" ").filter(Boolean)) {
      const header = headerOf(file, change);
      this.set(fileName(database, fileOf(file)), encodeHeader(header), header.timeMs);
    }
  }

  setOwner(number: number, clusterId = CLUSTER_ID, more = {}): void {
    this.set(ownerName(number), { version: 1, clusterId, timeMs: 0, ...more });
  }

  setProgress(number: number, change: Partial<Progress> = {}, writtenMs = 0): void {
    this.set(progressName(number), { version: 1, ...noProgress(CLUSTER_ID), ...change }, writtenMs);
  }

  deleteFiles(files: string): void {
    for (const file of files.split(" ")) this.objects.delete(fileName("shop", fileOf(file)));
  }

  header(file: string): LtxHeader {
    return decodeHeader(this.objects.get(fileName("shop", fileOf(file)))!.bytes);
  }

  pagesIn(file: string): number[] {
    const reader = readerOf(this.objects.get(fileName("shop", fileOf(file)))!.bytes);
    const [page, numbers] = [new Uint8Array(reader.header.pageSize), [] as number[]];
    for (let number; (number = reader.next(page)) !== undefined;) numbers.push(number);
    return numbers;
  }

  /** Lists the files in the order in which they were written. */
  files(database = "shop"): string {
    const files = [...this.objects.keys()].map(parseFileName).filter((file) => file?.database === database);
    return files.map((file) => file!.level === 0 ? file!.last : `${file!.level}:${file!.first}-${file!.last}`)
      .join(" ");
  }

  json(name: string): Record<string, unknown> | undefined {
    const object = this.objects.get(name);
    return object && JSON.parse(new TextDecoder().decode(object.bytes));
  }

  get progress(): Progress {
    const name = [...this.objects.keys()].filter((name) => name.includes("/progress/")).sort().at(-1)!;
    return decodeProgress(this.objects.get(name)!.bytes)!;
  }
}

/** Entry n has the running hash 1,000 + n. */
export class ScriptedArchive extends EntryStore {
  readonly script = new CallScript();
  readonly objects = new ArchiveObjects(this.script);
  readonly disk = new TracedDisk();
  readonly events: Record<string, unknown>[] = [];
  /** The first index of each term. */
  readonly termStarts = [1];
  readonly memory = new ArchiveMemory({
    clusterId: CLUSTER_ID,
    url: "memory",
    site: siteOf("own"),
    log: {
      baseIndex: () => 0,
      lastIndex: () => this.lastIndex,
      publishedIndex: () => this.store.publishedIndex,
      termAt: (index) => this.termStarts.filter((start) => start <= index).length,
      hashAt: (index) => index > 0 ? 1_000 + index : 0,
      isData: () => true,
    },
  }, undefined);
  /** Whether a node runs in any other site. */
  isSiteInUse: boolean | undefined;

  constructor(readonly changed = new UnarchivedPages()) {
    super(changed);
  }

  get deps() {
    const { changed, clock, disk, memory, objects: store, script, store: pages } = this;
    return {
      ...{ changed, clock, clusterId: CLUSTER_ID, disk, memory, nodeId: 1, pages, pool: this.#pool(), store },
      ...{
        everyMs: 100,
        keepMs: 10_000,
        leaseRenewalMs: RENEWAL_MS,
        requestsPerSecond: 10_000,
        uploadsMax: 4,
      },
      periods: { windowsMs: [], leaseRenewalMs: RENEWAL_MS, mergedKeepMs: 5_000, checkMs: CHECK_MS },
      sites: { own: () => siteOf("own"), isInUse: () => this.isSiteInUse },
      events: { event: (name: string, facts: object) => void this.events.push({ name, ...facts }) },
      catchUp: (index: number) => script.call(`catchUp ${index}`),
      foreignFiles: () => Promise.resolve(({ clusterHash }: { clusterHash: number }) => clusterHash === 0),
      newPath: () => "restored",
    };
  }

  #pool() {
    const pagesOf = (view: View): FilePages => {
      const readPage = (
        number: number,
        into: Uint8Array,
      ): boolean => (into.set(this.page(view, number)), true);
      return new FilePages({ pageSize: view.database.pageSize, readPage }, fileShapeOf(view));
    };
    return {
      unpack: ({ ltx, into }: { ltx: string; into: string }) =>
        this.script.call("unpack").then(() => unpackFile(this.disk, ltx, into)),
      pages: {
        packPages: (view: View, numbers: Uint32Array, crc: CrcState) =>
          Promise.resolve(packPages(pagesOf(view), numbers, crc)),
        comparePages: (view: View, path: string, first: number, count: number) =>
          this.script.call("compare").then(() =>
            findDifference(pagesOf(view), this.disk.openFile(path, "read"), first, count)
          ),
      },
    };
  }
}
