import { existsSync, lstatSync, readdirSync, rmSync, type Stats } from "node:fs";
import { basename, dirname } from "node:path";
import { placeholderRecordName } from "../../core/base/names/placeholder_record.ts";
import { diskFailure } from "./disk_failure.ts";
import type { ReplicatedFile } from "./mount_options.ts";
import { Descriptor, readProcFile } from "./system/descriptor.ts";
import { cString, libc, Open, toRaw } from "./system/libc.ts";
import { SPILL_NAME } from "./system/spill_file.ts";

/**
 * This file records that the database has existed in the cluster, and has the database's owner and mode. Its
 * name contains the format version and the database. No content is required, so a crash cannot corrupt it.
 */
const RECORD_PATTERN = /^walraft-mount-1\.(.+)\.txt$/;
const RECORD_MODE = 0o644;
/** An optional last line of the record. A mode that differs from it was changed on this machine. */
const NOTED_MODE = /^Last known mode: ([0-7]{3})\n$/m;

/**
 * A directory with a replicated file's name. While nothing is mounted, it keeps the application from creating an
 * empty database. Use this class only before mounting, because the mount hides the directory.
 */
export class Placeholder {
  readonly path: string;
  readonly database: string;
  /** The directories between the mount's directory and the placeholder, starting at the top. */
  readonly #parents: readonly string[];

  constructor(directory: string, { name, database }: ReplicatedFile) {
    this.path = `${directory}/${name}`;
    this.database = database;
    this.#parents = [...name.matchAll(/\//g)].map(({ index }) => `${directory}/${name.slice(0, index)}`);
  }

  get hasRecord(): boolean {
    return existsSync(this.#recordPath);
  }

  /** Returns the local database that has the name instead, if any. Throws if a mount would hide anything else. */
  inspect(): Stats | undefined {
    this.#requireRealParents();
    const found = statusOf(this.path);
    if (found?.isFile() && found.size > 0) return found;
    const isOurs = (name: string): boolean => RECORD_PATTERN.test(name) || name === SPILL_NAME;
    if (
      found !== undefined && !found.isFile() && !(found.isDirectory() && readdirSync(this.path).every(isOurs))
    ) {
      const kind = found.isSymbolicLink()
        ? "a symbolic link"
        : "neither a database nor walraft's placeholder";
      throw new Error(`Cannot mount ${this.path}: it is ${kind}, which the mount would hide; move it away`);
    }
    if (found?.isDirectory()) this.#requireSameDatabase();
    for (const path of this.#sidesWithData()) {
      throw new Error(
        `Cannot mount ${this.path}: ${path} belongs to a local database; move it next to that database`,
      );
    }
    return found?.isFile() ? found : undefined;
  }

  /**
   * Renames a journal or WAL next to a recorded placeholder, which can only come from a copy of the owner's directory.
   * If it stayed, SQLite would apply it to a backup that later replaces the placeholder.
   */
  setAsideStrays(report: (message: string) => void): void {
    if (!this.hasRecord) return;
    for (const path of this.#sidesWithData()) {
      Deno.renameSync(path, `${path}.stray`);
      report(
        `Moved ${path} to ${path}.stray, because its database is in the cluster. ` +
          `Delete it, and exclude ${basename(this.path)}* when you copy files here`,
      );
    }
  }

  create(): void {
    if (this.inspect() !== undefined) throw localDatabaseError(this.path);
    try {
      for (const parent of this.#parents) if (!existsSync(parent)) createParent(parent);
      Deno.mkdirSync(this.path, { recursive: true, mode: 0o755 });
      syncPath(dirname(this.path));
    } catch (cause) {
      throw this.#writeFailure(cause);
    }
  }

  /** @param original the local file that the database replaces */
  record(original?: Stats): void {
    this.create();
    if (this.hasRecord) return;
    try {
      this.#writeRecord(original);
    } catch (cause) {
      // An incomplete record would have the wrong owner and mode.
      if (this.hasRecord) rmSync(this.#recordPath);
      throw this.#writeFailure(cause);
    }
  }

  #writeRecord(original: Stats | undefined): void {
    const text = `This directory is a placeholder for the walraft database "${this.database}".\n` +
      "It keeps the application from creating an empty database. Start the application with walraft mount.\n";
    Deno.writeTextFileSync(this.#recordPath, text, { createNew: true, mode: RECORD_MODE });
    using record = this.openRecord();
    const { uid, gid } = original ?? lstatSync(dirname(this.path));
    if (original !== undefined) libc.chmod(cString(record.path), original.mode & 0o777);
    else noteMode(record, record.status().mode & 0o777);
    if (libc.geteuid() === 0) record.chown(uid, gid);
    syncPath(this.path);
  }

  open(): Descriptor {
    return Descriptor.open(toRaw(this.path), Open.PATH | Open.DIRECTORY | Open.NOFOLLOW);
  }

  openRecord(): Descriptor {
    using directory = this.open();
    return directory.child(this.#recordName, Open.PATH | Open.NOFOLLOW);
  }

  #sidesWithData(): string[] {
    return ["journal", "wal"].map((side) => `${this.path}-${side}`).filter((path) => statusOf(path)?.size);
  }

  /** The kernel would follow a link, and bypass the replicated file. */
  #requireRealParents(): void {
    for (const parent of this.#parents) {
      const found = statusOf(parent);
      if (found === undefined || found.isDirectory()) continue;
      const problem = found.isSymbolicLink()
        ? "a symbolic link; use the real path in --replicate, or mount the link's target"
        : "not a directory; correct --replicate, or move it away";
      throw new Error(`Cannot mount ${this.path}: ${parent} is ${problem}`);
    }
  }

  #writeFailure(cause: unknown): Error {
    const reason = diskFailure(cause, "let this user write to the directory");
    return new Error(`Cannot create the placeholder ${this.path}: ${reason}`, { cause });
  }

  #requireSameDatabase(): void {
    for (const name of readdirSync(this.path)) {
      const recorded = RECORD_PATTERN.exec(name)?.[1];
      if (recorded === undefined || recorded === this.database) continue;
      throw new Error(
        `Cannot mount ${this.path}: it is the placeholder for the database ${recorded}, not ${this.database}; ` +
          "correct --replicate, or remove the placeholder to switch databases",
      );
    }
  }

