/** How a follower handles messages from its leader (paper, 5.3; figure 2). */
import { assertDefined } from "../base/assert.ts";
import type { LogIndex, Term } from "../base/ids.ts";
import { acceptLeader } from "./election.ts";
import type {
  AppendMessage,
  Entry,
  HeartbeatMessage,
  ReadIndexReply,
  SnapshotMessage,
  SnapshotMetadata,
} from "./message.ts";
import { decodeMembership } from "./membership.ts";
import type { Fork } from "./output.ts";
import type { RaftState } from "./state.ts";

export function onAppend(state: RaftState, message: AppendMessage): void {
  if (!acceptLeader(state, message.from)) return;
  // A snapshot is about to replace the log. The leader retries after the next heartbeat.
  if (state.installing !== undefined) return;
  if (!isWellFormed(message)) {
    state.outbox.event("append_malformed", { from: message.from, previousIndex: message.previousIndex });
    return;
  }
  const previous = checkPrevious(state, message);
  if (previous === "rejected") return reject(state, message);
  if (previous === "fork") return;
  const first = firstNewEntry(state, message);
  if (first === "fork" || !chainHolds(state, message, first)) return;
  appendFrom(state, message, first);
  const shared = message.previousIndex + message.entries.length;
  state.commitTo(Math.min(Math.max(message.commitIndex, state.readIndexReceived), shared));
  acknowledge(state, message.from, Math.max(shared, state.commitIndex));
}

function isWellFormed(message: AppendMessage): boolean {
  let index = message.previousIndex;
  let term = message.previousTerm;
  for (const entry of message.entries) {
    if (entry.index !== index + 1 || entry.term < term || entry.term > message.term) return false;
    index = entry.index;
    term = entry.term;
  }
  return term <= message.term;
}

/**
 * Checks that the log contains the entry that precedes the new ones. Compacted entries are committed, so they
 * always match.
 */
function checkPrevious(state: RaftState, message: AppendMessage): "matches" | "rejected" | "fork" {
  const { log } = state;
  const { previousIndex, previousTerm, previousHash } = message;
  if (previousIndex < log.firstIndex - 1) return "matches";
  const term = log.termAt(previousIndex);
  if (term !== previousTerm) {
    if (previousIndex > state.commitIndex) return "rejected";
    reportFork(state, "committed_entry_differs", message.from, previousIndex, previousTerm, previousHash);
    return "fork";
  }
  if (log.hashAt(previousIndex) === previousHash) return "matches";
  reportFork(state, "hash_differs", message.from, previousIndex, previousTerm, previousHash);
  return "fork";
}

/**
 * Returns the position in `entries` of the first missing or conflicting entry, or `entries.length` if there
 * is none.
 */
function firstNewEntry(state: RaftState, message: AppendMessage): number | "fork" {
  const { log } = state;
  const floor = log.firstIndex - 1;
  for (const [at, entry] of message.entries.entries()) {
    if (entry.index > log.lastIndex) return at;
    if (entry.index < floor) continue;
    if (log.termAt(entry.index) !== entry.term) {
      if (entry.index > state.commitIndex) return at;
      reportFork(state, "committed_entry_differs", message.from, entry.index, entry.term, entry.hash);
      return "fork";
    }
    if (log.hashAt(entry.index) !== entry.hash) {
      reportFork(state, "hash_differs", message.from, entry.index, entry.term, entry.hash);
      return "fork";
    }
  }
  return message.entries.length;
}

/** Verifies the hash chain of all new entries before any of them is appended. */
function chainHolds(state: RaftState, message: AppendMessage, first: number): boolean {
  const { entries } = message;
  if (first === entries.length) return true;
  let hash = first === 0 ? message.previousHash : entries[first - 1]!.hash;
  for (let at = first; at < entries.length; at++) {
    const { term, index, type, data } = entries[at]!;
    hash = state.options.chainHash(hash, term, index, type, data);
    if (hash === entries[at]!.hash) continue;
    reportFork(state, "chain_broken", message.from, index, term, entries[at]!.hash);
    return false;
  }
  return true;
}

function appendFrom(state: RaftState, message: AppendMessage, first: number): void {
  const { entries } = message;
  const entry: Entry | undefined = entries[first];
  if (entry === undefined) return;
  // Truncate only at a conflicting entry. A delayed message may end before the log does, and the entries
  // beyond it are still valid.
  if (entry.index <= state.log.lastIndex) state.truncateFrom(entry.index);
  for (let at = first; at < entries.length; at++) state.appendEntry(entries[at]!);
}

