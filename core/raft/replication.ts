/** The leader's side of log replication (paper, 5.3; thesis, 10.2.1). */
import { assertDefined } from "../base/assert.ts";
import type { LogIndex, Milliseconds } from "../base/ids.ts";
import type { Entry } from "./message.ts";
import type { Progress } from "./progress.ts";
import type { RaftState } from "./state.ts";

/**
 * Sends a follower as many entries as its flow control window allows. This runs once per output, so proposals
 * from the same event loop turn share a message.
 */
export function replicate(state: RaftState, follower: Progress): void {
  if (follower.next - 1 < state.log.firstIndex - 1) return announceSnapshot(state, follower);
  switch (follower.state) {
    case "probe":
      if (follower.probeOut) return;
      // Heartbeats overtake the first probe on a slow link, so repeating its entries would flood the link.
      if (follower.hasProbed) sendAppend(state, follower, []);
      else sendEntries(state, follower);
      return;
    case "replicate":
      while (follower.next <= state.log.lastIndex && !follower.inFlight.full) sendEntries(state, follower);
      // Send an empty append to detect lost appends. If any were lost, the follower rejects this one and the
      // leader resends them.
      if (follower.askDue) sendAppend(state, follower, []);
      return;
    case "snapshot":
      if (state.tickCount - follower.snapshotAnnouncedTick > state.options.electionTicks) {
        announceSnapshot(state, follower);
      }
  }
}

/** Whether the follower stores entries that are committed but does not yet know that they are. */
export function needsCommitNotice(state: RaftState, follower: Progress): boolean {
  return follower.commitSent < Math.min(state.commitIndex, follower.match);
}

/** Sends a heartbeat. Its commit index is capped at the last entry that the follower is known to have. */
export function sendHeartbeat(
  state: RaftState,
  follower: Progress,
  readRound: number,
  leaseMs: Milliseconds,
): void {
  const commitIndex = Math.min(follower.match, state.commitIndex);
  state.outbox.sendNow({
    kind: "heartbeat",
    from: state.id,
    to: follower.id,
    term: state.term,
    commitIndex,
    readRound,
    leaseMs,
  });
  follower.commitSent = Math.max(follower.commitSent, commitIndex);
}

function sendEntries(state: RaftState, follower: Progress): void {
  sendAppend(state, follower, state.log.entries(follower.next, state.options.appendBytesMax));
}

function sendAppend(state: RaftState, follower: Progress, entries: readonly Entry[]): void {
  const previousIndex = follower.next - 1;
  const lastIndex = previousIndex + entries.length;
  state.outbox.sendNow({
    kind: "append",
    from: state.id,
    to: follower.id,
    term: state.term,
    previousIndex,
    previousTerm: assertDefined(state.log.termAt(previousIndex), () => `term of entry ${previousIndex}`),
    previousHash: assertDefined(state.log.hashAt(previousIndex), () => `hash of entry ${previousIndex}`),
    commitIndex: state.commitIndex,
    entries,
  });
  follower.commitSent = Math.max(follower.commitSent, Math.min(state.commitIndex, lastIndex));
  follower.sent(lastIndex, sizeOf(entries));
}

/**
 * Announces a snapshot, but only to a responsive follower, to avoid wasted work. After a failed snapshot
 * transfer, the leader waits for a heartbeat response before announcing another.
 */
function announceSnapshot(state: RaftState, follower: Progress): void {
  if (!follower.recentActive || follower.probeOut) return;
  const waits = state.tickCount - follower.snapshotAnnouncedTick <= state.options.electionTicks;
  if (follower.state === "snapshot" && waits) return;
  const snapshot = state.snapshotMetadata();
  follower.becomeSnapshot(snapshot.index, state.tickCount);
  state.outbox.sendNow({ kind: "snapshot", from: state.id, to: follower.id, term: state.term, snapshot });
  state.outbox.event("snapshot_announced", { to: follower.id, index: snapshot.index });
}

function sizeOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.data.length;
  return bytes;
}

/**
 * Returns the last index at which the logs may match, given the follower's hint. Like the follower, the
 * leader skips whole terms.
 */
export function retryIndexFor(state: RaftState, hintIndex: LogIndex, hintTerm: number): LogIndex {
  const index = Math.min(hintIndex, state.log.lastIndex);
  return hintTerm === 0 ? index : state.log.lastIndexWithTermAtMost(index, hintTerm);
}
