/** What a mount remembers in `.walraft` between its runs. */
import { Buffer } from "node:buffer";
import { sleep } from "../../base/async/sleep.ts";
import { messageOf } from "../../base/thrown.ts";
import type { MountRecord } from "../../service/mounts.ts";
import { DirectoryError } from "./errors.ts";
import { PRIVATE } from "./exclusions.ts";
import type { DirectoryPorts, LocalDirectory } from "./ports.ts";
import { type Path, type Position, typeOf } from "./stored_format.ts";
import { Entry, type WorkingCopy } from "./working_copy.ts";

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

type SavedEntry = [
  inode: number,
  type: Entry["type"],
  version: number,
  truncated: number,
  stamp: string,
  ...paths: Path[],
];

interface Saved {
  readonly record: MountRecord;
  readonly position: Position;
  readonly entries: readonly SavedEntry[];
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
  readonly #copy: WorkingCopy;
  readonly #record: MountRecord;
  readonly #ports: DirectoryPorts;
  #saving: Promise<unknown> = Promise.resolve();
  #cancelSave: (() => void) | undefined;
  #isClosed = false;
  #hasFailed = false;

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
    copy.position = saved.position;
    for (const [inode, type, version, truncated, stamp, ...paths] of saved.entries) {
      const entry = Object.assign(new Entry(inode, type), { version, truncated, stamp });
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
    const delayMs = SAVE_DELAY_MS + SAVE_DELAY_MS_PER_PATH * this.#copy.byPath.size;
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
  async close(isClean: boolean): Promise<void> {
    const { disk } = this.#copy;
    this.abandon();
    if (isClean) await disk.syncAll();
    await this.#saveOrWarn();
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

  #saveOrWarn(): Promise<unknown> {
    return this.#saving = this.#saving.then(() => this.#save()).then(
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

  async #save(): Promise<void> {
    const copy = this.#copy;
    const candidates = [...copy.entries()];
    const stamps = candidates.map(({ stamp }) => stamp);
    await sleep(this.#ports.clock, TICK_MS);
    const entries = candidates
      .filter(({ stamp, paths }, index) => stamp !== "" && stamp === stamps[index] && paths.length > 0)
      .map((
        each,
      ): SavedEntry => [each.inode, each.type, each.version, each.truncated, each.stamp, ...each.paths]);
    const saved: Saved = { record: this.#record, position: copy.position, entries };
    const temporary = `${MANIFEST}.new`;
    copy.makeDirectories(PRIVATE);
    using file = copy.disk.open(temporary, copy.disk.status(temporary) === undefined ? "create" : "write");
    file.truncate(0);
    try {
      file.writeAt(Buffer.from(JSON.stringify(saved)), 0);
    } catch (error) {
      // The application needs the space more.
      file.truncate(0);
      throw error;
    }
    await file.sync();
    copy.disk.rename(temporary, MANIFEST);
    await copy.disk.syncDirectory(PRIVATE);
  }
}

function load(disk: LocalDirectory): Saved | undefined {
  if (disk.status(MANIFEST) === undefined) return undefined;
  using file = disk.open(MANIFEST, "read");
  const bytes = Buffer.alloc(file.status().size);
  file.readAt(bytes, 0);
  try {
    const { record: { database, excludes, named }, position, entries }: Saved = JSON.parse(bytes.toString());
    return {
      record: { database, excludes: [...excludes], named: [...named] },
      position,
      entries: [...entries],
    };
  } catch (cause) {
    throw new DirectoryError(
      `${MANIFEST} is corrupt; delete it, and the next start compares every file with the cluster's`,
      { cause },
    );
  }
}
