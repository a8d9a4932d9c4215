import type { CancelSignal } from "../../../../core/base/ports.ts";
import type { Cluster } from "../../../../core/service/cluster.ts";
import type { NamedLocks } from "./named_locks.ts";

export interface HeldLocksDeps {
  readonly locks: NamedLocks;
  readonly node: Pick<Cluster, "supports">;
  readonly connectionId: number;
}

export interface LockName {
  readonly exact: string;
  /** The name in release 0.8, which spelled bytes as `97,98` and rounded numbers. */
  readonly former: string;
}

/** One connection's named locks. While any node runs release 0.8, each lock also holds its former name. */
export class HeldLocks {
  readonly #deps: HeldLocksDeps;
  /** How many times each former name is held. */
  readonly #formerCounts = new Map<string, number>();

  constructor(deps: HeldLocksDeps) {
    this.#deps = deps;
  }

  async take(name: LockName, seconds: number, signal: CancelSignal): Promise<number> {
    const { locks, connectionId } = this.#deps;
    const { exact, former } = name;
    if (!this.#needsFormer(name)) return await locks.take(exact, connectionId, seconds, signal);
    if (await locks.take(former, connectionId, seconds, signal) !== 1) return 0;
    this.#formerCounts.set(former, (this.#formerCounts.get(former) ?? 0) + 1);
    let result = 0;
    try {
      result = await locks.take(exact, connectionId, seconds, signal);
      return result;
    } finally {
      if (result !== 1) await this.#releaseFormer(former);
    }
  }

  async release({ exact, former }: LockName): Promise<number | null> {
    const result = await this.#deps.locks.release(exact, this.#deps.connectionId);
    if (result === 1) await this.#releaseFormer(former);
    return result;
  }

  async releaseAll(): Promise<number> {
    const formerCount = this.#formerCounts.values().reduce((sum, count) => sum + count, 0);
    this.#formerCounts.clear();
    return await this.#deps.locks.releaseAll(this.#deps.connectionId) - formerCount;
  }

  async ownerOf(name: LockName): Promise<number | null> {
    const { locks } = this.#deps;
    return await locks.ownerOf(name.exact) ??
      (this.#needsFormer(name) ? await locks.ownerOf(name.former) : null);
  }

  #needsFormer({ exact, former }: LockName): boolean {
    return former !== exact && !this.#deps.node.supports("exact_lock_names");
  }

  async #releaseFormer(former: string): Promise<void> {
    const count = this.#formerCounts.get(former);
    if (count === undefined) return;
    if (count === 1) this.#formerCounts.delete(former);
    else this.#formerCounts.set(former, count - 1);
    await this.#deps.locks.release(former, this.#deps.connectionId);
  }
}
