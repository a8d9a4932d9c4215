import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { DatabaseTraffic } from "../../service/cluster.ts";

/** A database's rates are averaged over this window. */
const WINDOW_MS = 60_000;

interface Counts {
  reads: number;
  writes: number;
}

/**
 * Counts calls for each database that was used in the last two minutes. The previous minute's counts get less
 * weight as the current minute progresses, so the rates change smoothly. Idle databases use no memory.
 */
export class BusyDatabases {
  readonly #exists: (name: string) => boolean;
  #before: ReadonlyMap<string, Counts> = new Map();
  #now = new Map<string, Counts>();
  #sinceMs: Milliseconds;
  readonly #startMs: Milliseconds;

  /**
   * @param exists used to ignore nonexistent databases, because clients could otherwise add any number of
   * names
   */
  constructor(nowMs: Milliseconds, exists: (name: string) => boolean) {
    this.#sinceMs = this.#startMs = nowMs;
    this.#exists = exists;
  }

  count(name: string, kind: keyof Counts, count = 1): void {
    let counts = this.#now.get(name);
    if (counts === undefined) {
      if (this.#now.size >= LIMITS.busyDatabasesMax || !this.#exists(name)) return;
      this.#now.set(name, counts = { reads: 0, writes: 0 });
    }
    counts[kind] += count;
  }

  /** Advances the window. It must be called every few seconds. */
  tick(nowMs: Milliseconds): void {
    const elapsedMs = nowMs - this.#sinceMs;
    if (elapsedMs < WINDOW_MS) return;
    this.#before = elapsedMs < 2 * WINDOW_MS ? this.#now : new Map();
    this.#now = new Map();
    this.#sinceMs = nowMs;
  }

  /** Returns the rates, busiest database first. */
  list(nowMs: Milliseconds): readonly DatabaseTraffic[] {
    const fading = Math.max(0, 1 - (nowMs - this.#sinceMs) / WINDOW_MS);
    const seconds = Math.min(WINDOW_MS, Math.max(1_000, nowMs - this.#startMs)) / 1_000;
    const rate = (name: string, kind: keyof Counts): number =>
      ((this.#before.get(name)?.[kind] ?? 0) * fading + (this.#now.get(name)?.[kind] ?? 0)) / seconds;
    const names = new Set([...this.#before.keys(), ...this.#now.keys()]);
    return busiest(
      [...names].map((name) => ({ name, reads: rate(name, "reads"), writes: rate(name, "writes") })),
    );
  }
}

export function busiest(databases: DatabaseTraffic[]): readonly DatabaseTraffic[] {
  const total = ({ reads, writes }: DatabaseTraffic): number => reads + writes;
  return databases.sort((a, b) => total(b) - total(a)).slice(0, LIMITS.databasesToldMax);
}
