/** Runs `walraft files upload` and `walraft files set-aside` on a directory that is not mounted. */
import { dirname } from "node:path";
import type { NodeError } from "../../../core/base/errors.ts";
import { shellWord } from "../../../core/base/mounts/mount_options_text.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import { DirectoryState } from "../../../core/mount/directory/life_cycle/directory_state.ts";
import { DirectoryError } from "../../../core/mount/directory/errors.ts";
import {
  setAsideLocalChanges,
  uploadLocalChanges,
} from "../../../core/mount/directory/commands/local_changes.ts";
import {
  replaceFiles,
  type ReplacementSteps,
  requireReplaceable,
} from "../../../core/mount/directory/commands/replacement.ts";
import { requireOwnSideFiles } from "../../../core/mount/directory/commands/side_files.ts";
import { pathOfText, typeOf } from "../../../core/mount/directory/stored_format.ts";
import { lastRecordOf } from "../../../core/mount/directory/life_cycle/manifest.ts";
import { adoptOptions } from "../../../core/mount/directory/life_cycle/option_changes.ts";
import type { Lease } from "../../../core/mount/lease.ts";
import { RemoteDatabase } from "../../../core/mount/remote_database.ts";
import { claimDirectory, type MountDirectory } from "../mount_directory.ts";
import { waitForLease } from "../mount_lease.ts";
import { type LocalChangeOptions, type MountContext, type MountOptions, recordOf } from "../mount_options.ts";
import { MountPlan, type PlannedFile } from "../mount_plan.ts";
import { importIfPending } from "../open_replica.ts";
import { bootTimeMs } from "../system/libc.ts";
import { LocalDisk } from "./local_disk.ts";
import { directoryPorts, explained, requireSameUser } from "./mounted_files.ts";

const MOUNTED =
  "it is mounted. The owner replicates any change that you make there; otherwise, stop the mount first";
/** An import reads each page once. */
const IMPORT_CACHE_BYTES = 1024 * 1024;
/** A crashed owner's lease has ended after this long. */
const LEASE_WAIT_MS = 12_000;

/** Returns a summary of what was done. */
export function setAside(given: LocalChangeOptions, context: MountContext): Promise<string> {
  return withDirectory("set aside the changes in", given, context, setAsideLocalChanges);
}

export function upload(
  given: LocalChangeOptions,
  mayDelete: boolean,
  context: MountContext,
): Promise<string> {
  return withDirectory("upload", given, context, async (state, directory, options) => {
    // This check must precede the lease, which would mark another application's database.
    const head = await state.tree.head();
    await adoptOptions(state);
    // Planning an import lets SQLite apply the side files of a database that gets a `--replicate`.
    const named = state.record.named.map(({ path }) => pathOfText(path));
    const imported = named.filter((path) => typeOf(state.copy.disk.status(path)) === "file");
    if (head?.isComplete && imported.length > 0) await requireOwnSideFiles(state, "upload", imported);
    const plan = new MountPlan(directory, options, context);
    await plan.refresh();
    const onWait = ({ code, message }: NodeError): void => {
      if (code !== "database_mounted") return;
      throw new DirectoryError(
        `${message}. Stop every mount first, or make the change on the running owner instead`,
      );
    };
    const files = () => ({ directory: state.record, changesRecord: true, isNew: true });
    const lease = await waitForLease(plan, { files, onWait }, options, context);
    if (lease === undefined) throw new DirectoryError("it was interrupted; run the command again");
    const importNamed = async (): Promise<void> => {
      for (const file of plan.files) await importIfPending(file, await openNamed(lease, file), context);
    };
    try {
      plan.createPlaceholders();
      return await uploadLocalChanges(state, lease, {
        mayDelete,
        hasOwnOptions: given.ordinaryFiles !== undefined,
        importNamed,
      });
    } finally {
      await lease.release();
    }
  });
}

