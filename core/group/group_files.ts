import type { ArchiveOptions } from "../archive/archive_options.ts";
import { UnarchivedPages } from "../archive/write/unarchived_pages.ts";
import { bufferLimits } from "../base/resources/buffer_limits.ts";
import type { MemoryShares } from "../base/resources/memory_budget.ts";
import { NodeError } from "../base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { Clock, Disk, EventSink, Random } from "../base/ports.ts";
import { DamageError } from "../log/corruption.ts";
import { HardStateFile } from "../log/hard_state.ts";
import { Log } from "../log/log.ts";
import { chainHash } from "../log/record.ts";
import { LOG_BEGIN } from "../log/segment_header.ts";
import { readCatalog } from "../pages/catalog.ts";
import { PageStore } from "../pages/page_store.ts";
import { decodeMembership, EMPTY_MEMBERSHIP } from "../raft/membership.ts";
import { EntryType } from "../raft/message.ts";
import { Raft } from "../raft/raft.ts";
import type { GroupFiles } from "./group_context.ts";
import { noteLeases } from "./lease_note.ts";
import { newestPublished, readCheckpoints, removeOrphans } from "./storage/checkpoints.ts";
import { rejectCopiedFiles } from "./storage/own_files.ts";
import { finishRenames, settleFileNames } from "./storage/file_names.ts";
import { finishSnapshot, MANIFEST_PATH, removeManifest } from "./storage/snapshot_files.ts";

interface GroupFilesOptions {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** The disk that stores all of the group's files. */
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly events: EventSink;
  readonly electionTimeoutMs: Milliseconds;
  readonly heartbeatMs: Milliseconds;
  /** Duration of leader leases, at most half of `electionTimeoutMs`. Leases are disabled if it is 0 or omitted. */
  readonly leaseMs?: Milliseconds;
  /** Maximum size of the Raft log on disk. */
  readonly logBytesMax: number;
  /** Maximum total size of the entries in one append message. Defaults to `LIMITS.appendBytesMax`. */
  readonly appendBytesMax?: number;
  readonly archive?: ArchiveOptions;
  /** The shares of `--memory`. If omitted, only the fixed limits apply. */
  readonly memory?: MemoryShares | undefined;
  /** If the local log has lost durable entries, fetches them from the other nodes. */
  readonly rebuild: (hardState: HardStateFile, corruption: DamageError) => Promise<void>;
}

/**
 * Bootstraps a group by writing its first entry, which holds the initial membership. Every initial node
 * writes identical bytes. It is safe to call again after a crash.
 */
export async function beginGroup(
  { clusterId, disk, events }: Pick<GroupFilesOptions, "clusterId" | "disk" | "events">,
  membership: Uint8Array,
): Promise<void> {
  const { log } = await Log.open(disk, { clusterId, base: LOG_BEGIN, events });
  if (log.lastIndex() === 0) {
    const type = EntryType.membership;
    const hash = chainHash(0, 1, 1, type, membership);
    log.append([{ index: 1, term: 1, type, data: membership, hash }], 1);
    await log.sync();
  }
  await log.close();
  const hardState = await HardStateFile.open(disk);
  await hardState.save({ term: 1, vote: 0 });
}

/**
 * Opens a group's files. Opening also writes to disk, to make the recovered state durable. It is safe to call
 * again.
 */
