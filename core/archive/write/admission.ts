/**
 * Decides whether this cluster may write to the archive. Nothing is written or deleted until the cluster is
 * admitted.
 */
import { isSuccessor } from "../../base/history/cluster_lineage.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { ArchiveMemory } from "../history/archive_memory.ts";
import type { HistoryMark, Verdict } from "../history/own_history.ts";
import type { Site, Sites } from "../history/site.ts";
import type { ObjectStore } from "../object_store.ts";
import { acquireArchive, type Owner, readOwner, TAKEOVER_COMMAND, wasOwner } from "../owners.ts";
import {
  decodeProgress,
  listProgressNotes,
  noProgress,
  type Progress,
  type ProgressNote,
} from "../progress.ts";

export interface AdmissionDeps {
  readonly store: ObjectStore;
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly leaseRenewalMs: Milliseconds;
  readonly memory: ArchiveMemory;
  readonly sites?: Sites | undefined;
  /**
   * Resolves immediately if this node has published the index. Otherwise, resolves once this node has
   * published everything that the cluster has committed.
   */
  readonly catchUp: (index: LogIndex) => Promise<void>;
}

export interface Admitted {
  readonly owner: Owner;
  /** The progress notes in the archive, oldest first. */
  readonly notes: readonly ProgressNote[];
  readonly progress: Progress;
  /**
   * Whether the last writer was an unknown node that stopped without releasing the archive. Such a node may
   * have written files after its last progress note.
   */
  readonly wasAbandoned: boolean;
}

/** Thrown if the archive may be in use by another cluster or by a copy of this cluster. */
export class ArchiveInUse extends NodeError {
  constructor(message: string) {
    super("archive_failed", message);
  }
}

/**
 * A writer is considered stopped if its progress note stays unchanged for this many renewal periods
 * (`leaseRenewalMs`). A running writer renews its note once per period.
 */
const UNRESPONSIVE_PERIODS = 3;
/**
 * A progress note older than this many renewal periods has expired, so there is no need to wait for a
 * renewal. The margin allows for clock skew between the store and this node.
 */
const EXPIRED_PERIODS = 15;
/**
 * The number of renewals needed to prove that a writer is alive. A single new note could come from a request
 * that was in flight when the writer died.
 */
const RENEWALS_MIN = 2;
/**
 * Maximum attempts to list the progress notes. A listing can miss the current note if the previous leader
 * replaces the note at the same time.
 */
const LISTINGS_MAX = 2;

interface Watched {
  readonly number: number;
  readonly sinceMs: Milliseconds;
  /** How many times the note has been seen to change. */
  readonly renewals: number;
}

export class ArchiveAdmission {
  readonly #deps: AdmissionDeps;
  /** The note of a writer that may still be running. */
  #watched: Watched | undefined;

  constructor(deps: AdmissionDeps) {
    this.#deps = deps;
  }

  /** @throws NodeError `archive_failed` if the cluster must not write to the archive or the store fails */
  async admit(): Promise<Admitted> {
    const { store, clusterId, clock, memory } = this.#deps;
    const seen = await readOwner(store);
    const { conflict } = memory;
    // Emptying the archive does not clear the conflict. Otherwise, a copy of the cluster could acquire the
    // original cluster's archive as soon as it was empty.
    if (conflict !== undefined && (seen?.key ?? conflict.owner) === conflict.owner) {
      throw new ArchiveInUse(conflict.problem);
    }
    const isOwner = seen?.clusterId === clusterId;
    if (seen !== undefined && !isOwner && await wasOwner(store, clusterId)) {
      throw this.stop(
        seen,
        `it is the archive of cluster ${seen.clusterId}, which took it over from this cluster`,
      );
    }
    const { notes, last } = await this.#readNotes();
    const found = seen && progressUnder(seen, last);
    let progress = noProgress(clusterId);
    let wasAbandoned = false;
    if (found !== undefined && seen !== undefined && (isOwner || isSuccessor(clusterId, seen.clusterId))) {
      if (isOwner) progress = await this.#verified(seen, found);
      wasAbandoned = this.#checkLastWriter(seen, found, notes.at(-1)) && isOwner;
    }
    this.#watched = undefined;
    const owner = await acquireArchive(store, seen, clusterId, clock.wallMs());
    return { owner, notes, progress, wasAbandoned };
  }

  /**
   * Records a conflict. The conflict lasts until a new owner note is written, or until `site` is known to
   * belong to a member.
   * @returns the error to throw
   */
  stop(owner: Owner, reason: string, site?: Site): ArchiveInUse {
    const { store, memory } = this.#deps;
    const problem =
      `Cannot write to ${store.name}: ${reason}. If this cluster is the one to keep, stop the other one and run ` +
      `"${TAKEOVER_COMMAND}", which deletes nothing. If this cluster is a copy, give it another --archive`;
    memory.conflict = { owner: owner.key, problem, site };
    this.#watched = undefined;
    return new ArchiveInUse(problem);
  }

