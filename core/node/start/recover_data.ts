/**
 * Implements `walraft recover`, which is used after a majority of the nodes is lost. It turns one stopped
 * node into a single-node cluster that keeps all the data in that node's directory. The cluster gets a new
 * id, so that the former members cannot connect to it.
 */
import { drawSuccessorId } from "../../base/history/cluster_lineage.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, LogPosition, Milliseconds, NodeId, Term } from "../../base/ids.ts";
import { nextRangeStart } from "../../base/history/index_range.ts";
import type { Disk, Random } from "../../base/ports.ts";
import { type CorruptRange, DamageError } from "../../log/corruption.ts";
import { decodeState, HARD_STATE_PATH, HardStateFile } from "../../log/hard_state.ts";
import { type NodeIdentity, readNodeIdentity, writeNodeIdentity } from "../../log/node_identity.ts";
import { recoverLog, type RecoveryReport } from "../../log/recovery.ts";
import { readWholeFile } from "../../log/replace_file.ts";
import { listLogFiles, LOG_BEGIN, LOG_DIRECTORY } from "../../log/segment_header.ts";
import { SegmentReader } from "../../log/segment_reader.ts";
import type { SegmentInfo } from "../../log/segment_table.ts";
import { type CatalogDatabase, readCatalog, toCatalog, writeCatalog } from "../../pages/catalog.ts";
import { copyBranch, copyPages } from "../../pages/checkpoint_file.ts";
import { planCheckpoint } from "../../pages/checkpoint_plan.ts";
import type { Database } from "../../pages/database.ts";
import { decodeEntryBody } from "../../pages/entry_body.ts";
import { PageStore, type StoredCheckpoint } from "../../pages/page_store.ts";
import {
  decodeMembership,
  EMPTY_MEMBERSHIP,
  encodeMembership,
  type Member,
  type MemberRole,
  type Membership,
  roleOf,
} from "../../raft/membership.ts";
import { type Entry, EntryType, type SnapshotMetadata } from "../../raft/message.ts";
import { orderBranch, placeBranch } from "../../group/branches/branch_files.ts";
import { copyInto, newestPublished, readCheckpoints } from "../../group/storage/checkpoints.ts";
import { finishRenames } from "../../group/storage/file_names.ts";
import { DiskReserve } from "../../group/disk_reserve.ts";
import { explainFork, readForkReport } from "../../group/health/fork_report.ts";
import { MANIFEST_PATH } from "../../group/storage/snapshot_files.ts";

/** Describes the new cluster's initial state and what is lost. */
export interface RecoveryPlan {
  readonly nodeId: NodeId;
  readonly role: MemberRole | undefined;
  /**
   * The last entry known to have existed. Use it to choose among data directories. The directory with the
   * highest term has the most data. If the terms are equal, choose the highest index.
   */
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /**
   * The last index that this node knows to be committed. Later entries are kept too, because they may have
   * been acknowledged to clients.
   */
  readonly commitIndex: LogIndex;
  /** The entries that cannot be read. */
  readonly damaged: readonly CorruptRange[];
  readonly databases: readonly RecoveredDatabase[];
  /** The members that are excluded from the new cluster. */
  readonly cutOff: readonly Member[];
}

export interface RecoveredDatabase {
  readonly name: string;
  /** The index of the last change that is kept. */
  readonly index: LogIndex;
  /**
   * - `cut`: changes after `index` are lost, or may be lost.
   * - `torn`: the file contains only some of those changes, so SQLite may find it malformed.
   * - `lost`: the database is an uncopied branch, and its source cannot be recovered up to the branch point.
   */
  readonly state: "complete" | "cut" | "torn" | "lost";
}

/** The contents of a stopped node's data directory. */
export interface Remains {
  readonly plan: RecoveryPlan;
  readonly identity: NodeIdentity;
  readonly membership: Membership;
  readonly store: PageStore;
  readonly catalog: readonly CatalogDatabase[];
  readonly segments: readonly SegmentInfo[];
  /** The branches that cannot be copied. */
  readonly lost: ReadonlySet<Database>;
}

/**
 * Reads the data directory. It changes nothing, except that it finishes interrupted operations as a normal
 * startup would.
 * @throws NodeError if the directory cannot be recovered or does not need recovery
 */
