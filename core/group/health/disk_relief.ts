import type { Milliseconds } from "../../base/ids.ts";
import type { Driver } from "../driver.ts";
import type { DiskReserve } from "../storage/disk_reserve.ts";
import type { MemberAdmin } from "../members/member_admin.ts";
import type { GroupOptions } from "../group_options.ts";

interface DiskReliefDeps extends Pick<GroupOptions, "clock" | "handOverMs"> {
  readonly reserve: Pick<DiskReserve, "isFull">;
  readonly driver: Pick<Driver, "role">;
  readonly admin: Pick<MemberAdmin, "transfer">;
}

/**
 * Bounds of the delay between leadership transfers. The delay doubles after each transfer until space is
 * freed. Without this backoff, a cluster whose disks are all full would keep changing leaders, and each new
 * term uses more space.
 */
const PAUSE_MS_MIN = 500;
const PAUSE_MS_MAX = 10_000;

/** Transfers leadership away from a node whose disk is full. */
export class DiskRelief {
  readonly #deps: DiskReliefDeps;
  #nextMs: Milliseconds = 0;
  #pauseMs: Milliseconds = PAUSE_MS_MIN;

  constructor(deps: DiskReliefDeps) {
    this.#deps = deps;
  }

  /** Call on every tick. */
  tick(): void {
    const { reserve, clock, driver, admin, handOverMs } = this.#deps;
    if (!reserve.isFull) this.#pauseMs = PAUSE_MS_MIN;
    if (!reserve.isFull || driver.role !== "leader" || clock.nowMs() < this.#nextMs) return;
    this.#nextMs = clock.nowMs() + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
    // Ignore failures, because there may be no node that can take over.
    admin.transfer(undefined, clock.nowMs() + handOverMs).catch(() => {});
  }
}