function acknowledge(state: RaftState, to: number, index: LogIndex): void {
  state.outbox.acknowledge({
    kind: "append_reply",
    from: state.id,
    to,
    term: state.term,
    index,
    rejected: false,
    hintIndex: 0,
    hintTerm: 0,
  });
}

/**
 * Rejects an append. The hint skips entries with a term above the message's `previousTerm`, because they
 * cannot match.
 */
function reject(state: RaftState, message: AppendMessage): void {
  const { log } = state;
  const hintIndex = log.lastIndexWithTermAtMost(
    Math.min(message.previousIndex, log.lastIndex),
    message.previousTerm,
  );
  state.outbox.sendAfterSync({
    kind: "append_reply",
    from: state.id,
    to: message.from,
    term: state.term,
    index: message.previousIndex,
    rejected: true,
    hintIndex,
    hintTerm: log.termAt(hintIndex) ?? 0,
  });
}

export function onHeartbeat(state: RaftState, message: HeartbeatMessage): void {
  if (!acceptLeader(state, message.from)) return;
  const { commitIndex } = message;
  if (commitIndex > state.log.lastIndex) {
    // The leader caps a heartbeat's commit index at the last entry that this node acknowledged as durable.
    // That entry is missing, so the disk has lost data.
    reportFork(state, "acknowledged_entries_missing", message.from, commitIndex, undefined, undefined);
    return;
  }
  state.commitTo(commitIndex);
  state.outbox.sendNow({
    kind: "heartbeat_reply",
    from: state.id,
    to: message.from,
    term: state.term,
    readRound: message.readRound,
    leaseMs: state.promise.make(message.from, message.leaseMs),
  });
}

export function onSnapshot(state: RaftState, message: SnapshotMessage): void {
  if (!acceptLeader(state, message.from)) return;
  const { snapshot } = message;
  if (state.installing !== undefined) return;
  if (snapshot.index <= state.commitIndex) return acknowledge(state, message.from, state.commitIndex);
  if (state.log.termAt(snapshot.index) === snapshot.term) {
    if (state.log.hashAt(snapshot.index) !== snapshot.hash) {
      reportFork(state, "hash_differs", message.from, snapshot.index, snapshot.term, snapshot.hash);
      return;
    }
    // The log already contains the snapshot's entries. Keep the log, because this node may have acknowledged
    // later entries.
    state.commitTo(snapshot.index);
    return acknowledge(state, message.from, snapshot.index);
  }
  state.installing = snapshot;
  state.outbox.snapshot = snapshot;
  state.outbox.event("snapshot_wanted", { index: snapshot.index, lastIndex: state.log.lastIndex });
}

/**
 * Called after the driver has durably installed the databases and restarted the log at the snapshot described
 * by `metadata`.
 */
export function onSnapshotInstalled(state: RaftState, metadata: SnapshotMetadata): void {
  state.installing = undefined;
  if (metadata.index > state.commitIndex) {
    const membership = decodeMembership(metadata.membership);
    if (metadata.term > state.term) state.becomeFollower(metadata.term, 0);
    state.log.reset();
    assertDefined(
      state.log.lastIndex === metadata.index && state.log.lastTerm === metadata.term ? metadata : undefined,
      () => `log that ends at snapshot ${metadata.index}: it ends at ${state.log.lastIndex}`,
    );
    state.commitIndex = metadata.index;
    state.memberships.installed(metadata.index, membership);
    state.durability.installed(metadata.index);
    state.outbox.membershipChanged = true;
    state.outbox.event("snapshot_installed", { index: metadata.index, term: metadata.term });
  }
  if (state.role === "follower" && state.leaderId !== 0) {
    acknowledge(state, state.leaderId, state.commitIndex);
  }
}

export function onReadIndexReply(state: RaftState, message: ReadIndexReply): void {
  if (message.from !== state.leaderId || !state.forwardedReads.responded(message.context)) return;
  // The read index is committed. If the local entry there is from the leader's term, the logs match up to it,
  // so the read need not wait for the leader to announce the commit. Otherwise, the entry commits when it arrives.
  if (!message.rejected) {
    state.readIndexReceived = Math.max(state.readIndexReceived, message.index);
    if (state.log.termAt(message.index) === message.term) state.commitTo(message.index);
  }
  state.respondToRead(message.context, message.index, message.rejected);
}

function reportFork(
  state: RaftState,
  reason: Fork["reason"],
  leader: number,
  index: LogIndex,
  theirTerm: Term | undefined,
  theirHash: number | undefined,
): void {
  const ourTerm = state.log.termAt(index);
  const ourHash = state.log.hashAt(index);
  const fork: Fork = { reason, leader, index, ourTerm, ourHash, theirTerm, theirHash };
  state.outbox.fork = fork;
  state.outbox.event("fork_detected", { ...fork });
}
