import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { DATABASE_NAME_PATTERN } from "../../base/limits.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { timeText } from "../../base/text/time_text.ts";
import { markOf } from "../history/foreign_files.ts";
import type { HistoryMark } from "../history/own_history.ts";
import type { LtxHeader } from "../ltx/header.ts";
import { progressName } from "../names.ts";
import { clusterHashOf, type Owner, readOwner } from "../owners.ts";
import { encodeProgress, listProgressNotes, type Progress, type ProgressNote } from "../progress.ts";
import { type AdmissionDeps, type Admitted, type ArchiveAdmission, foreignChanges } from "./admission.ts";
import { findNewest } from "./newest_file.ts";

interface ArchiveLeaseDeps extends AdmissionDeps {
  readonly admission: ArchiveAdmission;
}

/** The part of a progress note that the lease holder supplies. */
export type Work = Pick<Progress, "index" | "check" | "loss">;

/**
 * How the newest file of a database relates to this cluster's history.
 *
 * - `own`: it holds a state of this history, so the next file needs only the changed pages
 * - `unverified`: it was written under this cluster's id, and nothing shows which history it belongs to
 * - `inherited`: an earlier owner wrote it
 * - `replaced`: it predates a takeover, so the database starts over with a snapshot
 */
export type Standing = "own" | "unverified" | "inherited" | "replaced";

/**
 * Limits on the lease's age, in multiples of `leaseRenewalMs`. New work starts only while the age is below
 * `FRESH`, and writes are allowed only while it is below `VALID`.
 */
const FRESH = 2;
const VALID = 10;
/**
 * Maximum number of previous archive owners to cache. An archive normally has few owners. The limit matters
 * for files from stock Litestream, because each of them appears to have a different owner.
 */
const PREDECESSORS_MAX = 16;
/**
 * Maximum number of databases to inspect before writing to an archive that its last writer did not release.
 * The inspection takes a few seconds at most. Other databases are inspected when they next change, or by
 * `Patrol`.
 */
const INSPECTED_MAX = 100;

/**
 * A leader's permission to write to the archive. The lease holds while two conditions are true: the cluster
 * owns the archive, and the latest progress note is from this leader. Each renewal writes a new note, which
 * also shows copies of this cluster that the archive is in use.
 */
export class ArchiveLease {
  readonly #deps: ArchiveLeaseDeps;
  readonly #predecessors = new RecentMap<string, true>(PREDECESSORS_MAX);
  readonly owner: Owner;
  /** The number of the last progress note in the archive. */
  #number: number;
  /** No file written so far contains a state later than this mark. */
  #reach: HistoryMark | undefined;
  #renewed: { readonly nowMs: Milliseconds; readonly wallMs: Milliseconds };
  /** An earlier lease may be valid until this time. */
  #othersUntilMs: Milliseconds = 0;
  #lastRenewal: Promise<unknown> = Promise.resolve();
  #isDoubted = false;
  #hasEnded = false;
  /** The contents of the last progress note. */
  progress: Progress;
  /** A lower bound on the current time on the store's clock. */
  storeMs: Milliseconds = 0;
  /** Whether the archive's notes are missing even though this cluster has written to the archive before. */
  readonly wasEmptied: boolean;

  /** @throws NodeError `archive_failed` if the cluster must not write to the archive or the store fails */
  static async take(deps: ArchiveLeaseDeps): Promise<ArchiveLease> {
    const admitted = await deps.admission.admit();
    const lease = new ArchiveLease(deps, admitted);
    if (admitted.wasAbandoned) await lease.#inspect();
    const wallMs = deps.clock.wallMs();
    const text = `at ${
      timeText(wallMs)
    } the archive was found empty; all databases are archived again, and earlier states are lost`;
    const work = lease.wasEmptied ? { ...lease.progress, loss: { wallMs, text } } : lease.progress;
    // This note also signals to the previous leader that its lease is over.
    await lease.#note(work, admitted.notes);
    if (admitted.notes.length > 0 || lease.wasEmptied) {
      lease.#othersUntilMs = deps.clock.nowMs() + VALID * deps.leaseRenewalMs;
    }
    if (!lease.hasEnded) deps.memory.conflict = undefined;
    return lease;
  }

  constructor(deps: ArchiveLeaseDeps, { owner, notes, progress }: Admitted) {
    this.#deps = deps;
    this.owner = owner;
    this.#number = notes.at(-1)?.number ?? 0;
    this.#reach = progress.reach;
    this.progress = progress;
    this.wasEmptied = notes.length === 0 && deps.memory.notedIndex !== undefined;
    this.#renewed = this.#now();
  }

