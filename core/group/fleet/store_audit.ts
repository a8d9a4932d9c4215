import { sleep } from "../../base/async/sleep.ts";
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { isPending } from "../../pages/placements.ts";
import { type Completeness, type FleetDeps, requireMembership } from "./fleet_deps.ts";
import { type OwnerRecord, type Ownership, StoreIncomplete } from "./fleet_store.ts";

type AuditDeps = Omit<FleetDeps, "completeness">;

/** A leader writes a mark, and at most one scan begins, in this many audits. */
const AUDITS_PER_MARK = 6;
/** A listing returns this many objects per request. Scans average at most one such request per audit. */
const OBJECTS_PER_AUDIT = 1_000;
/** Only a mark that a cluster has logged lets it remove the mark that is this many numbers older. */
const MARKS_KEPT = 2;

/**
 * Detects a store that has gone back in time or lost objects. A cluster can recognize only the loss of its own past,
 * so its leader raises an alarm in the store for the others. README.md explains the three kinds of evidence.
 */
export class StoreAudit implements Completeness {
  readonly #deps: AuditDeps;
  readonly #auditMs: Milliseconds;
  isInDoubt = false;
  /** Why the leader's last audit failed. */
  problem: string | undefined;
  /** What the leader has learned since its election or the last repair. Work that began earlier is void. */
  #period = newPeriod();

  constructor(deps: AuditDeps, auditMs: Milliseconds) {
    this.#deps = deps;
    this.#auditMs = auditMs;
  }

