import { NodeError } from "../base/errors.ts";
import { timeText } from "../base/time_text.ts";
import type { AsOf } from "../service/sql.ts";
import { decodeDropNote, type DropNote } from "./drop_note.ts";
import type { IsForeign } from "./history/foreign_files.ts";
import type { LtxHeader } from "./ltx/header.ts";
import { fileName, parseDroppedName, SNAPSHOT_LEVEL } from "./names.ts";
import { onePerNumber, type StoredFile, type StoredFiles } from "./restore_files.ts";
import { filesUpTo, lastWhere, restorableNumbers } from "./restore_plan.ts";

/** A state of a database that the archive has. */
export interface ArchivedState {
  /** In the order in which they are unpacked. */
  readonly files: readonly StoredFile[];
  /** Of the last one. */
  readonly header: LtxHeader;
}

/** The archive has no state of a database for the moment. */
export class NoState extends NodeError {
  /**
   * - `never`: it has no file of that database
   * - `dropped`, `later`: the database had been dropped, or was made later
   * - `lost`: there may have been such a state, but its files have expired, or are damaged or gone
   */
  readonly reason: "never" | "dropped" | "later" | "lost";

  constructor(code: "database_not_found" | "view_expired", reason: NoState["reason"], message: string) {
    super(code, message);
    this.reason = reason;
  }
}

/** No merged file stands for a longer time: what ends now has begun since. */
const MERGED_MS_MAX = 12 * 3_600_000;

/** Finds the state of a moment among the files of a database. */
export class StateSearch {
  readonly #files: StoredFiles;
  readonly #clusterHash: number | undefined;
  readonly #isForeign: IsForeign | undefined;

  /**
   * @param clusterHash of the cluster whose log indexes are meant, where a moment is one
   * @param isForeign selects the files and drop notes to skip
   */
  constructor(files: StoredFiles, clusterHash: number | undefined, isForeign?: IsForeign) {
    this.#isForeign = isForeign;
    this.#files = files;
    this.#clusterHash = clusterHash;
  }

  /**
   * The last state at or before a moment; without one, the newest.
   *
   * @throws NoState, which names the moments that there are
   */
  async find(asOf?: AsOf): Promise<ArchivedState> {
    for (;;) {
      const corruptCount = this.#files.damaged.size;
      try {
        return await this.#find(asOf);
      } catch (error) {
        // Where a header cannot be read, the other files decide.
        if (this.#files.damaged.size === corruptCount) throw error;
      }
    }
  }

  /** Whether a file that was passed over has a later state that is not behind the moment, or may have. */
  isOlder(state: LtxHeader, asOf: AsOf | undefined): boolean {
    return [...this.#files.passedOver()].some(({ last, header }) =>
      last > state.last && (header === undefined || this.#isUpTo(header, asOf))
    );
  }

  async #find(asOf: AsOf | undefined): Promise<ArchivedState> {
    const snapshots = await this.#files.list(SNAPSHOT_LEVEL);
    const newest = await this.#lastAsOf(snapshots, asOf);
    // Of a busy database, most files are of other days.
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
    this.#mustBeOfThisCluster(state.header, asOf);
    await this.#mustNotBeDropped(state.header, asOf);
    return state;
  }

  /** @param isExact rather nothing than an older state than that of the moment */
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
      // No list shows a file that is gone.
      const next = { level: 0, first: number + 1, last: number + 1 };
      this.#files.passOver(fileName(this.#files.database, next), "it is gone");
    }
    const chosen = filesUpTo(files, number);
    return { files: chosen, header: await this.#files.header(chosen.at(-1) as StoredFile) };
  }