export async function readRemains(disk: Disk): Promise<Remains> {
  const identity = requireMember(disk);
  disk.makeDirectory(LOG_DIRECTORY);
  await finishRenames(disk);
  const state = readState(disk);
  const checkpoints = readCheckpoints(disk);
  const catalog = readCatalog(disk);
  const log = { clusterId: undefined, base: state?.base ?? LOG_BEGIN };
  const { report } = await recoverLog(disk, { ...log, onEntry: () => {} });
  const store = new PageStore(checkpoints, catalog);
  const salvage = new Salvage(store, report.breaks, state?.base);
  for (const database of catalog?.databases ?? []) salvage.doubt(database);
  const onEntry = (entry: Entry, bodyPosition: LogPosition) => salvage.take(entry, bodyPosition);
  const { segments } = await recoverLog(disk, { ...log, onEntry, takesAll: true });
  const known = Math.max(log.base.index, newestPublished(checkpoints, catalog));
  const damaged = corruptIn(report, log.base.index, known);
  const lastIndex = Math.max(known, damaged.length === 0 ? report.lastIndex : report.highestIndex);
  store.publish(lastIndex);
  const { membership, lastTerm } = salvage;
  if (state !== undefined && damaged.length === 0) requireOtherVoters(identity, membership);
  const lost = store.list().filter((database) => salvage.lost.has(database));
  const kept = store.list().filter((database) => !salvage.lost.has(database));
  const unknown = damaged.length === 0 ? [] : checkpoints.filter(({ databaseId }) => !store.get(databaseId));
  const adopted = unknown.map((checkpoint) => ({ ...adopt(checkpoint, store), index: checkpoint.index }));
  const { nodeId } = identity;
  const plan: RecoveryPlan = {
    nodeId,
    role: roleOf(membership, nodeId),
    lastIndex,
    lastTerm,
    commitIndex: Math.max(report.commitIndex, known),
    damaged,
    databases: [
      ...kept.map((database) => describe(database, damaged)),
      ...adopted.map(({ name, index }): RecoveredDatabase => ({ name, index, state: "cut" })),
      ...lost.map(({ name, id }): RecoveredDatabase => ({ name, index: id, state: "lost" })),
    ],
    cutOff: membership.members.filter(({ id }) => id !== nodeId),
  };
  const databases = [...kept, ...adopted].map(toCatalog);
  return { plan, identity, membership, store, catalog: databases, segments, lost: salvage.lost };
}

/**
 * Creates the new cluster. If recovery is interrupted, the node does not start until recovery has been run
 * again.
 * @returns the id of the new cluster
 */
export async function recoverData(
  disk: Disk,
  remains: Remains,
  random: Random,
  wallMs: Milliseconds,
): Promise<string> {
  const { store, segments } = remains;
  const clusterId = drawSuccessorId(remains.identity.clusterId, random);
  const identity = { ...remains.identity, clusterId, peers: [], peerVersions: {} };
  DiskReserve.remove(disk);
  // Change the identity first. The data copied below may be uncommitted and must never reach the old cluster.
  await writeNodeIdentity(disk, { ...identity, state: "recovering" });
  const log = new SegmentReader(disk, segments);
  try {
    // Copy branches before checkpointing their sources. One branch may be the source of a later branch, so
    // copy the oldest first and include dropped branches.
    for (const [branch, { source }] of [...store.uncopied]) {
      if (source === undefined || (branch.isStaged && !branch.isSource) || remains.lost.has(branch)) continue;
      const order = orderBranch(branch, source);
      await copyBranch(disk, log, planCheckpoint(order), order.into);
      await placeBranch(disk, store, branch);
    }
    for (const database of store.list()) {
      if (database.origin !== undefined || database.published <= database.checkpoint.index) continue;
      await copyInto(disk, store, database, database.published, async (order) => {
        const copy = planCheckpoint(order);
        await copyPages(disk, log, copy);
        return copy;
      });
    }
  } finally {
    log.close();
  }
  await beginLog(disk, remains, nextRangeStart(remains.plan.lastIndex, wallMs));
  await writeNodeIdentity(disk, { ...identity, state: "member" });
  return clusterId;
}

