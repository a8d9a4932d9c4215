import { existsSync, lstatSync, readdirSync, type Stats } from "node:fs";
import { dirname } from "node:path";
import { SIDES } from "../../core/mount/mounted_database.ts";
import { Descriptor } from "./system/descriptor.ts";
import { cString, libc, Open, toRaw } from "./system/libc.ts";
import { SPILL_NAME } from "./system/spill_file.ts";

/**
 * This file records that the database has existed in the cluster, and has the database's owner and mode. Its
 * name contains the format version and the database. Its content is only for people, so a crash cannot corrupt it.
 */
const RECORD_PATTERN = /^walraft-mount-1\.(.+)\.txt$/;

/**
 * A directory with a replicated file's name. While nothing is mounted, it keeps the application from creating an
 * empty database. Use this class only before mounting, because the mount hides the directory.
 */
export class Placeholder {
  constructor(readonly path: string, readonly database: string) {}

  get hasRecord(): boolean {
    return existsSync(this.#recordPath);
  }

  /** Returns the local database that has the name instead, if any. Throws if a mount would hide anything else. */
  inspect(): Stats | undefined {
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
    for (const side of SIDES) {
      const path = `${this.path}-${side}`;
      if (side === "shm" || !statusOf(path)?.size) continue;
      throw new Error(
        `Cannot mount ${this.path}: ${path} belongs to a local database; move it next to that database`,
      );
    }
    return found?.isFile() ? found : undefined;
  }

  create(): void {
    if (this.inspect() !== undefined) throw localDatabaseError(this.path);
    Deno.mkdirSync(this.path, { recursive: true, mode: 0o755 });
    syncPath(dirname(this.path));
  }

  /** @param original the local file that the database replaces */
  record(original?: Stats): void {
    this.create();
    if (this.hasRecord) return;
    const text = `This directory is a placeholder for the walraft database "${this.database}".\n` +
      "It keeps the application from creating an empty database. Start the application with walraft mount.\n";
    Deno.writeTextFileSync(this.#recordPath, text, { createNew: true, mode: 0o644 });
    using record = this.openRecord();
    const { uid, gid } = original ?? lstatSync(dirname(this.path));
    if (original !== undefined) libc.chmod(cString(record.path), original.mode & 0o777);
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
    return `walraft-mount-1.${this.database}.txt`;
  }

  get #recordPath(): string {
    return `${this.path}/${this.#recordName}`;
  }
}

export function localDatabaseError(path: string): Error {
  return new Error(
    `Cannot mount ${path}: it is a local database, which the mount would hide; ` +
      "pass --import to load it into the cluster, or move it away",
  );
}

export function statusOf(path: string): Stats | undefined {
  return lstatSync(path, { throwIfNoEntry: false });
}

export function syncPath(path: string): void {
  using file = Deno.openSync(path);
  file.syncSync();
}
