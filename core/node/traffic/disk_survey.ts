import type { Milliseconds } from "../../base/ids.ts";
import type { Clock, Disk } from "../../base/ports.ts";
import { RESERVE_PATH } from "../../group/storage/disk_reserve.ts";
import type { Log } from "../../log/log.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { DiskUsage } from "../../service/cluster.ts";

/** Each database costs three system calls on the main thread. */
const DATABASES_PER_TICK = 32;
const PAUSE_MS_MIN = 5_000;
/** The pause after a pass is this multiple of its duration, so that an idle node stays mostly idle. */
const PAUSE_FACTOR = 2;
const LARGEST_MAX = 8;
const EXTENSIONS = ["db", "sum", "meta"];

export interface DiskSurveyDeps {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly store: Pick<PageStore, "visible">;
  readonly log: Pick<Log, "bytes">;
}

/** Measures the databases a few at a time, so that no tick or scrape does work that grows with their number. */
export class DiskSurvey {
  readonly #deps: DiskSurveyDeps;
  #pass: Generator<void> | undefined;
  #nextPassMs: Milliseconds = -Infinity;
  #measured: Pick<DiskUsage, "databaseBytes" | "fileBytes" | "largest"> | undefined;

  constructor(deps: DiskSurveyDeps) {
    this.#deps = deps;
  }

  tick(nowMs: Milliseconds): void {
    if (nowMs < this.#nextPassMs) return;
    this.#pass ??= this.#measure(nowMs);
    if (this.#pass.next().done) this.#pass = undefined;
  }

  /** Returns undefined until the first pass ends. */
  usage(): DiskUsage | undefined {
    const { disk, log } = this.#deps;
    return this.#measured && {
      ...this.#measured,
      logBytes: log.bytes,
      reserveBytes: disk.fileBytes?.(RESERVE_PATH) ?? 0,
      totalBytes: disk.totalBytes?.() ?? null,
    };
  }

  *#measure(startMs: Milliseconds): Generator<void> {
    const { clock, disk, store } = this.#deps;
    const largest: DiskUsage["largest"][number][] = [];
    let [databaseBytes, fileBytes, count] = [0, 0, 0];
    for (const { name, fileName, pageCount, pageSize } of store.visible()) {
      const bytes = pageCount * pageSize;
      databaseBytes += bytes;
      for (const extension of EXTENSIONS) fileBytes += disk.fileBytes?.(`db/${fileName}.${extension}`) ?? 0;
      largest.push({ name, bytes });
      largest.sort((a, b) => b.bytes - a.bytes).splice(LARGEST_MAX);
      if (++count % DATABASES_PER_TICK === 0) yield;
    }
    this.#measured = { databaseBytes, fileBytes, largest };
    const endMs = clock.nowMs();
    this.#nextPassMs = endMs + Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (endMs - startMs));
  }
}
