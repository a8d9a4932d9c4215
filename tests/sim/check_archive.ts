import { decodeDropNote, type DropNote } from "../../core/archive/drop_note.ts";
import { unpackFile } from "../../core/archive/files/unpack_file.ts";
import { decodeHeader, type LtxHeader } from "../../core/archive/ltx/header.ts";
import { LtxReader } from "../../core/archive/ltx/reader.ts";
import { parseDroppedName, parseFileName } from "../../core/archive/names.ts";
import type { ObjectStore } from "../../core/archive/object_store.ts";
import { restoreDatabase, type RestoreDatabaseOptions } from "../../core/archive/restore_database.ts";
import { restorableNumbers } from "../../core/archive/restore_plan.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../core/base/ids.ts";
import { readWholeFile } from "../../core/log/replace_file.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { type LogModel, type PageSums, type State, sumOfPage, sumsOfFile } from "./log_model.ts";
import type { ArchivePlan } from "./swarm.ts";

export interface FileSums extends LtxHeader {
  /** Checksums of the file's pages, by page number. */
  readonly pages: ReadonlyMap<number, number>;
}

interface CheckedFile extends FileSums {
  readonly name: string;
  /** The write time on the object store's clock. */
  readonly writtenMs: Milliseconds;
}

/** A database's objects in the store, keyed by object name. */
interface Directory {
  readonly files: Map<string, CheckedFile>;
  readonly drops: Map<string, DropNote & { readonly writtenMs: Milliseconds }>;
}

/** How many older states the checker restores for each database at the end of a run. */
const RESTORED_MAX = 2;

/**
 * Checks every change to the object store. A restore may choose among several chains of files. Every chain
 * must reproduce the database as of the index of the chain's last file. The checker therefore applies each
 * file to every state that could precede it.
 */
export class ArchiveChecker {
  readonly #model: LogModel;
  readonly #plan: ArchivePlan;
  readonly #directories = new Map<string, Directory>();

  constructor(model: LogModel, plan: ArchivePlan) {
    this.#model = model;
    this.#plan = plan;
  }

  onPut(name: string, bytes: Uint8Array, writtenMs: Milliseconds): void {
    const database = databaseOf(name);
    if (parseDroppedName(name) !== undefined) {
      const note = { ...decodeDropNote(bytes) as DropNote, writtenMs };
      this.#model.check(note.index, () => {
        this.#model.assertPages(database, note.index, undefined, `What ${name} says`);
        this.#directory(database).drops.set(name, note);
      });
    } else if (parseFileName(name) !== undefined) {
      const { index } = decodeHeader(bytes);
      this.#model.check(index, () => this.#add(database, { ...readFile(bytes), name, writtenMs }));
    }
  }

  onRemove(names: readonly string[], nowMs: Milliseconds): void {
    for (const [database, ofOne] of Map.groupBy(names, databaseOf)) {
      this.#model.check(0, () => this.#remove(database, ofOne, nowMs));
    }
  }

  #directory(database: string): Directory {
    const directory = this.#directories.get(database) ?? { files: new Map(), drops: new Map() };
    this.#directories.set(database, directory);
    return directory;
  }

  /** Returns one file for each restorable state, oldest first. */
  #states(database: string): CheckedFile[] {
    const files = [...this.#directory(database).files.values()];
    return restorableNumbers(files).map((number) => files.find(({ last }) => last === number) as CheckedFile);
  }

  #add(database: string, file: CheckedFile): void {
    const { files } = this.#directory(database);
    const others = [...files.values()];
    files.set(file.name, file);
    if (file.first === 1) this.#model.assertPages(database, file.index, unpacked(file, []), file.name);
    for (const other of others) {
      const [older, newer] = other.last <= file.last ? [other, file] : [file, other];
      assertInOrder(older, newer);
      if (older.last === newer.last || older.last < newer.first - 1 || newer.first === 1) continue;
      const before = this.#model.stateAt(database, older.index)?.sums ?? [];
      this.#model.assertPages(
        database,
        newer.index,
        unpacked(newer, before),
        `${newer.name} on ${older.name}`,
      );
    }
    const isNewest = others.every(({ last }) => last < file.last);
    if (isNewest && this.#states(database).at(-1) !== file) {
      throw new Error(`There is a gap before ${file.name}`);
    }
  }

  /**
   * Checks that removing these files is allowed. Each state that disappears must be outside the retention
   * window, or must have been merged at least `mergedKeepMs` ago.
   */
  #remove(database: string, names: readonly string[], nowMs: Milliseconds): void {
    const { keepMs, periods: { mergedKeepMs } } = this.#plan;
    const { files, drops } = this.#directory(database);
    const before = this.#states(database);
    const old = [...before, ...drops.values()].filter(({ writtenMs }) => writtenMs <= nowMs - keepMs);
    const firstOfWindow = Math.max(0, ...old.map((each) => "name" in each ? each.last : each.last + 1));
    const wasDropped = this.#isDropped(database);
    for (const name of names) {
      files.delete(name);
      drops.delete(name);
    }
    const after = this.#states(database);
    for (const { last, name } of before) {
      if (last < firstOfWindow || after.some((file) => file.last === last)) continue;
      const isMerged = [...files.values()].some((file) =>
        file.first <= last && last < file.last && file.writtenMs <= nowMs - mergedKeepMs
      );
      const hasEnds = (after[0]?.last ?? Infinity) < last && last < (after.at(-1)?.last ?? 0);
      if (!isMerged || !hasEnds) throw new Error(`Removing ${names.join(", ")} lost the state of ${name}`);
    }
    if (wasDropped && !this.#isDropped(database)) {
      throw new Error(`Removing ${names.join(", ")} brought back the dropped database ${database}`);
    }
  }

  /** Whether the archive records the database as dropped. */
  #isDropped(database: string): boolean {
    const newest = this.#states(database).at(-1);
    return newest === undefined ||
      [...this.#directory(database).drops.values()].some(({ last }) => last >= newest.last);
  }

  /** The databases whose latest change, which may be a drop, is not archived yet. */
  get behind(): string[] {
    return this.#model.names.filter((database) => {
      const { index, sums } = this.#model.stateAt(database, Infinity) as State;
      if (sums === undefined) return !this.#isDropped(database);
      return (this.#states(database).at(-1)?.index ?? 0) < index;
    });
  }

  /**
   * Restores each database's latest state. Also restores older states, selected by index and by time. Call
   * this only when `behind` is empty.
   */
  async assertRestorable(store: ObjectStore, random: SeededRandom): Promise<void> {
    for (const database of this.#model.names) {
      const assertRestores = async (
        index: LogIndex,
        options: Partial<RestoreDatabaseOptions>,
      ): Promise<void> => {
        const sums = await restored(store, { ...options, database, into: "db" });
        this.#model.assertPages(
          database,
          index,
          sums,
          `The restore with ${JSON.stringify(options)}`,
        );
      };
      await assertRestores(this.#model.index, {});
      const states = this.#states(database);
      const { drops } = this.#directory(database);
      for (let count = Math.min(RESTORED_MAX, states.length - 1); count > 0; count--) {
        const { index, timeMs, clusterHash, last } = random.pick(states);
        // If the database was changed and dropped at the same timestamp, a restore by time would fail.
        // Restore by index in that case.
        const isAnnounced = ![...drops.values()].some((drop) => drop.last === last && drop.timeMs <= timeMs);
        await assertRestores(index, {
          clusterHash,
          // After a clock step, two states can have the same time.
          asOf: isAnnounced && random.chance(0.5) && !states.some(({ clockRun }) => clockRun)
            ? { wallMs: timeMs }
            : { index },
        });
      }
    }
  }
}