  /** A foreign file counts as the last own file before it, which keeps times and indexes ascending. */
  async #lastAsOf(files: readonly StoredFile[], asOf: AsOf | undefined): Promise<StoredFile | undefined> {
    const ownUpTo = (file: StoredFile): Promise<StoredFile | undefined> =>
      this.#lastOwn(files.slice(0, files.indexOf(file) + 1));
    const last = asOf === undefined ? files.at(-1) : await lastWhere(files, async (file) => {
      const own = await ownUpTo(file);
      return own === undefined || this.#isUpTo(await this.#files.header(own), asOf);
    });
    return last && await ownUpTo(last);
  }

  /** The files written under one owner note form one history, so its foreign files follow its own files and can be bisected. */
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

  #isUpTo({ timeMs, index, clusterHash }: LtxHeader, asOf: AsOf | undefined): boolean {
    if (asOf === undefined) return true;
    if ("wallMs" in asOf) return timeMs <= asOf.wallMs;
    // What another cluster wrote is older: this one took its archive over.
    return clusterHash !== this.#clusterHash || index <= asOf.index;
  }

  async #listBelowSnapshots(from?: number, to?: number): Promise<StoredFile[]> {
    const levels = Array.from({ length: SNAPSHOT_LEVEL }, (_, level) => this.#files.list(level, from, to));
    return (await Promise.all(levels)).flat();
  }

  /** What another cluster wrote before has other log indexes. */
  #mustBeOfThisCluster(state: LtxHeader, asOf: AsOf | undefined): void {
    const { store, database } = this.#files;
    if (asOf === undefined || "wallMs" in asOf || state.clusterHash === this.#clusterHash) return;
    throw new NoState(
      "view_expired",
      "lost",
      `Cannot restore ${database}${
        asOfText(asOf)
      }: ${store.name} has the log of this cluster from a later index on; ask for a time`,
    );
  }

  async #mustNotBeDropped(state: LtxHeader, asOf: AsOf | undefined): Promise<void> {
    const { store, database } = this.#files;
    const note = await this.#dropAfter(state);
    if (note === undefined) return;
    const { timeMs, index } = note;
    if (asOf !== undefined && ("wallMs" in asOf ? asOf.wallMs < timeMs : asOf.index < index)) return;
    throw new NoState(
      "database_not_found",
      // A file that cannot be read may be that of another database of the name.
      this.isOlder(state, asOf) ? "lost" : "dropped",
      `Cannot restore ${database}${asOfText(asOf)}: it was dropped at ${timeText(timeMs)}; ` +
        `its last state in ${store.name} is of ${timeText(state.timeMs)}`,
    );
  }

  async #dropAfter(state: LtxHeader): Promise<Pick<DropNote, "timeMs" | "index"> | undefined> {
    for (const { name, writtenMs } of await this.#files.dropNotes()) {
      // Earlier notes are of databases that had the name before.
      if ((parseDroppedName(name) ?? 0) < state.last) continue;
      const note = decodeDropNote(await this.#files.store.get(name));
      if (note?.origin !== undefined && this.#isForeign?.(note.origin) === true) continue;
      return note ?? { timeMs: writtenMs, index: 0 };
    }
  }

  /** Why there is no state, with those that there are. */
  async #nothingAt(asOf: AsOf | undefined, files: readonly StoredFile[]): Promise<NoState> {
    const { store, database } = this.#files;
    const numbers = restorableNumbers(files);
    const ends = onePerNumber(files).filter(({ last }) => last === numbers[0] || last === numbers.at(-1));
    const [oldest, newest] = [ends[0], ends.at(-1)];
    if (oldest === undefined || newest === undefined) {
      const reason = await this.#whyNoWhole(files);
      const lacking = reason === "never" ? "no database" : "no whole database";
      const message = `Cannot restore ${database}: ${store.name} has ${lacking} of that name`;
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
      `Cannot restore ${database}${asOfText(asOf)}: ${store.name} has it from ${timeText(from.timeMs)} to ${
        timeText(to.timeMs)
      }; ask for a later time`,
    );
  }

  /** The files of a dropped database expire one by one. */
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