/** Starts a new log after `index` with this node as the only member, once all data is in the `.db` files. */
async function beginLog(
  disk: Disk,
  { plan, identity, membership, catalog, store }: Remains,
  index: LogIndex,
): Promise<void> {
  const { lastIndex, lastTerm } = plan;
  const { nodeId: id, peers } = identity;
  const self = membership.members.find((member) => member.id === id) ??
    { id, raftAddress: "", httpAddress: "" };
  const alone: Membership = {
    ...EMPTY_MEMBERSHIP,
    voters: [id],
    members: [self],
    ...(membership.removedCertificates === undefined
      ? {}
      : { removedCertificates: membership.removedCertificates }),
    // Node ids are never reused, so that a former member cannot be mistaken for a new one.
    nextNodeId: peers.reduce(
      (next, peer) => Math.max(next, peer.id + 1),
      Math.max(membership.nextNodeId, id + 1),
    ),
  };
  const fleet = store.placements.stateAt(Infinity);
  await writeCatalog(disk, { index: lastIndex, databases: catalog, fleet });
  if (readState(disk) === undefined && disk.exists(HARD_STATE_PATH)) disk.remove(HARD_STATE_PATH);
  const hardState = await HardStateFile.open(disk);
  const term = Math.max(hardState.value.term, lastTerm) + 1;
  await hardState.save({ term, vote: 0 });
  await hardState.saveBase({ index, term, hash: 0, membership: encodeMembership(alone) });
  for (const path of listLogFiles(disk)) disk.remove(path);
  await disk.syncDirectory(LOG_DIRECTORY);
  // This comes last, because a repeated recovery would take a catalog beyond the log for a sign of lost entries.
  await writeCatalog(disk, {
    index,
    databases: catalog.map((database) => beginningAt(database, index)),
    fleet,
  });
}

/**
 * Makes a database begin at `index`, like a restored one. An index from the former log may refer to a lost state,
 * so it must not select the recovered state.
 */
function beginningAt(database: CatalogDatabase, index: LogIndex): CatalogDatabase {
  const names = database.names?.slice(-1).map((naming) => ({ ...naming, from: index }));
  return toCatalog({ ...database, visibleFrom: index, names });
}

/** Returns the lines that tell the operator what is kept, what is lost, and what to do next. */
export function explainRecovery(plan: RecoveryPlan): string[] {
  const { nodeId, role, lastIndex, lastTerm, commitIndex, damaged, databases, cutOff } = plan;
  const unsure = damaged.length === 0 && commitIndex < lastIndex;
  return [
    `This creates a new cluster with node ${nodeId} as its only member. It cannot be undone: do it only if the other nodes are`,
    "permanently lost, and copy the data directory first. Changes that only the other nodes had are lost. If several data",
    "directories survive, recover the one whose last entry has the highest term, and among those the highest index.",
    "",
    `last entry  ${lastIndex} of term ${lastTerm}`,
    ...unsure
      ? [
        `kept        ${
          entries(commitIndex + 1, lastIndex)
        }, not known to be committed but possibly acknowledged to clients`,
      ]
      : [],
    ...role === "spare" ? ["spare       this node was a spare, so its data is outdated or missing"] : [],
    ...damaged.map(({ segment, fromIndex, toIndex, why }) =>
      `unreadable  ${entries(fromIndex, toIndex)} in ${segment}: ${why}`
    ),
    ...databases.map(({ name, index, state }) =>
      `database    ${name}: ${DATABASE_STATES[state]} entry ${index}`
    ),
    ...cutOff.map(({ id, raftAddress }) => `cut off     member ${id} at ${raftAddress}`),
    "",
    "The new cluster rejects members that are cut off. To add one of those machines again, start it with an empty data",
    "directory and --join.",
    "",
    "If you start this node with the old cluster's --archive, it takes over that archive unless the old cluster is still",
    "writing to it. The old cluster then stops archiving until you run walraft take-archive on it. For a rehearsal or a",
    "staging copy, start this node with another --archive, or none.",
  ];
}

function entries(from: LogIndex, to: LogIndex): string {
  return from === to ? `entry ${from}` : `entries ${from} to ${to}`;
}

const DATABASE_STATES: Record<RecoveredDatabase["state"], string> = {
  complete: "complete, last changed by",
  cut: "later changes may be lost; kept up to",
  torn: "contains part of later changes and may be malformed (run PRAGMA integrity_check); kept up to",
  lost: "lost, because this node had not copied the branch and cannot read its source at",
};

/** Replays the readable entries of a log that has gaps. */
class Salvage {
  membership: Membership;
  lastTerm: Term;
  readonly #store: PageStore;
  /** The branches that have no files and whose initial pages are unavailable. */
  readonly lost = new Set<Database>();
  readonly #breaks: readonly CorruptRange[];

  constructor(store: PageStore, breaks: readonly CorruptRange[], base: SnapshotMetadata | undefined) {
    this.#store = store;
    this.#breaks = breaks;
    this.membership = base === undefined ? EMPTY_MEMBERSHIP : decodeMembership(base.membership);
    this.lastTerm = base?.term ?? 0;
  }

