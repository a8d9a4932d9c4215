import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { ArchiveStatus } from "../../service/cluster.ts";
import { LIMITS } from "../../base/limits.ts";
import { sleep } from "../../base/async/sleep.ts";
import { type ArchiveOptions, PERIODS } from "../archive_options.ts";
import type { ArchiveEraser } from "../check/archive_eraser.ts";
import { type AdmissionDeps, ArchiveAdmission, ArchiveInUse } from "./admission.ts";
import { ArchiveWriter, type ArchiveWriterDeps } from "./archive_writer.ts";
import { Backoff } from "./backoff.ts";
import { ArchiveLease } from "./archive_lease.ts";
import { RequestBudget } from "./request_budget.ts";

interface ArchiverDeps
  extends Omit<ArchiveWriterDeps, keyof ArchiveOptions | "lease">, Pick<AdmissionDeps, "catchUp" | "nodeId"> {
  readonly archive: ArchiveOptions;
}

/** The interval at which a stopping node checks whether its last changes are archived. */
const FLUSH_STEP_MS = 20;
/**
 * How often to poll the archive while another writer holds it, in multiples of `leaseRenewalMs`. Each poll
 * checks for a takeover or a new progress note.
 */
const LOCKED_OUT_PERIODS = 1 / 4;

/**
 * Maintains the archive lease and a writer while this node is responsible for archiving, and recovers from
 * store failures.
 */
export class Archiver {
  readonly #deps: Omit<ArchiveWriterDeps, "lease"> & AdmissionDeps;
  readonly #admission: ArchiveAdmission;
  /** The store, wrapped to count requests. */
  readonly requests: RequestBudget;
  #writer: ArchiveWriter | undefined;
  /**
   * The most recent writer. It is kept after its lease ends because the last progress note may still name
   * this node.
   */
  #lastWriter: ArchiveWriter | undefined;
  /**
   * The backoff for retrying a failed acquisition or renewal of the archive lease. Undefined while this node
   * is not responsible for archiving.
   */
  #backoff: Backoff | undefined;
  #isAcquiring = false;
  #reportedProblem = false;
  #loggedConflict: string | undefined;
  /** The last time at which this node knew the archive to be complete. */
  completeMs: Milliseconds;

  constructor({ archive, ...deps }: ArchiverDeps) {
    const store = this.requests = new RequestBudget(archive.store, deps.clock, archive.requestsPerSecond);
    const periods = archive.periods ?? PERIODS;
    const uploadsMax = archive.uploadsMax ?? LIMITS.archiveUploadsMax;
    this.#deps = { ...deps, ...archive, uploadsMax, periods, leaseRenewalMs: periods.leaseRenewalMs, store };
    this.#admission = new ArchiveAdmission(this.#deps);
    const wallMs = deps.clock.wallMs();
    this.completeMs = deps.clock.nowMs() - Math.max(0, wallMs - (deps.memory.behindSinceMs ?? wallMs));
    deps.changed.onGone = (database) => this.#writer?.onGone(database);
  }

