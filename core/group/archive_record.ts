import { ArchiveMemory } from "../archive/history/archive_memory.ts";
import { decodeLocalRecord, encodeLocalRecord, LOCAL_RECORD_PATH } from "../archive/history/local_record.ts";
import type { ArchiveOptions } from "../archive/archive_options.ts";
import { isDiskFull } from "../base/errors.ts";
import type { LogIndex, Milliseconds } from "../base/ids.ts";
import { toError } from "../base/thrown.ts";
import { DamageError } from "../log/corruption.ts";
import { readWholeFile, replaceFile } from "../log/replace_file.ts";
import { EntryType } from "../raft/message.ts";
import type { GroupContext } from "./group_context.ts";

export type ArchiveRecordDeps = Pick<
  GroupContext,
  "clusterId" | "disk" | "clock" | "log" | "store" | "onFatal"
>;

/** Delay before retrying a save that failed because the disk was full. */
const RETRY_MS = 1_000;

/** Keeps this node's archive record up to date with the Raft log and saves the record in the data directory. */
export class ArchiveRecord {
  readonly #deps: ArchiveRecordDeps;
  readonly memory: ArchiveMemory;
  #saving: Promise<void> | undefined;
  #retryMs: Milliseconds = -Infinity;

  constructor(deps: ArchiveRecordDeps, archive: ArchiveOptions) {
    this.#deps = deps;
    const { clusterId, disk, log, store } = deps;
    const bytes = readWholeFile(disk, LOCAL_RECORD_PATH);
    this.memory = new ArchiveMemory({
      clusterId,
      url: archive.store.name,
      site: archive.sites?.own(),
      log: {
        baseIndex: () => log.firstIndex() - 1,
        lastIndex: () => log.lastIndex(),
        publishedIndex: () => store.publishedIndex,
        termAt: (index) => log.termAt(index),
        hashAt: (index) => log.hashAt(index),
        isData: (index) => this.#isData(index),
      },
    }, bytes && decodeLocalRecord(bytes));
  }

  #isData(index: LogIndex): boolean | undefined {
    try {
      return this.#deps.log.entries(index, index, 0)[0]?.type === EntryType.data;
    } catch (error) {
      if (error instanceof DamageError) return undefined;
      throw error;
    }
  }

  /** Call on every tick. */
  tick(): void {
    const { memory } = this;
    memory.history.follow();
    if (!memory.isDirty || this.#saving !== undefined || this.#deps.clock.nowMs() < this.#retryMs) return;
    this.#saving = this.#save().finally(() => this.#saving = undefined);
  }

  /** Saves the record for the last time. `tick` must not be called afterward. */
  async close(): Promise<void> {
    await this.#saving;
    this.memory.history.follow();
    await this.#save();
  }

  async #save(): Promise<void> {
    const { disk, clock, onFatal } = this.#deps;
    this.memory.isDirty = false;
    try {
      await replaceFile(disk, LOCAL_RECORD_PATH, encodeLocalRecord(this.memory.record));
    } catch (error) {
      if (!isDiskFull(error)) return onFatal(toError(error));
      this.memory.isDirty = true;
      this.#retryMs = clock.nowMs() + RETRY_MS;
    }
  }
}
