import type { Lease } from "../../core/mount/lease.ts";
import { MountedDatabase } from "../../core/mount/mounted_database.ts";
import { RemoteDatabase } from "../../core/mount/remote_database.ts";
import type { Replica } from "./files/replicated_inode.ts";
import type { MountContext } from "./mount_options.ts";
import type { PlannedFile } from "./mount_plan.ts";
import { SharedMode } from "./shared_mode.ts";
import { SpillFile } from "./system/spill_file.ts";

/** Makes a named database ready to be served. */
export async function openReplica(
  file: PlannedFile,
  lease: Lease,
  cacheBytes: number,
  context: MountContext,
): Promise<Replica> {
  const { name, placeholder } = file;
  const remote = await RemoteDatabase.open(lease, file.database, cacheBytes);
  await importIfPending(file, remote, context);
  const spillDirectory = placeholder.open();
  const database = new MountedDatabase(remote, { open: () => new SpillFile(spillDirectory) });
  const access = placeholder.openRecord();
  const mode = new SharedMode(remote, placeholder.path, access, context.report);
  await mode.adopt();
  return { name, database, access, onAccessChange: () => mode.store(), report: context.report };
}

/** Afterward, the cluster has the database, and the directory has its placeholder. */
export async function importIfPending(
  { name, database, placeholder, pendingImport }: PlannedFile,
  remote: RemoteDatabase,
  { report, signal }: MountContext,
): Promise<void> {
  if (pendingImport !== undefined) {
    report(`Importing ${placeholder.path} as ${database}`);
    await pendingImport.run(remote, signal);
    using access = placeholder.openRecord();
    await new SharedMode(remote, placeholder.path, access, report).store();
    report(
      `Imported ${name}; the original is now ${pendingImport.keptPath}. ` +
        "Delete it once the application works and the cluster has a backup",
    );
  }
  placeholder.record();
}
