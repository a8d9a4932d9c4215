/**
 * Repairs corrupt data with copies from other nodes: either a whole log entry, verified by the running hash,
 * or a page of a `.db` file, verified by its checksum.
 */
import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex, Milliseconds, PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock, Disk, DiskFile, EventSink } from "../../base/ports.ts";
import { toError } from "../../base/thrown.ts";
import { crc32 } from "../../codec/crc32.ts";
import { DamageError, entriesCorrupt } from "../../log/corruption.ts";
import type { Log } from "../../log/log.ts";
import { databaseFile } from "../../pages/checkpoint_meta.ts";
import type { Database } from "../../pages/database.ts";
import type { PageCorruption } from "../../pages/page_corruption.ts";
import { PageSumReader, PageSumWriter, sumFile } from "../../pages/page_sums.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { Entry } from "../../raft/message.ts";
import type { Checkpoints } from "../storage/checkpoints.ts";
import type { GroupCalls, GroupMethods, PageRequest, PageResponse } from "../group_calls.ts";
import type { KnownMembers } from "../members/known_members.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";

type RepairMethod = "log_entry" | "page";

interface RepairDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly log: Log;
  readonly store: PageStore;
  readonly checkpoints: Checkpoints;
  readonly known: Pick<KnownMembers, "others">;
  readonly calls: GroupCalls;
  readonly pool: Pick<SqlPool, "reopen">;
  readonly onFatal: (error: Error) => void;
}

/** Delay before retrying a repair if no node could supply the data. */
const RETRY_MS = 5_000;

export class Repair {
  readonly #deps: RepairDeps;
  /** Repairs in progress and recently failed repairs, each with the earliest time at which it may be retried. */
  readonly #known = new Map<string, Milliseconds>();
  /** The tracked repairs whose last attempt failed, the least recently tried first. */
  readonly #failed = new Map<string, () => Promise<boolean>>();
  /** The database of each tracked page. */
  readonly #owners = new Map<string, DatabaseId>();
  #nextRetryMs: Milliseconds = -Infinity;
  repairedCount = 0;
  failedCount = 0;

  constructor(deps: RepairDeps) {
    this.#deps = deps;
  }

