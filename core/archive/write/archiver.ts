import type { Milliseconds } from "../../base/ids.ts";
import type { ArchiveStatus } from "../../service/cluster.ts";
import { type ArchiveOptions, PERIODS } from "../archive_options.ts";
import { Admission, type AdmissionDeps, ArchiveInUse } from "./admission.ts";
import { ArchiveWriter, type ArchiveWriterDeps } from "./archive_writer.ts";
import { Backoff } from "./backoff.ts";
import { ArchiveLease } from "./archive_lease.ts";
import { RequestBudget } from "./request_budget.ts";

export interface ArchiverDeps
  extends Omit<ArchiveWriterDeps, keyof ArchiveOptions | "claim">, Pick<AdmissionDeps, "catchUp" | "nodeId"> {
  readonly archive: ArchiveOptions;
}

/** How often a node that stops looks whether its last changes are archived. */
const FLUSH_STEP_MS = 20;
/** In `leaseRenewalMs`: how often a cluster that is locked out checks for a takeover, or for the other writer's next note. */
const LOCKED_OUT_PERIODS = 1 / 4;

/** Keeps a claim and a writer going while this member is to write the archive, whatever the store does. */
export class Archiver {
  readonly #deps: Omit<ArchiveWriterDeps, "claim"> & AdmissionDeps;
  readonly #admission: Admission;
  /** The store, and what was asked of it. */
  readonly requests: RequestBudget;
  #writer: ArchiveWriter | undefined;
  /** Outlives its claim: the last progress note may still name this node. */
  #lastWriter: ArchiveWriter | undefined;
  /** Of taking and renewing the claim. Undefined: this member is not to write. */
  #backoff: Backoff | undefined;
  #isAcquiring = false;
  #reportedProblem = false;
  #loggedConflict: string | undefined;
  /** When the archive lacked nothing, as far as this member knows. */
  completeMs: Milliseconds;

  constructor({ archive, ...deps }: ArchiverDeps) {
    const store = this.requests = new RequestBudget(archive.store, deps.clock, archive.requestsPerSecond);
    const periods = archive.periods ?? PERIODS;
    this.#deps = { ...deps, ...archive, periods, leaseRenewalMs: periods.leaseRenewalMs, store };
    this.#admission = new Admission(this.#deps);
    const wallMs = deps.clock.wallMs();
    this.completeMs = deps.clock.nowMs() - Math.max(0, wallMs - (deps.memory.behindSinceMs ?? wallMs));
    deps.changed.onGone = (database) => this.#writer?.onGone(database);
  }

  /** To be called with every tick while this member is to write. */
  sweep(): void {
    const backoff = this.#backoff ??= new Backoff();
    if (this.#writer?.claim.hasEnded === true) this.#endWriter();
    const writer = this.#writer;
    writer?.sweep();
    if (this.#isAcquiring || !backoff.isOver(this.#deps.clock.nowMs())) return;
    if (writer === undefined || writer.claim.isDue) void this.#claim(backoff);
  }

  /** This member is not to write, until the next `sweep`. */
  stop(): void {
    this.#backoff = undefined;
    this.#endWriter();
  }

  /** Marks the archive as released if this node wrote the last progress note. */
  async release(): Promise<void> {
    await this.#lastWriter?.claim.release(this.#lastWriter.work);
  }

  get hasClaim(): boolean {
    return this.#writer?.claim.hasEnded === false;
  }

  /** Archives what is published without waiting for the next round. Gives up at the deadline, and when the store fails. */
  async flush(deadlineMs: Milliseconds): Promise<void> {
    const { clock, pages } = this.#deps;
    const { publishedIndex } = pages;
    this.#writer?.backlog.beginRound();
    while (this.#backoff !== undefined && this.#problem === undefined && clock.nowMs() < deadlineMs) {
      if ((this.#writer?.backlog.archived.index ?? 0) >= publishedIndex) return;
      await new Promise<void>((resolve) => void clock.after(FLUSH_STEP_MS, resolve));
    }
  }

  /** Up to here the archive itself says that it lacks nothing. */
  get notedIndex(): number {
    return this.#writer?.claim.progress.index ?? 0;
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

  /** Tells the log when the archive has begun to fail, and when it works again. */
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

  async #claim(backoff: Backoff): Promise<void> {
    const { clock, periods: { leaseRenewalMs } } = this.#deps;
    this.#isAcquiring = true;
    try {
      if (this.#writer !== undefined) await this.#writer.claim.renew(this.#writer.work);
      else {
        const claim = await ArchiveLease.take({ ...this.#deps, admission: this.#admission });
        if (backoff === this.#backoff && !claim.hasEnded) {
          this.#writer = this.#lastWriter = new ArchiveWriter({ ...this.#deps, claim }, this.completeMs);
        }
      }
      backoff.succeeded();
    } catch (error) {
      this.#writer?.claim.doubt();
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
