/** Runs `walraft files upload` and `walraft files set-aside` on a directory that is not mounted. */
import type { NodeError } from "../../../core/base/errors.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import { DirectoryState } from "../../../core/mount/directory/life_cycle/directory_state.ts";
import { DirectoryError } from "../../../core/mount/directory/errors.ts";
import {
  setAsideLocalChanges,
  uploadLocalChanges,
} from "../../../core/mount/directory/commands/local_changes.ts";
import { lastRecordOf } from "../../../core/mount/directory/life_cycle/manifest.ts";
import { adoptOptions } from "../../../core/mount/directory/life_cycle/option_changes.ts";
import { RemoteDatabase } from "../../../core/mount/remote_database.ts";
import { claimDirectory, type MountDirectory } from "../mount_directory.ts";
import { waitForLease } from "../mount_lease.ts";
import { type LocalChangeOptions, type MountContext, type MountOptions, recordOf } from "../mount_options.ts";
import { MountPlan } from "../mount_plan.ts";
import { importIfPending } from "../open_replica.ts";
import { LocalDisk } from "./local_disk.ts";
import { directoryPorts, explained, requireSameUser } from "./mounted_files.ts";

const MOUNTED =
  "it is mounted. The owner replicates any change that you make there; otherwise, stop the mount first";
/** An import reads each page once. */
const IMPORT_CACHE_BYTES = 1024 * 1024;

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
    await state.tree.head();
    await adoptOptions(state);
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
      for (const file of plan.files) {
        await importIfPending(
          file,
          await RemoteDatabase.open(lease, file.database, IMPORT_CACHE_BYTES),
          context,
        );
      }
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
    const record = recordOf(given) ?? lastRecordOf(disk);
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
    return claimDirectory(given, { mayCreate: false });
  } catch (cause) {
    const reason = messageOf(cause).replace(/^Cannot mount .*?: /, "");
    const isMounted = reason.startsWith("another walraft mount");
    throw new DirectoryError(isMounted ? MOUNTED : reason, { cause });
  }
}