  async judge(mark: HistoryMark): Promise<Verdict> {
    await this.#deps.catchUp(mark.index);
    return this.#deps.memory.history.judge(mark);
  }

  /** Returns the progress notes and the contents of the last one. */
  async #readNotes(): Promise<{ notes: ProgressNote[]; last?: Progress | undefined }> {
    const { store } = this.#deps;
    for (let attempt = 1;; attempt++) {
      const notes = await listProgressNotes(store);
      const name = notes.at(-1)?.name;
      const bytes = name === undefined ? undefined : await store.get(name);
      if (bytes !== undefined) return { notes, last: decodeProgress(bytes) };
      if (attempt < LISTINGS_MAX) continue;
      if (name === undefined) return { notes };
      throw new ArchiveInUse(`Cannot write to ${store.name} yet: another node has just replaced ${name}`);
    }
  }

  /** @returns the part of the progress that is valid for this cluster's history */
  async #verified(owner: Owner, { isForked, ...progress }: Progress): Promise<Progress> {
    const { history, notedIndex = -1 } = this.#deps.memory;
    // Progress notes from older releases have no history marks, so fall back to the note's index.
    const unmarked = { index: progress.index, epoch: 0, hash: 0 };
    const { reach = unmarked, complete = unmarked } = progress;
    // In older releases, an outdated copy of the cluster sets `isForked` when the archive is ahead of its Raft
    // log. Ignore the flag if this cluster has written the same or a later index, which only the original can do.
    if (await this.judge(reach) === "foreign" || (isForked && progress.index > notedIndex)) {
      throw this.stop(owner, foreignChanges(`changes up to index ${reach.index}`));
    }
    // A copy of the cluster may have written a progress note but no files. Such a note is harmless, but its
    // index may refer to the copy's Raft log. In that case, cap the index at the last archived state.
    const isShared = await this.judge(complete) !== "foreign";
    const index = isShared ? progress.index : Math.min(progress.index, reach.index);
    return { ...progress, index, reach: progress.reach ?? history.markAt(reach.index) };
  }

  /**
   * Checks that no unknown node is still writing to the archive.
   * @returns whether the last writer was an unknown node that stopped without releasing the archive
   */
  #checkLastWriter(owner: Owner, { writer, isReleased }: Progress, note: ProgressNote | undefined): boolean {
    const { store, clusterId, nodeId, clock, leaseRenewalMs, memory, sites } = this.#deps;
    if (writer?.site === undefined || sites === undefined || memory.isMemberSite(writer.site)) return false;
    const host = writer.site.host || "an unknown host";
    const where = `node ${writer.nodeId} of cluster ${owner.clusterId} in ${writer.site.path} on ${host}`;
    const inUse = (): ArchiveInUse =>
      this.stop(
        owner,
        `${where} was writing to it while this cluster ran, so one of them is a copy`,
        writer.site,
      );
    if (isReleased) {
      if (this.#watched !== undefined) throw inUse();
      return false;
    }
    const isRunning = sites.isInUse(writer.site);
    if (isRunning === false) return true;
    const { renewals, sinceMs } = this.#watch(note?.number ?? 0);
    const isTwin = isRunning === true && owner.clusterId === clusterId && writer.nodeId === nodeId;
    if (isTwin || renewals >= RENEWALS_MIN) throw inUse();
    const ageMs = clock.wallMs() - Math.max(note?.writtenMs ?? 0, owner.timeMs);
    const isExpired = isRunning === undefined && ageMs > EXPIRED_PERIODS * leaseRenewalMs;
    if (isExpired || clock.nowMs() - sinceMs >= UNRESPONSIVE_PERIODS * leaseRenewalMs) return true;
    throw new ArchiveInUse(
      `Cannot write to ${store.name} yet: ${where} may still be writing to it. Archiving starts once that node has been ` +
        `inactive for ${
          UNRESPONSIVE_PERIODS * leaseRenewalMs / 1_000
        } s; if it is gone for good, "${TAKEOVER_COMMAND}" skips the wait`,
    );
  }

  #watch(number: number): Watched {
    const watched = this.#watched;
    if (watched?.number === number) return watched;
    return this.#watched = {
      number,
      sinceMs: this.#deps.clock.nowMs(),
      renewals: (watched?.renewals ?? -1) + 1,
    };
  }
}

/**
 * Returns the progress that the current owner last recorded. If the owner has written no progress note since
 * a takeover, the progress comes from the owner note.
 */
function progressUnder(
  { clusterId, number, takeover }: Owner,
  last: Progress | undefined,
): Progress | undefined {
  if (takeover !== undefined && last?.owner !== number) return { ...noProgress(clusterId), ...takeover };
  return last?.clusterId === clusterId ? last : undefined;
}

export function foreignChanges(what: string): string {
  return `it has ${what} that this cluster never made, because a data directory was copied or replaced with an older copy`;
}