  /** The number of corrupt pages and log entries that could not be repaired, and a description of one. */
  get unrepaired(): { readonly count: number; readonly first: string | undefined } {
    return { count: this.#failed.size, first: this.#failed.keys().next().value };
  }

  /** Whether the database's file has a corrupt page that could not be repaired. */
  hasUnrepairedPage(databaseId: DatabaseId): boolean {
    return this.#failed.size > 0 && this.#failed.keys().some((what) => this.#owners.get(what) === databaseId);
  }

  /** Retries one failed repair at a time. Call on every tick. */
  tick(): void {
    const [oldest] = this.#failed;
    if (oldest === undefined || this.#deps.clock.nowMs() < this.#nextRetryMs) return;
    this.#nextRetryMs = this.#deps.clock.nowMs() + RETRY_MS;
    // A failure must not delay the repair that a read requests next.
    this.#once(...oldest, 0);
  }

  /** Repairs a page that failed its checksum. Reports may be duplicated or stale. */
  page(databaseId: DatabaseId, corruption: PageCorruption): void {
    if (corruption.place === "log") {
      const index = this.#deps.log.indexAt(corruption.position);
      return index === undefined ? undefined : this.entry(index);
    }
    const database = this.#deps.store.get(databaseId);
    // Ignore a report from an expired view, because a newer checkpoint has replaced the page.
    if (database === undefined || corruption.at < database.historyFrom) return;
    const { pageNumber, path } = corruption;
    const what = `page ${pageNumber} of ${path}`;
    this.#once(what, async () => {
      if (this.#failed.has(what) && this.#isSuperseded(database, pageNumber)) return true;
      return await this.#repairPage(database, pageNumber);
    });
    if (this.#known.has(what)) this.#owners.set(what, databaseId);
  }

  /** Repairs a corrupt durable log entry. */
  entry(index: LogIndex): void {
    this.#once(`entry ${index} of the log`, () => this.#repairEntry(index));
  }

  /**
   * Starts a repair unless it is already tracked. If too many repairs are tracked, the report is dropped; the
   * corruption will be reported again.
   * @param pauseMs the delay before the next attempt, if this one fails
   */
  #once(what: string, work: () => Promise<boolean>, pauseMs = RETRY_MS): void {
    const { clock, events, onFatal } = this.#deps;
    const notBeforeMs = this.#known.get(what);
    if (notBeforeMs !== undefined && clock.nowMs() < notBeforeMs) return;
    if (notBeforeMs === undefined && this.#known.size >= LIMITS.repairsKnownMax) return;
    this.#known.set(what, Infinity);
    const isRetry = this.#failed.has(what);
    if (!isRetry) events.event("damage_found", { what });
    work().then((isRepaired) => {
      this.#failed.delete(what);
      if (isRepaired) {
        this.#known.delete(what);
        this.#owners.delete(what);
        this.repairedCount++;
        events.event("damage_repaired", { what });
        // A peer is reachable again. Otherwise, each failed repair would wait for another read to fail.
        for (const [other, retry] of this.#failed) this.#once(other, retry);
        return;
      }
      this.#failed.set(what, work);
      this.failedCount++;
      this.#known.set(what, clock.nowMs() + pauseMs);
      if (isRetry) return;
      events.event("damage_not_repaired", {
        what,
        reason: "no other node could supply the data; the repair will be retried",
      });
    }).catch((error) => onFatal(toError(error)));
  }

  async #repairEntry(index: LogIndex): Promise<boolean> {
    const { log, store, onFatal } = this.#deps;
    // The entry needs no repair if it has since been compacted or truncated.
    const isGone = (): boolean => index < log.firstIndex() || index > log.syncedIndex;
    const outcome = await this.#fromAnyone("log_entry", { index }, async (entry) => {
      if (!isGone()) await log.repair(entry);
      return true;
    });
    if (outcome !== "nobody_has_it" || isGone()) return outcome === "repaired" || isGone();
    // All other nodes have compacted the entry away. That is harmless if this node no longer needs it either.
    const { neededPosition } = store;
    if (neededPosition === Infinity || index < (log.indexAt(neededPosition) ?? 0)) return false;
    onFatal(
      entriesCorrupt([{
        segment: "raft/log",
        fromIndex: index,
        toIndex: index,
        why: "no node has it anymore",
      }]),
    );
    return false;
  }

