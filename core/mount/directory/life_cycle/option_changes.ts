/** Clears the paths that another machine's `files upload` has given a `--replicate`, or has taken one from. */
import type { MountRecord } from "../../../service/mounts.ts";
import type { DirectoryState } from "./directory_state.ts";
import { stampOf } from "../entry.ts";
import { checkKnownFiles } from "../differences/known_files.ts";
import { type Path, pathOfText, typeOf } from "../stored_format.ts";
import type { LocalChanges } from "../working_copy.ts";

const SUFFIXES = ["", "-journal", "-wal", "-shm"];

/**
 * Removes this machine's copy of a database that is now named, or sets it aside if it has changed here. Sets aside
 * the placeholder of one that is no longer named. It does nothing until the cluster has this mount's options.
 */
export async function adoptOptions(state: DirectoryState): Promise<void> {
  const { copy, tree, manifest, setAside, record } = state;
  const before = namedPathsOf(manifest.lastRecord ?? record);
  const now = namedPathsOf(record);
  if (now.symmetricDifference(before).size === 0) return;
  const head = await tree.head();
  if (!head?.isComplete || now.symmetricDifference(namedPathsOf(head.record)).size > 0) return;
  try {
    for (const path of now.difference(before)) await retireCopy(state, path, head.follows);
    for (const path of before.difference(now)) {
      if (typeOf(copy.disk.status(path)) === "directory") setAside.move(path);
    }
  } finally {
    setAside.finishPass();
  }
}

/** @param isInHistory whether the cluster has had what the manifest records, which a rollback may have undone */
async function retireCopy(state: DirectoryState, database: Path, isInHistory: boolean): Promise<void> {
  const { copy, manifest, setAside, turns } = state;
  const files: LocalChanges = new Map(
    SUFFIXES.map((suffix) => [database + suffix, copy.disk.status(database + suffix)] as const)
      .filter(([, status]) => typeOf(status) === "file"),
  );
  const isDoubted = manifest.lastStop === "power loss";
  const changes: LocalChanges = new Map(
    files.entries().filter(([path, status]) =>
      isDoubted || copy.byPath.get(path)?.stamp !== stampOf(status!)
    ),
  );
  const entries = changes.keys().flatMap((path) =>
    [copy.byPath.get(path)].filter((entry) => entry !== undefined)
  );
  await checkKnownFiles(copy, entries.toArray(), changes, turns, false);
  const isUnchanged = isInHistory &&
    files.keys().every((path) => !changes.has(path) || path.endsWith("-shm"));
  for (const path of files.keys()) {
    if (isUnchanged) copy.disk.remove(path);
    else setAside.move(path);
    copy.name(path, undefined);
  }
}

function namedPathsOf({ named }: MountRecord): Set<Path> {
  return new Set(named.map(({ path }) => pathOfText(path)));
}
