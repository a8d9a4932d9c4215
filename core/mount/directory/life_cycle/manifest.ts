/** What a mount remembers in `.walraft` between its runs. */
import { Buffer } from "node:buffer";
import { sleep } from "../../../base/async/sleep.ts";
import { messageOf } from "../../../base/thrown.ts";
import type { MountRecord } from "../../../service/mounts.ts";
import { ChunkHashes } from "../chunk_hashes.ts";
import { Entry } from "../entry.ts";
import { DirectoryError } from "../errors.ts";
import { PRIVATE } from "../exclusions.ts";
import type { DirectoryPorts, LocalDirectory } from "../ports.ts";
import { type Path, type Position, typeOf } from "../stored_format.ts";
import { Turns } from "../turns.ts";
import type { WorkingCopy } from "../working_copy.ts";

const MANIFEST = `${PRIVATE}/manifest-1.json`;
/** An empty file, followed by a boot ID, that exists from the start of a mount until its clean stop. */
const IN_USE = "in-use.";
/** An empty file, followed by a database's name, that exists during the upload of the first copy. */
const IMPORTING = "importing.";
/** A second change within one tick of the file system's clock may leave a stamp as it is. */
const TICK_MS = 30;
/** A change is saved after this delay, which keeps the cost near 1% of a core for any number of paths. */
const SAVE_DELAY_MS = 2_000;
const SAVE_DELAY_MS_PER_PATH = 0.3;
const SAVE_DELAY_MS_PER_HASH = 0.01;
/** One turn writes this many. Their JSON is small enough for V8's young generation, which frees it soon. */
export const ENTRIES_PER_WRITE = 500;

type SavedEntry = [
  inode: number,
  type: Entry["type"],
  version: number,
  truncated: number,
  stamp: string,
  ...paths: Path[],
];

/** Release 0.10.0 has only the first three fields. It drops the others when it saves, so they are never outdated. */
interface Saved {
  readonly record: MountRecord;
  readonly position: Position;
  readonly entries: readonly SavedEntry[];
  /** The files that had unsent changes. They have no stamp, but their hashes show what the cluster has had. */
  readonly changing: readonly SavedEntry[];
  /** For each of `entries` and then `changing`, its encoded `ChunkHashes`, if they are known. */
  readonly hashes: readonly (string | null)[];
  /** The last positions of earlier writers. */
  readonly earlier: readonly Position[];
  /** See `committedDigests`. Only a clean stop saves any. */
  readonly committed: readonly string[];
}

/** After a `crash` of the mount, the disk has all of its writes. After a `power loss`, it may lack any. */
export type LastStop = "clean" | "crash" | "power loss";

/** Returns the options of the directory's last mount with `--files`, if any. */
export function lastRecordOf(disk: LocalDirectory): MountRecord | undefined {
  return load(disk)?.record;
}

/**
 * Stores the working copy's entries. An outdated manifest is safe, because a file whose stamp differs is compared
 * with the cluster's. Its stamps are trusted only if the machine has kept running or the mount stopped cleanly.
 */
export class Manifest {
  readonly lastStop: LastStop = "clean";
  /** The options with which the entries were saved. */
  readonly lastRecord: MountRecord | undefined;
  /** The digests from the last stop. */
  readonly committed: ReadonlySet<string> = new Set();
  readonly #copy: WorkingCopy;
  readonly #record: MountRecord;
  readonly #ports: DirectoryPorts;
  #saving: Promise<unknown> = Promise.resolve();
  #cancelSave: (() => void) | undefined;
  #isClosed = false;
  #hasFailed = false;
  #hashCount = 0;

