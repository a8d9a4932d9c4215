import { decodeDropNote } from "../archive/drop_note.ts";
import type { LtxHeader } from "../archive/ltx/header.ts";
import { parseDroppedName } from "../archive/names.ts";
import { clusterHashOf } from "../archive/owners.ts";
import type { StoredFiles } from "../archive/restore_files.ts";
import { lastWhere } from "../archive/restore_plan.ts";
import type { Milliseconds } from "../base/ids.ts";
import type { GroupOptions } from "../group/group_options.ts";

interface DroppedStatesDeps extends Pick<GroupOptions, "store" | "changed"> {
  readonly clusterId: string;
}

interface HiddenStates {
  /** Whether the archive records that a database with this name was dropped before the token was created. */
  readonly hasAny: boolean;
  includes(header: LtxHeader): boolean;
  /** Whether this is the last state of a database that was dropped after the token was created. */
  endsWithDrop(header: LtxHeader): boolean;
}

/**
 * Finds the archived states that a token must not see under a database name. The name may have belonged to an
 * earlier database. If that database was dropped before the token was created, its states are hidden.
 * @param tokenCreatedMs undefined for an admin
 */
export async function hiddenStates(
  { store, changed, clusterId }: DroppedStatesDeps,
  files: StoredFiles,
  tokenCreatedMs: Milliseconds | undefined,
): Promise<HiddenStates> {
  if (tokenCreatedMs === undefined) {
    return { hasAny: false, includes: () => false, endsWithDrop: () => false };
  }
  // This node keeps a drop in memory only until the archive has a record of it (a drop note). Check the
  // in-memory drops before listing the drop notes, so that no drop is missed.
  const recent = changed?.drops.get(files.database);
  const current = store.find(files.database);
  const notes = await files.dropNotes();
  const before = await lastWhere(
    notes,
    async ({ name, writtenMs }) =>
      (decodeDropNote(await files.store.get(name))?.timeMs ?? writtenMs) <= tokenCreatedMs,
  );
  const [hiddenThrough = 0, notedThrough = 0] = [before, notes.at(-1)].map((note) =>
    note && parseDroppedName(note.name)
  );
  const ownHash = clusterHashOf(clusterId);
  const includes = ({ last, index, timeMs, clusterHash }: LtxHeader): boolean => {
    if (last <= hiddenThrough) return true;
    const isOwn = clusterHash === ownHash;
    if (recent !== undefined && (!isOwn || index < recent.index)) return recent.timeMs <= tokenCreatedMs;
    // If the current database was created empty, older states belong to a dropped database with the same
    // name. The time of that drop is unknown unless the archive has a drop note.
    const isPredecessor = isOwn && current !== undefined && current.visibleFrom === current.id &&
      index < current.id;
    return isPredecessor && last > notedThrough && timeMs <= tokenCreatedMs;
  };
  const endsWithDrop = ({ last }: LtxHeader): boolean =>
    last > hiddenThrough && notes.some(({ name }) => parseDroppedName(name) === last);
  return { hasAny: hiddenThrough > 0, includes, endsWithDrop };
}
