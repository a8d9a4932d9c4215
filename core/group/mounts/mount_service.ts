import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { databasesOf } from "../../base/mounts/mount_owner.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { ActiveStatement, CancelOutcome } from "../../executor/monitoring/active_statement.ts";
import type { Database } from "../../pages/database.ts";
import type {
  FileAccess,
  MountCommitPart,
  MountedState,
  MountLease,
  MountRead,
  MountRecord,
  MountReport,
  MountRequest,
  MountStatus,
} from "../../service/mounts.ts";
import type { Statement } from "../../sql/values.ts";
import type { MountOwners } from "../writes/write_fence.ts";
import { saveAccess } from "./access_table.ts";
import { acquire, checkRequest } from "./acquisition.ts";
import { type Lease, Leases } from "./leases.ts";
import { LockedDatabase } from "./locked_database.ts";
import type { MountDeps } from "./mount_deps.ts";
import type { LeasedDatabase } from "./leased_database.ts";
import { checkRecord } from "./record_checks.ts";
import { Records } from "./records.ts";
import { StoredMounts } from "./stored_mounts.ts";

/** The leader's side of `Mounts`. On other nodes, every call fails with `not_leader`. */
export class MountService implements MountOwners {
  readonly stored: StoredMounts;
  readonly #deps: MountDeps;
  readonly #records: Records;
  /** Set while this node leads. */
  #leases: Leases | undefined;
  /** The requests in progress, which their retries join. */
  readonly #acquiring = new Map<string, Promise<Lease>>();

  constructor(deps: MountDeps) {
    this.#deps = deps;
    this.#records = new Records(deps);
    this.stored = new StoredMounts(deps);
  }

  onRole(isLeader: boolean): void {
    if (isLeader && this.#leases?.term === this.#deps.driver.raft.term) return;
    this.#leases?.close();
    this.#leases = isLeader ? new Leases(this.#deps) : undefined;
  }

  /** Rejects further calls. The leases stay known, so that they still exclude other writers. */
  stop(): void {
    this.#leases?.close();
  }

  tick(): void {
    this.#leases?.tick();
  }

  /** Resolves when this leader knows the leases of earlier terms. */
  async loaded(): Promise<Leases> {
    const leases = this.#leases;
    if (leases === undefined) {
      throw new NodeError("not_leader", "Cannot serve a mount: this node is not the leader");
    }
    await leases.load();
    return leases;
  }

  async acquire(request: MountRequest, deadlineMs: Milliseconds): Promise<MountLease> {
    checkRequest(request);
    const leases = await this.loaded();
    const id = JSON.stringify([leases.term, request.key, request.databases.map(({ name }) => name).sort()]);
    const acquiring = this.#acquiring.get(id) ??
      acquire(this.#deps, leases, this.#records, request, deadlineMs).finally(() =>
        this.#acquiring.delete(id)
      );
    this.#acquiring.set(id, acquiring);
    const lease = await acquiring.catch((error) => {
      if (error instanceof NodeError && error.code === "database_mounted") this.#addStandby(leases, request);
      throw error;
    });
    if (lease.end !== undefined) {
      throw new NodeError("timeout", "Cannot mount: the new lease has already ended; try again");
    }
    lease.report = reportIn(request);
    await this.#renew(leases, lease, deadlineMs);
    const followsExpiry = leases.hasExpired(request.directory.database);
    return { owner: lease.owner, leaseMs: LIMITS.mountLeaseMs, followsExpiry };
  }

  #addStandby(leases: Leases, request: MountRequest): void {
    const nowMs = this.#deps.clock.nowMs();
    for (const { name } of request.databases) {
      leases.of(name)?.databases.get(name)?.standbys.add(request.holder, reportIn(request), nowMs);
    }
  }

