import { Buffer } from "node:buffer";
import type { LogIndex } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Access } from "../../server/access/access.ts";
import { showCounter } from "./change_counter.ts";
import { isChecksumOf, requireIntact } from "./checksum.ts";
import { type ClientDeps, databaseOf, PagesClient } from "./client.ts";
import { ClientTable } from "./client_table.ts";
import type { Caller } from "./grpc_connection.ts";
import { GrpcError, GrpcStatus } from "./grpc_status.ts";
import type { CALLS_V2, LeaseV2, RequestV2 } from "./messages_v2.ts";
import { checkRange, HEADER_BYTES, READ_BYTES_MAX } from "./open_views.ts";
import type { FileWrite } from "./page_writers.ts";
import type { Calls } from "./service.ts";

const NOTHING = {};
/** Maximum number of bytes that the VFS prefetches during a sequential scan. */
const READ_AHEAD_BYTES_MAX = 1024 * 1024;

/**
 * Implements version 2 of the protocol, which has one session per open database. The client sends each
 * transaction as one Commit call. Journals and temporary files stay on the client. The status
 * FAILED_PRECONDITION always means that the lease was lost.
 */
export class CallsV2 implements Calls<typeof CALLS_V2> {
  readonly clients: ClientTable<PagesClient>;

  constructor(deps: ClientDeps, access: Access) {
    this.clients = new ClientTable(PagesClient, deps, access);
  }

  async Open({ clientToken, database: path, readonly }: RequestV2<"Open">, caller: Caller) {
    const session = this.clients.newSession(clientToken);
    const client = await this.clients.find(session, caller);
    const database = databaseOf(path);
    try {
      const claim = readonly ? undefined : await client.claim(database);
      const { pageSize } = claim ?? await client.view(database, "", undefined);
      return {
        session,
        lease: claim?.lease ?? "",
        atomicCommit: true,
        pointInTimeReads: true,
        sectorSize: pageSize,
        heartbeatIntervalMillis: LIMITS.pagesHoldMs / 3,
        leaseTtlMillis: LIMITS.pagesHoldMs,
      };
    } catch (error) {
      // Discard the session. The client never receives its ID and therefore cannot close it.
      this.clients.forget(session);
      throw error;
    }
  }

  async Close({ session, lease }: LeaseV2, caller: Caller) {
    if (lease !== "") await (await this.clients.find(session, caller)).release(lease);
    this.clients.forget(session);
    return NOTHING;
  }

  async Heartbeat({ session, lease }: LeaseV2, caller: Caller) {
    await (await this.clients.find(session, caller)).requireClaim(lease).renew();
    return NOTHING;
  }

  async Read({ file, offset, length, version, checksum }: RequestV2<"Read">, caller: Caller) {
    checkRange(offset, length, READ_AHEAD_BYTES_MAX);
    const client = await this.clients.find(file.session, caller);
    const { data, index } = await this.#read(client, file, indexOf(version), offset, length);
    // SQLite reads the header when it opens a file. Do not return the log index of that read, because the
    // first transaction starts later and must see current data.
    const isOpening = offset === 0 && length === HEADER_BYTES;
    const response = { version: isOpening ? version : versionOf(index) };
    return await isChecksumOf(checksum, data)
      ? { ...response, checksumMatched: true }
      : { ...response, data };
  }

  async GetFileSize({ file, version }: RequestV2<"GetFileSize">, caller: Caller) {
    const client = await this.clients.find(file.session, caller);
    const { size, index } = await client.view(databaseOf(file.database), file.lease, indexOf(version));
    return { size, version: versionOf(index) };
  }

  /** Ignores the file size in the request, because page 1 determines the size. */
  async Commit({ file, writes }: RequestV2<"Commit">, caller: Caller) {
    const client = await this.clients.find(file.session, caller);
    const claim = client.requireClaim(file.lease);
    await requireIntact(writes);
    if (claim.isNextOf(writes)) await claim.commit(claim.index, writes);
    else await this.#requireUnchanged(client, file, writes);
    return { version: versionOf(claim.index) };
  }

  /**
   * Rejects the writes unless they are identical to the existing data. SQLite sends identical writes when it
   * restores pages during a rollback. Any other write is based on stale data. If a commit times out but later
   * succeeds, the client's data becomes stale.
   */
  async #requireUnchanged(client: PagesClient, file: LeaseV2, writes: readonly FileWrite[]): Promise<void> {
    for (const { offset, data: all } of writes) {
      for (let at = 0; at < all.length; at += READ_BYTES_MAX) {
        const part = all.subarray(at, at + READ_BYTES_MAX);
        const { data } = await this.#read(client, file, undefined, offset + at, part.length);
        if (Buffer.compare(data, part) === 0) continue;
        throw new GrpcError(
          GrpcStatus.unavailable,
          `Cannot commit to ${file.database}: the transaction is based on an older state; nothing was committed; try again`,
        );
      }
    }
  }

  async #read(
    client: PagesClient,
    { database, lease }: LeaseV2,
    at: LogIndex | undefined,
    offset: number,
    length: number,
  ): Promise<{ readonly data: Uint8Array; readonly index: LogIndex }> {
    const view = await client.view(databaseOf(database), lease, at);
    // Return fewer bytes at the end of the file. If the read were padded with zeros, the client would cache
    // the zeros as real pages.
    const data = await view.read(offset, Math.max(0, Math.min(length, view.size - offset)));
    const { index } = view;
    if (lease !== "") showCounter(client.requireClaim(lease).counterAt(index), data, offset);
    return { data, index };
  }

  /** The VFS forwards only PRAGMAs that are not built into SQLite. */
  Pragma({ name }: RequestV2<"Pragma">): Promise<never> {
    return Promise.reject(new GrpcError(GrpcStatus.notFound, `Unknown PRAGMA ${name}`));
  }
}

function versionOf(index: LogIndex): Uint8Array {
  return new TextEncoder().encode(String(index));
}

/** @throws GrpcError */
function indexOf(version: Uint8Array): LogIndex | undefined {
  if (version.length === 0) return undefined;
  const index = Number(new TextDecoder().decode(version));
  if (Number.isSafeInteger(index) && index > 0) return index;
  throw new GrpcError(
    GrpcStatus.invalidArgument,
    "Cannot read at the requested version: this server did not issue it",
  );
}
