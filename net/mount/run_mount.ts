/** Takes a mount from its checks through the standby to its lease. `serve_mount.ts` then runs it. */
import { NodeError } from "../../core/base/errors.ts";
import { bufferCollector } from "../../core/host/process_memory.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { acquireLease, type Lease } from "../../core/mount/lease.ts";
import { MountedDatabase } from "../../core/mount/mounted_database.ts";
import { RemoteDatabase } from "../../core/mount/remote_database.ts";
import type { MountRequest } from "../../core/service/mounts.ts";
import type { Replica } from "./files/replicated_inode.ts";
import type { MountContext, MountOptions } from "./mount_options.ts";
import { MountPlan, nothingToImport, type PlannedFile } from "./mount_plan.ts";
import { serveMount } from "./serve_mount.ts";
import { readProcFile } from "./system/descriptor.ts";
import { bootTimeMs } from "./system/libc.ts";
import { catchUserSignal } from "./system/signals.ts";
import { SpillFile } from "./system/spill_file.ts";
import { UnreplicatedDatabases } from "./unreplicated_databases.ts";

/** A mount's databases share this much page cache, in addition to the kernel's. */
const CACHE_BYTES = 32 * 1024 * 1024;
/** A scan or a large commit leaves garbage of up to about 20 MiB in this time, which V8 would let pile up. */
const COLLECT_EVERY_MS = 100;
/** With the host name, this stays within the cluster's limit for an owner's name. */
const HOLDER_PATH_LENGTH_MAX = 180;

/** Runs a mount until it ends, and returns the exit code. */
export async function runMount(options: MountOptions, context: MountContext): Promise<number> {
  catchUserSignal();
  const plan = new MountPlan(options, context);
  await plan.refresh();
  const names = options.files.map(({ name }) => name);
  for (const name of names.filter((name) => /[*?[{]/.test(name))) {
    context.report(`Warning: ${name} is used as a literal file name, because --replicate has no patterns`);
  }
  const unreplicated = new UnreplicatedDatabases(context.report, bootTimeMs);
  unreplicated.scan(plan.directory.path, names);

  const lease = await waitForLease(plan, options, context);
  if (lease === undefined) return 0;
  const collecting = setInterval(bufferCollector("results"), COLLECT_EVERY_MS);
  try {
    await plan.refresh();
    const { directory, files } = plan;
    const replicas: Replica[] = [];
    for (const file of files) {
      replicas.push(await openReplica(file, lease, CACHE_BYTES / files.length, context));
    }
    return context.signal.aborted
      ? 0
      : await serveMount({ directory, replicas, lease, unreplicated }, options, context);
  } finally {
    clearInterval(collecting);
    await lease.release();
  }
}

async function waitForLease(
  plan: MountPlan,
  { timeoutMs }: MountOptions,
  { cluster, signal, report }: MountContext,
): Promise<Lease | undefined> {
  const clock = new SystemClock();
  const key = crypto.randomUUID();
  const request = (): MountRequest => ({
    key,
    holder: holderName(plan.directory.path),
    databases: plan.files.map((file) => ({ name: file.database, mayCreate: !plan.existed(file) })),
  });
  let wasStandby: boolean | undefined;
  const onWait = async ({ code, message }: NodeError): Promise<void> => {
    const isStandby = code === "database_mounted";
    if (isStandby) await plan.checkStandby();
    if (isStandby === wasStandby) return;
    wasStandby = isStandby;
    report(`Waiting ${isStandby ? "as a standby" : "for the cluster"}: ${message}`);
  };
  try {
    const ports = { cluster, clock: { nowMs: bootTimeMs, after: clock.after.bind(clock) } };
    return await acquireLease(ports, { request, onWait, timeoutMs, signal });
  } catch (cause) {
    const recorded = plan.files.filter((file) => plan.existed(file));
    if (!(cause instanceof NodeError) || cause.code !== "database_not_found" || recorded.length === 0) {
      throw cause;
    }
    throw new Error(
      `${cause.message}. It existed before, so check --url, or restore it. To start with an empty database, ` +
        `remove its placeholder (${recorded.map(({ placeholder }) => placeholder.path).join(", ")})`,
      { cause },
    );
  }
}

function holderName(directory: string): string {
  const host = readProcFile("/proc/sys/kernel/hostname").trim();
  return `${host}:${directory.slice(-HOLDER_PATH_LENGTH_MAX)}`.replace(/\p{C}/gu, "?");
}

async function openReplica(
  file: PlannedFile,
  lease: Lease,
  cacheBytes: number,
  { report, signal }: MountContext,
): Promise<Replica> {
  const { name, placeholder, pendingImport } = file;
  const remote = await RemoteDatabase.open(lease, file.database, cacheBytes);
  if (pendingImport !== undefined) {
    report(`Importing ${placeholder.path} as ${file.database}`);
    await pendingImport.run(remote, signal);
    report(
      `Imported ${name}; the original is now ${pendingImport.keptPath}. ` +
        "Delete it once the application works and the cluster has a backup",
    );
  }
  if (file.expectsData && remote.pageCount === 0) {
    throw nothingToImport(placeholder, "is empty");
  }
  placeholder.record();
  const spillDirectory = placeholder.open();
  const database = new MountedDatabase(remote, { open: () => new SpillFile(spillDirectory) });
  return { name, database, access: placeholder.openRecord(), report };
}
