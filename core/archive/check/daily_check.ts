import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Clock, EventSink } from "../../base/ports.ts";
import { messageOf } from "../../base/thrown.ts";
import { timeText } from "../../base/text/time_text.ts";
import type { Database } from "../../pages/database.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { ArchivePeriods } from "../archive_options.ts";
import { goneNames } from "../gone_names.ts";
import { assertKeepsNewest } from "../invariants.ts";
import type { CheckProgress, RunningCheck } from "../progress.ts";
import { Backoff } from "../write/backoff.ts";
import type { ArchiveLease } from "../write/archive_lease.ts";
import type { DatabaseArchive } from "../write/database_archive.ts";
import { RequestBudget } from "../write/request_budget.ts";
import { inDeletionOrder, listDirectory } from "./directory.ts";
import { expiredFiles, type Keeping, needsSnapshot, newestOf, oldestKept } from "./expired_files.ts";
import { findVerificationFailure, type VerifyDeps } from "./verify.ts";

interface DailyCheckDeps extends VerifyDeps {
  readonly pages: PageStore;
  readonly lease: Pick<ArchiveLease, "storeMs" | "doubt" | "requireValid">;
  readonly archiveOf: (name: string) => DatabaseArchive;
  readonly periods: ArchivePeriods;
  readonly keepMs: Milliseconds;
  readonly requestsPerSecond: number;
  readonly clock: Clock;
  readonly events: EventSink;
}

/** The number of daily checks needed to verify all unchanged databases. Each check verifies a different subset. */
const TURNS = 30;
/** The check's share of the request budget. The rest is for uploading changes. */
const BUDGET_SHARE = 1 / 4;
/** After this many failures, a database is skipped until the next check. */
const ATTEMPTS_MAX = 3;
/**
 * Maximum attempts to check one database when its store requests fail. This limit matters only while the
 * store still accepts lease renewals. The attempts take a few minutes in total.
 */
const STORE_ATTEMPTS_MAX = 10;

/**
 * Runs a daily check that databases can be restored. Each check covers every changed database and a thirtieth
 * of the unchanged ones. The check must verify a database before it writes a snapshot or deletes expired
 * files. A new leader resumes an unfinished check.
 */
export class DailyCheck {
  readonly #deps: DailyCheckDeps & { readonly store: RequestBudget };
  readonly #backoff = new Backoff();
  /** The number of failures in the current check, by database name. */
  readonly #failureCounts = new Map<string, number>();
  #isWorking = false;
  progress: CheckProgress;

  constructor(deps: DailyCheckDeps, progress: CheckProgress) {
    const store = new RequestBudget(deps.store, deps.clock, deps.requestsPerSecond * BUDGET_SHARE);
    this.#deps = { ...deps, store };
    this.progress = progress;
  }

  /**
   * Whether a check is running or should start. The time comparison uses the absolute difference, so that a
   * wrongly recorded start time far in the future cannot postpone checks.
   */
  get isDue(): boolean {
    const { running, beganMs } = this.progress;
    return running !== undefined ||
      Math.abs(this.#deps.clock.wallMs() - beganMs) >= this.#deps.periods.checkMs;
  }

  /** The verification failure that the running check found. Falls back to the previous check's failure. */
  get flaw(): string | undefined {
    return this.progress.running?.flaw ?? this.progress.flaw;
  }

  /** Starts or resumes the check that is due. */
  work(): void {
    const { clock, lease } = this.#deps;
    if (this.#isWorking || !this.#backoff.isOver(clock.nowMs())) return;
    this.#isWorking = true;
    this.#run().catch((error) => {
      if (isStoreFailure(error)) lease.doubt();
      this.#backoff.failed(clock.nowMs(), error);
    }).finally(() => this.#isWorking = false);
  }

  async #run(): Promise<void> {
    const { store, pages, clock, events } = this.#deps;
    if (this.progress.running === undefined) {
      const running = {
        index: pages.publishedIndex,
        after: 0,
        provenCount: 0,
        hasGap: false,
        lastMs: this.progress.beganMs,
      };
      this.progress = { ...this.progress, beganMs: clock.wallMs(), running };
    }
    for (const database of pages.visible()) {
      if (!this.#isToBeChecked(database)) continue;
      const { name, id } = database;
      const isVerified = await this.#attempt(name, () => this.#verify(name).then(() => this.#tidy(name)));
      this.#advance(
        isVerified ? { after: id, provenCount: this.#running.provenCount + 1 } : { after: id, hasGap: true },
      );
    }
    for await (const name of goneNames(store, pages)) await this.#attempt(name, () => this.#tidyGone(name));
    this.#failureCounts.clear();
    const { count, beganMs, proven } = this.progress;
    const { index, provenCount, hasGap, flaw } = this.#running;
    this.progress = { count: count + 1, beganMs, proven: hasGap ? proven : { index, wallMs: beganMs }, flaw };
    events.event("archive_checked", { databases: provenCount, ms: clock.wallMs() - beganMs });
  }

  get #running(): RunningCheck {
    return this.progress.running as RunningCheck;
  }

