import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { TemporaryFile, TemporarySpace } from "../../../core/sql/temporary_file.ts";
import type { Access } from "../../server/access/access.ts";
import { isChecksumOf, requireIntact } from "./checksum.ts";
import { type ClientDeps, databaseOf, PagesClient } from "./client.ts";
import { ClientTable } from "./client_table.ts";
import type { Caller } from "./grpc_connection.ts";
import { GrpcError, GrpcStatus } from "./grpc_status.ts";
import type { CALLS_V1, FileV1, RequestV1, ResponseV1 } from "./messages_v1.ts";
import { checkRange, HEADER_BYTES } from "./open_views.ts";
import type { Calls } from "./service.ts";

/**
 * The page size of new databases. The server reports this size before the client selects a database. The
 * client assumes that page 1 has this size.
 */
const SECTOR_BYTES = 4_096;
const DATABASES_MAX = 8;
const NOTHING = {};

/** A database at a specific log index. */
interface PointInTime {
  readonly database: string;
  readonly index: LogIndex;
}

/**
 * A client process. The v1 VFS tracks only one lease, one read timestamp and one cached copy of page 1,
 * regardless of how many files are open.
 */
class Process extends PagesClient {
  /**
   * The log index of the last read from each database. A file size request carries no index, so the server
   * uses the index stored here. A newly opened database has no entry until its first read.
   */
  readonly lastRead = new RecentMap<string, LogIndex>(DATABASES_MAX);
  /**
   * If a file size request arrives before any read, this field records the request's database and log index.
   * The next read then uses the same index. Clients ask for the size first in their first transaction after
   * opening a database.
   */
  sized: PointInTime | undefined;
  /** The version of page 1 that the process has cached. The process keeps this page even after its lease ends. */
  firstPage: PointInTime | undefined;
  /**
   * The storage for all of the process's temporary files. The client does not name these files, so the server
   * cannot tell them apart.
   */
  temporary: TemporaryFile | undefined;

  closeTemporary(): void {
    this.temporary?.close();
    this.temporary = undefined;
  }

  override closeIdle(nowMs: Milliseconds): void {
    super.closeIdle(nowMs);
    // Assume that the process exited without closing its temporary file.
    if (nowMs - this.usedMs >= LIMITS.transactionAloneMsMax) this.closeTemporary();
  }

  override close(): void {
    super.close();
    this.closeTemporary();
  }
}

/**
 * Implements version 1 of the protocol. SQLite requests three kinds of files: the database, temporary files
 * and journals. Journals are never stored, because each transaction is one atomic batch.
 */
export class CallsV1 implements Calls<typeof CALLS_V1> {
  readonly clients: ClientTable<Process>;
  readonly #space = new TemporarySpace(LIMITS.temporaryBytesMax);

  constructor(deps: ClientDeps, access: Access) {
    this.clients = new ClientTable(Process, deps, access);
  }

  /**
   * Starts a session. The token is not checked until the client opens a database, because an error from this
   * call would terminate the client process.
   */
  GetCapabilities({ clientToken }: RequestV1<"GetCapabilities">): Promise<ResponseV1<"GetCapabilities">> {
    return Promise.resolve({
      context: this.clients.newSession(clientToken),
      atomicBatch: true,
      pointInTimeReads: true,
      sectorSize: SECTOR_BYTES,
      heartbeatIntervalMillis: LIMITS.pagesHoldMs / 3,
    });
  }

  async AcquireLease({ context, database }: RequestV1<"AcquireLease">, caller: Caller) {
    const process = await this.clients.find(context, caller);
    const { pageSize, lease } = await process.claim(database);
    if (pageSize === SECTOR_BYTES) return { leaseId: lease };
    await process.release(lease);
    throw new GrpcError(
      GrpcStatus.invalidArgument,
      `Cannot mount ${database} for writing: its page size is ${pageSize} bytes, but version 1 of the VFS supports only ` +
        `${SECTOR_BYTES}; use version 2`,
    );
  }

  async HeartbeatLease({ context, leaseId }: RequestV1<"HeartbeatLease">, caller: Caller) {
    const claim = (await this.clients.find(context, caller)).claimOf(leaseId);
    await claim?.renew().catch((error) => {
      if (!claim.isLost) throw error;
    });
    if (claim?.isLost === false) return NOTHING;
    throw new GrpcError(GrpcStatus.notFound, "The lease was lost");
  }

