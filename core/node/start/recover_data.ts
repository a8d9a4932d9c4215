/**
 * `walraft recover`: when too many members are lost, one stopped node becomes a cluster of its own, with everything that
 * its data folder holds. README.md, "A lost majority", says what keeps the other members away from it.
 */
import { drawSuccessorId } from "../../base/cluster_lineage.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, LogPosition, NodeId, Term } from "../../base/ids.ts";
import type { Disk, Random } from "../../base/ports.ts";
import { type CorruptRange, DamageError } from "../../log/corruption.ts";
import { decodeState, HARD_STATE_PATH, HardStateFile } from "../../log/hard_state.ts";
import { type NodeIdentity, readNodeIdentity, writeNodeIdentity } from "../../log/node_identity.ts";
import { recoverLog, type RecoveryReport } from "../../log/recovery.ts";
import { readWholeFile } from "../../log/replace_file.ts";
import { LOG_BEGIN, LOG_DIRECTORY } from "../../log/segment_header.ts";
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
import { DiskReserve } from "../../group/storage/disk_reserve.ts";
import { explainFork, readForkReport } from "../../group/health/fork_report.ts";
import { MANIFEST_PATH } from "../../group/storage/snapshot_files.ts";

/** The state that the new cluster would begin with, and what is lost. */
export interface RecoveryPlan {
  readonly nodeId: NodeId;
  readonly role: MemberRole | undefined;
  /** The last entry that has left a trace. Of several folders, that with the highest term, then index, holds most. */
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** Known here to be committed. Entries behind it are kept: clients may have been told that they were. */
  readonly commitIndex: LogIndex;
  /** Entries that cannot be read. */
  readonly damaged: readonly CorruptRange[];
  readonly databases: readonly RecoveredDatabase[];
  /** Members that do not belong to the new cluster. */
  readonly cutOff: readonly Member[];
}

export interface RecoveredDatabase {
  readonly name: string;
  /** Its last change that is kept. */
  readonly index: LogIndex;
  /**
   * `cut`: later changes are lost, or may be. `torn`: its file holds a part of them, so SQLite may find it malformed. `lost`: a branch
   * that was not copied yet, whose source is cut before it.
   */
  readonly state: "complete" | "cut" | "torn" | "lost";
}

/** The data folder of a stopped node, read. */
export interface Remains {
  readonly plan: RecoveryPlan;
  readonly identity: NodeIdentity;
  readonly membership: Membership;
  readonly store: PageStore;
  readonly catalog: readonly CatalogDatabase[];
  readonly segments: readonly SegmentInfo[];
  /** Branches that cannot be copied. */
  readonly lost: ReadonlySet<Database>;
}

/**
 * Finds out what the data folder holds. Changes nothing but what every start completes.
 *
 * @throws NodeError when the folder must not be recovered, or need not be
 */