/** Returns a summary, with the command that undoes the replacement. */
export function replace(
  given: LocalChangeOptions,
  steps: Pick<ReplacementSteps, "urls" | "branch">,
  context: MountContext,
): Promise<string> {
  return withDirectory("upload", given, context, async (state, directory, options) => {
    await requireReplaceable(state);
    const plan = new MountPlan(directory, { ...options, replaces: true }, context);
    await plan.refresh();
    const lease = await waitForStop(state, plan, options, context);
    try {
      const named: [PlannedFile, RemoteDatabase][] = [];
      for (const file of plan.files) named.push([file, await openNamed(lease, file)]);
      for (const [file, remote] of named) await requireReplacement(file, remote);
      plan.createPlaceholders();
      const summary = await replaceFiles(state, lease, {
        ...steps,
        hasNamed: plan.files.some(({ pendingImport }) => pendingImport !== undefined),
        async replaceNamed(): Promise<void> {
          for (const [{ pendingImport }, remote] of named) {
            await pendingImport?.replace(remote, context.signal);
          }
        },
      });
      for (const [file, remote] of named) await importIfPending(file, remote, context);
      return summary;
    } finally {
      await lease.release();
    }
  });
}

/** Acquires the lease once a crashed owner's has ended. The leader checks the options against the mount's record. */
async function waitForStop(
  { record }: DirectoryState,
  plan: MountPlan,
  options: MountOptions,
  context: MountContext,
): Promise<Lease> {
  let untilMs: number | undefined;
  const onWait = ({ code, message }: NodeError): void => {
    if (code !== "database_mounted") return;
    if (untilMs === undefined) context.report(`Waiting for the lease to end: ${message}`);
    if (bootTimeMs() < (untilMs ??= bootTimeMs() + LEASE_WAIT_MS)) return;
    throw new DirectoryError(`${message}. Stop the standbys and then the owner first`);
  };
  const files = () => ({ directory: record, isNew: false });
  const lease = await waitForLease(plan, { files, onWait }, options, context);
  if (lease === undefined) throw new DirectoryError("it was interrupted; run the command again");
  return lease;
}

/** A named database that kept its rows could refer to files that the replacement deletes. */
async function requireReplacement(
  { name, pendingImport, placeholder }: PlannedFile,
  remote: RemoteDatabase,
): Promise<void> {
  if (pendingImport !== undefined) return await pendingImport.requireSameSettings(remote);
  if (remote.pageCount === 0) return;
  const { path } = placeholder;
  const create = name.includes("/") ? `mkdir -p ${shellWord(dirname(path))} && ` : "";
  throw new DirectoryError(
    `it has no file ${name} to replace the database ${remote.name}. Put the backup's file there, in place of any ` +
      `placeholder. To keep the current content, run: ${create}walraft backup ${remote.name} ${
        shellWord(path)
      }`,
  );
}

function openNamed(lease: Lease, { database }: PlannedFile): Promise<RemoteDatabase> {
  return RemoteDatabase.open(lease, database, IMPORT_CACHE_BYTES);
}

function withDirectory(
  action: string,
  given: LocalChangeOptions,
  context: MountContext,
  work: (state: DirectoryState, directory: MountDirectory, options: MountOptions) => Promise<string>,
): Promise<string> {
  return explained(`${action} ${given.directory}`, async () => {
    const directory = claimUnmounted(given.directory);
    using _lock = directory.descriptor;
    using disk = new LocalDisk(directory);
    requireSameUser(disk);
    const { files, ordinaryFiles } = given;
    const record = ordinaryFiles === undefined ? lastRecordOf(disk) : recordOf({ files, ordinaryFiles });
    if (record === undefined) {
      throw new DirectoryError(
        "it was never mounted with --files; pass the mount's --replicate, --files and --exclude",
      );
    }
    const options: MountOptions = {
      ...given,
      files: record.named.map(({ path, database }) => ({ name: path, database })),
      ordinaryFiles: { database: record.database, excludes: record.excludes },
      command: [],
      imports: true,
      allowsOthers: false,
    };
    const state = new DirectoryState(record, await directoryPorts(disk, given, record, context));
    try {
      return await work(state, directory, options);
    } finally {
      state.manifest.abandon();
    }
  });
}

function claimUnmounted(given: string): MountDirectory {
  try {
    return claimDirectory(given);
  } catch (cause) {
    const reason = messageOf(cause).replace(/^Cannot mount .*?: /, "");
    const isMounted = reason.startsWith("another walraft mount");
    throw new DirectoryError(isMounted ? MOUNTED : reason, { cause });
  }
}
