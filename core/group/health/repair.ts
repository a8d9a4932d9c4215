/**
 * Brings damaged bytes back from other members: an entry of the log as a whole, proven by the running hash, or a page of
 * a `.db` file, proven by its checksum.
 */
import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex, Milliseconds, PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock, Disk, DiskFile, EventSink } from "../../base/ports.ts";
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
import type { SqlPool } from "../../executor/pool.ts";

type RepairMethod = "log_entry" | "page";

export interface RepairDeps {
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

/** Pause before bytes are asked for again that nobody could supply. */
const RETRY_MS = 5_000;

export class Repair {
  readonly #deps: RepairDeps;
  /** Repairs under way, and those that failed lately with the time from which on they may be tried again. */
  readonly #known = new Map<string, Milliseconds>();
  repairedCount = 0;
  failedCount = 0;

  constructor(deps: RepairDeps) {
    this.#deps = deps;
  }

  /** A page was read that is not what was written. Reports may repeat and may be late. */
  page(databaseId: DatabaseId, corruption: PageCorruption): void {
    if (corruption.place === "log") {
      const index = this.#deps.log.indexAt(corruption.position);
      return index === undefined ? undefined : this.entry(index);
    }
    const database = this.#deps.store.get(databaseId);
    // Of a view that was given up: a newer copy has taken the page's place.
    if (database === undefined || corruption.at < database.historyFrom) return;
    this.#once(
      `page ${corruption.pageNumber} of ${corruption.path}`,
      () => this.#repairPage(database, corruption.pageNumber),
    );
  }

  /** A durable entry of the log is damaged. */
  entry(index: LogIndex): void {
    this.#once(`entry ${index} of the log`, () => this.#repairEntry(index));
  }

  /** Bounded: damage beyond that is found again. */
  #once(what: string, work: () => Promise<boolean>): void {
    const { clock, events, onFatal } = this.#deps;
    const notBeforeMs = this.#known.get(what);
    if (notBeforeMs !== undefined && clock.nowMs() < notBeforeMs) return;
    if (notBeforeMs === undefined && this.#known.size >= LIMITS.repairsKnownMax) return;
    this.#known.set(what, Infinity);
    events.event("damage_found", { what });
    work().then((isRepaired) => {
      if (isRepaired) {
        this.#known.delete(what);
        this.repairedCount++;
        return events.event("damage_repaired", { what });
      }
      this.failedCount++;
      this.#known.set(what, clock.nowMs() + RETRY_MS);
      events.event("damage_not_repaired", {
        what,
        reason: "no other member could supply it; it is tried again",
      });
    }).catch((error) => onFatal(error instanceof Error ? error : new Error(String(error))));
  }

  async #repairEntry(index: LogIndex): Promise<boolean> {
    const { log, store, onFatal } = this.#deps;
    // Gone meanwhile, cut or truncated: nothing to repair.
    const isGone = (): boolean => index < log.firstIndex() || index > log.syncedIndex;
    const outcome = await this.#fromAnyone("log_entry", { index }, async (entry) => {
      if (!isGone()) await log.repair(entry);
      return true;
    });
    if (outcome !== "nobody_has_it" || isGone()) return outcome === "repaired" || isGone();
    // All others have cut it from their logs. Where nothing here needs it either, it is only waiting to go.
    const { neededPosition } = store;
    if (neededPosition === Infinity || index < (log.indexAt(neededPosition) ?? 0)) return false;
    onFatal(
      entriesCorrupt([{
        segment: "raft/log",
        fromIndex: index,
        toIndex: index,
        why: "no member has it any more",
      }]),
    );
    return false;
  }

  async #repairPage(database: Database, pageNumber: PageNumber): Promise<boolean> {
    const { store, checkpoints, pool } = this.#deps;
    const request = { databaseId: database.id, pageNumber, at: database.checkpoint.index };
    const outcome = await this.#fromAnyone("page", request, (response) =>
      checkpoints.alone(async () => {
        const isGone = store.get(database.id) !== database || database.checkpoint.index !== request.at;
        if (isGone) return true;
        const isPut = await this.#putPage(database, pageNumber, response);
        // What its sessions keep of the file may be wrong.
        if (isPut) pool.reopen(database);
        return isPut;
      }));
    return outcome === "repaired";
  }

  /** No checkpoint runs. Returns false when the page offered is not the one that was lost. */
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
      // A page of another index counts only if it is the same there: its checksum says so, or what lies here does. A member
      // that lags proves nothing: what it has and what a lost write left here may be the same old page.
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

  /** Mends a checksum: all are written anew, as a checkpoint does. */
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

  /** Asks one member after the other until one has an answer that can be used. */
  async #fromAnyone<M extends RepairMethod>(
    method: M,
    request: GroupMethods[M]["request"],
    use: (response: NonNullable<GroupMethods[M]["answer"]>) => Promise<boolean>,
  ): Promise<"repaired" | "nobody_has_it" | "not_now"> {
    const { known: { others }, calls, events } = this.#deps;
    let haveNot = 0;
    for (const { id: member } of others) {
      try {
        const response = await calls.to(member, method, request);
        if (response === null) haveNot++;
        else if (await use(response as NonNullable<GroupMethods[M]["answer"]>)) return "repaired";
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

/** An entry as this member has it, checked; null when it is not there, or is damaged here as well. */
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

/** A page as this member has it, checked. */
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
    const bytes = await pool.readPages(view, pageNumber, 1);
    return { index: isKept ? at : view.index, bytes };
  } finally {
    view.close();
  }
}