export async function readRemains(disk: Disk): Promise<Remains> {
  const identity = mustBeMember(disk);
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
  if (state !== undefined && damaged.length === 0) mustNeedOthers(identity, membership);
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
 * Makes the cluster. May be repeated when it was interrupted; until it is complete the node does not start.
 *
 * @returns the id of the new cluster
 */
export async function recoverData(disk: Disk, remains: Remains, random: Random): Promise<string> {
  const { store, segments } = remains;
  const clusterId = drawSuccessorId(remains.identity.clusterId, random);
  const identity = { ...remains.identity, clusterId, peers: [] };
  DiskReserve.remove(disk);
  // First of all: what is copied below may never have been committed, and must not meet the old cluster.
  await writeNodeIdentity(disk, { ...identity, state: "recovering" });
  const log = new SegmentReader(disk, segments);
  try {
    // Oldest first, and before their sources move on. One that was dropped may be the source of a later one.
    for (const [branch, { source }] of [...store.uncopied]) {
      if (source === undefined || branch.isStaged || remains.lost.has(branch)) continue;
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
  await beginLog(disk, remains);
  await writeNodeIdentity(disk, { ...identity, state: "member" });
  return clusterId;
}

/** Everything is in the `.db` files: the log begins anew behind it, with this node as the only member. */
async function beginLog(disk: Disk, { plan, identity, membership, catalog }: Remains): Promise<void> {
  const { lastIndex: index, lastTerm } = plan;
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
    // Ids are never given twice: an old member that still has one must not pass for a new one.
    nextNodeId: peers.reduce(
      (next, peer) => Math.max(next, peer.id + 1),
      Math.max(membership.nextNodeId, id + 1),
    ),
  };
  await writeCatalog(disk, { index, databases: catalog });
  if (readState(disk) === undefined && disk.exists(HARD_STATE_PATH)) disk.remove(HARD_STATE_PATH);
  const hardState = await HardStateFile.open(disk);
  const term = Math.max(hardState.value.term, lastTerm) + 1;
  await hardState.save({ term, vote: 0 });
  await hardState.saveBase({ index, term, hash: 0, membership: encodeMembership(alone) });
  for (const name of disk.list(LOG_DIRECTORY)) disk.remove(`${LOG_DIRECTORY}/${name}`);
  await disk.syncDirectory(LOG_DIRECTORY);
}

/** Says line by line what will be there, what is lost, and what to do about it. */
export function explainRecovery(plan: RecoveryPlan): string[] {
  const { nodeId, role, lastIndex, lastTerm, commitIndex, damaged, databases, cutOff } = plan;
  const unsure = damaged.length === 0 && commitIndex < lastIndex;
  return [
    `This makes a new cluster of node ${nodeId} alone. Do it only when the other members are lost for good, and copy the`,
    "folder first: there is no way back. What only the others had is lost. Of several folders that are left, recover the",
    "one whose last entry has the highest term, and among these the highest number.",
    "",
    `last entry  ${lastIndex} of term ${lastTerm}`,
    ...unsure
      ? [
        `kept        ${entries(commitIndex + 1, lastIndex)}, not known to be committed: clients may think so`,
      ]
      : [],
    ...role === "spare" ? ["spare       this node was a spare: what it holds is old, or missing"] : [],
    ...damaged.map(({ segment, fromIndex, toIndex, why }) =>
      `unreadable  ${entries(fromIndex, toIndex)} in ${segment}: ${why}`
    ),
    ...databases.map(({ name, index, state }) =>
      `database    ${name}: ${DATABASE_STATES[state]} entry ${index}`
    ),
    ...cutOff.map(({ id, raftAddress }) => `cut off     member ${id} at ${raftAddress}`),
    "",
    "The new cluster refuses members that are cut off. To bring one of these machines back, start it with an empty data",
    "folder and --join.",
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
  cut: "later changes are lost, or may be; it is as of",
  torn: "its file holds a part of later changes and may be malformed (PRAGMA integrity_check tells); as of",
  lost: "is lost: this node had not copied the branch, and cannot read its source as of",
};

/** Follows the sound entries of a log in which others are missing. */
class Salvage {
  membership: Membership;
  lastTerm: Term;
  readonly #store: PageStore;
  /** Branches without files whose first pages cannot be had. */
  readonly lost = new Set<Database>();
  readonly #breaks: readonly CorruptRange[];

  constructor(store: PageStore, breaks: readonly CorruptRange[], base: SnapshotMetadata | undefined) {
    this.#store = store;
    this.#breaks = breaks;
    this.membership = base === undefined ? EMPTY_MEMBERSHIP : decodeMembership(base.membership);
    this.lastTerm = base?.term ?? 0;
  }

  /** Only the entry that has staged a database tells whether it is a branch. */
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
    // What builds on a change that is missing would make a database that never was.
    const needsPages = body.kind === "rollback" ? database?.visibleFrom === undefined : body.kind !== "drop";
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

/** Up to here nothing but the `.db` file is needed. */
function inFile({ id, checkpoint }: Database): LogIndex {
  return Math.max(id, checkpoint.index);
}

/** Whether one of the entries behind `after`, up to `through`, is missing. */
function lacks(missing: readonly CorruptRange[], after: LogIndex, through: LogIndex): boolean {
  return missing.some(({ fromIndex, toIndex }) => toIndex > after && fromIndex <= through);
}

function describe(database: Database, damaged: readonly CorruptRange[]): RecoveredDatabase {
  const { name, published, checkpoint: { index, copiedThrough = index } } = database;
  const isTorn = copiedThrough > index && lacks(damaged, index, copiedThrough);
  const isCut = lacks(damaged, inFile(database), Infinity);
  return { name, index: published, state: isTorn ? "torn" : isCut ? "cut" : "complete" };
}

/** @param known what the `.db` files hold: a log that ends before has lost its end without a trace */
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

/** A file whose database was created by an entry that cannot be read: nobody else will ever say what it is. */
function adopt(
  { databaseId: id, name: file, pageSize }: StoredCheckpoint,
  store: PageStore,
): CatalogDatabase {
  const isFree = !file.includes("~") && store.find(file) === undefined;
  return { id, name: isFree ? file : `${file.replace(/~.*/, "")}.${id}`, pageSize, visibleFrom: id };
}

function mustNeedOthers({ nodeId, state }: NodeIdentity, { voters }: Membership): void {
  if (state === "recovering" || voters.join() !== String(nodeId)) return;
  throw new NodeError(
    "bad_request",
    `Cannot recover node ${nodeId}: it needs no other member, and its log is sound; start it with walraft serve`,
  );
}

function mustBeMember(disk: Disk): NodeIdentity {
  const fork = readForkReport(disk);
  if (fork !== undefined) throw new NodeError("internal", `Cannot recover: ${explainFork(fork)}`);
  const identity = readNodeIdentity(disk);
  if (identity === undefined || identity.state === "joining") {
    throw new NodeError("not_found", "Cannot recover: this folder was never that of a member of a cluster");
  }
  if (disk.exists(MANIFEST_PATH)) {
    throw new NodeError(
      "bad_request",
      "Cannot recover: a snapshot of the databases is half in place; start the node once with walraft serve, which " +
        "completes it, stop it and try again",
    );
  }
  return identity;
}

/** Undefined when it cannot be read: a vote binds nobody in a new cluster. */
function readState(disk: Disk) {
  try {
    const bytes = readWholeFile(disk, HARD_STATE_PATH);
    return bytes === undefined ? undefined : decodeState(bytes);
  } catch (error) {
    if (error instanceof DamageError) return undefined;
    throw error;
  }
}
