import { GrpcError, GrpcStatus } from "../../net/protocols/grpsqlite/grpc_status.ts";
import type { CALLS_V2, ResponseV2 } from "../../net/protocols/grpsqlite/messages_v2.ts";
import {
  Code,
  FileControl,
  OPEN_MAIN,
  OPEN_READ_ONLY,
  type SendCall,
  VfsBase,
  type VfsParts,
} from "./vfs_base.ts";

const RESERVED = 2;

/** An open database and its current write transaction. */
interface Main {
  readonly path: string;
  readonly opened: ResponseV2<"Open">;
  version: Uint8Array;
  /** Uncommitted pages, keyed by offset. */
  readonly written: Map<number, Uint8Array>;
  /** The file size including uncommitted pages, or undefined if there are no local changes. */
  size: number | undefined;
  /**
   * The file size and the contents of page 1 as of the last commit. They can be cached because the lease
   * excludes other writers.
   */
  committed: { size?: number | undefined; first?: Uint8Array | undefined };
  isLost: boolean;
}

/**
 * Mimics version 2 of gRPSQLite's VFS. Writes are buffered until SQLite syncs the file, and are then sent as
 * one Commit. All files except the database stay in memory.
 */
export class VfsV2 extends VfsBase {
  readonly #ask: SendCall<typeof CALLS_V2>;
  readonly #token: string;
  /** Keyed by SQLite's file pointer. */
  readonly #databases = new Map<number, Main>();
  readonly #others = new Map<number, Uint8Array>();

  constructor(parts: VfsParts, ask: SendCall<typeof CALLS_V2>, token: string) {
    super(parts);
    this.#ask = ask;
    this.#token = token;
  }

  heartbeat(): void {
    for (const main of this.#databases.values()) {
      this.#askAbout(main, () => this.#ask("Heartbeat", leaseOf(main)));
    }
  }

  /** Runs a call. Once the lease is lost, all later calls for the database fail too. */
  #askAbout<T>(main: Main, work: () => T): T {
    if (main.isLost) throw new GrpcError(GrpcStatus.failedPrecondition, this.refusal);
    try {
      return work();
    } catch (error) {
      main.isLost = error instanceof GrpcError && error.status === GrpcStatus.failedPrecondition;
      throw error;
    }
  }

  jOpen(name: string | null, pFile: number, flags: number, outFlags: DataView): number {
    return this.try(Code.cannotOpen, () => {
      outFlags.setInt32(0, flags, true);
      if (name === null || (flags & OPEN_MAIN) === 0) return void this.#others.set(pFile, new Uint8Array(0));
      const readonly = (flags & OPEN_READ_ONLY) !== 0;
      const opened = this.#ask("Open", { clientToken: this.#token, database: name, readonly });
      const nothing = {
        version: new Uint8Array(0),
        written: new Map(),
        size: undefined,
        committed: {},
        isLost: false,
      };
      this.#databases.set(pFile, { path: name, opened, ...nothing });
    });
  }

  jClose(pFile: number): number {
    this.#others.delete(pFile);
    const main = this.#databases.get(pFile);
    this.#databases.delete(pFile);
    if (main !== undefined) this.try(Code.close, () => void this.#ask("Close", leaseOf(main)));
    return Code.ok;
  }

  jRead(pFile: number, into: Uint8Array, offset: number): number {
    const main = this.#databases.get(pFile);
    if (main === undefined) {
      const content = this.#others.get(pFile)!.subarray(offset, offset + into.length);
      into.fill(0);
      into.set(content);
      return Code.ok;
    }
    return this.try(Code.read, () => {
      for (const [at, page] of main.written) {
        if (offset < at || offset >= at + page.length) continue;
        return into.set(page.subarray(offset - at, offset - at + into.length));
      }
      const { version, committed } = main;
      if (committed.first !== undefined && offset + into.length <= committed.first.length) {
        return into.set(committed.first.subarray(offset, offset + into.length));
      }
      const request = { file: leaseOf(main), offset, length: into.length, version };
      const response = this.#askAbout(main, () => this.#ask("Read", request));
      if (main.opened.lease === "" && version.length === 0) main.version = response.version;
      if (main.opened.lease !== "" && offset === 0) committed.first = response.data;
      into.fill(0);
      into.set(response.data);
    });
  }

  jWrite(pFile: number, data: Uint8Array, offset: number): number {
    const main = this.#databases.get(pFile);
    if (main === undefined) {
      const before = this.#others.get(pFile)!;
      const content = new Uint8Array(Math.max(before.length, offset + data.length));
      content.set(before);
      content.set(data.slice(), offset);
      this.#others.set(pFile, content);
      return Code.ok;
    }
    main.written.set(offset, data.slice());
    main.size = Math.max(this.#sizeOf(main), offset + data.length);
    return Code.ok;
  }

  jTruncate(pFile: number, size: number): number {
    const main = this.#databases.get(pFile);
    if (main === undefined) this.#others.set(pFile, this.#others.get(pFile)!.slice(0, size));
    else {
      main.size = size;
      for (const offset of main.written.keys()) if (offset >= size) main.written.delete(offset);
    }
    return Code.ok;
  }

  jFileSize(pFile: number, into: DataView): number {
    return this.try(Code.size, () => {
      const main = this.#databases.get(pFile);
      const size = main === undefined ? this.#others.get(pFile)!.length : this.#sizeOf(main);
      into.setBigInt64(0, BigInt(size), true);
    });
  }

  #sizeOf(main: Main): number {
    const known = main.size ?? main.committed.size;
    if (known !== undefined) return known;
    const request = { file: leaseOf(main), version: main.version };
    const { size, version } = this.#askAbout(main, () => this.#ask("GetFileSize", request));
    if (main.opened.lease !== "") main.committed.size = size;
    else if (main.version.length === 0) main.version = version;
    return size;
  }

  jFileControl(pFile: number, operation: number): number {
    const main = this.#databases.get(pFile);
    if (operation !== FileControl.sync || main === undefined) return Code.notFound;
    if (main.written.size === 0) return Code.ok;
    const writes = [...main.written].sort(([a], [b]) => a - b).map(([offset, data]) => ({
      offset,
      data,
      checksum: this.checksum(data),
    }));
    const committed = { size: main.size, first: main.written.get(0) ?? main.committed.first };
    main.written.clear();
    main.committed = {};
    return this.try(Code.write, () => {
      this.#askAbout(main, () => this.#ask("Commit", { file: leaseOf(main), writes }));
      main.committed = committed;
    });
  }

  jUnlock(pFile: number, level: number): number {
    const main = this.#databases.get(pFile);
    if (main === undefined) return Code.ok;
    if (level < RESERVED) {
      main.written.clear();
      main.size = undefined;
    }
    if (level === 0) main.version = new Uint8Array(0);
    return Code.ok;
  }

  jAccess(_name: string, _flags: number, into: DataView): number {
    into.setInt32(0, 0, true);
    return Code.ok;
  }

  jDelete(): number {
    return Code.ok;
  }

  jSectorSize(pFile: number): number {
    return this.#databases.get(pFile)?.opened.sectorSize ?? 4_096;
  }
}

function leaseOf({ path, opened: { session, lease } }: Main): {
  session: string;
  lease: string;
  database: string;
} {
  return { session, lease, database: path };
}