  #advance(change: Partial<RunningCheck>): void {
    this.progress = { ...this.progress, running: { ...this.#running, ...change } };
  }

  #isToBeChecked(database: Database): boolean {
    const { count, proven } = this.progress;
    const { after, index } = this.#running;
    if (database.id <= after || database.id > index) return false;
    // Hash the id, because ids are often evenly spaced and a plain modulo would not spread them.
    const turn = (Math.imul(database.id, 0x9e37_79b1) >>> 8) % TURNS;
    return changeIndexOf(database) > (proven?.index ?? 0) || turn === count % TURNS;
  }

  /**
   * Runs `work` for one database. After repeated failures, skips the database so that the check can continue.
   * @returns false if the database is skipped
   * @throws the error from `work` if the work should be retried
   */
  async #attempt(name: string, work: () => Promise<void>): Promise<boolean> {
    await this.#deps.store.whenFree();
    this.#deps.lease.requireValid();
    try {
      await this.#deps.archiveOf(name).alone(work);
      if (this.#failureCounts.delete(name)) this.#backoff.succeeded();
      return true;
    } catch (error) {
      const count = (this.#failureCounts.get(name) ?? 0) + 1;
      this.#failureCounts.set(name, count);
      if (count < (isStoreFailure(error) ? STORE_ATTEMPTS_MAX : ATTEMPTS_MAX)) throw error;
      this.#found(name, `could not be checked: ${messageOf(error)}`);
      this.#backoff.succeeded();
      return false;
    }
  }

  /** Verifies a database. On failure, archives it again in full and verifies the new copy. */
  async #verify(name: string): Promise<void> {
    const { pages, archiveOf } = this.#deps;
    const flaw = await findVerificationFailure(this.#deps, archiveOf(name), name);
    if (flaw === undefined) return;
    const { files, drops } = await listDirectory(this.#deps.store, name);
    const highest = Math.max(newestOf(files)?.last ?? 0, drops.at(-1)?.last ?? 0);
    await archiveOf(name).restartChain(() => pages.find(name), highest);
    this.#found(name, `was archived again, and earlier states may be lost: ${flaw}`);
    const again = await findVerificationFailure(this.#deps, archiveOf(name), name);
    if (again !== undefined) throw new Error(again);
  }

  #found(database: string, what: string): void {
    const { clock, events, lease } = this.#deps;
    // A deposed leader's findings are not reliable.
    lease.requireValid();
    events.event("archive_flaw", { database, problem: what });
    this.#advance({ flaw: `at ${timeText(clock.wallMs())} database ${database} ${what}` });
  }

  async #tidy(name: string): Promise<void> {
    const { pages, archiveOf } = this.#deps;
    const { files, drops } = await listDirectory(this.#deps.store, name);
    const keeping = this.#keeping;
    if (needsSnapshot(files, keeping)) {
      const state = await archiveOf(name).updateAndOpen(() => pages.find(name));
      if (state !== undefined) await archiveOf(name).writeSnapshot(state).finally(() => state.view.close());
    }
    const oldest = oldestKept(files, keeping);
    const expired = expiredFiles(files, keeping);
    assertKeepsNewest(files, expired);
    await archiveOf(name).remove([[...expired, ...drops.filter(({ last }) => last < oldest)]], false);
  }

  /**
   * Deletes all files of a dropped database once the drop is older than the retention window. Keeps files
   * that another cluster wrote.
   */
  async #tidyGone(name: string): Promise<void> {
    const { pages, archiveOf, keepMs } = this.#deps;
    const { files, drops } = await listDirectory(this.#deps.store, name);
    const drop = drops.at(-1);
    // Write a drop note if none covers the newest file. A deposed leader may have uploaded that file after
    // the last note.
    if ((drop?.last ?? 0) < (newestOf(files)?.last ?? 0)) return await archiveOf(name).noteUnknownDrop();
    if (
      drop === undefined || drop.writtenMs > this.#keeping.nowMs - keepMs || pages.find(name) !== undefined
    ) return;
    await archiveOf(name).remove(inDeletionOrder({ files, drops }), true);
  }

  /**
   * The retention settings and the time used for expiring files. A clock that is far ahead must not expire
   * files early, so the time is the earliest of:
   *
   * - the leader's clock
   * - the store's clock
   * - the previous check's start plus two check periods (needed for a directory store, which uses the
   * leader's clock)
   */
  get #keeping(): Keeping {
    const { clock, lease, keepMs, periods: { mergedKeepMs, checkMs } } = this.#deps;
    const { lastMs = 0 } = this.#running;
    return { nowMs: Math.min(clock.wallMs(), lease.storeMs, lastMs + 2 * checkMs), keepMs, mergedKeepMs };
  }
}

function isStoreFailure(error: unknown): boolean {
  return error instanceof NodeError && error.code === "archive_failed";
}