function databaseOf(name: string): string {
  return name.slice(0, name.indexOf("/"));
}

/** Returns undefined if the archive has no such database. */
export async function restored(
  store: ObjectStore,
  options: RestoreDatabaseOptions,
): Promise<PageSums | undefined> {
  const file = await restoredFile(store, options);
  return file && sumsOfFile(file);
}

export async function restoredFile(
  store: ObjectStore,
  options: RestoreDatabaseOptions,
): Promise<Uint8Array | undefined> {
  const disk = new SimDisk({ seed: 1 });
  const unpack = ({ ltx, into }: { ltx: string; into: string }) =>
    Promise.resolve(unpackFile(disk, ltx, into));
  try {
    await restoreDatabase({ store, disk, unpack }, options);
    return readWholeFile(disk, options.into);
  } catch (error) {
    if (error instanceof NodeError && error.code === "database_not_found") return undefined;
    throw error;
  }
}

/** Checks that each file number identifies one state, and that higher numbers identify later states. */
function assertInOrder(older: CheckedFile, newer: CheckedFile): void {
  const isInOrder = older.last === newer.last
    ? older.index === newer.index
    : older.index < newer.index && (older.timeMs <= newer.timeMs || older.clockRun !== newer.clockRun);
  if (isInOrder) return;
  const [first, second] = [older, newer].map(({ name, index, timeMs }) =>
    `${name} (index ${index}, time ${timeMs})`
  );
  throw new Error(`${first} and ${second} are out of order`);
}

/**
 * Applies an archive file to the checksums in `before`, and returns the resulting page checksums. If a page
 * is in neither the file nor `before`, its checksum is NaN.
 */
export function unpacked({ pageCount, pages }: FileSums, before: PageSums): PageSums {
  return Array.from({ length: pageCount }, (_, at) => pages.get(at + 1) ?? before[at] ?? NaN);
}

export function readFile(bytes: Uint8Array): FileSums {
  const reader = new LtxReader({
    size: () => bytes.length,
    readAt: (into, offset) => {
      const part = bytes.subarray(offset, offset + into.length);
      into.set(part);
      return part.length;
    },
  });
  const page = new Uint8Array(reader.header.pageSize);
  const pages = new Map<number, number>();
  for (let number; (number = reader.next(page)) !== undefined;) pages.set(number, sumOfPage(number, page));
  return { ...reader.header, pages };
}
