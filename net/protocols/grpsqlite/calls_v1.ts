import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { RecentMap } from "../../../core/base/recent_map.ts";
import { TemporaryFile, TemporarySpace } from "../../../core/sql/temporary_file.ts";
import type { Access } from "../../server/service/access.ts";
import { isChecksumOf, requireIntact } from "./checksum.ts";
import { Client, type ClientDeps, databaseOf } from "./client.ts";
import { ClientTable } from "./client_table.ts";
import type { Caller } from "./grpc_connection.ts";
import { GrpcError, GrpcStatus } from "./grpc_status.ts";
import type { CALLS_V1, FileV1, RequestV1, ResponseV1 } from "./messages_v1.ts";
import { HEADER_BYTES, mustBeRange } from "./open_views.ts";
import type { Calls } from "./service.ts";

/** Page size of new databases. Clients hear it before they name a database, and treat so many bytes as page 1. */
const SECTOR_BYTES = 4_096;
const DATABASES_MAX = 8;
const NOTHING = {};

/** An index of one database. */
interface PointInTime {
  readonly database: string;
  readonly index: LogIndex;
}

/** A client process remembers one lease, one moment and one page 1, whatever it has open. */
class Process extends Client {
  /** Index of the last read, by database: requests for the size name none. Missing from opening to the first read. */
  readonly lastRead = new RecentMap<string, LogIndex>(DATABASES_MAX);
  /** The first transaction after opening asks for the size before it reads. */
  sized: PointInTime | undefined;
  /** The page 1 that the process remembers, also from one lease to the next. */
  firstPage: PointInTime | undefined;
  /** All temporary files in one: the client gives them no names. */
  temporary: TemporaryFile | undefined;

  closeTemporary(): void {
    this.temporary?.close();
    this.temporary = undefined;
  }

  override closeIdle(nowMs: Milliseconds): void {
    super.closeIdle(nowMs);
    // The process has ended without closing it.
    if (nowMs - this.usedMs >= LIMITS.transactionAloneMsMax) this.closeTemporary();
  }

  override close(): void {
    super.close();
    this.closeTemporary();
  }
}

/**
 * The first version of the protocol. SQLite asks for three kinds of files: the database; journals, which do not exist, because a
 * transaction is one batch; and temporary files.
 */
export class CallsV1 implements Calls<typeof CALLS_V1> {
  readonly clients: ClientTable<Process>;
  readonly #space = new TemporarySpace(LIMITS.temporaryBytesMax);

  constructor(deps: ClientDeps, access: Access) {
    this.clients = new ClientTable(Process, deps, access);
  }

  /** A refusal would end the client's process, so a wrong token is refused when it opens a database. */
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
    const { pageSize, lease } = await process.mount(database);
    if (pageSize === SECTOR_BYTES) return { leaseId: lease };
    await process.unmount(lease);
    throw new GrpcError(
      GrpcStatus.invalidArgument,
      `Cannot mount ${database} to write: its pages have ${pageSize} bytes, and this version of the VFS writes pages of ` +
        `${SECTOR_BYTES} only; use the second version`,
    );
  }

  async HeartbeatLease({ context, leaseId }: RequestV1<"HeartbeatLease">, caller: Caller) {
    const mount = (await this.clients.find(context, caller)).mountOf(leaseId);
    await mount?.renew().catch((error) => {
      if (!mount.isLost) throw error;
    });
    if (mount?.isLost === false) return NOTHING;
    throw new GrpcError(GrpcStatus.notFound, "The lease is lost");
  }

  async Read({ offset, length, timeMillis, checksum, ...file }: RequestV1<"Read">, caller: Caller) {
    mustBeRange(offset, length);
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
    // SQLite reads the header when it opens a file. Its first transaction begins later, and shall see what is there then.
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
    const mount = process.mustHaveMount(file.leaseId);
    const { database } = mount;
    if (kindOf(file) !== "database" || file.database !== database) throw oneDatabase(file);
    await requireIntact(writes);
    const { firstPage } = process;
    await mount.commit(firstPage?.database === database ? firstPage.index : 0, writes);
    process.firstPage = { database, index: mount.index };
    return NOTHING;
  }

  /** After a batch that failed, SQLite writes its pages one by one, and would take that for a commit. */
  async Write({ offset, data, ...file }: RequestV1<"Write">, caller: Caller) {
    if (kindOf(file) !== "temporary") throw notInBatch();
    mustBeRange(offset, data.length, this.#space.bytesMax);
    const process = await this.clients.find(file.context, caller);
    process.temporary ??= new TemporaryFile(this.#space);
    if (process.temporary.write(data, offset)) return NOTHING;
    throw new GrpcError(
      GrpcStatus.resourceExhausted,
      `Cannot write: temporary files of all clients take more than ${this.#space.bytesMax} bytes; use PRAGMA temp_store = memory`,
    );
  }

  /** The size of a database follows from its page 1. */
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
    else if (databaseOf(fileName) === process.mountOf(leaseId)?.database) await process.unmount(leaseId);
    return NOTHING;
  }

  /** After NOT_FOUND SQLite carries out the PRAGMA itself. It would take any other answer for that of the PRAGMA. */
  Pragma({ pragmaName }: RequestV1<"Pragma">): Promise<never> {
    return Promise.reject(new GrpcError(GrpcStatus.notFound, `There is no PRAGMA ${pragmaName} here`));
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
    `Cannot use ${fileName} beside ${database}: with this version of the VFS a process can have one database open; use the ` +
      "second version",
  );
}

function notInBatch(): GrpcError {
  return new GrpcError(
    GrpcStatus.invalidArgument,
    "Cannot write single pages: each transaction must be one batch. Use PRAGMA journal_mode = memory, cache_spill = off, " +
      "and synchronous = normal",
  );
}
