import type { DatabaseId, LogIndex, Milliseconds, PageNumber } from "../../base/ids.ts";
import type { Clock, Disk, DiskFile, EventSink } from "../../base/ports.ts";
import { crc32 } from "../../codec/crc32.ts";
import type { Log } from "../../log/log.ts";
import { databaseFile } from "../../pages/checkpoint_meta.ts";
import type { Database } from "../../pages/database.ts";
import { PageSumReader } from "../../pages/page_sums.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { Checkpoints } from "../storage/checkpoints.ts";
import type { Repair } from "./repair.ts";

interface ScrubberDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly log: Log;
  readonly store: PageStore;
  readonly repair: Repair;
  readonly checkpoints: Pick<Checkpoints, "isCopying">;
}

/** The read rate: about 80 GB a day, or a thousandth of a disk's throughput. */
const BYTES_PER_SECOND = 1024 * 1024;
/** The number of bytes checked per step. One step takes well under a millisecond on the main thread. */
const CHUNK_BYTES = 256 * 1024;
/** The pause after a step, as a multiple of its duration. On a busy disk, a step blocks the main thread. */
const PAUSE_FACTOR_MIN = 100;
/** Delay between full passes. */
const REST_MS = 600_000;

/** The position of the current pass, which covers the Raft log first and then each database. */
type Place =
  | { readonly at: "log"; readonly next: LogIndex }
  | { readonly at: "file"; readonly databaseId: DatabaseId; readonly next: PageNumber };

/**
 * Slowly and continuously rereads stored data, so that corruption is found while other nodes can still supply
 * intact copies. It passes any corruption to `Repair`.
 */
export class Scrubber {
  readonly #deps: ScrubberDeps;
  #place: Place = { at: "log", next: 0 };
  /** The databases that the current pass has not reached yet. */
  #ahead: Iterator<Database> = [].values();
  #nextMs: Milliseconds;
  checkedBytes = 0;

  constructor(deps: ScrubberDeps) {
    this.#deps = deps;
    this.#nextMs = deps.clock.nowMs();
  }

  /** Checks one chunk if it is due. Call on every tick. */
  tick(): void {
    const nowMs = this.#deps.clock.nowMs();
    if (nowMs < this.#nextMs) return;
    const bytes = this.#place.at === "log" ? this.#checkLog(this.#place.next) : this.#checkFile(this.#place);
    this.checkedBytes += bytes;
    const pauseMs = Math.max(
      1_000 * bytes / BYTES_PER_SECOND,
      PAUSE_FACTOR_MIN * (this.#deps.clock.nowMs() - nowMs),
    );
    this.#nextMs = Math.max(this.#nextMs, nowMs + pauseMs);
  }

  #checkLog(from: LogIndex): number {
    const { log, repair } = this.#deps;
    const { next, damaged } = log.scrub(from, CHUNK_BYTES);
    if (damaged !== undefined) repair.entry(damaged);
    if (next > from) {
      this.#place = { at: "log", next };
      return CHUNK_BYTES;
    }
    this.#ahead = this.#deps.store.visible();
    this.#nextDatabase();
    return 0;
  }

  #nextDatabase(): void {
    for (let next = this.#ahead.next(); next.done !== true; next = this.#ahead.next()) {
      if (!isChecked(next.value)) continue;
      this.#place = { at: "file", databaseId: next.value.id, next: 1 };
      return;
    }
    this.#place = { at: "log", next: 0 };
    this.#nextMs = this.#deps.clock.nowMs() + REST_MS;
    this.#deps.events.event("scrub_done", { checkedBytes: this.checkedBytes });
  }

  #checkFile({ databaseId, next }: Place & { at: "file" }): number {
    const { disk, store, checkpoints } = this.#deps;
    if (checkpoints.isCopying) return 0;
    const database = store.get(databaseId);
    const path = database === undefined ? "" : databaseFile(database.fileName);
    if (database === undefined || !isChecked(database) || next > database.checkpoint.pageCount) {
      this.#nextDatabase();
      return 0;
    }
    const { pageSize, checkpoint } = database;
    const count = Math.min(Math.ceil(CHUNK_BYTES / pageSize), checkpoint.pageCount - next + 1);
    const file = disk.openFile(path, "read");
    const sums = new PageSumReader(disk, database.fileName);
    try {
      for (let page = next; page < next + count; page++) this.#checkPage(database, file, sums, page);
    } finally {
      sums.close();
      file.close();
    }
    this.#place = { at: "file", databaseId, next: next + count };
    return count * pageSize;
  }

  #checkPage(database: Database, file: DiskFile, sums: PageSumReader, pageNumber: PageNumber): void {
    const bytes = new Uint8Array(database.pageSize);
    const read = file.readAt(bytes, (pageNumber - 1) * database.pageSize);
    const expected = sums.get(pageNumber);
    if (read === bytes.length && crc32(bytes) === expected) return;
    // Ignore the mismatch if the log has a newer version of the page. An interrupted checkpoint may have
    // written that version to the file, and readers use the log's version anyway.
    if (database.feed.replaces(pageNumber)) return;
    this.#deps.repair.page(database.id, {
      place: "file",
      path: databaseFile(database.fileName),
      pageNumber,
      at: database.published,
      expected,
    });
  }
}

/** Whether the database has a file with page checksums. */
function isChecked({ checkpoint }: Database): boolean {
  return checkpoint.index > 0 && checkpoint.hasSums === true;
}
