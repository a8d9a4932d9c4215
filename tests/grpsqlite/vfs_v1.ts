import { GrpcError, GrpcStatus } from "../../net/protocols/grpsqlite/grpc_status.ts";
import type { CALLS_V1, FileV1, ResponseV1 } from "../../net/protocols/grpsqlite/messages_v1.ts";
import {
  Code,
  FileControl,
  type Module,
  OPEN_MAIN,
  OPEN_READ_ONLY,
  type SendCall,
  VfsBase,
  type VfsParts,
} from "./vfs_base.ts";

/** ATOMIC, POWERSAFE_OVERWRITE, SAFE_APPEND, SEQUENTIAL, BATCH_ATOMIC. */
const CHARACTERISTICS = 0x1 | 0x1000 | 0x200 | 0x400 | 0x4000;

/**
 * Mimics version 1 of gRPSQLite's VFS, including its flaws. Each process has only one lease, one read
 * timestamp and one cached copy of page 1. The VFS caches every page that it reads. When it rereads a page,
 * it sends the checksum of the cached copy.
 */
export class VfsV1 extends VfsBase {
  readonly #ask: SendCall<typeof CALLS_V1>;
  readonly #module: Module;
  readonly #capabilities: ResponseV1<"GetCapabilities">;
  /** The names under which files were opened, keyed by SQLite's file pointer. */
  readonly #files = new Map<number, string>();
  readonly #known = new Set<string>();
  readonly #pages = new Map<string, Uint8Array>();
  #database = "";
  #leaseId = "";
  #timeMillis = 0;
  #firstPage: Uint8Array | undefined;
  #batch: { offset: number; data: Uint8Array; checksum: bigint }[] | undefined;

  constructor(parts: VfsParts, ask: SendCall<typeof CALLS_V1>, token: string) {
    super(parts);
    this.#module = parts.module;
    this.#ask = ask;
    this.#capabilities = ask("GetCapabilities", { clientToken: token });
  }

  heartbeat(): void {
    this.#ask("HeartbeatLease", this.#client);
  }

  get #client(): { context: string; leaseId: string } {
    return { context: this.#capabilities.context, leaseId: this.#leaseId };
  }

  #file(pFile: number): FileV1 {
    return { ...this.#client, fileName: this.#files.get(pFile) ?? "", database: this.#database };
  }

  jOpen(name: string | null, pFile: number, flags: number, outFlags: DataView): number {
    return this.try(Code.cannotOpen, () => {
      const fileName = name ?? "";
      if ((flags & OPEN_MAIN) !== 0) {
        this.#database = fileName.slice(fileName.lastIndexOf("/") + 1);
        if ((flags & OPEN_READ_ONLY) === 0) {
          const { context } = this.#capabilities;
          this.#leaseId = this.#ask("AcquireLease", { context, database: this.#database }).leaseId;
        }
      }
      this.#files.set(pFile, fileName);
      this.#known.add(fileName);
      outFlags.setInt32(0, flags, true);
    });
  }

  jClose(pFile: number): number {
    return this.try(Code.close, () => {
      const { fileName } = this.#file(pFile);
      this.#files.delete(pFile);
      this.#ask("Close", { ...this.#client, fileName });
    });
  }

  jRead(pFile: number, into: Uint8Array, offset: number): number {
    return this.try(Code.read, () => {
      const file = this.#file(pFile);
      const end = offset + into.length;
      const { sectorSize } = this.#capabilities;
      if (this.#leaseId !== "" && this.#isMain(file) && end <= sectorSize) {
        this.#firstPage ??= this.#read(file, 0, sectorSize);
        into.set(this.#firstPage.subarray(offset, end));
      } else into.set(this.#read(file, offset, into.length));
    });
  }

  #isMain({ fileName }: { fileName: string }): boolean {
    return fileName !== "" && fileName.endsWith(this.#database);
  }

  #read(file: FileV1, offset: number, length: number): Uint8Array {
    const key = `${file.fileName}:${offset}`;
    const kept = this.#pages.get(key);
    const checksum = kept?.length === length ? this.checksum(kept) : 0n;
    const response = this.#ask("Read", { ...file, offset, length, timeMillis: this.#timeMillis, checksum });
    if (this.#timeMillis === 0) this.#timeMillis = response.timeMillis;
    const data = response.data.length === 0 && checksum !== 0n ? kept! : response.data;
    if (data.length !== length) throw new Error(`Read ${data.length} bytes, expected ${length}`);
    if (this.#isMain(file)) this.#pages.set(key, data);
    return data;
  }

  jWrite(pFile: number, data: Uint8Array, offset: number): number {
    const file = this.#file(pFile);
    const copy = data.slice();
    const write = { offset, data: copy, checksum: this.checksum(copy) };
    if (this.#batch !== undefined) this.#batch.push(write);
    else {
      const code = this.try(Code.write, () => void this.#ask("Write", { ...file, ...write }));
      if (code !== Code.ok) return code;
    }
    if (this.#isMain(file) && offset + data.length <= this.#capabilities.sectorSize) {
      this.#firstPage = write.data;
    }
    return Code.ok;
  }

  jTruncate(pFile: number, size: number): number {
    return this.try(Code.truncate, () => void this.#ask("Truncate", { ...this.#file(pFile), size }));
  }

  jFileSize(pFile: number, into: DataView): number {
    return this.try(Code.size, () => {
      into.setBigInt64(0, BigInt(this.#ask("GetFileSize", this.#file(pFile)).size), true);
    });
  }

  jDelete(fileName: string): number {
    this.#known.delete(fileName);
    const file = { ...this.#client, fileName, database: this.#database };
    return this.try(Code.delete, () => void this.#ask("Delete", file));
  }

  jAccess(fileName: string, _flags: number, into: DataView): number {
    into.setInt32(0, this.#known.has(fileName) ? 1 : 0, true);
    return Code.ok;
  }

  jUnlock(): number {
    this.#timeMillis = 0;
    return Code.ok;
  }

  jSectorSize(): number {
    return this.#capabilities.sectorSize;
  }

  jDeviceCharacteristics(): number {
    return CHARACTERISTICS;
  }

  jFileControl(pFile: number, operation: number, argument: DataView): number {
    switch (operation) {
      case FileControl.begin:
        this.#batch = [];
        return Code.ok;
      case FileControl.commit: {
        const writes = this.#batch ?? [];
        this.#batch = undefined;
        if (writes.length === 0) return Code.ok;
        return this.try(
          Code.write,
          () => void this.#ask("AtomicWriteBatch", { ...this.#file(pFile), writes }),
        );
      }
      case FileControl.rollback:
        this.#batch = undefined;
        this.#firstPage = undefined;
        return Code.ok;
      case FileControl.pragma:
        return this.#pragma(pFile, argument);
      default:
        return Code.notFound;
    }
  }

  /** Sends every PRAGMA to the server first. If the call succeeds, SQLite does not run the PRAGMA. */
  #pragma(pFile: number, argument: DataView): number {
    const text = (at: number): string => {
      const pointer = argument.getUint32(at, true);
      return pointer === 0 ? "" : this.#module.UTF8ToString(pointer);
    };
    try {
      const names = { pragmaName: text(4), pragmaValue: text(8) };
      this.#ask("Pragma", { ...this.#file(pFile), ...names });
      return Code.ok;
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      return error.status === GrpcStatus.notFound ? Code.notFound : Code.error;
    }
  }
}