  async Read({ offset, length, timeMillis, checksum, ...file }: RequestV1<"Read">, caller: Caller) {
    checkRange(offset, length);
    const process = await this.clients.find(file.context, caller);
    const kind = kindOf(file);
    if (kind !== "database") {
      const data = new Uint8Array(length);
      if (kind === "temporary") process.temporary?.read(data, offset);
      return { data };
    }
    const { database, leaseId } = file;
    const { sized } = process;
    const begun = sized?.database === database ? sized.index : undefined;
    const view = await process.view(database, leaseId, timeMillis || begun);
    const data = await view.read(offset, length);
    // This is the header read that SQLite makes when it opens a file. Do not remember its log index, because
    // the first transaction starts later and must see current data.
    if (offset === 0 && length === HEADER_BYTES) {
      process.lastRead.delete(database);
      return { data };
    }
    const { index } = view;
    process.sized = undefined;
    process.lastRead.set(database, index);
    if (leaseId !== "" && offset < SECTOR_BYTES) process.firstPage = { database, index };
    return { data: await isChecksumOf(checksum, data) ? new Uint8Array(0) : data, timeMillis: index };
  }

  async GetFileSize(file: FileV1, caller: Caller) {
    const process = await this.clients.find(file.context, caller);
    const kind = kindOf(file);
    if (kind !== "database") return { size: kind === "temporary" ? process.temporary?.size() ?? 0 : 0 };
    const { database, leaseId } = file;
    const at = process.lastRead.get(database);
    const { size, index } = await process.view(database, leaseId, at);
    if (at === undefined) process.sized = { database, index };
    return { size };
  }

  async AtomicWriteBatch({ writes, ...file }: RequestV1<"AtomicWriteBatch">, caller: Caller) {
    const process = await this.clients.find(file.context, caller);
    const claim = process.requireClaim(file.leaseId);
    const { database } = claim;
    if (kindOf(file) !== "database" || file.database !== database) throw oneDatabase(file);
    await requireIntact(writes);
    const { firstPage } = process;
    await claim.commit(firstPage?.database === database ? firstPage.index : 0, writes);
    process.firstPage = { database, index: claim.index };
    return NOTHING;
  }

  /**
   * Writes to a temporary file. Writes to other files are rejected. After a failed batch, SQLite falls back
   * to writing the database pages one by one. If the server accepted those writes, SQLite would consider the
   * transaction committed.
   */
  async Write({ offset, data, ...file }: RequestV1<"Write">, caller: Caller) {
    if (kindOf(file) !== "temporary") throw notInBatch();
    checkRange(offset, data.length, this.#space.bytesMax);
    const process = await this.clients.find(file.context, caller);
    process.temporary ??= new TemporaryFile(this.#space);
    if (process.temporary.write(data, offset)) return NOTHING;
    throw new GrpcError(
      GrpcStatus.resourceExhausted,
      `Cannot write: temporary files exceed ${this.#space.bytesMax} bytes across all clients; use PRAGMA temp_store = memory`,
    );
  }

  /**
   * Truncates a file. For a database, the request is accepted only if the size stays the same, because page 1
   * determines a database's size.
   */
  async Truncate({ size, ...file }: RequestV1<"Truncate">, caller: Caller) {
    const kind = kindOf(file);
    if (kind === "temporary") (await this.clients.find(file.context, caller)).temporary?.truncate(size);
    else if (kind === "database" && size !== (await this.GetFileSize(file, caller)).size) throw notInBatch();
    return NOTHING;
  }

  Delete(file: FileV1) {
    return kindOf(file) === "database" ? Promise.reject(notInBatch()) : Promise.resolve(NOTHING);
  }

  async Close({ context, leaseId, fileName }: RequestV1<"Close">, caller: Caller) {
    const process = await this.clients.find(context, caller);
    if (fileName === "") process.closeTemporary();
    else if (databaseOf(fileName) === process.claimOf(leaseId)?.database) await process.release(leaseId);
    return NOTHING;
  }

  /**
   * Always fails with NOT_FOUND, which makes SQLite run the PRAGMA itself. SQLite would treat any other
   * response as the PRAGMA's result.
   */
  Pragma({ pragmaName }: RequestV1<"Pragma">): Promise<never> {
    return Promise.reject(
      new GrpcError(GrpcStatus.notFound, `The server does not handle PRAGMA ${pragmaName}`),
    );
  }
}

/** @throws GrpcError */
function kindOf(file: FileV1): "database" | "journal" | "temporary" {
  const { fileName, database } = file;
  if (fileName === "") return "temporary";
  const name = databaseOf(fileName);
  if (name === database) return "database";
  if (name.startsWith(`${database}-`)) return "journal";
  throw oneDatabase(file);
}

function oneDatabase({ fileName, database }: FileV1): GrpcError {
  return new GrpcError(
    GrpcStatus.invalidArgument,
    `Cannot open ${fileName} while ${database} is open: version 1 of the VFS supports one database per process; ` +
      "use version 2",
  );
}

function notInBatch(): GrpcError {
  return new GrpcError(
    GrpcStatus.invalidArgument,
    "Cannot write single pages: each transaction must be one batch. Use PRAGMA journal_mode = memory, cache_spill = off, " +
      "and synchronous = normal",
  );
}