  record(owner: string, record: MountRecord, deadlineMs: Milliseconds): Promise<void> {
    return this.#withLease(owner, deadlineMs, async (lease, leases) => {
      checkRecord(record, databasesOf(owner));
      const statements = await this.#records.saving(record);
      if (statements.length === 0) return await this.#renew(leases, lease, deadlineMs);
      await leases.writeFor(lease, statements, deadlineMs);
      this.#deps.events.event("mount_recorded", { holder: lease.holder, databases: databasesOf(owner) });
    });
  }

  access(
    owner: string,
    database: string,
    access: FileAccess | undefined,
    deadlineMs: Milliseconds,
  ): Promise<FileAccess | null> {
    return this.#withLease(owner, deadlineMs, async (lease, leases) => {
      databaseIn(lease, database);
      if (access === undefined) return await this.stored.accessOf(database, deadlineMs) ?? null;
      await leases.writeFor(lease, saveAccess(database, access), deadlineMs);
      return access;
    });
  }

  renew(owner: string, deadlineMs: Milliseconds, report?: MountReport): Promise<void> {
    // Reading the leases needs an executor, which can take long to start. Each then gets a full lease anyway.
    if (this.#leases?.isLoaded === false) return this.#renew(this.#leases, undefined, deadlineMs);
    return this.#withLease(owner, deadlineMs, (lease, leases) => {
      if (report !== undefined) lease.report = reportIn(report);
      return this.#renew(leases, lease, deadlineMs);
    });
  }

  /** The quorum proves that any later leader is elected after this call was made. That leader waits a full lease. */
  async #renew(leases: Leases, lease: Lease | undefined, deadlineMs: Milliseconds): Promise<void> {
    if (lease !== undefined) leases.extend(lease);
    await this.#deps.gate.confirm(deadlineMs);
    leases.requireTerm();
  }

  async release(owner: string, deadlineMs: Milliseconds): Promise<void> {
    const leases = await this.loaded();
    const lease = leases.find(owner);
    if (lease !== undefined && lease.end !== "canceled") return await leases.remove(lease, "released");
    // A newer leader may know the lease.
    await this.#deps.writes.confirmTip(deadlineMs);
  }

  fence(owner: string, database: string, deadlineMs: Milliseconds): Promise<MountedState> {
    return this.#withLease(owner, deadlineMs, (lease) => databaseIn(lease, database).fence(deadlineMs));
  }

  read(request: MountRead, deadlineMs: Milliseconds): Promise<Uint8Array> {
    return this.#withLease(
      request.owner,
      deadlineMs,
      (lease) => databaseIn(lease, request.database).read(request),
    );
  }

  commit(part: MountCommitPart, deadlineMs: Milliseconds): Promise<number> {
    return this.#withLease(
      part.owner,
      deadlineMs,
      (lease) => databaseIn(lease, part.database).addPart(part, deadlineMs),
    );
  }

  /** Calls `use` in the same turn as the check of the lease. */
  async #withLease<T>(
    owner: string,
    deadlineMs: Milliseconds,
    use: (lease: Lease, leases: Leases) => Promise<T>,
  ): Promise<T> {
    const leases = await this.loaded();
    const lease = leases.find(owner);
    if (lease !== undefined && lease.end === undefined) return await use(lease, leases);
    // A deposed leader must not stop an owner that its successor still serves.
    await this.#deps.gate.confirm(deadlineMs);
    leases.requireTerm();
    const cause = lease?.end === "canceled"
      ? "was canceled by another client"
      : "has expired or was released";
    throw new NodeError("mount_lost", `The lease on ${databasesOf(owner).join(", ")} ${cause}`);
  }

  /** @returns whether the database was marked */
  async clearMark(name: string, deadlineMs: Milliseconds): Promise<boolean> {
    const { events, systemTables } = this.#deps;
    await this.loaded();
    this.requireUnmounted(name, "unmark");
    const locked = await LockedDatabase.open(this.#deps, name, "walraft unmark", deadlineMs);
    try {
      // A mount may have imported a file that has system tables.
      await systemTables.addFrom(locked.database);
      const hadRecord = await this.#records.removeIfOrphaned(name, deadlineMs);
      const wasMarked = await locked.setMarked(false) || hadRecord;
      if (wasMarked) events.event("database_unmarked", { database: name });
      return wasMarked;
    } finally {
      locked.close();
    }
  }

  /** Returns the mounted databases, sorted by name. Only the leader knows any. */
  list(): MountStatus[] {
    const nowMs = this.#deps.clock.nowMs();
    return [...this.#leases?.all ?? []]
      .flatMap(({ databases, holder, report }) =>
        [...databases].map(([database, leased]): MountStatus => {
          const standbys = leased.standbys.list(nowMs);
          return {
            database,
            holder,
            ...report,
            ...standbys.length > 0 && { standbys },
            ...leased.isAtQuota && { isAtQuota: true },
          };
        })
      )
      .sort((a, b) => a.database < b.database ? -1 : 1);
  }

  /** Returns the writes that copy the leases and the records into an upload that will replace the settings database. */
  async copyInto(upload: Database): Promise<Statement[][]> {
    const leases = await this.loaded();
    return [...await this.#records.copying(), leases.copyInto(upload)].filter(({ length }) => length > 0);
  }

  requireUnmounted(name: string, action: string, isSql = false): void {
    const database = this.#deps.store.findAtTip(name);
    if (database === undefined || name === SETTINGS_DATABASE) return;
    // A mounted database that has pages is marked, so SQL writes need not wait for the leases.
    if (!isSql || database.tipPageCount === 0) this.#requireLoaded(database, action);
    const holder = this.#leases?.of(name)?.holder;
    if (holder === undefined) return;
    const fix = isSql
      ? `write through that application, or stop it and run walraft unmark ${name}`
      : "stop that mount first";
    throw new NodeError("statement_refused", `Cannot ${action} ${name}: ${holder} has mounted it; ${fix}`);
  }

  requireNoLeases(settings: Database): void {
    this.#requireLoaded(settings, "drop");
    const [mount] = this.list();
    if (mount === undefined) return;
    throw new NodeError(
      "statement_refused",
      `Cannot drop ${settings.name}: it records that ${mount.holder} has mounted ${mount.database}; stop that mount first`,
    );
  }

  /** @throws NodeError `not_leader`, which the calling node retries */
  #requireLoaded({ id, name }: Database, action: string): void {
    if (this.#leases?.isLoaded !== false || this.#deps.writes.log.isInCurrentTerm(id)) return;
    this.#leases.load().catch(() => {});
    throw new NodeError(
      "not_leader",
      `Cannot ${action} ${name}: the new leader has not read ${SETTINGS_DATABASE} yet; try again`,
    );
  }

  isSendingParts({ name }: Database): boolean {
    return (this.#leases?.of(name)?.databases.get(name)?.commit?.proposedCount ?? 0) > 0;
  }

  active(name: string): ActiveStatement[] {
    const leases = this.#leases;
    const lease = leases?.of(name);
    if (leases === undefined || lease === undefined) return [];
    const subject = databaseIn(lease, name);
    const cancel = (): CancelOutcome => {
      leases.cancel(lease);
      return "cancelled";
    };
    return [{
      subject,
      kind: "transaction",
      state: subject.commit === undefined ? "idle" : "waits_for_majority",
      sql: `MOUNTED BY "${lease.holder.replaceAll('"', '""')}"`,
      sinceMs: lease.sinceMs,
      stateSinceMs: subject.stateSinceMs,
      cancel,
    }];
  }
}

/** Omits other fields, and undefined ones. */
function reportIn({ position, setAside, unprotected }: MountReport): MountReport {
  return {
    ...position !== undefined && { position },
    ...setAside !== undefined && { setAside },
    ...unprotected !== undefined && { unprotected },
  };
}

function databaseIn({ databases }: Lease, name: string): LeasedDatabase {
  const database = databases.get(name);
  if (database === undefined) {
    throw new NodeError("bad_request", `Database ${name} is not part of this mount`);
  }
  return database;
}
