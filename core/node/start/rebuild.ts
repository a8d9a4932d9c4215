/**
 * Rebuilds a node whose Raft log has corrupt durable entries. The node acknowledged those entries, so it must
 * recover them before it rejoins the cluster (promise 6). The node fetches intact copies from any member. If
 * no member still has the entries, the node fetches a later snapshot and starts a new log after that
 * snapshot.
 */
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, NodeId } from "../../base/ids.ts";
import type { CallOnce, Clock, Disk, EventSink } from "../../base/ports.ts";
import { sleep } from "../../base/async/sleep.ts";
import type { DamageError } from "../../log/corruption.ts";
import type { HardStateFile } from "../../log/hard_state.ts";
import { clusterIdBytes } from "../../log/node_identity.ts";
import { LogRepair } from "../../log/repair_log.ts";
import { LOG_BEGIN } from "../../log/segment_header.ts";
import { readCatalog } from "../../pages/catalog.ts";
import { databaseFile, nameInFile } from "../../pages/checkpoint_meta.ts";
import type { StoredCheckpoint } from "../../pages/page_store.ts";
import { newestPublished, readCheckpoints } from "../../group/storage/checkpoints.ts";
import { decodeResponse, encodeRequest } from "../calls/peer_calls.ts";
import type { NewMember } from "../../service/cluster.ts";
import { type OwnPages, SnapshotFetch } from "../../group/storage/snapshot_fetch.ts";
import { type Manifest, placeSnapshot, writeManifest } from "../../group/storage/snapshot_files.ts";
import type { FormatRecord } from "../../group/members/format_gate.ts";
import type { MemberReport } from "./bootstrap.ts";

interface RebuildOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly addresses: Pick<NewMember, "raftAddress">;
  /** The peer addresses of the other members. */
  readonly peers: readonly string[];
  /** Additional addresses to try. A node at one of them is used only if it belongs to this cluster. */
  readonly join: readonly string[];
  readonly callOnce: CallOnce;
  readonly formatRecord: Pick<FormatRecord, "raiseFormat">;
}

const CALL_MS_MAX = 10_000;
const RETRY_MS = 500;

/**
 * Retries until some member supplies the missing data, because the node cannot run without it. The caller
 * then reopens the log.
 */
export async function rebuild(
  options: RebuildOptions,
  hardState: HardStateFile,
  corruption: DamageError,
): Promise<void> {
  const { disk, events, clock, clusterId, addresses: { raftAddress: own } } = options;
  const peers = [...new Set([...options.peers, ...options.join])].filter((address) => address !== own);
  if (peers.length === 0) throw corruption;
  events.event("log_damaged", { reason: corruption.message, highestIndex: corruption.highestIndex });
  const base = hardState.base ?? LOG_BEGIN;
  const publishedIndex = newestPublished(readCheckpoints(disk), readCatalog(disk));
  const repair = new LogRepair(disk, { clusterId: clusterIdBytes(clusterId), base, publishedIndex });
  let address = peers[0] as string;
  for (let attempt = 1;; attempt++) {
    try {
      if (!options.peers.includes(address)) await askMember(options, address);
      if (await repair.run((index) => askForEntry(options, address, index))) {
        return events.event("log_repaired", { address });
      }
      const manifest = await fetchFrom(options, address, corruption.highestIndex, attempt);
      // Versions never fall, so the member's present one covers the snapshot.
      const { formatVersion } = await askMember(options, address);
      if (formatVersion !== undefined) await options.formatRecord.raiseFormat(formatVersion);
      await writeManifest(disk, manifest);
      await placeSnapshot(disk, hardState, manifest);
      events.event("log_rebuilt", { index: manifest.metadata.index, databases: manifest.staged.length });
      return;
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      events.event("rebuild_waits", { attempt, address, reason: error.message });
      address = error.details.leader ?? peers[attempt % peers.length] as string;
    }
    await sleep(clock, RETRY_MS);
  }
}

/** Asks the node at the address to identify itself. Throws a NodeError unless it belongs to this cluster. */
async function askMember(
  { callOnce, clusterId, addresses: { raftAddress } }: RebuildOptions,
  address: string,
): Promise<MemberReport> {
  const request = encodeRequest<"who">({ raftAddress, birthId: "" }, CALL_MS_MAX);
  const report = decodeResponse<"who">(await callOnce(address, "who", request, CALL_MS_MAX));
  if (report.kind === "member" && report.clusterId === clusterId) return report;
  throw new NodeError(
    "no_leader",
    `Cannot repair the log from ${address}: it is not a member of cluster ${clusterId}`,
  );
}

/** Fetches an entry from the member at this address. This does not require a leader. */
async function askForEntry({ callOnce }: RebuildOptions, address: string, index: LogIndex) {
  const request = encodeRequest<"log_entry">({ index }, CALL_MS_MAX);
  return decodeResponse<"log_entry">(await callOnce(address, "log_entry", request, CALL_MS_MAX));
}

function fetchFrom(
  options: RebuildOptions,
  address: string,
  atLeast: number,
  attempt: number,
): Promise<Manifest> {
  const { disk, events, callOnce, nodeId } = options;
  const checkpoints = new Map(readCheckpoints(disk).map((own) => [own.databaseId, own]));
  const snapshot = new SnapshotFetch({
    disk,
    events,
    member: nodeId,
    call: async (method, request) =>
      decodeResponse(await callOnce(address, method, encodeRequest(request, CALL_MS_MAX), CALL_MS_MAX)),
    isCurrent: ({ id, name, index }) => {
      const own = checkpoints.get(id);
      return Promise.resolve(
        own?.index === index && own.copiedThrough === index && nameInFile(own.name) === name,
      );
    },
    ownPages: ({ id, pageSize }) => filePages(disk, checkpoints.get(id), pageSize),
  }, attempt);
  return snapshot.fetch(atLeast, true);
}

/**
 * Returns the pages of the local `.db` file, for reuse in a snapshot transfer. The pages may be corrupt, so
 * the transfer checks their digests against the sender's.
 */
function filePages(disk: Disk, own: StoredCheckpoint | undefined, pageSize: number): OwnPages | undefined {
  if (own === undefined || own.pageSize !== pageSize || !disk.exists(databaseFile(own.name))) {
    return undefined;
  }
  const file = disk.openFile(databaseFile(own.name), "read");
  return {
    pageCount: Math.min(own.pageCount, Math.floor(file.size() / pageSize)),
    read: (first, count) => {
      const bytes = new Uint8Array(count * pageSize);
      file.readAt(bytes, (first - 1) * pageSize);
      return Promise.resolve(bytes);
    },
    close: () => file.close(),
  };
}
