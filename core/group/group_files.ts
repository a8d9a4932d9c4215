import type { ArchiveOptions } from "../archive/archive_options.ts";
import { ChangedPages } from "../archive/write/changed_pages.ts";
import { NodeError } from "../base/errors.ts";
import type { GroupId, LogIndex, Milliseconds, NodeId } from "../base/ids.ts";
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
import { noteLeases } from "./lease_note.ts";
import { newestPublished, readCheckpoints, removeOrphans } from "./storage/checkpoints.ts";
import { finishRenames, settleFileNames } from "./storage/file_names.ts";
import { finishSnapshot, MANIFEST_PATH, removeManifest } from "./storage/snapshot_files.ts";

/** The state of a group on this node: its files, opened, and the Raft core that goes on from them. */
export interface GroupFiles {
  readonly raft: Raft;
  readonly log: Log;
  readonly hardState: HardStateFile;
  readonly store: PageStore;
  /** What is not in the archive yet; left out where there is none. */
  readonly changed?: ChangedPages | undefined;
}

export interface GroupFilesOptions {
  readonly groupId: GroupId;
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** All files of the group lie here. */
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly events: EventSink;
  readonly electionTimeoutMs: Milliseconds;
  readonly heartbeatMs: Milliseconds;
  /** Leader leases of this length, at most half of `electionTimeoutMs`; 0 or left out: none. */
  readonly leaseMs?: Milliseconds;
  /** Limit of the log on disk. */
  readonly logBytesMax: number;
  /** Entries of one append message, in bytes; LIMITS.appendBytesMax where it is left out. */
  readonly appendBytesMax?: number;
  readonly archive?: ArchiveOptions;
  /** Brings back from other members what the log has lost that was durable. */
  readonly rebuild: (hardState: HardStateFile, corruption: DamageError) => Promise<void>;
}

/**
 * Begins a group: writes its first entry, which says who belongs to it. Every founder writes the same bytes. May be repeated after
 * a crash.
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

/** Reads the files of a group. It writes, too: what was read must be durable. May be repeated. */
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
  mustHoldCheckpoints(log.lastIndex(), commitIndex);
  store.publish(commitIndex);
  removeOrphans(disk, checkpoints.filter(({ databaseId }) => store.get(databaseId) !== undefined));
  await settleFileNames(disk, store);
  const mayHavePromised = await noteLeases(disk, leaseMs > 0);
  const lease = { ms: leaseMs, mayHavePromised, nowMs: () => options.clock.nowMs() };
  const raft = new Raft({ ...raftOptions(options), lease }, {
    hardState: hardState.value,
    log,
    membership,
    commitIndex,
    random: () => options.random.next(),
  });
  return { raft, log, hardState, store, changed };
}

/** One pass over the log: which pages lie where, and who belongs to the cluster. */
async function readLog(
  { groupId, clusterId, disk, events, logBytesMax, archive }: GroupFilesOptions,
  hardState: HardStateFile,
) {
  const checkpoints = readCheckpoints(disk);
  const catalog = readCatalog(disk);
  const publishedIndex = newestPublished(checkpoints, catalog);
  const { base } = hardState;
  const beginning = base === undefined ? EMPTY_MEMBERSHIP : decodeMembership(base.membership);
  const changed = archive === undefined ? undefined : new ChangedPages();
  let store = new PageStore(checkpoints, catalog, groupId, changed);
  let membership = beginning;
  const { log, recovery, restarted } = await Log.open(disk, {
    clusterId,
    base: base ?? LOG_BEGIN,
    publishedIndex,
    events,
    segmentBytesMax: segmentBytesFor(logBytesMax),
    onEntry: (entry, bodyPosition) => {
      if (entry.type === EntryType.empty) store.beginTerm(entry.index);
      else if (entry.type === EntryType.membership) membership = decodeMembership(entry.data);
      else store.append({ index: entry.index, body: entry.data, bodyPosition });
    },
  });
  if (restarted) {
    // A snapshot takes the place of what the log held.
    store = new PageStore(checkpoints, catalog, groupId, changed);
    membership = beginning;
  }
  const commitIndex = Math.max(
    restarted ? 0 : recovery.commitIndex,
    base?.index ?? 0,
    publishedIndex,
  );
  return { log, store, checkpoints, changed, membership, commitIndex };
}

/** Segments go as a whole, so the largest log consists of many. */
export function segmentBytesFor(logBytesMax: number): number {
  return Math.min(LIMITS.segmentBytesMax, Math.ceil(logBytesMax / LIMITS.logSegmentsMin));
}

/** A checkpoint is of committed entries: a log that ends before one has lost what this node acknowledged. */
function mustHoldCheckpoints(lastIndex: LogIndex, commitIndex: LogIndex): void {
  if (lastIndex >= commitIndex) return;
  throw new NodeError(
    "internal",
    `Cannot start: a .db file holds entry ${commitIndex}, but the log ends at ${lastIndex}. Part of the log is missing; ` +
      "remove this node from the cluster and let it join again with an empty data folder; a node alone goes on with " +
      "walraft recover",
  );
}

function raftOptions(options: GroupFilesOptions) {
  return {
    id: options.nodeId,
    electionTicks: Math.max(3, Math.round(options.electionTimeoutMs / options.heartbeatMs)),
    heartbeatTicks: 1,
    appendBytesMax: options.appendBytesMax ?? LIMITS.appendBytesMax,
    appendsInFlightMax: LIMITS.appendsInFlightMax,
    appendBytesInFlightMax: LIMITS.appendBytesInFlightMax,
    uncommittedBytesMax: LIMITS.uncommittedBytesMax,
    chainHash,
  };
}
