import { RecentMap } from "../../base/collections/recent_map.ts";
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, Term } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { databasesOf } from "../../base/mounts/mount_owner.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { Database } from "../../pages/database.ts";
import type { MountReport } from "../../service/mounts.ts";
import type { Statement } from "../../sql/values.ts";
import { stoppedLeading } from "../writes/leader_log.ts";
import { deleteLease, type LeaseRow, saveLeases, selectLeases } from "./lease_table.ts";
import type { MountDeps } from "./mount_deps.ts";
import { LeasedDatabase } from "./leased_database.ts";
import { readRows } from "./stored_state.ts";

/** The leader waits slightly longer than the owner, because their clocks may run at different rates. */
const HOLD_MS = LIMITS.mountLeaseMs * 1.02;
/** The delay before a failed read or write of the table is retried. */
const RETRY_MS = 250;
/** The next owner usually follows within seconds, so few ends must be remembered. */
const ENDS_MAX = 1_000;

type EndReason = "released" | "expired" | "canceled" | "failed";

export interface Lease {
  readonly owner: string;
  readonly key: string;
  readonly holder: string;
  readonly databases: ReadonlyMap<string, LeasedDatabase>;
  /** When this leader granted or loaded the lease. */
  readonly sinceMs: Milliseconds;
  /** When the row is deleted. Until that commits, even an ended lease excludes other owners. */
  untilMs: Milliseconds;
  end: EndReason | undefined;
  report?: MountReport;
}

/** The leases during one term of this node's leadership. The table is read once, and then follows this object. */
export class Leases {
  readonly term: Term;
  /** Whether the leases of earlier terms are known. */
  isLoaded: boolean;
  readonly #deps: MountDeps;
  readonly #byDatabase = new Map<string, Lease>();
  readonly #all = new Set<Lease>();
  /** How the last lease of each database ended during this term. */
  readonly #lastEnds = new RecentMap<string, EndReason>(ENDS_MAX);
  #loading: Promise<void> | undefined;
  #loadAtMs: Milliseconds = -Infinity;
  #isClosed = false;

  constructor(deps: MountDeps) {
    this.#deps = deps;
    this.term = deps.driver.raft.term;
    this.isLoaded = deps.store.findAtTip(SETTINGS_DATABASE) === undefined;
  }

  get all(): ReadonlySet<Lease> {
    return this.#all;
  }

  of(database: string): Lease | undefined {
    return this.#byDatabase.get(database);
  }

  /** Whether the database's former owner is known not to have released its lease. */
  hasExpired(database: string): boolean {
    const end = this.#lastEnds.get(database);
    return end === "expired" || end === "canceled";
  }

  find(owner: string): Lease | undefined {
    const lease = this.of(databasesOf(owner)[0]!);
    return lease?.owner === owner ? lease : undefined;
  }

