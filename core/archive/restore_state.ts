import { NodeError } from "../base/errors.ts";
import { timeText } from "../base/text/time_text.ts";
import type { AsOf } from "../service/sql.ts";
import { decodeDropNote, type DropNote } from "./drop_note.ts";
import type { IsForeign } from "./history/foreign_files.ts";
import { assertReaches } from "./invariants.ts";
import type { LtxHeader } from "./ltx/header.ts";
import { fileName, parseDroppedName, SNAPSHOT_LEVEL } from "./names.ts";
import { onePerNumber, type StoredFile, type StoredFiles } from "./restore_files.ts";
import { filesUpTo, lastWhere, restorableNumbers } from "./restore_plan.ts";
import { statesAcrossSteps } from "./restore_time.ts";

/** A restorable state of a database. */
interface ArchivedState {
  /** The files, in the order in which they are applied. */
  readonly files: readonly StoredFile[];
  /** The header of the last file. */
  readonly header: LtxHeader;
}

/** The archive has no state of the database at the requested point in time. */
export class NoState extends NodeError {
  /**
   * Why there is no state. `never`: the archive has no file of the database. `dropped`: the database had
   * already been dropped. `later`: the database was created later. `lost`: the state may have existed, but
   * its files are expired, corrupt or missing, or a clock jump hides it.
   */
  readonly reason: "never" | "dropped" | "later" | "lost";
  /** The last state before the drop, if the archive still has it. */
  readonly lastState: LtxHeader | undefined;

  constructor(
    code: "database_not_found" | "view_expired",
    reason: NoState["reason"],
    message: string,
    lastState?: LtxHeader,
  ) {
    super(code, message);
    this.reason = reason;
    this.lastState = lastState;
  }
}

/** The longest time span that a merged file can cover. */
const MERGED_MS_MAX = 12 * 3_600_000;

/** Searches a database's files for its state at a point in time. */
export class StateSearch {
  readonly #files: StoredFiles;
  readonly #clusterHash: number | undefined;
  readonly #isForeign: IsForeign | undefined;
  /** The number of the wanted file, if a clock step prevents a plain comparison of times. */
  #lastNumber: number | undefined;

  /**
   * @param clusterHash the cluster whose Raft log `asOf` refers to; used only if `asOf` is a log index
   * @param isForeign selects the files and drop notes to skip
   */
  constructor(files: StoredFiles, clusterHash: number | undefined, isForeign?: IsForeign) {
    this.#isForeign = isForeign;
    this.#files = files;
    this.#clusterHash = clusterHash;
  }