  /** Whether a page no longer needs repair, because its database was dropped or a checkpoint overwrote it. */
  #isSuperseded(database: Database, pageNumber: PageNumber): boolean {
    const { disk, store, checkpoints } = this.#deps;
    if (store.get(database.id) !== database || database.droppedAt !== undefined) return true;
    if (checkpoints.isCopying || !disk.exists(databaseFile(database.fileName))) return false;
    const file = disk.openFile(databaseFile(database.fileName), "read");
    const sums = new PageSumReader(disk, database.fileName);
    try {
      const bytes = new Uint8Array(database.pageSize);
      file.readAt(bytes, (pageNumber - 1) * bytes.length);
      return crc32(bytes) === sums.get(pageNumber);
    } finally {
      sums.close();
      file.close();
    }
  }

  async #repairPage(database: Database, pageNumber: PageNumber): Promise<boolean> {
    const { store, checkpoints, pool } = this.#deps;
    // A retry can come after the database was dropped or shrank.
    if (store.get(database.id) !== database || pageNumber > database.checkpoint.pageCount) return true;
    const request = { databaseId: database.id, pageNumber, at: database.checkpoint.index };
    const outcome = await this.#fromAnyone("page", request, (response) =>
      checkpoints.alone(async () => {
        const isGone = store.get(database.id) !== database || database.checkpoint.index !== request.at;
        if (isGone) return true;
        const isPut = await this.#putPage(database, pageNumber, response);
        // Open sessions may have cached the corrupt data.
        if (isPut) pool.reopen(database);
        return isPut;
      }));
    return outcome === "repaired";
  }

  /**
   * Writes a page fetched from another node over the corrupt page. Returns false without writing if the
   * fetched page may be a different version. Must not be called while a checkpoint is running.
   */
  async #putPage(
    database: Database,
    pageNumber: PageNumber,
    { index, bytes }: PageResponse,
  ): Promise<boolean> {
    const { disk } = this.#deps;
    const { fileName, pageSize, checkpoint } = database;
    if (bytes.length !== pageSize) return false;
    const sums = new PageSumReader(disk, fileName);
    const expected = sums.get(pageNumber);
    sums.close();
    const sum = crc32(bytes);
    const file = disk.openFile(databaseFile(fileName), "write");
    try {
      // Accept the fetched page if it matches the stored checksum or is from the checkpoint's index. Also
      // accept a page from a later index if it equals the bytes on disk. For a page from an earlier index,
      // equal bytes prove nothing: after a lost write, the local page would be equally stale.
      const isVerified = sum === expected || index === checkpoint.index ||
        (index > checkpoint.index && isAt(file, bytes, pageNumber));
      if (!isVerified) return false;
      file.writeAt(bytes, (pageNumber - 1) * pageSize);
      await file.sync();
    } finally {
      file.close();
    }
    if (sum !== expected) await this.#putSum(database, pageNumber, sum);
    return true;
  }

  /** Fixes one checksum by rewriting the whole checksum file, as a checkpoint does. */
  async #putSum(database: Database, pageNumber: PageNumber, sum: number): Promise<void> {
    const { disk } = this.#deps;
    const { fileName, pageSize, checkpoint } = database;
    const reader = new PageSumReader(disk, fileName);
    const writer = new PageSumWriter(disk, sumFile(fileName), pageSize);
    try {
      for (let page = 1; page <= checkpoint.pageCount; page++) {
        writer.add(page === pageNumber ? sum : reader.get(page) ?? 0);
      }
      await writer.finish();
    } finally {
      reader.close();
      writer.close();
    }
    await disk.syncDirectory("db");
  }

  /** Asks the other nodes in turn until one returns a usable response. */
  async #fromAnyone<M extends RepairMethod>(
    method: M,
    request: GroupMethods[M]["request"],
    use: (response: NonNullable<GroupMethods[M]["response"]>) => Promise<boolean>,
  ): Promise<"repaired" | "nobody_has_it" | "not_now"> {
    const { known: { others }, calls, events } = this.#deps;
    let haveNot = 0;
    for (const { id: member } of others) {
      try {
        const response = await calls.to(member, method, request);
        if (response === null) haveNot++;
        else if (await use(response as NonNullable<GroupMethods[M]["response"]>)) return "repaired";
      } catch (error) {
        if (!(error instanceof NodeError)) throw error;
        events.event("repair_refused", { member, method, reason: error.message });
      }
    }
    return others.length > 0 && haveNot === others.length ? "nobody_has_it" : "not_now";
  }
}

function isAt(file: DiskFile, bytes: Uint8Array, pageNumber: PageNumber): boolean {
  const found = new Uint8Array(bytes.length);
  file.readAt(found, (pageNumber - 1) * bytes.length);
  return found.every((byte, i) => byte === bytes[i]);
}

/** Returns a verified local entry, or null if it is missing or is corrupt on this node too. */
export function readEntry(log: Log, index: LogIndex, repair: Repair): Entry | null {
  if (index < log.firstIndex() || index > log.lastIndex()) return null;
  try {
    return log.entries(index, index, 1)[0] ?? null;
  } catch (error) {
    if (!(error instanceof DamageError)) throw error;
    repair.entry(index);
    return null;
  }
}

/** Returns this node's version of a page, verified against its checksum. */
export async function readPage(
  store: PageStore,
  pool: SqlPool,
  { databaseId, pageNumber, at }: PageRequest,
): Promise<PageResponse | null> {
  const database = store.get(databaseId);
  if (database === undefined || database.published === 0 || database.origin !== undefined) return null;
  const isKept = at >= database.historyFrom && at <= store.publishedIndex;
  const view = isKept ? database.openView(at) : database.openView();
  try {
    if (pageNumber > database.pageCountAt(view.index)) return null;
    const bytes = await pool.pages.readPages(view, pageNumber, 1);
    return { index: isKept ? at : view.index, bytes };
  } finally {
    view.close();
  }
}
