/** The commands for files that were changed while nothing was mounted. A mount never does this itself. */
import { mountOptionsText } from "../../../base/mounts/mount_options_text.ts";
import type { Lease } from "../../lease.ts";
import type { Comparison } from "../differences/comparison.ts";
import type { DirectoryState } from "../life_cycle/directory_state.ts";
import { DirectoryError, listed } from "../errors.ts";
import { adoptOptions } from "../life_cycle/option_changes.ts";
import type { Path } from "../stored_format.ts";
import { uploadChanges, uploadFirstCopy } from "./upload.ts";
import { conflictsOf, planUpload } from "./upload_plan.ts";
import type { LocalChanges, WorkingCopy } from "../working_copy.ts";

/** Describes a comparison's edits, as in "changed: a, b; deleted: c". */
function describeEdits(copy: WorkingCopy, { edits, changes }: Comparison): string {
  const kindOf = (path: Path): string =>
    changes.get(path) === undefined ? "deleted" : copy.byPath.has(path) ? "changed" : "added";
  return [...Map.groupBy(edits, kindOf)].map(([kind, paths]) => `${kind}: ${listed(paths)}`).sort().join(
    "; ",
  );
}

/** Explains why a mount does not start, with the commands that work for these edits. */
export function editsError({ copy, ports }: DirectoryState, comparison: Comparison): DirectoryError {
  const edits: LocalChanges = new Map(comparison.edits.map((path) => [path, comparison.changes.get(path)]));
  const problem = `it has changes that the cluster lacks (${describeEdits(copy, comparison)})`;
  const conflicts = comparison.wasRestored ? comparison.edits : conflictsOf(copy, comparison.listing, edits);
  if (conflicts.length > 0) {
    const reason = comparison.wasRestored ? "was restored" : `has also changed ${listed(conflicts)}`;
    return new DirectoryError(
      `${problem}, and the cluster ${reason}. If the directory is a backup that must replace all of the ` +
        "cluster's files, upload it with --replace. To use the cluster's files and keep a copy of yours, " +
        `run: ${ports.commandTo("set-aside")}`,
    );
  }
  const deletion = edits.values().some((status) => status === undefined) ? " --delete" : "";
  return new DirectoryError(
    `${problem}. To keep them, run: ${ports.commandTo("upload")}${deletion}\n` +
      `To use the cluster's files instead, run: ${ports.commandTo("set-aside")}`,
  );
}

/** Makes the directory equal to the cluster's, and keeps each local file that differs. Returns a summary. */
export async function setAsideLocalChanges(state: DirectoryState): Promise<string> {
  const { copy, tree, manifest, record } = state;
  const head = await tree.head();
  if (head === undefined) throw state.incompleteError();
  state.requireFollowable(head);
  await adoptOptions(state);
  const comparison = await state.compare();
  const edits = describeEdits(copy, comparison);
  // If this is interrupted, its half-downloaded files must not look like edits.
  await manifest.markInUse();
  await state.replaceLocalChanges(comparison);
  await state.closeCleanly();
  return edits === ""
    ? `There were no local changes; the directory now has the files of ${record.database}`
    : `Replaced the local changes with the files of ${record.database} (${edits})`;
}

export interface UploadOptions {
  readonly mayDelete: boolean;
  /** Whether the user gave the mount's options. Those from the manifest may be outdated. */
  readonly hasOwnOptions: boolean;
  /** Loads the named databases that are still local files. */
  importNamed(): Promise<void>;
}

/** Sends the local changes and the options to the cluster, and downloads its other changes. Returns a summary. */
export async function uploadLocalChanges(
  state: DirectoryState,
  lease: Lease,
  { mayDelete, hasOwnOptions, importNamed }: UploadOptions,
): Promise<string> {
  const { copy, tree, manifest, record } = state;
  const remote = await state.fence(lease);
  const head = await tree.head();
  if (!head?.isComplete) {
    await uploadFirstCopy(state, remote, importNamed, () => {});
    await state.closeCleanly();
    return `Uploaded the first copy of the files to ${record.database}`;
  }
  if (!hasOwnOptions) state.requireFollowable(head);
  await adoptOptions(state);
  const plan = await planUpload(state, head, mayDelete);
  const options = mountOptionsText(record);
  const summary = [
    describeEdits(copy, plan),
    plan.excluded.length > 0 ? `no longer stored: ${listed(plan.excluded)}` : "",
    mountOptionsText(head.record) === options ? "" : `every mount now needs ${options}`,
  ].filter((part) => part !== "").join("; ");

  // A manifest that is saved before the upload has finished would forget the local deletions.
  manifest.abandon();
  await state.follower.apply(plan, "keep");
  state.reportRestoredOwners(plan);
  rescanLinks(copy, plan.changes);
  // No mount uses a new named database before the options change, and its old file must last until it is imported.
  // Otherwise, the files come first, because imported rows may refer to them.
  const addsNamed = record.named.some(({ path }) => head.record.named.every((old) => old.path !== path));
  if (addsNamed) await importNamed();
  await uploadChanges(state, remote, plan.listing, plan.changes);
  if (!addsNamed) await importNamed();
  await state.closeCleanly();
  return summary === ""
    ? "There were no local changes"
    : `Uploaded the local changes to ${record.database} (${summary})`;
}

/** A download also changes any new hard link to its file, which must not look like a write during the upload. */
function rescanLinks(copy: WorkingCopy, changes: LocalChanges): void {
  const byIdentity = new Map(copy.entries().map((entry) => [entry.identity, entry]));
  for (const [path, scanned] of changes) {
    const entry = scanned && byIdentity.get(scanned.identity);
    if (entry === undefined) continue;
    const status = copy.disk.status(path);
    if (entry.resembles(status)) changes.set(path, status);
  }
}
