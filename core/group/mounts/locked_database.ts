import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Database } from "../../pages/database.ts";
import { encodePart } from "../../pages/entry_body.ts";
import { addMark, isMarked, removeMark } from "../../pages/external_mark.ts";
import type { PageWriter } from "../../service/pages.ts";
import { ACTIVE_CRON } from "../../sql/procedures/built_in/cron_timers.ts";
import { JOB_TABLE } from "../../sql/procedures/built_in/job_table.ts";
import { TIMER_TABLE } from "../../sql/procedures/built_in/timers.ts";
import type { MountDeps } from "./mount_deps.ts";
import { readFirstPage, readRows } from "./stored_state.ts";

const TIMER_FIX = "deploy its modules without timers";
/** The rows that make the server write to a database. */
const SCHEDULED_WORK = [
  { rows: TIMER_TABLE.name, what: "timers", fix: TIMER_FIX },
  { rows: ACTIVE_CRON, what: "timers", fix: TIMER_FIX },
  { rows: `${JOB_TABLE.name} WHERE due_ms IS NOT NULL`, what: "pending jobs", fix: "finish or remove them" },
] as const;

/** A database whose write lock is held while a lease begins or the mark changes. All earlier writes are committed. */
export class LockedDatabase {
  readonly database: Database;
  readonly #deps: MountDeps;
  readonly #lock: PageWriter;
  readonly #deadlineMs: Milliseconds;

  /** Waits for the write lock. It never creates the database. */
  static async open(
    deps: MountDeps,
    name: string,
    holder: string,
    deadlineMs: Milliseconds,
  ): Promise<LockedDatabase> {
    const { clock, writes } = deps;
    const database = writes.catalog.forWrite(name, false) ?? await writes.catalog.notFound(name, deadlineMs);
    writes.catalog.keep(database);
    const lock = await writes.openPageWriter(
      name,
      { holder, holdMs: deadlineMs - clock.nowMs() },
      deadlineMs,
    );
    return new LockedDatabase(deps, database, lock, deadlineMs);
  }

  constructor(deps: MountDeps, database: Database, lock: PageWriter, deadlineMs: Milliseconds) {
    this.#deps = deps;
    this.database = database;
    this.#lock = lock;
    this.#deadlineMs = deadlineMs;
  }

  requireLock(): void {
    const { name } = this.database;
    if (this.#lock.isOpen && this.#deps.store.findAtTip(name) === this.database) return;
    throw new NodeError(
      "timeout",
      `Lost the write lock of ${name} to a timeout or another request; try again`,
    );
  }

  async requireNoScheduledWork(): Promise<void> {
    const first = await this.#firstPage();
    // The server runs no work in a marked database, and a takeover must not depend on parsing its schema.
    if (first === undefined || isMarked(first)) return;
    for (const { rows, what, fix } of SCHEDULED_WORK) {
      const query = { sql: `SELECT 1 FROM ${rows} LIMIT 1`, parameters: [] };
      this.requireLock();
      if ((await readRows(this.#deps, this.database, query, this.#deadlineMs))?.length !== 1) continue;
      throw new NodeError(
        "statement_refused",
        `Cannot mount ${this.database.name}: it has ${what}, and the server cannot write to a mounted database; ${fix} first`,
      );
    }
  }

  /**
   * Sets or clears the mark. A database that was never written gets its mark with its first page.
   * @returns whether the mark changed
   */
  async setMarked(wanted: boolean): Promise<boolean> {
    const { clock, writes: { log } } = this.#deps;
    const bytes = await this.#firstPage();
    if (bytes === undefined || isMarked(bytes) === wanted) return false;
    if (wanted) addMark(bytes);
    else removeMark(bytes);
    this.requireLock();
    const { id: databaseId, pageSize, pageCount } = this.database;
    const options = { databaseId, pageSize, pageCount, wallMs: Math.floor(clock.wallMs()) };
    const body = encodePart([{ pageNumber: 1, bytes }], options, true, true);
    await log.committed(log.proposePages([body], pageCount), this.#deadlineMs);
    return true;
  }

  #firstPage(): Promise<Uint8Array | undefined> {
    this.requireLock();
    return readFirstPage(this.#deps, this.database);
  }

  /** Releases the lock, and discards the writer's cached state, which a mount's commits would outdate. */
  close(): void {
    if (!this.#lock.isOpen) return;
    this.#deps.writes.catalog.fence.closeWriter(
      this.database,
      new NodeError("timeout", "The write lock was released"),
    );
  }
}