  async require(): Promise<void> {
    const { shared } = this.#deps;
    const period = this.#period;
    const [loss, [id]] = await Promise.all([this.#findLoss(), shared.openAlarms()]);
    this.isInDoubt = loss !== undefined || id !== undefined;
    if (loss !== undefined) {
      throw period === this.#period ? this.report(loss) : new StoreIncomplete(shared.name, loss);
    }
    if (id === undefined) return;
    const alarm = await shared.alarm(id);
    throw new StoreIncomplete(shared.name, `cluster ${alarm?.cluster} reports that ${alarm?.reason}`);
  }

  async decide(name: string, epoch: number, record: OwnerRecord): Promise<Ownership & { isNew?: true }> {
    const period = this.#period;
    // A repair must overrule every record that took the place of a lost one.
    if (this.isInDoubt) await this.require();
    const owner = await this.#deps.shared.decide(name, epoch, record);
    await this.require();
    period.last = { name, epoch, cluster: owner.cluster };
    return owner;
  }

  report(reason: string): StoreIncomplete {
    const period = this.#period;
    this.isInDoubt = true;
    if (this.#deps.driver.role === "leader" && !period.isRaising) {
      period.isRaising = true;
      // If this fails, the next audit or scan finds the loss again.
      this.#raise(reason, period).catch(() => {}).finally(() => period.isRaising = false);
    }
    return new StoreIncomplete(this.#deps.shared.name, reason);
  }

  /** Returns why the store cannot have all of this cluster's past. */
  async #findLoss(): Promise<string | undefined> {
    const { shared, store } = this.#deps;
    const membership = store.placements.membership();
    if (membership === undefined) return undefined;
    const { cluster, mark, roster } = membership;
    const { last, scannedLoss } = this.#period;
    if (scannedLoss !== undefined) return scannedLoss;
    const [hasMark, record] = await Promise.all([
      mark === undefined ? shared.hasRoster(roster) : shared.hasMark(cluster, mark),
      last && shared.record(last.name, last.epoch),
    ]);
    if (last !== undefined && record?.cluster !== last.cluster) return lostOwner(last.name);
    if (hasMark) return undefined;
    // On old disks, the logged mark is one that the cluster has removed since.
    if (mark !== undefined && (await shared.marksAfter(cluster, mark + MARKS_KEPT - 1)).length > 0) return;
    return `it is empty or older than the state that cluster ${cluster} last saw`;
  }

  async #raise(reason: string, period: Period): Promise<void> {
    const { clock, random, shared, writes } = this.#deps;
    const { cluster, roster } = requireMembership(this.#deps, "report a loss");
    // An empty store may be a missing mount, and every cluster detects it without an alarm.
    if ((await shared.lastRoster())?.id !== roster.id || (await shared.openAlarms()).length > 0) return;
    await writes.confirmTip(clock.nowMs() + LIMITS.requestMsDefault);
    if (period === this.#period) await shared.addAlarm(random.bytes(8).toHex(), { cluster, reason });
  }

  /** Call on every tick of a leader that serves databases. */
  tick(): void {
    const period = this.#period;
    if (period.isAuditing || this.#deps.clock.nowMs() < period.auditMs) return;
    period.isAuditing = true;
    period.auditMs = this.#deps.clock.nowMs() + this.#auditMs;
    this.#audit(period).then(() => undefined, (error) => error).then((error) => {
      period.isAuditing = false;
      this.#setProblem(error, period);
    });
  }

  async #audit(period: Period): Promise<void> {
    const { clock, reserve } = this.#deps;
    await this.require();
    if (clock.nowMs() >= period.scanMs) {
      period.scanMs = Infinity;
      this.#scan(period).catch(() => period.scanMs = 0);
    }
    if (clock.nowMs() < period.markMs || reserve.isFull) return;
    await this.addMark(() => this.require());
    period.markMs = clock.nowMs() + AUDITS_PER_MARK * this.#auditMs;
  }

  #setProblem(error: unknown, period: Period): void {
    // An audit can succeed after a concurrent scan has found a loss.
    if (period !== this.#period || (error === undefined && period.scannedLoss !== undefined)) return;
    const isIncomplete = error instanceof StoreIncomplete;
    if (isIncomplete && !period.isLogged) {
      this.#deps.events.event("fleet_store_incomplete", { problem: error.message });
    }
    if (isIncomplete || error === undefined) period.isLogged = isIncomplete;
    this.problem = error instanceof NodeError && error.code === "fleet_unavailable"
      ? error.message
      : undefined;
  }

  /**
   * Writes the cluster's next mark, and logs its number.
   * @param confirm throws if the store went back before the mark was written, because the mark would hide that
   */
  async addMark(confirm: () => Promise<void>): Promise<void> {
    const { clock, shared, writes } = this.#deps;
    const { cluster, mark: logged = 0 } = requireMembership(this.#deps, "mark the store");
    const present = await shared.marksAfter(cluster, logged - MARKS_KEPT);
    const mark = Math.max(logged + 1, present.at(-1) ?? 0);
    await shared.addMark(cluster, mark);
    await confirm();
    const membership = requireMembership(this.#deps, "mark the store");
    const change = { membership: { ...membership, mark: Math.max(mark, membership.mark ?? 0) } };
    await writes.catalog.fence.place(change, clock.nowMs() + LIMITS.requestMsDefault);
    await shared.removeMarks(cluster, present.filter((number) => number <= mark - MARKS_KEPT));
  }

  /** Lists the store, and looks for every roster and owner record that this cluster knows to have existed. */
  async #scan(period: Period): Promise<void> {
    const { clock, shared } = this.#deps;
    const { roster } = requireMembership(this.#deps, "check the store");
    const expected = await this.#knownEpochs();
    let count = 0;
    for await (const { name, epoch } of shared.allEpochs()) {
      const range = expected.get(name);
      if (range?.next === epoch && range.next++ === range.last) expected.delete(name);
      count++;
    }
    const revisions = await shared.rosterRevisions();
    const revision = Array.from({ length: roster.revision }, (_, at) => at + 1).find((each) =>
      !revisions.includes(each)
    );
    const [missing] = expected;
    // The listing of a network file system can lag, so only a read confirms a loss.
    const loss = missing !== undefined && await shared.record(missing[0], missing[1].next) === undefined
      ? lostOwner(missing[0])
      : revision !== undefined && !await shared.hasRoster({ ...roster, revision })
      ? "it has lost a list of the fleet's clusters"
      : undefined;
    if (period !== this.#period) return;
    period.scannedLoss = loss;
    if (loss !== undefined) this.#setProblem(this.report(loss), period);
    period.scanMs = clock.nowMs() + Math.max(AUDITS_PER_MARK, count / OBJECTS_PER_AUDIT) * this.#auditMs;
  }

  /** Returns each name's range of decided epochs. */
  async #knownEpochs(): Promise<Map<string, { next: number; readonly last: number }>> {
    const { clock, store } = this.#deps;
    const epochs = new Map<string, { next: number; readonly last: number }>();
    for (const named of [store.visible(), store.placements.all(store.publishedIndex)]) {
      for (const { name } of named) {
        if (name === SETTINGS_DATABASE || epochs.has(name)) continue;
        const placement = store.placements.at(name, store.publishedIndex);
        epochs.set(name, { next: 0, last: (placement?.epoch ?? 0) - Number(isPending(placement)) });
        if (epochs.size % LIMITS.databasesListedPerTurn === 0) await sleep(clock, 0);
      }
    }
    return epochs;
  }

  /** Call after a repair, and when the node loses the leadership. */
  reset(): void {
    this.#period = newPeriod();
    this.problem = undefined;
  }
}

interface Period {
  /** The last owner record that the leader relied on. */
  last?: Pick<Ownership, "epoch" | "cluster"> & { readonly name: string };
  /** The loss that a scan found. It counts until the repair, even if no alarm could be written. */
  scannedLoss?: string | undefined;
  /** When the next audit, mark and scan are due. */
  auditMs: Milliseconds;
  markMs: Milliseconds;
  scanMs: Milliseconds;
  isAuditing?: boolean;
  isRaising?: boolean;
  /** Whether the server log has the present loss. */
  isLogged?: boolean;
}

function newPeriod(): Period {
  return { auditMs: 0, markMs: 0, scanMs: 0 };
}

export function lostOwner(name: string): string {
  return `it has lost an owner record of database ${name}`;
}
