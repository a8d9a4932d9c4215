import { createHash } from "node:crypto";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../../base/settings.ts";
import { messageOf } from "../../base/thrown.ts";
import type { Database } from "../../pages/database.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { Erasure, ErasureCopy, ErasureStep } from "../../service/erasure.ts";
import type { Statement } from "../../sql/values.ts";
import type { ArchiveService } from "../archive_service.ts";
import type { GroupContext } from "../group_context.ts";
import type { KnownMembers } from "../members/known_members.ts";
import type { ReadPath } from "../reads/read_path.ts";
import type { WritePath } from "../writes/write_path.ts";
import { Copies, type Copy, wasNameOfCopy } from "./copies.ts";
import { certaintyOf } from "./copy_origins.ts";
import {
  addErasure,
  type CleanRow,
  type ErasureRow,
  isClean,
  markClean,
  markDone,
  scopeOf,
  SELECT_LATER,
  SELECT_ONE,
  toErasures,
} from "./erasure_table.ts";
import { LeaderArchive } from "./leader_archive.ts";
import { LocalErasures, type LocalErasuresDeps } from "./local_erasures.ts";
import { requireRewritable, Rewrite } from "./rewrite_database.ts";

interface ErasuresDeps extends LocalErasuresDeps, Pick<GroupContext, "calls" | "nodeId"> {
  readonly retainMs: Milliseconds;
  readonly known: Pick<KnownMembers, "current" | "isSpare">;
  readonly reads: Pick<ReadPath, "query" | "catchUp">;
  readonly writes: WritePath;
  readonly archive: Pick<ArchiveService, "archiver" | "status" | "otherOwner">;
}

/** What this leader knows about an erasure. */
interface Progress {
  readonly serial: number;
  nextMs: Milliseconds;
  failedRewrites: number;
  /** The latest attempt. */
  rewrite?: Rewrite;
  database: ErasureStep;
  archive: ErasureStep;
}

const DONE: ErasureStep = { state: "done" };
const WAITING: ErasureStep = { state: "waiting" };
const SEARCHING: ErasureStep = { state: "waiting", reason: "it is being searched for rollback copies" };
const STEP_MS = 1_000;
/** The pause after a failure, and between the looks at the members while their logs expire. */
const PAUSE_MS = 30_000;
/** Each attempt delays the database's other writes, so a rewrite that keeps failing waits for an administrator. */
const REWRITES_MAX = 3;
const REPORT_MS = 3_000;
/** A report waits this long for a new leader's archive lease. */
const LEASE_MS = 5_000;

/** Runs on the leader. It begins erasures, and takes the unfinished ones further, one at a time. */
export class Erasures {
  readonly #deps: ErasuresDeps;
  readonly local: LocalErasures;
  readonly #archive: LeaderArchive | undefined;
  #progress = new Map<string, Progress>();
  #isWorking = false;

  constructor(deps: ErasuresDeps) {
    this.#deps = deps;
    this.local = new LocalErasures(deps);
    const { archiver } = deps.archive;
    this.#archive = archiver && new LeaderArchive({ ...deps, archiver });
  }

