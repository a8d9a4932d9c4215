/**
 * A cluster that started on version 0.1 keeps that version's SQLite build. The builds evaluate some expressions
 * differently, so its indexes on expressions could miss rows with the other one.
 */
import type { Disk, EventSink } from "../../base/ports.ts";
import { NODE_IDENTITY_PATH } from "../../log/node_identity.ts";
import { readWholeFile, replaceFile } from "../../log/replace_file.ts";
import { DEFAULT_ENGINE, type EngineName } from "../../sql/engine.ts";

/** This file exists if the node's cluster started on version 0.1. */
const FIRST_RELEASE_NOTE_PATH = "data-as-in-0.1";

/** The file's contents, which are only for operators to read. */
const FIRST_RELEASE_NOTE = `This cluster started on walraft 0.1, so its nodes use that version's SQLite build.
To use the default build, delete this file from every node's data directory, restart the nodes, and run REINDEX in
large databases that have indexes on expressions.
`;

/**
 * This file shows whether a version newer than 0.1 has served from the data directory. Newer versions write
 * to it before serving requests. Merely locking the directory creates the file but leaves it empty.
 */
const EXECUTORS_PATH = "executors";

export function beganWithFirstRelease(disk: Disk): boolean {
  return disk.exists(FIRST_RELEASE_NOTE_PATH);
}

/** Durably records that this node's cluster started on version 0.1. */
export function noteFirstRelease(disk: Disk): Promise<void> {
  return replaceFile(disk, FIRST_RELEASE_NOTE_PATH, new TextEncoder().encode(FIRST_RELEASE_NOTE));
}

/**
 * Checks whether version 0.1 is the only version that has used the data directory, and records that fact if
 * so. Call this function before anything else starts.
 */
export async function recognizeFirstRelease(disk: Disk, events: EventSink): Promise<void> {
  const isLater = (readWholeFile(disk, EXECUTORS_PATH)?.length ?? 0) > 0;
  if (disk.exists(NODE_IDENTITY_PATH) && !isLater) await noteFirstRelease(disk);
  if (!beganWithFirstRelease(disk)) return;
  const reason = "this cluster started on version 0.1, so it keeps that version's SQLite build";
  events.event("way_back_kept", { release: "0.1", reason });
}

/**
 * Returns the default SQLite build. For a cluster that started on version 0.1, it is the build that 0.1 would
 * have chosen.
 */
export function usualEngine(disk: Disk, speaksDqlite: boolean): EngineName {
  return beganWithFirstRelease(disk) && !speaksDqlite ? "wa-sqlite" : DEFAULT_ENGINE;
}
