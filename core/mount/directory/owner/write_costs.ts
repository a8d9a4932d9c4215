import { RecentMap } from "../../../base/collections/recent_map.ts";
import type { Milliseconds } from "../../../base/ids.ts";
import { shellWord } from "../../../base/mounts/mount_options_text.ts";
import type { DirectoryPorts } from "../ports.ts";
import { databaseOf, isDatabase } from "../unnamed/sqlite_files.ts";
import { type Path, textOfPath } from "../stored_format.ts";

/** A small transaction changes a few chunks of its database. An upload fills a batch. */
const SMALL_CHUNKS_MAX = 4;
const DAY_MS = 86_400_000;
const GIGABYTE = 1e9;
const DAILY_BYTES_MAX = 2 * GIGABYTE;
/** A rate counts if it was measured for this long, with changes in this many different seconds. A burst does not. */
const PERIOD_MS = 60_000;
const BUSY_SECONDS_MIN = 20;
/** This bounds the memory. An evicted file is measured again from the start. */
const FILES_MAX = 1_000;

interface Period {
  readonly startMs: Milliseconds;
  readonly busySeconds: Set<number>;
  bytes: number;
}

/** Warns, once a day for each file, if its small changes fill the Raft log. Each one stores whole chunks again. */
export class WriteCosts {
  readonly #ports: Pick<DirectoryPorts, "clock" | "disk" | "report">;
  readonly #periods = new RecentMap<Path, Period>(FILES_MAX);
  readonly #warnedMs = new RecentMap<Path, Milliseconds>(FILES_MAX);

  constructor(ports: Pick<DirectoryPorts, "clock" | "disk" | "report">) {
    this.#ports = ports;
  }

  /** @param chunkCounts the number of chunks that a batch has stored of each file */
  noteBatch(chunkCounts: ReadonlyMap<Path, number>, loggedBytes: number): void {
    const bytesPerChunk = loggedBytes / chunkCounts.values().reduce((sum, count) => sum + count, 0);
    for (const [path, count] of chunkCounts) {
      if (count <= SMALL_CHUNKS_MAX) this.#add(databaseOf(path), count * bytesPerChunk);
    }
  }

  #add(path: Path, bytes: number): void {
    const nowMs = this.#ports.clock.nowMs();
    const period = this.#periods.get(path) ?? { startMs: nowMs, busySeconds: new Set(), bytes: 0 };
    this.#periods.set(path, period);
    period.bytes += bytes;
    period.busySeconds.add(Math.floor(nowMs / 1_000));
    if (nowMs < period.startMs + PERIOD_MS) return;
    this.#periods.delete(path);
    const dailyBytes = period.bytes / (nowMs - period.startMs) * DAY_MS;
    if (dailyBytes < DAILY_BYTES_MAX || period.busySeconds.size < BUSY_SECONDS_MIN) return;
    if (nowMs < (this.#warnedMs.get(path) ?? -Infinity) + DAY_MS) return;
    this.#warnedMs.set(path, nowMs);
    this.#ports.report(
      `Warning: at the last minute's rate, small changes to ${textOfPath(path)} add ` +
        `${Math.round(dailyBytes / GIGABYTE)} GB a day to each node's Raft log. ${this.#adviceFor(path)}`,
    );
  }

  #adviceFor(path: Path): string {
    const text = textOfPath(path);
    if (isDatabase(this.#ports.disk, path)) {
      return `To make its commits cheaper, add --replicate ${
        shellWord(`${text}=DATABASE`)
      } with walraft files upload`;
    }
    const pattern = `/${text.replace(/[\\*?[]| $/g, "\\$&")}`;
    return `If a successor does not need it, add --exclude ${shellWord(pattern)} with walraft files upload`;
  }
}