  /**
   * Records an erasure, unless the name's last one already covers everything.
   * @param key the same for each retry of one request
   */
  async begin(name: string, deadlineMs: Milliseconds, key?: string): Promise<Erasure> {
    const { clock, events, store, writes } = this.#deps;
    if (name === SETTINGS_DATABASE) {
      throw new NodeError("statement_refused", `Cannot erase ${name}: it holds the cluster's settings`);
    }
    let last = await this.#find(name, deadlineMs);
    store.placements.requireServed(name);
    const database = store.find(name);
    const databaseId = database?.id ?? null;
    if (database !== undefined) {
      writes.catalog.fence.mounts?.requireUnmounted(name, "erase", true);
      await this.#archive?.requireOwned(name);
      await requireRewritable(this.#deps, { name, databaseId });
      // That check waits for a rewrite in progress.
      last = await this.#find(name, deadlineMs);
    }
    const droppedAt = database ? undefined : await this.#dropIndex(name, last, deadlineMs);
    if (last?.databaseId === databaseId) {
      const isCovered = database ? await this.#covers(last, database, deadlineMs) : droppedAt! <= last.index!;
      if (isCovered) return await this.#describe(last, deadlineMs);
    }

    await writes.allowNewFormats("An erasure", deadlineMs);
    await writes.catalog.create(SETTINGS_DATABASE, false, deadlineMs);
    const [serial, beganMs] = [store.publishedIndex, Math.floor(clock.wallMs())];
    const clean = droppedAt === undefined
      ? { index: null, cleanMs: null }
      : { index: droppedAt, cleanMs: beganMs };
    const statements = addErasure({
      name,
      scope: scopeOf(this.#deps),
      serial,
      beganMs,
      databaseId,
      ...clean,
    });
    const isNew = await this.#record(statements, key && `${name} ${key}`, deadlineMs);
    const row = await this.#find(name, deadlineMs);
    if (row === undefined) {
      const limit = { name: "erasuresMax", value: LIMITS.erasuresMax };
      const message =
        `Cannot erase ${name}: ${limit.value} erasures are unfinished; wait until the Raft log has expired`;
      throw new NodeError("queue_full", message, { limit });
    }
    if (isNew) events.event("erasure_began", { database: name });
    return await this.#describe(row, deadlineMs);
  }

  /** Whether the database's last erasure reaches everything that a new one would. */
  async #covers(last: ErasureRow, database: Database, deadlineMs: Milliseconds): Promise<boolean> {
    const { rewrite, database: step } = this.#progressOf(last);
    if (rewrite?.coversPresent === false) return false;
    const changedAt = Math.max(changeIndexOf(database), this.#archive?.takeoverIndex ?? 0);
    if (isClean(last) ? changedAt > last.index : step.state === "blocked") return false;
    // A copy counts as erased only if its erasure began after its original's.
    const later = await this.#select(SELECT_LATER, last.serial, deadlineMs);
    if (later.length > 0 && wasNameOfCopy(this.#deps.store, database.name)) return false;
    return later.every(({ name }) => certaintyOf(database, name) === undefined);
  }

  /** Returns false if a request with this key has already written its erasure. */
  async #record(
    statements: Statement[],
    key: string | undefined,
    deadlineMs: Milliseconds,
  ): Promise<boolean> {
    const { clock, writes } = this.#deps;
    const keyed = key && { idempotencyKey: createHash("sha256").update(key).digest("hex") };
    const request = {
      database: SETTINGS_DATABASE,
      statements,
      timeoutMs: deadlineMs - clock.nowMs(),
      ...keyed,
    };
    try {
      return !(await writes.write({ ...request, kind: "batch", ...AS_ROWS }, deadlineMs, false)).replayed;
    } catch (error) {
      // A retry has another serial and time.
      if (error instanceof NodeError && error.code === "idempotency_mismatch") return false;
      throw error;
    }
  }

  /** Returns null if no erasure of the name is on record. */
  async status(name: string, deadlineMs: Milliseconds): Promise<Erasure | null> {
    const row = await this.#find(name, deadlineMs);
    return row === undefined ? null : await this.#describe(row, deadlineMs);
  }

  /** Call on every tick of the leader. */
  tick(): void {
    const { clock } = this.#deps;
    if (this.#isWorking) return;
    const due = this.local.unfinished.filter((row) => this.#progressOf(row).nextMs <= clock.nowMs());
    if (due.length === 0) return;
    this.#isWorking = true;
    void this.#advanceAll(due).finally(() => this.#isWorking = false);
  }

  onLeadershipLost(): void {
    this.#progress = new Map();
  }

  async #advanceAll(rows: readonly ErasureRow[]): Promise<void> {
    const { clock } = this.#deps;
    const progressAtStart = this.#progress;
    for (const row of rows) {
      const isCurrent = this.local.unfinished.some(({ name, serial }) =>
        name === row.name && serial === row.serial
      );
      if (progressAtStart !== this.#progress || !isCurrent) continue;
      const progress = this.#progressOf(row);
      // A later erasure has replaced this row, but the list has not been read again yet.
      if (progress.serial !== row.serial) continue;
      // Only an access to the settings throws. The next look repeats it.
      const pauseMs = await (isClean(row) ? this.#confirm(row, progress) : this.#rewrite(row, progress))
        .catch(() => PAUSE_MS);
      progress.nextMs = clock.nowMs() + pauseMs;
    }
  }

  /** @returns the pause before the next step */
  async #rewrite(row: ErasureRow, progress: Progress): Promise<Milliseconds> {
    const { clock, writes } = this.#deps;
    if (progress.database.state === "done") return STEP_MS;
    // A new leader's list can lack the last commits of its predecessor.
    const stored = await this.#find(row.name, clock.nowMs() + LIMITS.requestMsDefault);
    if (stored?.serial !== row.serial || isClean(stored)) return STEP_MS;
    try {
      progress.rewrite = new Rewrite(this.#deps, row);
      const index = await progress.rewrite.run();
      const marked = markClean(row, index, Math.floor(clock.wallMs()));
      await writes.run(SETTINGS_DATABASE, [marked], clock.nowMs() + LIMITS.requestMsDefault);
      progress.database = DONE;
      return 0;
    } catch (error) {
      const isLast = ++progress.failedRewrites >= REWRITES_MAX;
      progress.database = this.#blocked(row, messageOf(error) + (isLast ? "; run walraft erase again" : ""));
      return isLast ? Infinity : progress.failedRewrites ** 2 * STEP_MS;
    }
  }

  /** Erases the archive, and ends the erasure once all members have confirmed. Returns the pause before the next step. */
  async #confirm(row: CleanRow, progress: Progress): Promise<Milliseconds> {
    const { clock, events, writes } = this.#deps;
    if (progress.archive.state !== "done") {
      progress.archive = await this.#eraseArchive(row);
      if (progress.archive.state !== "done") return progress.archive.state === "waiting" ? STEP_MS : PAUSE_MS;
    }
    if (!(await this.#ownSteps(row)).isDone) return PAUSE_MS;
    await writes.run(SETTINGS_DATABASE, [markDone(row)], clock.nowMs() + LIMITS.requestMsDefault);
    events.event("erasure_done", { database: row.name });
    return Infinity;
  }

  async #eraseArchive(row: CleanRow): Promise<ErasureStep> {
    try {
      return await this.#archive?.erase(row.name, row.index, row.databaseId === null) ?? DONE;
    } catch (error) {
      return this.#blocked(row, messageOf(error));
    }
  }

  #blocked(row: ErasureRow, reason: string): ErasureStep {
    const { database, archive } = this.#progressOf(row);
    if (reason !== database.reason && reason !== archive.reason) {
      this.#deps.events.event("erasure_blocked", { database: row.name, problem: reason });
    }
    return { state: "blocked", reason };
  }

  #progressOf({ name, serial }: ErasureRow): Progress {
    let progress = this.#progress.get(name);
    if (progress === undefined || progress.serial < serial) {
      if (this.#progress.size > 2 * LIMITS.erasuresMax) this.#progress.clear();
      progress = { serial, nextMs: 0, failedRewrites: 0, database: WAITING, archive: WAITING };
      this.#progress.set(name, progress);
    }
    return progress;
  }

  /** Returns the index of the name's latest recorded drop, or of the archive's takeover if that is later. */
  async #dropIndex(name: string, last: ErasureRow | undefined, deadlineMs: Milliseconds): Promise<LogIndex> {
    const { store } = this.#deps;
    const absentAt = store.publishedIndex;
    // Only an archive shows that no database was dropped since the last erasure.
    const erased = this.#archive !== undefined && last?.databaseId === null ? last.index! : 0;
    const noted = await this.#archive?.dropIndex(name, absentAt, deadlineMs) ?? 0;
    const index = Math.max(erased, noted, store.recentDrops.get(name)?.droppedAt ?? 0);
    // A note from before a takeover may have an index that this cluster has not reached.
    if (index > 0) return Math.min(absentAt, Math.max(index, this.#archive?.takeoverIndex ?? 0));
    throw new NodeError(
      "database_not_found",
      `Cannot erase ${name}: it does not exist, and this cluster has no record of dropping it; ` +
        (last === undefined ? "check the name" : "pass --status for its earlier erasure") +
        ". A dropped database leaves the Raft log within an hour after --retain in any case",
    );
  }

  async #find(name: string, deadlineMs: Milliseconds): Promise<ErasureRow | undefined> {
    return (await this.#select(SELECT_ONE, name, deadlineMs))[0];
  }

  async #select(sql: string, parameter: string | number, deadlineMs: Milliseconds): Promise<ErasureRow[]> {
    const { clock, reads, writes } = this.#deps;
    writes.log.requireLeadership();
    await reads.catchUp(deadlineMs);
    const query = { database: SETTINGS_DATABASE, sql, parameters: [parameter], level: "stale" } as const;
    try {
      const { fields } = await reads.query({ ...query, ...AS_ROWS, timeoutMs: deadlineMs - clock.nowMs() });
      return toErasures(toRows(fields.bytes), this.#deps);
    } catch (error) {
      if (isNothingSet(error)) return [];
      throw error;
    }
  }

  async #describe(row: ErasureRow, deadlineMs: Milliseconds): Promise<Erasure> {
    const { clock, store } = this.#deps;
    const own = await this.#ownSteps(row);
    const search = new Copies(store, row);
    const found = search.inCluster(this.local.unfinished, this.#archive !== undefined);
    let { database, archive } = own;
    if (search.wasReplacedByOlder) {
      const reason =
        `a rollback replaced ${row.name} with a database from before the erasure; run walraft erase again`;
      database = { state: "blocked", reason };
    }
    if (this.#archive !== undefined && archive?.state === "done") {
      try {
        const eraser = await this.#archive.eraserFor(row.name, 0, clock.nowMs() + LEASE_MS);
        for (const copy of await search.inArchive(eraser)) found.push(copy);
        // Only a confirmation needs this search, which normally ends before the Raft log has expired.
        eraser.namedCopies.search();
        const untilMs = Math.min(clock.nowMs() + REPORT_MS, (clock.nowMs() + deadlineMs) / 2);
        const named = own.isDone ? await search.named(eraser, found, untilMs) : [];
        if (named === undefined) archive = SEARCHING;
        else for (const copy of named) found.push(copy);
      } catch (error) {
        archive = { state: "blocked", reason: `its copies cannot be listed: ${messageOf(error)}` };
      }
    }
    const copies: ErasureCopy[] = [];
    for (const copy of new Map(found.map((copy) => [copy.name, copy])).values()) {
      const { name, databaseId, certainty, isForeign = false } = copy;
      const step = await this.#stepOf(copy, row, deadlineMs);
      copies.push({
        name,
        isDropped: databaseId === null,
        isCertain: certainty === "certain",
        isForeign,
        ...step,
      });
    }
    copies.sort((a, b) => a.name < b.name ? -1 : 1);
    const isDone = own.isDone &&
      [database, archive ?? DONE, ...copies].every(({ state }) => state === "done");
    return { ...own, isDone, database, archive, copies };
  }

  /** Returns the state of the copy's own erasure. It is blocked, without a reason, if the copy needs a new one. */
  async #stepOf(copy: Copy, original: ErasureRow, deadlineMs: Milliseconds): Promise<ErasureStep> {
    const row = await this.#find(copy.name, deadlineMs);
    // An erasure changes no live row, so it cannot remove a dropped database's data from a copy that exists.
    const isErased = row?.databaseId === copy.databaseId && !copy.isForeign &&
      (copy.databaseId === null
        ? row.index! >= copy.droppedAt
        : original.databaseId !== null && row.serial > original.serial);
    if (!isErased) return { state: "blocked" };
    const { isDone, database, archive, members } = await this.#ownSteps(row);
    const steps = [database, archive ?? DONE, ...members.map(({ files }) => files)];
    return steps.find(({ state }) => state === "blocked") ?? (isDone ? DONE : WAITING);
  }

  /** Reports on everything but the copies, which have erasures of their own. */
  async #ownSteps(row: ErasureRow): Promise<Erasure> {
    const { known, retainMs } = this.#deps;
    const progress = row.isDone ? { database: DONE, archive: DONE } : this.#progressOf(row);
    const members = row.isDone || !isClean(row)
      ? []
      : await Promise.all(known.current.members.map(({ id }) => this.#ask(id, row)));
    const places = members.flatMap(({ files, log }) => [files, log]);
    if (isClean(row) && !row.isDone && [progress.archive, ...places].every(({ state }) => state === "done")) {
      // A slow upload of a deposed leader may have arrived since the first deletion.
      progress.archive = await this.#eraseArchive(row);
    }
    const archive = this.#archive && progress.archive;
    const database = isClean(row) ? DONE : progress.database.state === "done" ? WAITING : progress.database;
    const steps = [database, archive ?? DONE, ...places];
    return {
      beganMs: row.beganMs,
      isDropped: row.databaseId === null,
      isDone: steps.every(({ state }) => state === "done"),
      database,
      archive,
      members,
      logExpiresMs: row.cleanMs === null ? undefined : row.cleanMs + retainMs + LIMITS.logExpiryMs,
    };
  }

  async #ask(id: NodeId, { name, databaseId, index }: CleanRow): Promise<Erasure["members"][number]> {
    const { calls, nodeId } = this.#deps;
    const erased = { name, databaseId, index, hasArchive: this.#archive !== undefined };
    try {
      return {
        id,
        ...await (id === nodeId ? this.local.report(erased) : calls.to(id, "erased", erased, REPORT_MS)),
      };
    } catch {
      const step = { state: "blocked", reason: "it does not respond, and erases when it returns" } as const;
      return { id, files: step, log: step };
    }
  }
}