export async function openGroupFiles(options: GroupFilesOptions): Promise<GroupFiles> {
  const { disk, leaseMs = 0 } = options;
  disk.makeDirectory("db");
  const hardState = await HardStateFile.open(disk);
  await finishSnapshot(disk, hardState);
  await finishRenames(disk);
  const opened = await readLog(options, hardState).catch(async (error) => {
    if (!(error instanceof DamageError) || error.damaged.length === 0) throw error;
    await options.rebuild(hardState, error);
    return await readLog(options, hardState);
  });
  const { log, store, checkpoints, changed, membership, commitIndex } = opened;
  if (disk.exists(MANIFEST_PATH)) await removeManifest(disk);
  checkLogCoversCheckpoints(log.lastIndex(), commitIndex);
  store.publish(commitIndex);
  await removeOrphans(disk, checkpoints.filter(({ databaseId }) => store.get(databaseId) !== undefined));
  await settleFileNames(disk, store);
  const mayHavePromised = await noteLeases(disk, leaseMs > 0);
  const lease = { ms: leaseMs, mayHavePromised, nowMs: () => options.clock.nowMs() };
  const raft = new Raft(
    { ...raftOptions(options), lease },
    { hardState: hardState.value, log, membership, commitIndex, random: () => options.random.next() },
  );
  return { raft, log, hardState, store, changed };
}

/** Scans the log once to rebuild the page index and the membership. */
async function readLog(
  { clusterId, disk, events, logBytesMax, archive, memory }: GroupFilesOptions,
  hardState: HardStateFile,
) {
  const checkpoints = readCheckpoints(disk);
  rejectCopiedFiles(checkpoints);
  const catalog = readCatalog(disk);
  const publishedIndex = newestPublished(checkpoints, catalog);
  const { base } = hardState;
  const beginning = base === undefined ? EMPTY_MEMBERSHIP : decodeMembership(base.membership);
  const changed = archive === undefined ? undefined : new UnarchivedPages();
  let store = new PageStore(checkpoints, catalog, changed);
  let membership = beginning;
  const { log, recovery, restarted } = await Log.open(disk, {
    clusterId,
    base: base ?? LOG_BEGIN,
    publishedIndex,
    events,
    segmentBytesMax: segmentBytesFor(logBytesMax),
    cacheBytesMax: bufferLimits(memory).logCacheBytesMax,
    onEntry: (entry, bodyPosition) => {
      if (entry.type === EntryType.empty) store.beginTerm(entry.index);
      else if (entry.type === EntryType.membership) membership = decodeMembership(entry.data);
      else store.append({ index: entry.index, body: entry.data, bodyPosition });
    },
  });
  if (restarted) {
    // A snapshot replaces the previous contents of the log.
    store = new PageStore(checkpoints, catalog, changed);
    membership = beginning;
  }
  const commitIndex = Math.max(
    restarted ? 0 : recovery.commitIndex,
    base?.index ?? 0,
    publishedIndex,
  );
  return { log, store, checkpoints, changed, membership, commitIndex };
}

/**
 * Returns the segment size. Only whole segments can be deleted, so a segment must be much smaller than the
 * log's size limit.
 */
export function segmentBytesFor(logBytesMax: number): number {
  return Math.min(LIMITS.segmentBytesMax, Math.ceil(logBytesMax / LIMITS.logSegmentsMin));
}

/**
 * Checkpoints contain only committed entries, so a log that ends before a checkpoint has lost acknowledged
 * data.
 */
function checkLogCoversCheckpoints(lastIndex: LogIndex, commitIndex: LogIndex): void {
  if (lastIndex >= commitIndex) return;
  throw new NodeError(
    "internal",
    `Cannot start: a .db file holds entry ${commitIndex}, but the log ends at ${lastIndex}. Part of the log is missing; ` +
      "remove this node from the cluster and rejoin it with an empty data directory, or run walraft recover if it is " +
      "the only node",
  );
}

function raftOptions(options: GroupFilesOptions) {
  return {
    id: options.nodeId,
    electionTicks: Math.max(3, Math.round(options.electionTimeoutMs / options.heartbeatMs)),
    heartbeatTicks: 1,
    appendBytesMax: options.appendBytesMax ?? LIMITS.appendBytesMax,
    appendsInFlightMax: LIMITS.appendsInFlightMax,
    appendBytesInFlightMax: bufferLimits(options.memory).appendBytesInFlightMax,
    // A memory budget only makes writers wait earlier. See `LeaderLog.hasSpace`.
    uncommittedBytesMax: LIMITS.uncommittedBytesMax,
    chainHash,
  };
}
