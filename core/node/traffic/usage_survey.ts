import type { DiskUsage } from "../../base/resources/disk_usage.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { NodeRuntimeOptions } from "../node_runtime_options.ts";

/** A measurement is reused for this multiple of its duration, which grows with the number of databases. */
const REUSE_FACTOR = 30;
const REUSE_MS = { min: 5_000, max: 120_000 };
/** An older measurement would mislead, so it is not reported while the next one runs. */
const AGE_MS_MAX = 600_000;
const LARGEST_MAX = 8;

export interface UsageSurveyDeps extends Pick<NodeRuntimeOptions, "clock" | "disk" | "measureHost"> {
  readonly store: Pick<PageStore, "visible">;
}

/** Measures the node's disk and memory usage on demand, so that an unmonitored node does no work for it. */
export class UsageSurvey {
  latest: { readonly disk?: DiskUsage | undefined; readonly residentBytes?: number | undefined } = {};
  readonly #deps: UsageSurveyDeps;
  #running: Promise<void> | undefined;
  #expiresMs: Milliseconds = -Infinity;

  constructor(deps: UsageSurveyDeps) {
    this.#deps = deps;
  }

  /** Updates `latest` unless it is recent. After `waitMs`, the measurement continues in the background. */
  async refresh(waitMs: Milliseconds): Promise<void> {
    const { clock } = this.#deps;
    if (clock.nowMs() < this.#expiresMs) return;
    if (clock.nowMs() > this.#expiresMs + AGE_MS_MAX) this.latest = {};
    this.#running ??= this.#measure().finally(() => this.#running = undefined);
    const timeout = Promise.withResolvers<void>();
    await Promise.race([this.#running, timeout.promise]).finally(clock.after(waitMs, timeout.resolve));
  }

  async #measure(): Promise<void> {
    const { clock, disk, measureHost } = this.#deps;
    const startMs = clock.nowMs();
    const { directory, residentBytes } = await measureHost?.() ?? {};
    const totalBytes = disk.totalBytes?.() ?? null;
    this.latest = {
      disk: directory && { ...directory, totalBytes, ...this.#databaseSizes() },
      residentBytes,
    };
    const reuseMs = Math.max(REUSE_MS.min, REUSE_FACTOR * (clock.nowMs() - startMs));
    this.#expiresMs = clock.nowMs() + Math.min(REUSE_MS.max, reuseMs);
  }

  #databaseSizes(): Pick<DiskUsage, "databaseBytes" | "largest"> {
    const largest: DiskUsage["largest"][number][] = [];
    let databaseBytes = 0;
    for (const { name, pageCount, pageSize } of this.#deps.store.visible()) {
      const bytes = pageCount * pageSize;
      databaseBytes += bytes;
      if (bytes <= (largest[LARGEST_MAX - 1]?.bytes ?? 0)) continue;
      largest.push({ name, bytes });
      largest.sort((a, b) => b.bytes - a.bytes).splice(LARGEST_MAX);
    }
    return { databaseBytes, largest };
  }
}
