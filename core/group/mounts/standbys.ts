import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { MountReport, StandbyStatus } from "../../service/mounts.ts";

interface Standby {
  readonly report: MountReport;
  readonly sinceMs: Milliseconds;
  readonly seenMs: Milliseconds;
}

/** The standbys that have recently asked for one mounted database. */
export class Standbys {
  readonly #byHolder = new Map<string, Standby>();

  /** Ignores a new standby while the list is full. */
  add(holder: string, report: MountReport, nowMs: Milliseconds): void {
    this.#expire(nowMs);
    const known = this.#byHolder.get(holder);
    if (known === undefined && this.#byHolder.size === LIMITS.mountStandbysMax) return;
    this.#byHolder.set(holder, { report, sinceMs: known?.sinceMs ?? nowMs, seenMs: nowMs });
  }

  /** Returns the standbys, sorted by name. */
  list(nowMs: Milliseconds): StandbyStatus[] {
    this.#expire(nowMs);
    return [...this.#byHolder].map(([holder, { report, sinceMs, seenMs }]) => ({
      holder,
      waitedMs: seenMs - sinceMs,
      ...report,
    }))
      .sort((a, b) => a.holder < b.holder ? -1 : 1);
  }

  #expire(nowMs: Milliseconds): void {
    for (const [holder, { seenMs }] of this.#byHolder) {
      if (nowMs - seenMs > LIMITS.mountLeaseMs) this.#byHolder.delete(holder);
    }
  }
}