  /** Fills the working copy, unless the directory was last used with another database. */
  constructor(copy: WorkingCopy, record: MountRecord, ports: DirectoryPorts) {
    this.#copy = copy;
    this.#record = record;
    this.#ports = ports;
    const saved = load(copy.disk);
    if (saved !== undefined && saved.record.database !== record.database) return;
    const markers = this.#markers(IN_USE);
    if (markers.length > 0) {
      this.lastStop = markers.every((path) => path === this.#inUse) ? "crash" : "power loss";
    }
    if (saved === undefined) return;
    this.lastRecord = saved.record;
    this.committed = new Set(saved.committed);
    copy.history = [...saved.earlier, saved.position];
    const all = saved.entries.concat(saved.changing);
    for (const [index, [inode, type, version, truncated, stamp, ...paths]] of all.entries()) {
      const encoded = saved.hashes[index];
      const hashes = typeof encoded === "string" ? ChunkHashes.decode(encoded) : undefined;
      const entry = new Entry({ inode, type, version, truncated, stamp, hashes });
      for (const path of paths) copy.name(path, entry);
    }
  }

  get wasImporting(): boolean {
    return this.#copy.disk.status(this.#importing) !== undefined;
  }

  markImporting(): Promise<void> {
    return this.#mark(this.#importing);
  }

  /** From now on, a local difference is the leftover of a crash, and not a user's edit. */
  markInUse(): Promise<void> {
    return this.#mark(this.#inUse);
  }

  /** Call once the working copy equals the cluster's. It ends the doubts from earlier runs. */
  async settle(): Promise<void> {
    await this.#saveOrWarn();
    if (this.#hasFailed) return;
    for (const path of this.#markers(IN_USE)) if (path !== this.#inUse) this.#copy.disk.remove(path);
    for (const path of this.#markers(IMPORTING)) this.#copy.disk.remove(path);
  }

  saveSoon(): void {
    if (this.#isClosed) return;
    const delayMs = SAVE_DELAY_MS + SAVE_DELAY_MS_PER_PATH * this.#copy.byPath.size +
      SAVE_DELAY_MS_PER_HASH * this.#hashCount;
    this.#cancelSave ??= this.#ports.clock.after(delayMs, () => {
      this.#cancelSave = undefined;
      void this.#saveOrWarn();
    });
  }

  /** Saves nothing more. */
  abandon(): void {
    this.#isClosed = true;
    this.#cancelSave?.();
  }

  /** @param isClean whether the cluster has had every local file, so that any later difference is an edit */
  async close(isClean: boolean, committed: readonly string[] = []): Promise<void> {
    const { disk } = this.#copy;
    this.abandon();
    if (isClean) await disk.syncAll();
    await this.#saveOrWarn(committed);
    if (!isClean || this.#hasFailed) return;
    for (const path of [...this.#markers(IN_USE), ...this.#markers(IMPORTING)]) disk.remove(path);
    await disk.syncDirectory(PRIVATE);
  }

  get #inUse(): Path {
    return `${PRIVATE}/${IN_USE}${this.#copy.disk.bootId}`;
  }

  get #importing(): Path {
    return `${PRIVATE}/${IMPORTING}${this.#record.database}`;
  }

  #markers(prefix: string): Path[] {
    const { disk } = this.#copy;
    const names = typeOf(disk.status(PRIVATE)) === "directory" ? [...disk.list(PRIVATE)] : [];
    return names.filter(([name]) => name.startsWith(prefix)).map(([name]) => `${PRIVATE}/${name}`);
  }

  /** A marker needs no data block, so a mount can start on a full disk, and its application can delete files. */
  async #mark(path: Path): Promise<void> {
    const { disk } = this.#copy;
    this.#copy.makeDirectories(PRIVATE);
    if (disk.status(path) === undefined) disk.open(path, "create")[Symbol.dispose]();
    await disk.syncDirectory(PRIVATE);
  }

  #saveOrWarn(committed: readonly string[] = []): Promise<unknown> {
    return this.#saving = this.#saving.then(() => this.#save(committed)).then(
      () => this.#hasFailed = false,
      (error) => {
        const consequence = "No data is lost, but the next start will compare more files with the cluster's";
        if (!this.#hasFailed) {
          this.#ports.report(
            `Cannot save ${MANIFEST}: ${messageOf(error)}. ${consequence}`,
          );
        }
        this.#hasFailed = true;
      },
    );
  }

  /**
   * Writes the JSON of a `Saved` in slices, between which the files may change. Each entry is true on its own, and the
   * position comes last, so that no entry is newer.
   */
  async #save(committed: readonly string[]): Promise<void> {
    const copy = this.#copy;
    const { resetCount } = copy;
    const stamps = new Map<Entry, string>();
    await new Turns(this.#ports.clock).each(copy.entries(), (entry) => stamps.set(entry, entry.stamp));
    await sleep(this.#ports.clock, TICK_MS);
    const temporary = `${MANIFEST}.new`;
    copy.makeDirectories(PRIVATE);
    using file = copy.disk.open(temporary, copy.disk.status(temporary) === undefined ? "create" : "write");
    file.truncate(0);
    let at = 0;
    const write = (text: string): void => {
      const bytes = Buffer.from(text);
      file.writeAt(bytes, at);
      at += bytes.length;
    };
    try {
      write(`{"record":${JSON.stringify(this.#record)}`);
      await this.#writeEntries(stamps, write);
      // The entries belong to a history that the position has left.
      if (copy.resetCount !== resetCount) return await this.#save(committed);
      const rest = { position: copy.position, earlier: copy.history.slice(0, -1) };
      write(`,${JSON.stringify(committed.length === 0 ? rest : { ...rest, committed }).slice(1)}`);
    } catch (error) {
      // The application needs the space more.
      file.truncate(0);
      throw error;
    }
    await file.sync();
    copy.disk.rename(temporary, MANIFEST);
    await copy.disk.syncDirectory(PRIVATE);
  }

  /** @param stamps the entries, with their stamps from one tick ago */
  async #writeEntries(stamps: ReadonlyMap<Entry, string>, write: (text: string) => void): Promise<void> {
    const isSettled = (entry: Entry): boolean => entry.stamp !== "" && entry.stamp === stamps.get(entry);
    const hashesOf = (entries: Entry[]): string =>
      itemsOf(entries.map(({ hashes }) => hashes?.encode() ?? null));
    const all = [...stamps.keys()];
    // An entry's hashes are encoded in the same turn as the rest of it, but they belong to a later list.
    const slices: { changing: string; hashes: string; changingHashes: string }[] = [];
    let hashCount = 0;
    function* settledItems(): Generator<string> {
      for (let at = 0; at < all.length; at += ENTRIES_PER_WRITE) {
        const slice = all.slice(at, at + ENTRIES_PER_WRITE).filter(({ paths }) => paths.length > 0);
        const settled = slice.filter(isSettled);
        const changing = slice.filter((entry) => !isSettled(entry) && entry.type === "file");
        slices.push({
          changing: itemsOf(changing.map((entry) => savedEntryOf(entry, ""))),
          hashes: hashesOf(settled),
          changingHashes: hashesOf(changing),
        });
        for (const { hashes } of slice) hashCount += hashes?.count ?? 0;
        yield itemsOf(settled.map((entry) => savedEntryOf(entry, entry.stamp)));
      }
    }
    const writeList = async (name: keyof Saved, parts: Iterable<string>): Promise<void> => {
      let separator = "";
      write(`,"${name}":[`);
      for (const items of parts) {
        if (items === "") continue;
        write(separator + items);
        separator = ",";
        if (all.length > ENTRIES_PER_WRITE) await sleep(this.#ports.clock, 0);
      }
      write("]");
    };
    await writeList("entries", settledItems());
    await writeList("changing", slices.map(({ changing }) => changing));
    await writeList("hashes", [
      ...slices.map(({ hashes }) => hashes),
      ...slices.map((slice) => slice.changingHashes),
    ]);
    this.#hashCount = hashCount;
  }
}

/** Returns the JSON of a list without its brackets. */
function itemsOf(list: readonly unknown[]): string {
  return JSON.stringify(list).slice(1, -1);
}

function savedEntryOf({ inode, type, version, truncated, paths }: Entry, stamp: string): SavedEntry {
  return [inode, type, version, truncated, stamp, ...paths];
}

function load(disk: LocalDirectory): Saved | undefined {
  if (disk.status(MANIFEST) === undefined) return undefined;
  using file = disk.open(MANIFEST, "read");
  const bytes = Buffer.alloc(file.status().size);
  file.readAt(bytes, 0);
  try {
    const {
      record: { database, excludes, named },
      position,
      entries,
      changing = [],
      hashes = [],
      earlier = [],
      committed = [],
    } = JSON.parse(bytes.toString());
    for (const text of hashes) if (text !== null) ChunkHashes.decode(text);
    return {
      record: { database, excludes: [...excludes], named: [...named] },
      position,
      entries: [...entries],
      changing: [...changing],
      hashes: [...hashes],
      earlier: [...earlier],
      committed: [...committed],
    };
  } catch (cause) {
    throw new DirectoryError(
      `${MANIFEST} is corrupt; delete it, and the next start compares every file with the cluster's`,
      { cause },
    );
  }
}
