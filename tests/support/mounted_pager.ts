/**
 * Makes SQLite's system calls on a mounted database, without FUSE. Native SQLite computes each transaction's
 * pages on a copy.
 */
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { SHARED_LOCK } from "../../core/mount/database_locks.ts";
import type { MountedDatabase, Side } from "../../core/mount/mounted_database.ts";
import type { Origin } from "../../core/mount/origin.ts";
import type { RangeLock } from "../../core/mount/range_locks.ts";
import type { MountedFile, SideFile } from "../../core/mount/side_file.ts";

export const PAGE_BYTES = 1_024;
export const FRAME_BYTES = 24 + PAGE_BYTES;
export const JOURNAL_HEADER = Buffer.from("d9d505f920a163d700000000", "hex");
export const WAL_HEADER = Buffer.from(
  "377f0682002de21800000400000000000102030405060708d8d2051498b4e2be",
  "hex",
);

/** The origins of calls by the connection that holds the locks, and by another program. */
export const PAGER: Origin = { thread: 1, handle: 1, owner: "pager", isProcess: (pid) => pid === 1 };
export const OTHER: Origin = { thread: 2, handle: 2, owner: "other", isProcess: (pid) => pid === 2 };

export function lock(file: MountedFile, offset: number, type: RangeLock["type"]) {
  const isRemoved = ({ first }: RangeLock) => type !== "write" && first === offset;
  const unlocked = file.unlocking?.(isRemoved);
  file.locks.set({ owner: "pager", handle: 1, pid: 1, first: offset, last: offset, type });
  return unlocked;
}

/** Opens a copy of a file in native SQLite. Returns the file afterward, and the result of `work`. */
export function inSqlite<T>(file: Uint8Array, work: (database: DatabaseSync, path: string) => T) {
  const path = Deno.makeTempFileSync();
  try {
    Deno.writeFileSync(path, file);
    const database = new DatabaseSync(path);
    database.exec(`PRAGMA synchronous = off; PRAGMA page_size = ${PAGE_BYTES}`);
    const result = work(database, path);
    database.close();
    return { file: Deno.readFileSync(path), result };
  } finally {
    Deno.removeSync(path);
  }
}

/** Returns a WAL index that SQLite wrote for this many frames, of which the last holds page 2 of 2. */
export function sampleIndex(frameCount: number) {
  return inSqlite(new Uint8Array(0), (database, path) => {
    database.exec("CREATE TABLE t (x); PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0");
    for (let count = 0; count < frameCount; count++) {
      database.exec(`REPLACE INTO t (rowid, x) VALUES (1, ${count})`);
    }
    return Deno.readFileSync(`${path}-shm`);
  }).result;
}

function changedPages(before: Uint8Array, after: Uint8Array) {
  return Array.from({ length: after.length / PAGE_BYTES }, (_, i) => i * PAGE_BYTES)
    .map((at) => ({ at, bytes: after.subarray(at, at + PAGE_BYTES) }))
    .filter(({ at, bytes }) => Buffer.compare(bytes, before.subarray(at, at + PAGE_BYTES)) !== 0);
}

/** A connection in exclusive locking mode. */
export class MountedPager {
  /** The database after the last successful commit, and what the database file must contain. */
  committed: Uint8Array;
  written: Uint8Array;
  readonly sides: Partial<Record<Side, SideFile>> = {};
  /** The byte offsets of the committed frames' pages. */
  #logged: number[] = [];

  static async open(database: MountedDatabase) {
    return new MountedPager(database, await database.read(0, database.size));
  }

  constructor(readonly database: MountedDatabase, file: Uint8Array) {
    this.committed = file;
    this.written = file;
    lock(database, SHARED_LOCK, "write");
  }

  side(side: Side) {
    const mapped = { load: () => Promise.resolve(undefined), store() {} };
    return this.sides[side] ??= Object.assign(this.database.create(side, mapped), { openCount: 1 });
  }

  async run(sql: string) {
    const { file } = inSqlite(this.committed, (database) => database.exec(sql));
    await (this.committed[18] === 2 ? this.#commitToWal(file) : this.#commitToFile(file));
    this.committed = file;
  }

  /** Writes a transaction's pages under a journal, and stops before the commit point. */
  async begin(file: Uint8Array) {
    await this.side("journal").write(0, JOURNAL_HEADER, PAGER);
    for (const { at, bytes } of changedPages(this.written, file)) await this.database.write(at, bytes, PAGER);
  }

  async writeFrame(frame: number, page: number, pageCount: number, bytes: Uint8Array, origin = PAGER) {
    const header = Buffer.alloc(24);
    header.writeUInt32BE(page, 0);
    header.writeUInt32BE(pageCount, 4);
    await this.side("wal").write(32 + frame * FRAME_BYTES, header, origin);
    await this.side("wal").write(56 + frame * FRAME_BYTES, bytes, origin);
  }

  async checkpoint() {
    for (const at of this.#logged.splice(0).filter((at) => at < this.committed.length)) {
      await this.database.write(at, this.committed.subarray(at, at + PAGE_BYTES), PAGER);
    }
    this.database.truncate(this.committed.length, PAGER);
    this.written = this.committed;
  }

  async #commitToFile(file: Uint8Array) {
    await this.begin(file);
    try {
      await this.side("journal").truncate(0, PAGER);
    } catch (error) {
      this.database.truncate(this.written.length, PAGER);
      for (const { at, bytes } of changedPages(file, this.written)) {
        await this.database.write(at, bytes, PAGER);
      }
      await this.side("journal").truncate(0, PAGER);
      throw error;
    }
    this.database.truncate(file.length, PAGER);
    this.written = file;
  }

  async #commitToWal(file: Uint8Array) {
    const pages = changedPages(this.committed, file);
    if (this.#logged.length === 0) await this.side("wal").write(0, WAL_HEADER, PAGER);
    for (const [i, { at, bytes }] of pages.entries()) {
      const pageCount = i === pages.length - 1 ? file.length / PAGE_BYTES : 0;
      await this.writeFrame(this.#logged.length + i, at / PAGE_BYTES + 1, pageCount, bytes);
    }
    this.#logged = this.#logged.concat(pages.map(({ at }) => at));
  }
}