  /**
   * Returns the last state at or before `asOf`, or the newest state if `asOf` is omitted.
   * @throws NoState if there is no such state; the error gives the available time range
   */
  async find(asOf?: AsOf, nowMs: number = Infinity): Promise<ArchivedState> {
    for (;;) {
      const corruptCount = this.#files.damaged.size;
      try {
        return await this.#find(asOf, nowMs);
      } catch (error) {
        // If a header was unreadable, search again without that file.
        if (this.#files.damaged.size === corruptCount) throw error;
      }
    }
  }

  /** Whether `state` may be older than requested, because a skipped file may hold a newer match for `asOf`. */
  isOlder(state: LtxHeader, asOf: AsOf | undefined): boolean {
    return [...this.#files.passedOver()].some(({ last, header }) =>
      last > state.last && (header === undefined || this.#isUpTo(header, asOf))
    );
  }

  async #find(asOf: AsOf | undefined, nowMs: number): Promise<ArchivedState> {
    const snapshots = await this.#files.list(SNAPSHOT_LEVEL);
    if (asOf !== undefined && "wallMs" in asOf) {
      this.#lastNumber = await this.#numberAt(snapshots, asOf.wallMs, nowMs);
    }
    const newest = await this.#lastAsOf(snapshots, asOf);
    // Search the files near the target time first. In a busy database, most files date from other days.
    const near = await this.#listBelowSnapshots(
      snapshots.findLast(({ writtenMs }) => writtenMs + MERGED_MS_MAX <= (newest?.writtenMs ?? 0))?.last,
      snapshots[newest === undefined ? 0 : snapshots.indexOf(newest) + 1]?.last,
    );
    let state = await this.#choose([...snapshots, ...near], asOf, true);
    if (state === undefined) {
      const all = [...snapshots, ...await this.#listBelowSnapshots()];
      state = await this.#choose(all, asOf, false);
      if (state === undefined) throw await this.#nothingAt(asOf, all);
    }
    this.#checkSameCluster(state.header, asOf);
    await this.#checkNotDropped(state.header, asOf);
    return state;
  }

  async #numberAt(
    snapshots: readonly StoredFile[],
    wallMs: number,
    nowMs: number,
  ): Promise<number | undefined> {
    const states = await statesAcrossSteps(this.#files, snapshots, wallMs, nowMs);
    if (states === undefined) return undefined;
    if (states[0]?.last === states[1]?.last) return states[0]?.last ?? 0;
    const choices = states.flatMap((state) =>
      state ? `${timeText(state.timeMs)} (index ${state.index})` : []
    );
    throw new NoState(
      "view_expired",
      "lost",
      `Cannot restore ${this.#files.database}${
        asOfText({ wallMs })
      }: a clock jump makes that time ambiguous; ` +
        `specify another time or a log index, such as ${choices.join(" or ")}`,
    );
  }

  /** @param isExact whether to return nothing instead of falling back to an older state */
  async #choose(
    files: readonly StoredFile[],
    asOf: AsOf | undefined,
    isExact: boolean,
  ): Promise<ArchivedState | undefined> {
    const wanted = await this.#lastAsOf(onePerNumber(files), asOf);
    const restorable = new Set(restorableNumbers(files));
    const candidates = onePerNumber(files).filter(({ last }) =>
      restorable.has(last) && last <= (wanted?.last ?? 0)
    );
    const number = (await this.#lastOwn(candidates))?.last;
    if (wanted === undefined || number === undefined || (isExact && number < wanted.last)) return undefined;
    if (number < wanted.last) {
      // Record the gap explicitly, because a missing file appears in no listing.
      const next = { level: 0, first: number + 1, last: number + 1 };
      this.#files.passOver(fileName(this.#files.database, next), "it is missing");
    }
    const chosen = filesUpTo(files, number);
    assertReaches(chosen, number);
    return { files: chosen, header: await this.#files.header(chosen.at(-1) as StoredFile) };
  }

  /**
   * Returns this cluster's last file at or before `asOf`. The binary search needs ascending times and
   * indexes, but foreign files break that order. The search therefore treats each foreign file as the nearest
   * earlier file from this cluster's history.
   */
  async #lastAsOf(files: readonly StoredFile[], asOf: AsOf | undefined): Promise<StoredFile | undefined> {
    const ownUpTo = (file: StoredFile): Promise<StoredFile | undefined> =>
      this.#lastOwn(files.slice(0, files.indexOf(file) + 1));
    const last = asOf === undefined ? files.at(-1) : await lastWhere(files, async (file) => {
      const own = await ownUpTo(file);
      return own === undefined || this.#isUpTo(await this.#files.header(own), asOf);
    });
    return last && await ownUpTo(last);
  }

  /**
   * Returns the last file in this cluster's history. Among files written under one owner note, this cluster's
   * files come before all foreign files. A binary search can therefore find the boundary.
   */
  async #lastOwn(files: readonly StoredFile[]): Promise<StoredFile | undefined> {
    const isForeign = this.#isForeign;
    let file = files.at(-1);
    while (file !== undefined && isForeign !== undefined) {
      const foreign = await this.#files.header(file);
      if (!isForeign(foreign)) break;
      file = await lastWhere(files.slice(0, files.indexOf(file)), async (earlier) => {
        const header = await this.#files.header(earlier);
        const hasSameOwner = header.clusterHash === foreign.clusterHash &&
          header.stamp?.owner === foreign.stamp?.owner;
        return !hasSameOwner || !isForeign(header);
      });
    }
    return file;
  }

