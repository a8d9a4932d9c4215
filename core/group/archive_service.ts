import type { ArchiveMemory } from "../archive/history/archive_memory.ts";
import { foreignFiles, type IsForeign } from "../archive/history/foreign_files.ts";
import { reacquireArchive, readOwner, takeOverArchive } from "../archive/owners.ts";
import { isSuccessor } from "../base/history/cluster_lineage.ts";
import { Archiver } from "../archive/write/archiver.ts";
import type { LogIndex, Milliseconds, NodeId } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { ArchiveStatus } from "../service/cluster.ts";
import { ArchiveRecord, type ArchiveRecordDeps } from "./archive_record.ts";
import type { ArchiveReport, ArchiveResponse, SharedHistory } from "./call_types.ts";
import type { Driver } from "./driver.ts";
import type { GroupContext } from "./group_context.ts";
import type { KnownMembers } from "./members/known_members.ts";
import type { ReadPath } from "./reads/read_path.ts";

interface ArchiveServiceDeps
  extends
    ArchiveRecordDeps,
    Pick<GroupContext, "archive" | "calls" | "changed" | "events" | "nodeId" | "pool"> {
  readonly driver: Pick<Driver, "role" | "leader">;
  readonly known: Pick<KnownMembers, "current">;
  readonly reads: Pick<ReadPath, "catchUp">;
}

const REPORT_MS = 1_000;
/** A leader that sends no report for this long is assumed to have no archive. */
const SILENCE_MS_MAX = 10_000;
/** Maximum time that a new leader waits for the other nodes to report their archive URLs. */
const FIRST_RESPONSES_MS_MAX = 500;
/**
 * Maximum time that a stopping leader waits for its last changes to be archived. It waits only if no other
 * node can take over.
 */
const FLUSH_MS_MAX = 5_000;
/** Maximum time that a node waits at shutdown for the store to record that the node has stopped. */
const RELEASE_MS_MAX = 2_000;
/**
 * If a node could not use the epochs (see `Epoch`), the leader waits this long before sending them again. For
 * example, a spare cannot use them, because it has no Raft log.
 */
const EPOCHS_RETRY_MS = 60_000;
/** A healthy archive lags by up to this many intervals: one spent waiting and one spent uploading. */
const USUAL_INTERVALS = 2;

/**
 * Coordinates archiving across the cluster. If all nodes are configured with the same archive, the leader
 * writes to it. The leader also reports its progress to the other nodes.
 */
export class ArchiveService {
  readonly #deps: ArchiveServiceDeps;
  /** Undefined if this node has no archive. */
  readonly archiver: Archiver | undefined;
  readonly #record: ArchiveRecord | undefined;
  /**
   * On the leader: each node's last reported `knownFrom` index, and the earliest time at which epochs may be
   * sent to that node again.
   */
  readonly #ranges = new Map<NodeId, { readonly knownFrom: LogIndex; nextMs: Milliseconds }>();
  /** The nodes whose archive is missing or differs from the leader's. Only the leader tracks this. */
  readonly #others = new Map<NodeId, string | null>();
  /** The nodes that have not yet responded to the last report. */
  readonly #asked = new Set<NodeId>();
  #nextReportMs = 0;
  #leader: NodeId = 0;
  #leaderSinceMs = 0;
  #lastReport: { readonly status: ArchiveStatus; readonly nowMs: Milliseconds } | undefined;
  #pathCount = 0;
  #isStopped = false;

  constructor(deps: ArchiveServiceDeps) {
    this.#deps = deps;
    const { archive, changed, clusterId, store: pages, pool, disk, clock, events, nodeId } = deps;
    if (archive === undefined || changed === undefined) return;
    const newPath = (): string => {
      disk.makeDirectory("tmp");
      return `tmp/check-${++this.#pathCount}.db`;
    };
    const { memory } = this.#record = new ArchiveRecord(deps, archive);
    this.archiver = new Archiver({
      archive,
      changed,
      clusterId,
      pages,
      pool,
      disk,
      newPath,
      clock,
      events,
      nodeId,
      memory,
      catchUp: (index) => this.#catchUp(index),
    });
  }