  /**
   * Marks a database as lost if it was created in the staged state, has no files, and its creation entry is
   * missing from the log. Such a database may be a branch, and only that entry would identify its source.
   */
  doubt({ id, visibleFrom }: CatalogDatabase): void {
    const database = this.#store.get(id);
    if (database?.checkpoint.index === 0 && visibleFrom !== id && lacks(this.#breaks, id - 1, id)) {
      this.lost.add(database);
    }
  }

  take({ index, term, type, data }: Entry, bodyPosition: LogPosition): void {
    this.lastTerm = term;
    if (type === EntryType.empty) return this.#store.beginTerm(index);
    if (type === EntryType.membership) {
      this.membership = decodeMembership(data);
      return;
    }
    const body = decodeEntryBody(data);
    const database = "databaseId" in body ? this.#store.get(body.databaseId) : undefined;
    // Applying an entry on top of a missing change would produce a state that never existed.
    const needsPages = body.kind === "rollback"
      ? database?.visibleFrom === undefined
      : body.kind !== "drop" && body.kind !== "resume";
    if (database !== undefined && needsPages && lacks(this.#breaks, inFile(database), index)) return;
    this.#store.append({ index, body: data, bodyPosition });
    const branch = body.kind === "branch" ? this.#store.get(index) : undefined;
    if (branch?.origin === undefined) return;
    const { source } = branch.origin;
    if (source === undefined || this.lost.has(source) || lacks(this.#breaks, inFile(source), index)) {
      this.lost.add(branch);
    }
  }
}

/** Returns the last index whose changes to the database are all in its `.db` file. */
function inFile({ id, checkpoint }: Database): LogIndex {
  return Math.max(id, checkpoint.index);
}

/** Whether any entry after `after`, up to and including `through`, is missing. */
function lacks(missing: readonly CorruptRange[], after: LogIndex, through: LogIndex): boolean {
  return missing.some(({ fromIndex, toIndex }) => toIndex > after && fromIndex <= through);
}

function describe(database: Database, damaged: readonly CorruptRange[]): RecoveredDatabase {
  const { name, published, checkpoint: { index, copiedThrough = index } } = database;
  const isTorn = copiedThrough > index && lacks(damaged, index, copiedThrough);
  const isCut = lacks(damaged, inFile(database), Infinity);
  return { name, index: published, state: isTorn ? "torn" : isCut ? "cut" : "complete" };
}

/**
 * @param known the newest index in the `.db` files. If the log ends before this index, its last entries were
 * lost without any sign of corruption.
 */
function corruptIn(report: RecoveryReport, base: LogIndex, known: LogIndex): readonly CorruptRange[] {
  const { damaged, lastIndex } = report;
  if (damaged.length > 0 || Math.max(lastIndex, base) >= known) return damaged;
  return [{
    segment: LOG_DIRECTORY,
    fromIndex: lastIndex + 1,
    toIndex: known,
    why: "the log ends before them",
  }];
}

/**
 * Builds a catalog record for a database file that would otherwise be orphaned, because the entry that
 * created the database is unreadable.
 */
function adopt(
  { databaseId: id, name: file, pageSize }: StoredCheckpoint,
  store: PageStore,
): CatalogDatabase {
  const isFree = !file.includes("~") && store.find(file) === undefined;
  return { id, name: isFree ? file : `${file.replace(/~.*/, "")}.${id}`, pageSize, visibleFrom: id };
}

function requireOtherVoters({ nodeId, state }: NodeIdentity, { voters }: Membership): void {
  if (state === "recovering" || voters.join() !== String(nodeId)) return;
  throw new NodeError(
    "bad_request",
    `Cannot recover node ${nodeId}: it needs no other member, and its log is intact; start it with walraft serve`,
  );
}

function requireMember(disk: Disk): NodeIdentity {
  const fork = readForkReport(disk);
  if (fork !== undefined) throw new NodeError("internal", `Cannot recover: ${explainFork(fork)}`);
  const identity = readNodeIdentity(disk);
  if (identity === undefined || identity.state === "joining") {
    throw new NodeError("not_found", "Cannot recover: this data directory has never belonged to a cluster");
  }
  if (disk.exists(MANIFEST_PATH)) {
    throw new NodeError(
      "bad_request",
      "Cannot recover: a snapshot is partially installed; start the node once with walraft serve to " +
        "finish the installation, then stop it and try again",
    );
  }
  return identity;
}

/**
 * Returns undefined if the hard state is unreadable. That is safe, because old votes do not apply to a new
 * cluster.
 */
function readState(disk: Disk) {
  try {
    const bytes = readWholeFile(disk, HARD_STATE_PATH);
    return bytes === undefined ? undefined : decodeState(bytes);
  } catch (error) {
    if (error instanceof DamageError) return undefined;
    throw error;
  }
}
