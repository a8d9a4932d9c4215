/**
 * A node writes `fork.json` when it stops because a majority contradicts its log, or because its log lost
 * acknowledged entries. The file explains the problem to the operator. The node does not start while the file
 * exists, because its log looks valid in isolation, and its vote could elect a leader that lacks committed data.
 */
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../base/ids.ts";
import type { Disk } from "../../base/ports.ts";
import { readWholeFile, replaceFile } from "../../log/replace_file.ts";
import type { LogMark } from "../call_types.ts";
import type { LogMarks } from "./fork_verdict.ts";

export const FORK_REPORT_PATH = "fork.json";
const FORMAT_VERSION = 1;
/** The reason in a report if the leader lacks entries that this node knows to be committed. */
export const MAJORITY_LOST_ENTRIES = "majority_lost_entries";

export interface ForkReport {
  readonly wallMs: Milliseconds;
  readonly nodeId: NodeId;
  readonly index: LogIndex;
  /** How the fork was detected: a reason from this file or core/raft/output.ts, or the node that reported it. */
  readonly reason: string;
  readonly ours: LogMark | null;
  /** The other nodes' responses, by node id. */
  readonly theirs: LogMarks;
}

const WHAT_TO_DO = "Keep the data directory for investigation, remove this node from the cluster and " +
  `rejoin it with an empty directory. Or delete ${FORK_REPORT_PATH} to try again at your own risk: the node ` +
  "serves its own version of the data until it detects the fork again";

/** The advice stored in the file. Its wording is part of format version 1. */
const STORED_ADVICE =
  "Keep the data folder for an examination, remove this node from the cluster and let it " +
  `join again with an empty folder. Or delete ${FORK_REPORT_PATH} to try again at your own risk: the node ` +
  "shows its own version of the data until it meets the fork again";

/** Creates an empty report. It takes effect before the first sync, and fits on a disk with no free blocks. */
export async function blockRestart(disk: Disk): Promise<void> {
  disk.openFile(FORK_REPORT_PATH, "write").close();
  await disk.syncDirectory("");
}

/** Writes the report; it is durable when this resolves. */
export function writeForkReport(disk: Disk, report: ForkReport): Promise<void> {
  const file = { formatVersion: FORMAT_VERSION, ...report, whatToDo: STORED_ADVICE };
  const text = `${JSON.stringify(file, undefined, 2)}\n`;
  return replaceFile(disk, FORK_REPORT_PATH, new TextEncoder().encode(text));
}

/**
 * Returns the report, or undefined in the normal case that there is none.
 * @throws NodeError `internal` if the file exists but cannot be parsed
 */
export function readForkReport(disk: Disk): ForkReport | undefined {
  const bytes = readWholeFile(disk, FORK_REPORT_PATH);
  if (bytes === undefined) return undefined;
  const report = parse(new TextDecoder().decode(bytes));
  if (report !== undefined) return report;
  throw new NodeError(
    "internal",
    `Cannot read ${FORK_REPORT_PATH}, which a node writes when its log has lost entries or a majority ` +
      `contradicts it: the file is empty or corrupt, so the position of the fork is unknown. ${WHAT_TO_DO}`,
  );
}

function parse(text: string): ForkReport | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isReport(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function isReport(value: unknown): value is ForkReport {
  if (!isObject(value)) return false;
  const { wallMs, nodeId, index, reason, ours, theirs } = value;
  return [wallMs, nodeId, index].every(Number.isSafeInteger) && typeof reason === "string" &&
    isMark(ours) && isObject(theirs) && Object.values(theirs).every(isMark);
}

function isMark(value: unknown): value is LogMark | null {
  if (value === null) return true;
  return isObject(value) && Number.isSafeInteger(value.term) && Number.isSafeInteger(value.hash) &&
    typeof value.committed === "boolean";
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

/** Whether the log lost entries, as opposed to holding wrong ones. */
export function isLoss({ reason }: ForkReport): boolean {
  return reason === "acknowledged_entries_missing";
}

/** Describes the fork and the remedy for an operator. */
export function explainFork(report: ForkReport): string {
  const { nodeId, index, reason, ours, theirs } = report;
  if (isLoss(report)) {
    return `Entry ${index}, which this node acknowledged, is not in its log: the disk lost it, or was restored ` +
      "from a snapshot. Rejoin the node with an empty data directory. If no other node has the data anymore, " +
      `delete ${FORK_REPORT_PATH} to accept the loss`;
  }
  if (reason === MAJORITY_LOST_ENTRIES) {
    return `committed entry ${index} of node ${nodeId} is missing from the leader's log. The other nodes lost ` +
      `data or started from older disk snapshots, so this directory has writes that they lack. ${WHAT_TO_DO}`;
  }
  const held = Object.entries(theirs).map(([id, mark]) => `node ${id} holds ${describe(mark)}`).join(", ");
  return `the log of node ${nodeId} differs from the majority's: at entry ${index} it holds ${
    describe(ours)
  }; ` +
    `${held} (detected by: ${reason}). Its log is corrupt at or before that entry despite valid checksums, so ` +
    `no later data in this directory can be trusted; ${FORK_REPORT_PATH} has the details. ${WHAT_TO_DO}`;
}

function describe(mark: LogMark | null): string {
  if (mark === null) return "no entry that could be fetched";
  const hash = mark.hash.toString(16).padStart(8, "0");
  return `term ${mark.term}, running hash ${hash}, ${mark.committed ? "committed" : "not committed"}`;
}