  async #catchUp(index: LogIndex): Promise<void> {
    const { store, reads, clock } = this.#deps;
    if (index > store.publishedIndex) await reads.catchUp(clock.nowMs() + LIMITS.requestMsDefault);
  }

  /**
   * Returns a predicate for archive files that are not part of this cluster's history, or undefined if this
   * node has no archive.
   */
  async foreignFiles(): Promise<IsForeign | undefined> {
    const { archive, clusterId } = this.#deps;
    return archive && this.#record &&
      await foreignFiles(archive.store, clusterId, this.#record.memory.history);
  }

  /** Whether this node has an archive, and has never seen this cluster write to it. */
  get isPending(): boolean {
    return this.#record !== undefined && this.#record.memory.notedIndex === undefined;
  }

  /** Returns the ID of the archive's owner, if that is neither this cluster nor one that it was recovered from. */
  async otherOwner(): Promise<string | undefined> {
    const { archive, clusterId } = this.#deps;
    const owner = archive && (await readOwner(archive.store))?.clusterId;
    return owner === undefined || owner === clusterId || isSuccessor(clusterId, owner) ? undefined : owner;
  }

  /**
   * See `NodeService.takeOverArchive`.
   * @returns whether this cluster continues the archive
   */
  async takeOver(fingerprint: string | undefined): Promise<boolean> {
    const { archive, clusterId, nodeId, store: pages, clock } = this.#deps;
    const history = this.#record?.memory.history;
    if (archive === undefined || history === undefined) return false;
    const { store, sites } = archive;
    if (fingerprint !== undefined) {
      // A copy of a cluster may restore from the original cluster's archive, but must not take the archive
      // over. The cluster id cannot tell the two apart, so check for a conflict.
      if (this.status?.hasConflict === true && (await readOwner(store))?.clusterId === clusterId) {
        return false;
      }
      const isTaken = await takeOverArchive(store, fingerprint, clusterId, clock.wallMs());
      if (isTaken) this.archiver?.retry();
      return isTaken;
    }
    await this.#catchUp(Infinity);
    if (this.status?.problem === undefined) return true;
    const takeover = { reach: history.markAt(pages.publishedIndex), writer: { nodeId, site: sites?.own() } };
    await reacquireArchive(store, clusterId, takeover, clock.wallMs());
    return true;
  }

  onRole(): void {
    const { driver, clock } = this.#deps;
    if (driver.role !== "leader") this.archiver?.stop();
    if (driver.leader === this.#leader) return;
    this.#leader = driver.leader;
    this.#leaderSinceMs = this.#nextReportMs = clock.nowMs();
    this.#others.clear();
    this.#ranges.clear();
  }

  /** Call on every tick. */
  tick(): void {
    const { archiver } = this;
    const { driver, clock } = this.#deps;
    if (archiver === undefined || this.#isStopped) return;
    this.#record?.tick();
    if (driver.role !== "leader") return;
    if (clock.nowMs() >= this.#nextReportMs) this.#report(archiver);
    if (this.#others.size > 0) archiver.stop();
    else if (this.#asked.size === 0 || clock.nowMs() - this.#leaderSinceMs >= FIRST_RESPONSES_MS_MAX) {
      archiver.tick();
    }
  }

  async flush(): Promise<void> {
    await this.archiver?.flush(this.#deps.clock.nowMs() + FLUSH_MS_MAX);
  }

  stop(): void {
    this.#isStopped = true;
    this.archiver?.stop();
  }

  /** Stops archiving, and records the stop in the archive and in the data directory. */
  async close(): Promise<void> {
    const wasStopped = this.#isStopped;
    this.stop();
    if (this.archiver === undefined || wasStopped) return;
    const timeout = Promise.withResolvers<void>();
    const cancel = this.#deps.clock.after(RELEASE_MS_MAX, timeout.resolve);
    // Mark the archive as released. If this node then restarts on another host, it can resume archiving
    // without waiting.
    await Promise.race([this.archiver.release().catch(() => {}), timeout.promise]);
    cancel();
    await this.#record?.close();
  }

  /** Undefined if neither this node nor the leader has an archive. */
  get status(): ArchiveStatus | undefined {
    const { driver, clock } = this.#deps;
    const own = this.archiver?.status;
    if (driver.role === "leader") {
      return own && { ...own, problem: this.#disagreement(own.url) ?? own.problem };
    }
    const lastReport = this.#lastReport;
    const ageMs = clock.nowMs() - (lastReport?.nowMs ?? -Infinity);
    if (lastReport !== undefined && ageMs < SILENCE_MS_MAX) return lastReport.status;
    if (own === undefined || driver.leader === 0 || clock.nowMs() - this.#leaderSinceMs < SILENCE_MS_MAX) {
      return own;
    }
    return { ...own, problem: differs(driver.leader, null, own.url) };
  }

  accept({ status, notedIndex, history, hasLease, conflict }: ArchiveReport): ArchiveResponse {
    const { archive, changed, clock } = this.#deps;
    const url = archive?.store.name ?? null;
    const memory = this.#record?.memory;
    this.#lastReport = { status, nowMs: clock.nowMs() };
    if (this.archiver === undefined || memory === undefined || url !== status.url) return url;
    this.archiver.completeMs = clock.nowMs() - status.behindMs;
    changed?.archivedThrough(notedIndex);
    this.#rememberLag(memory, status);
    if (hasLease === true) memory.notedIndex = notedIndex;
    if (hasLease === true || conflict !== undefined) memory.conflict = conflict;
    if (history === undefined) return url;
    learn(memory, history);
    return { url, history: this.#share(memory, history.epochs !== undefined) };
  }

  #share({ history }: ArchiveMemory, withEpochs: boolean): SharedHistory {
    const site = this.#deps.archive?.sites?.own();
    return { site, knownFrom: history.knownFrom, epochs: withEpochs ? history.epochs : undefined };
  }

  /** Saves the archive lag, so that it is not reset to 0 if all nodes restart during a store outage. */
  #rememberLag(memory: ArchiveMemory, { behindMs, intervalMs, problem }: ArchiveStatus): void {
    const isBehind = problem !== undefined || behindMs > USUAL_INTERVALS * intervalMs;
    memory.behindSinceMs = isBehind ? this.#deps.clock.wallMs() - behindMs : undefined;
  }

  #report(archiver: Archiver): void {
    const { clock, known, nodeId, changed } = this.#deps;
    this.#nextReportMs = clock.nowMs() + REPORT_MS;
    const { memory } = this.#record as ArchiveRecord;
    const { notedIndex, hasLease } = archiver;
    const report = { status: this.status as ArchiveStatus, notedIndex, hasLease, conflict: memory.conflict };
    this.#rememberLag(memory, report.status);
    archiver.logProblem(report.status.problem);
    changed?.archivedThrough(report.notedIndex);
    const ids = known.current.members.map(({ id }) => id).filter((id) => id !== nodeId);
    for (const id of this.#others.keys()) if (!ids.includes(id)) this.#others.delete(id);
    for (const id of ids) if (!this.#asked.has(id)) void this.#notify(id, memory, report);
  }

  async #notify(member: NodeId, memory: ArchiveMemory, report: ArchiveReport): Promise<void> {
    const { calls, clock } = this.#deps;
    const own = report.status.url;
    const range = this.#ranges.get(member);
    const withEpochs = range !== undefined && range.knownFrom !== memory.history.knownFrom &&
      clock.nowMs() >= range.nextMs;
    if (withEpochs) range.nextMs = clock.nowMs() + EPOCHS_RETRY_MS;
    const history = this.#share(memory, withEpochs);
    this.#asked.add(member);
    // If the node is unreachable, assume that it has the same archive, so that archiving continues.
    const response = await calls.to(member, "archive", { ...report, history }).catch(() => own);
    this.#asked.delete(member);
    const isUrlOnly = response === null || typeof response === "string";
    if (!isUrlOnly) {
      learn(memory, response.history);
      const { knownFrom } = response.history;
      if (knownFrom !== range?.knownFrom) this.#ranges.set(member, { knownFrom, nextMs: 0 });
    }
    const url = isUrlOnly ? response : response.url;
    if (url === own) this.#others.delete(member);
    else this.#others.set(member, url);
  }

  #disagreement(own: string): string | undefined {
    for (const [member, url] of this.#others) return differs(member, url, own);
    return undefined;
  }
}

function learn(memory: ArchiveMemory, { site, epochs }: SharedHistory): void {
  memory.addMemberSite(site);
  if (epochs !== undefined) memory.history.merge(epochs);
}

function differs(member: NodeId, url: string | null, own: string): string {
  return `node ${member} has ${
    url === null ? "no archive" : `the archive ${url}`
  }, but other nodes have ${own}; ` +
    "start all nodes with the same --archive";
}
