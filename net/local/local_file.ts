/** The SQLite file that a user passed to `local()`. It receives each change before the change is acknowledged. */
import { Buffer } from "node:buffer";
import {
  closeSync,
  existsSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readFileSync,
  readSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import process from "node:process";
import { NodeError } from "../../core/base/errors.ts";
import type { PageNumber } from "../../core/base/ids.ts";
import { bytesAt, type ReadableFile } from "../../core/mount/sqlite_format/file_bytes.ts";
import { journalFor } from "../../core/mount/sqlite_format/journal_format.ts";
import {
  changeCounterOf,
  HEADER_BYTES,
  pageSizeOf,
  presentAsView,
} from "../../core/pages/database_header.ts";

/** The state to give the file. */
export interface FileChange {
  readonly pageSize: number;
  readonly pageCount: number;
  /** Page 1, and every page that may differ from the file's. */
  readonly pages: ReadonlyMap<PageNumber, Uint8Array>;
}

/**
 * JavaScript cannot take SQLite's locks, so other connections may use the file only between the calls of this
 * class, which fail if they notice an overlap.
 */
export class LocalFile {
  readonly path: string;
  /** Identifies the content that this object last read or wrote. */
  #stamp: string | undefined;

  /** Creates the file if it is missing. */
  constructor(path: string) {
    if (!existsSync(path)) writeFileSync(path, "", { flag: "a" });
    // SQLite looks for a journal next to a link's target.
    this.path = realpathSync(path);
    if (this.#sideFile() !== undefined) recover(this.path);
  }

  /**
   * Returns the content on the first call, and whenever another connection has changed it.
   * @throws NodeError if another connection may be changing it
   */
  readIfChanged(): Uint8Array | undefined {
    const stamp = this.#idleStamp();
    if (stamp === this.#stamp) return undefined;
    const bytes = readFileSync(this.path);
    if (this.#idleStamp() !== stamp) throw this.#inUse("another connection is changing it");
    this.#stamp = stamp;
    return bytes;
  }

  /** Makes the next `readIfChanged` return the content, and `write` fail until then. */
  forget(): void {
    this.#stamp = undefined;
  }

  /** Commits as SQLite does: if the process is killed, the journal undoes the pages that were written. */
  write({ pageSize, pageCount, pages }: FileChange): void {
    if (this.#idleStamp() !== this.#stamp) throw this.#inUse("another connection changed it during the call");
    const descriptor = openSync(this.path, "r+");
    try {
      const file: ReadableFile = { readAt: (into, at) => readSync(descriptor, into, 0, into.length, at) };
      const header = bytesAt(file, 0, HEADER_BYTES);
      presentAsView(pages.get(1)!, changeCounterOf(header) + 1, pageCount);
      const writes = [...pages].map(([number, page]) => [(number - 1) * pageSize, page] as const)
        .filter(([at, page]) => Buffer.compare(page, bytesAt(file, at, pageSize)) !== 0);
      const [oldSize, newSize] = [fstatSync(descriptor).size, pageCount * pageSize];
      const lost = [...writes.map(([at]) => [at, at + pageSize] as const), [newSize, oldSize] as const];
      const journal = journalFor(file, oldSize, pageSizeOf(header) ?? pageSize, lost);
      writeFileSync(`${this.path}-journal`, journal, { flush: true });
      ftruncateSync(descriptor, newSize);
      for (const [at, page] of writes) writeSync(descriptor, page, 0, pageSize, at);
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
    rmSync(`${this.path}-journal`);
    this.#stamp = this.#idleStamp();
  }

  /** A connection in WAL mode has a WAL while it is open. An empty journal means nothing. */
  #sideFile(): string | undefined {
    const [wal, journal] = [`${this.path}-wal`, `${this.path}-journal`];
    if (existsSync(wal)) return wal;
    return statSync(journal, { throwIfNoEntry: false })?.size ? journal : undefined;
  }

  /** The change counter shows a change that is too quick for the file's time. */
  #idleStamp(): string {
    const sideFile = this.#sideFile();
    if (sideFile !== undefined) {
      throw this.#inUse(`${sideFile} shows that another connection uses it, or ended without closing it`);
    }
    const descriptor = openSync(this.path, "r");
    try {
      const header = new Uint8Array(HEADER_BYTES);
      readSync(descriptor, header, 0, HEADER_BYTES, 0);
      const { size, mtimeMs } = fstatSync(descriptor);
      return `${size} ${mtimeMs} ${changeCounterOf(header)}`;
    } finally {
      closeSync(descriptor);
    }
  }

  #inUse(reason: string): NodeError {
    const fix = "close the other connection, and call local() again";
    return new NodeError("bad_request", `Cannot use ${this.path}: ${reason}; ${fix}`);
  }
}

/**
 * Has SQLite apply and remove the journal or WAL of a process that was killed. Only SQLite can tell by its locks that
 * the process has ended.
 */
function recover(path: string): void {
  const sqlite = process.getBuiltinModule("node:sqlite");
  const connection = new sqlite.DatabaseSync(path);
  try {
    // A write transaction also removes a journal that was never completed.
    connection.exec("BEGIN IMMEDIATE; PRAGMA user_version = 0; ROLLBACK");
  } catch {
    // The file is in use, which the remaining journal or WAL shows.
  } finally {
    connection.close();
  }
}