  /** Call on every tick while this node is responsible for archiving. */
  tick(): void {
    const backoff = this.#backoff ??= new Backoff();
    if (this.#writer?.lease.hasEnded === true) this.#endWriter();
    const writer = this.#writer;
    writer?.tick();
    if (this.#isAcquiring || !backoff.isOver(this.#deps.clock.nowMs())) return;
    if (writer === undefined || writer.lease.isDue) void this.#acquireOrRenew(backoff);
  }

  /** Forgets why the archive could not be acquired, and tries again at the next `tick`. */
  retry(): void {
    if (this.#writer === undefined) this.stop();
  }

  /** Stops archiving until the next `tick`. */
  stop(): void {
    this.#backoff = undefined;
    this.#endWriter();
  }

  /** Marks the archive as released if this node wrote the last progress note. */
  async release(): Promise<void> {
    await this.#lastWriter?.lease.release(this.#lastWriter.work);
  }

  get hasLease(): boolean {
    return this.#writer?.lease.hasEnded === false;
  }

  /**
   * Archives all published changes without waiting for the next round. Gives up at the deadline or if the
   * store fails.
   */
  async flush(deadlineMs: Milliseconds): Promise<void> {
    const { clock, pages } = this.#deps;
    const { publishedIndex } = pages;
    this.#writer?.backlog.beginRound();
    while (this.#backoff !== undefined && this.#problem === undefined && clock.nowMs() < deadlineMs) {
      if (this.archivedIndex >= publishedIndex) return;
      await sleep(clock, FLUSH_STEP_MS);
    }
  }

  /** Returns undefined unless the lease is fresh, and the archive is complete up to `index`. */
  eraserFor(index: LogIndex): ArchiveEraser | undefined {
    return this.#writer?.lease.isFresh && this.archivedIndex >= index ? this.#writer.eraser : undefined;
  }

  /** The archive is complete up to this index, as far as the current writer knows. */
  get archivedIndex(): number {
    return this.#writer?.backlog.archived.index ?? 0;
  }

  /** The archive is complete up to this index, according to the last progress note. */
  get notedIndex(): number {
    return this.#writer?.lease.progress.index ?? 0;
  }

  get status(): ArchiveStatus {
    const { store, pages, clock, everyMs } = this.#deps;
    const { backlog, check } = this.#writer ?? {};
    const archived = backlog?.archived;
    if (archived !== undefined) {
      this.completeMs = archived.index >= pages.publishedIndex && backlog?.count === 0
        ? clock.nowMs()
        : archived.nowMs;
    }
    return {
      url: store.name,
      behindMs: Math.round(clock.nowMs() - this.completeMs),
      waitingCount: backlog?.count ?? 0,
      everyMs,
      intervalMs: backlog?.intervalMs ?? everyMs,
      provenMs: check?.progress.proven?.wallMs,
      problem: this.#problem,
      flaw: this.#writer?.flaw,
      ...this.#deps.memory.conflict && { hasConflict: true },
    };
  }

  get #problem(): string | undefined {
    return this.#deps.memory.conflict?.problem ?? this.#backoff?.problem ?? this.#writer?.backlog.problem;
  }

  /** Writes to the server log when archiving starts failing and when it recovers. */
  logProblem(problem: string | undefined): void {
    const { store, events, memory: { conflict } } = this.#deps;
    if (conflict !== undefined && conflict.owner !== this.#loggedConflict) {
      events.event("archive_conflict", { archive: store.name, problem: conflict.problem });
    }
    this.#loggedConflict = conflict?.owner;
    if (this.#reportedProblem === (problem !== undefined)) return;
    this.#reportedProblem = problem !== undefined;
    if (problem === undefined) events.event("archive_resumed", { archive: store.name });
    else events.event("archive_failed", { archive: store.name, problem });
  }

  async #acquireOrRenew(backoff: Backoff): Promise<void> {
    const { clock, periods: { leaseRenewalMs } } = this.#deps;
    this.#isAcquiring = true;
    try {
      if (this.#writer !== undefined) await this.#writer.lease.renew(this.#writer.work);
      else {
        const lease = await ArchiveLease.take({ ...this.#deps, admission: this.#admission });
        if (backoff === this.#backoff && !lease.hasEnded) {
          this.#writer = this.#lastWriter = new ArchiveWriter({ ...this.#deps, lease }, this.completeMs);
        }
      }
      backoff.succeeded();
    } catch (error) {
      this.#writer?.lease.doubt();
      backoff.failed(
        clock.nowMs(),
        error,
        error instanceof ArchiveInUse ? LOCKED_OUT_PERIODS * leaseRenewalMs : undefined,
      );
    }
    this.#isAcquiring = false;
  }

  #endWriter(): void {
    this.#writer?.end();
    this.#writer = undefined;
  }
}