  #isUpTo({ timeMs, last, index, clusterHash }: LtxHeader, asOf: AsOf | undefined): boolean {
    if (asOf === undefined) return true;
    if ("wallMs" in asOf) {
      return this.#lastNumber === undefined ? timeMs <= asOf.wallMs : last <= this.#lastNumber;
    }
    // A file from another cluster counts as older than any log index, because that cluster was an earlier
    // owner of the archive.
    return clusterHash !== this.#clusterHash || index <= asOf.index;
  }

  async #listBelowSnapshots(from?: number, to?: number): Promise<StoredFile[]> {
    const levels = Array.from({ length: SNAPSHOT_LEVEL }, (_, level) => this.#files.list(level, from, to));
    return (await Promise.all(levels)).flat();
  }

  /**
   * Throws if `asOf` is a log index and `state` belongs to a previous cluster. The log indexes of different
   * clusters are unrelated.
   */
  #checkSameCluster(state: LtxHeader, asOf: AsOf | undefined): void {
    const { store, database } = this.#files;
    if (asOf === undefined || "wallMs" in asOf || state.clusterHash === this.#clusterHash) return;
    throw new NoState(
      "view_expired",
      "lost",
      `Cannot restore ${database}${
        asOfText(asOf)
      }: this cluster's history in ${store.name} starts at a later index; ` +
        "specify a time instead",
    );
  }

  async #checkNotDropped(state: LtxHeader, asOf: AsOf | undefined): Promise<void> {
    const { store, database } = this.#files;
    const note = await this.#dropAfter(state);
    if (note === undefined) return;
    const { timeMs, index } = note;
    if (asOf !== undefined && ("wallMs" in asOf ? asOf.wallMs < timeMs : asOf.index < index)) return;
    throw new NoState(
      "database_not_found",
      // If a later file is unreadable, the database may have been recreated after the drop. Report "lost" in
      // that case.
      this.isOlder(state, asOf) ? "lost" : "dropped",
      `Cannot restore ${database}${asOfText(asOf)}: it was dropped at ${timeText(timeMs)}; ` +
        `its last state in ${store.name} is from ${timeText(state.timeMs)}`,
      state,
    );
  }

  async #dropAfter(state: LtxHeader): Promise<Pick<DropNote, "timeMs" | "index"> | undefined> {
    for (const { name, writtenMs } of await this.#files.dropNotes()) {
      // Earlier notes belong to previous databases with the same name.
      if ((parseDroppedName(name) ?? 0) < state.last) continue;
      const note = decodeDropNote(await this.#files.store.get(name));
      if (note?.origin !== undefined && this.#isForeign?.(note.origin) === true) continue;
      return note ?? { timeMs: writtenMs, index: 0 };
    }
  }

  /** Builds the error that explains why there is no state and gives the available time range. */
  async #nothingAt(asOf: AsOf | undefined, files: readonly StoredFile[]): Promise<NoState> {
    const { store, database } = this.#files;
    const numbers = restorableNumbers(files);
    const ends = onePerNumber(files).filter(({ last }) => last === numbers[0] || last === numbers.at(-1));
    const [oldest, newest] = [ends[0], ends.at(-1)];
    if (oldest === undefined || newest === undefined) {
      const reason = await this.#whyNoWhole(files);
      const lacking = reason === "never" ? "no database" : "no complete database";
      const message = `Cannot restore ${database}: ${store.name} has ${lacking} with that name`;
      return new NoState("database_not_found", reason, message);
    }
    const [from, to] = [await this.#files.header(oldest), await this.#files.header(newest)];
    if (this.#isForeign?.(from) === true) {
      const message =
        `Cannot restore ${database}${asOfText(asOf)}: its files in ${store.name} for that time were ` +
        "written by another cluster, or by a copy of this one";
      return new NoState("database_not_found", "never", message);
    }
    return new NoState(
      "view_expired",
      oldest.last === 1 ? "later" : "lost",
      `Cannot restore ${database}${asOfText(asOf)}: ${store.name} has it from ${timeText(from.timeMs)} to ` +
        `${timeText(to.timeMs)}; choose a later time`,
    );
  }

  /**
   * Returns the reason why no state is restorable. A dropped database's files expire one by one, so its
   * missing files do not count as data loss.
   */
  async #whyNoWhole(files: readonly StoredFile[]): Promise<NoState["reason"]> {
    if (this.#files.damaged.size > 0) return "lost";
    const dropped = (await this.#files.dropNotes()).at(-1);
    if (dropped === undefined) return files.length === 0 ? "never" : "lost";
    return files.every(({ last }) => last <= (parseDroppedName(dropped.name) ?? 0)) ? "dropped" : "lost";
  }
}

function asOfText(asOf: AsOf | undefined): string {
  if (asOf === undefined) return "";
  return "wallMs" in asOf ? ` as of ${timeText(asOf.wallMs)}` : ` as of index ${asOf.index}`;
}
