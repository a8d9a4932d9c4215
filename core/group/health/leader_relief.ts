import type { Milliseconds } from "../../base/ids.ts";
import type { Driver } from "../driver.ts";
import type { MemberAdmin } from "../members/member_admin.ts";
import type { GroupContext } from "../group_context.ts";
import type { WritePath } from "../writes/write_path.ts";
import { FITNESS } from "../call_types.ts";
import type { NodeHealth } from "./node_health.ts";
import type { PeerHealth } from "./peer_health.ts";

interface LeaderReliefDeps extends Pick<GroupContext, "clock" | "handOverMs"> {
  readonly health: Pick<NodeHealth, "fitness">;
  readonly peers: Pick<PeerHealth, "isFitter">;
  readonly driver: Pick<Driver, "role">;
  readonly writes: Pick<WritePath, "hasLongWrite">;
  readonly admin: Pick<MemberAdmin, "transfer" | "successor">;
}

/**
 * Bounds of the delay between leadership transfers, which doubles until this node recovers. A transfer can
 * fail.
 */
const PAUSE_MS_MIN = 500;
const PAUSE_MS_MAX = 10_000;
/** A transfer aborts open transactions, so a leader that still accepts writes gets this long to recover. */
const IMPAIRED_MS_MAX = 10_000;

/** Transfers leadership from an unhealthy node to a fitter one. If no node is fitter, the leader stays. */
export class LeaderRelief {
  readonly #deps: LeaderReliefDeps;
  #neededSinceMs: Milliseconds | undefined;
  #nextMs: Milliseconds = 0;
  #pauseMs: Milliseconds = PAUSE_MS_MIN;

  constructor(deps: LeaderReliefDeps) {
    this.#deps = deps;
  }

  get isNeeded(): boolean {
    return this.#deps.driver.role === "leader" && this.#deps.health.fitness < FITNESS.healthy;
  }

  /** Call on every tick. */
  tick(): void {
    const { health: { fitness }, peers, clock, admin, writes, handOverMs } = this.#deps;
    const nowMs = clock.nowMs();
    if (fitness === FITNESS.healthy) this.#pauseMs = PAUSE_MS_MIN;
    const sinceMs = this.#neededSinceMs = this.isNeeded ? this.#neededSinceMs ?? nowMs : undefined;
    if (sinceMs === undefined || nowMs < this.#nextMs) return;
    if (fitness === FITNESS.impaired && (nowMs < sinceMs + IMPAIRED_MS_MAX || writes.hasLongWrite)) return;
    // Earlier reports do not count, because the same problem may have reached every node since.
    const to = admin.successor((id) => peers.isFitter(id, fitness, sinceMs));
    if (to === undefined) return;
    this.#nextMs = nowMs + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
    // A later tick retries a failed transfer.
    admin.transfer(to, nowMs + handOverMs, 0).catch(() => {});
  }
}