  /** @throws NodeError `not_leader` if the term has ended */
  requireTerm(): void {
    const { role, term } = this.#deps.driver.raft;
    if (this.#isClosed || role !== "leader" || term !== this.term) throw stoppedLeading();
  }

  async load(): Promise<void> {
    if (this.isLoaded) return;
    this.#loading ??= this.#read().finally(() => this.#loading = undefined);
    await this.#loading;
  }

  async #read(): Promise<void> {
    const { clock, store, writes } = this.#deps;
    const deadlineMs = clock.nowMs() + LIMITS.mountLeaseMs;
    await writes.barrier(deadlineMs).catch(() => Promise.reject(stoppedLeading()));
    const settings = store.find(SETTINGS_DATABASE);
    const rows = settings &&
      await readRows<LeaseRow>(this.#deps, settings, selectLeases(this.#scopeOf(settings)), deadlineMs);
    // The previous leader may have renewed any of them just before the election, so each gets a full lease.
    for (const row of rows ?? []) this.#add(row);
    this.isLoaded = true;
  }

  #add([owner, key, holder, isCanceled]: LeaseRow): Lease {
    const names = databasesOf(owner);
    const databases = new Map(names.map((name) => [name, new LeasedDatabase(this.#deps, name, this)]));
    const sinceMs = this.#deps.clock.nowMs();
    const end = isCanceled ? "canceled" : undefined;
    const lease: Lease = { owner, key, holder, databases, sinceMs, untilMs: sinceMs + HOLD_MS, end };
    this.#all.add(lease);
    for (const name of names) this.#byDatabase.set(name, lease);
    return lease;
  }

  /** Excludes other writers immediately, and resolves when the lease is committed. */
  async grant(owner: string, key: string, holder: string, deadlineMs: Milliseconds): Promise<Lease> {
    const lease = this.#add([owner, key, holder, 0]);
    try {
      await this.#save(lease, deadlineMs);
    } catch (error) {
      // The row may still commit.
      this.remove(lease, "failed").catch(() => {});
      throw error;
    }
    this.#deps.events.event("mount_started", { holder, databases: databasesOf(owner) });
    return lease;
  }

  extend(lease: Lease): void {
    if (lease.end === undefined) lease.untilMs = this.#deps.clock.nowMs() + HOLD_MS;
  }

  /** Rejects the owner's calls immediately. It may still be reading, so its databases stay reserved for a lease. */
  cancel(lease: Lease): void {
    if (lease.end !== undefined) return;
    this.extend(lease);
    this.#end(lease, "canceled");
    // If this write fails, the row is still deleted when the lease expires.
    this.#save(lease, lease.untilMs).catch(() => {});
  }

  /** Resolves when another owner can start. After a failure, `tick` tries again. */
  async remove(lease: Lease, reason: EndReason): Promise<void> {
    const { clock } = this.#deps;
    this.#end(lease, reason);
    lease.untilMs = Infinity;
    try {
      await this.#write((scope) => deleteLease(lease.owner, scope), clock.nowMs() + LIMITS.mountLeaseMs);
    } finally {
      lease.untilMs = clock.nowMs() + RETRY_MS;
    }
    if (!this.#all.delete(lease)) return;
    for (const name of lease.databases.keys()) {
      this.#byDatabase.delete(name);
      if (lease.end !== "failed") this.#lastEnds.set(name, lease.end!);
    }
  }

  #end(lease: Lease, reason: EndReason): void {
    if (lease.end !== undefined) return;
    lease.end = reason;
    for (const database of lease.databases.values()) database.dropFence();
    this.#deps.events.event("mount_ended", {
      holder: lease.holder,
      databases: databasesOf(lease.owner),
      reason,
    });
  }

  tick(): void {
    const nowMs = this.#deps.clock.nowMs();
    if (!this.isLoaded && nowMs >= this.#loadAtMs) {
      this.#loadAtMs = nowMs + RETRY_MS;
      this.load().catch(() => {});
    }
    for (const lease of this.#all) {
      for (const database of lease.databases.values()) database.expire(nowMs);
      if (nowMs >= lease.untilMs) this.remove(lease, "expired").catch(() => {});
    }
  }

  /** Call when the term ends or the node stops. */
  close(): void {
    this.#isClosed = true;
    for (const { databases } of this.#all) for (const database of databases.values()) database.dropFence();
  }

  /** Returns the statements that copy the leases into an upload that will replace the settings database. */
  copyInto(upload: Database): Statement[] {
    return this.#all.size === 0 ? [] : saveLeases([...this.#all].map(toRow), this.#scopeOf(upload));
  }

  /** Writes other settings, unless the lease ends first. The write therefore precedes the next owner's start. */
  writeFor(lease: Lease, statements: readonly Statement[], deadlineMs: Milliseconds): Promise<void> {
    return this.#write(() => {
      if (lease.end === undefined) return statements;
      throw new NodeError("mount_lost", `The lease on ${databasesOf(lease.owner).join(", ")} has ended`);
    }, deadlineMs);
  }

  #save(lease: Lease, deadlineMs: Milliseconds): Promise<void> {
    return this.#write((scope) => saveLeases([toRow(lease)], scope), deadlineMs);
  }

  /** Writes run in the order of the calls. */
  #write(statementsFor: (scope: string) => readonly Statement[], deadlineMs: Milliseconds): Promise<void> {
    const { store, systemTables, writes } = this.#deps;
    return systemTables.outsideCarryOver(async () => {
      if (store.findAtTip(SETTINGS_DATABASE) === undefined) {
        await writes.catalog.create(SETTINGS_DATABASE, false, deadlineMs);
      }
      // A later term may already have read the table.
      this.requireTerm();
      const settings = store.findAtTip(SETTINGS_DATABASE);
      if (settings === undefined) {
        throw new NodeError("timeout", `Database ${SETTINGS_DATABASE} was dropped; try again`);
      }
      await writes.run(SETTINGS_DATABASE, statementsFor(this.#scopeOf(settings)), deadlineMs);
    });
  }

  #scopeOf(settings: Database): string {
    return `${this.#deps.clusterId} ${settings.id}`;
  }
}

function toRow({ owner, key, holder, end }: Lease): LeaseRow {
  return [owner, key, holder, Number(end !== undefined)];
}