  get #recordName(): string {
    return placeholderRecordName(this.database);
  }

  get #recordPath(): string {
    return `${this.path}/${this.#recordName}`;
  }
}

/** Returns the mode that the record had when it was created, or when it last matched the cluster's. */
export function notedMode(record: Descriptor): number {
  const noted = NOTED_MODE.exec(textOf(record))?.[1];
  if (noted !== undefined) return parseInt(noted, 8);
  const umask = /^Umask:\s*(\d+)/m.exec(readProcFile("/proc/self/status"))?.[1] ?? "22";
  return RECORD_MODE & ~parseInt(umask, 8);
}

export function noteMode(record: Descriptor, mode: number): void {
  const text = textOf(record);
  const line = `Last known mode: ${mode.toString(8).padStart(3, "0")}\n`;
  if (text.endsWith(line)) return;
  try {
    using file = Descriptor.open(record.path, Open.WRONLY);
    file.writeAt(new TextEncoder().encode(line), NOTED_MODE.exec(text)?.index ?? text.length);
  } catch {
    // The mode may forbid writes. Without the note, this machine's mode takes precedence at its next start.
  }
}

function textOf(record: Descriptor): string {
  try {
    return readProcFile(record.path);
  } catch {
    return "";
  }
}

/** An application that runs as the directory's owner must be able to create its journal here. */
function createParent(path: string): void {
  Deno.mkdirSync(path);
  const { uid, gid } = lstatSync(dirname(path));
  if (libc.geteuid() === 0) Deno.chownSync(path, uid, gid);
  syncPath(dirname(path));
}

/** @param stored the cluster's database, if it has data, which rules out an import */
export function localDatabaseError(path: string, stored?: string): Error {
  const fix = stored === undefined
    ? "pass --import to load it into the cluster, or move it away"
    : `move it away to use the cluster's ${stored}, or pass --import with another database name`;
  return new Error(`Cannot mount ${path}: it is a local database, which the mount would hide; ${fix}`);
}

export function statusOf(path: string): Stats | undefined {
  return lstatSync(path, { throwIfNoEntry: false });
}

export function syncPath(path: string): void {
  using file = Deno.openSync(path);
  file.syncSync();
}