  async #inspect(): Promise<void> {
    const { store } = this.#deps;
    let count = 0;
    for await (const name of store.listDirectories("")) {
      if (!DATABASE_NAME_PATTERN.test(name)) continue;
      const { header } = await findNewest(store, name);
      if (header !== undefined) await this.standingOf(name, header);
      if (++count === INSPECTED_MAX) return;
    }
  }

  /** Whether the lease is over. If so, everything cached under it is invalid and a new lease must be acquired. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** For how much longer a deposed leader may write, or 0. */
  get othersMayWriteMs(): Milliseconds {
    return Math.max(0, this.#othersUntilMs - this.#deps.clock.nowMs());
  }

  get isDue(): boolean {
    return this.#isDoubted || this.#age >= 1;
  }

  get isFresh(): boolean {
    return !this.#hasEnded && !this.#isDoubted && this.#age < FRESH;
  }

  /**
   * The lease's age in renewal periods. It uses both clocks, because the monotonic clock stops while a
   * machine sleeps.
   */
  get #age(): number {
    const { nowMs, wallMs } = this.#now();
    return Math.max(nowMs - this.#renewed.nowMs, wallMs - this.#renewed.wallMs) / this.#deps.leaseRenewalMs;
  }

  #now(): { nowMs: Milliseconds; wallMs: Milliseconds } {
    const { clock } = this.#deps;
    return { nowMs: clock.nowMs(), wallMs: clock.wallMs() };
  }

  /** Records a store failure. No new work starts until a renewal succeeds. */
  doubt(): void {
    this.#isDoubted = true;
  }

  end(): void {
    this.#hasEnded = true;
  }

  /** Throws unless the lease is valid. Call immediately before every write or delete. */
  requireValid(): void {
    if (!this.#hasEnded && this.#age < VALID) return;
    const { name } = this.#deps.store;
    throw new NodeError(
      "archive_failed",
      `Cannot write to ${name}: the archive lease expired, so another node may have taken over`,
    );
  }

  /**
   * @throws NodeError `archive_failed` if the file belongs to another history or to a later owner, in which
   * case the lease also ends
   */
  async standingOf(database: string, header: LtxHeader): Promise<Standing> {
    const { clusterId, admission } = this.#deps;
    const { number, takeover } = this.owner;
    const isOfCluster = header.clusterHash === clusterHashOf(clusterId);
    if (!isOfCluster || (header.stamp?.owner ?? (takeover === undefined ? number : 0)) !== number) {
      await this.#checkPreviousOwner(header);
      if (takeover !== undefined) return "replaced";
      if (!isOfCluster) return "inherited";
    }
    const verdict = await admission.judge(markOf(header));
    if (verdict !== "foreign") return verdict === "own" ? "own" : "unverified";
    this.requireValid();
    this.end();
    throw admission.stop(this.owner, foreignChanges(`changes to ${database} up to index ${header.index}`));
  }

  /**
   * Called for a file that another owner of the archive wrote. Checks that this cluster is still the current
   * owner, which proves that the file is from an earlier owner.
   */
  async #checkPreviousOwner({ clusterHash, stamp }: LtxHeader): Promise<void> {
    const key = `${clusterHash}-${stamp?.owner}`;
    if (this.#predecessors.get(key) === true) return;
    if ((await readOwner(this.#deps.store))?.key !== this.owner.key) this.end();
    this.requireValid();
    this.#predecessors.set(key, true);
  }

  /**
   * Call this method before archiving a state. If the state is the first in its epoch, the method writes a
   * progress note. A copy of the cluster then needs to read only that note to detect that the two histories
   * have diverged.
   */
  async announce(mark: HistoryMark): Promise<void> {
    if (mark.index > (this.#reach?.index ?? 0)) this.#reach = mark;
    const isAnnounced = (): boolean => {
      const { index = 0, epoch = 0 } = this.progress.reach ?? {};
      return mark.index <= index || mark.epoch === epoch;
    };
    if (!isAnnounced()) await this.#inTurn(() => isAnnounced() ? undefined : this.#renew(this.progress));
  }

  /**
   * Renews the lease. Ends the lease instead if another node has written a progress note, or if the archive
   * was emptied or taken over.
   */
  renew(work?: Work): Promise<void> {
    return this.#inTurn(() => this.#renew(work ?? this.progress));
  }

  /**
   * Records that this node has stopped, so that archiving resumes without delay if the node's data directory
   * is moved. This method may be called even after `end`.
   */
  release(work: Work): Promise<void> {
    this.end();
    return this.#inTurn(async () => {
      const notes = await this.#notesIfHeld();
      if (notes !== undefined) await this.#note(work, notes, true);
    });
  }

  #inTurn(call: () => Promise<void> | undefined): Promise<void> {
    const result = this.#lastRenewal.then(call);
    this.#lastRenewal = result.catch(() => {});
    return result;
  }

  async #renew(work: Work): Promise<void> {
    const began = this.#now();
    const notes = await this.#notesIfHeld();
    if (notes === undefined || this.#hasEnded) return this.end();
    await this.#note(work, notes);
    this.#renewed = began;
    this.#isDoubted = false;
  }

  async #notesIfHeld(): Promise<ProgressNote[] | undefined> {
    const { store } = this.#deps;
    if ((await readOwner(store))?.key !== this.owner.key) return undefined;
    const notes = await listProgressNotes(store);
    return notes.at(-1)?.number === this.#number ? notes : undefined;
  }

  async #note(
    { index, check, loss }: Work,
    before: readonly ProgressNote[],
    isReleased = false,
  ): Promise<void> {
    const { store, clock, clusterId, nodeId, sites, memory } = this.#deps;
    const progress: Progress = {
      clusterId,
      index,
      check,
      owner: this.owner.number,
      reach: this.#reach ?? { index: 0, epoch: 0, hash: 0 },
      complete: memory.history.markAt(index),
      writer: { nodeId, site: sites?.own() },
      loss,
      ...isReleased && { isReleased },
    };
    const name = progressName(this.#number + 1);
    const bytes = encodeProgress(progress);
    const isNew = await store.put(name, [bytes], clock.wallMs());
    // After a slow or lost response, the retry conflicts with this node's own note.
    if (!isNew && (await store.get(name))?.toHex() !== bytes.toHex()) return this.end();
    this.#number++;
    this.progress = progress;
    memory.notedIndex = index;
    this.storeMs = before.at(-1)?.writtenMs ?? 0;
    await store.remove(before.map(({ name }) => name));
  }
}
