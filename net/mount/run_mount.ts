/** Takes a mount from its checks through the standby to its lease. `serve_mount.ts` then runs it. */
import { NodeError } from "../../core/base/errors.ts";
import { bufferCollector } from "../../core/host/process_memory.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { acquireLease, type Lease } from "../../core/mount/lease.ts";
import { MountedDatabase } from "../../core/mount/mounted_database.ts";
import { RemoteDatabase } from "../../core/mount/remote_database.ts";
import type { MountRequest } from "../../core/service/mounts.ts";
import type { Replica } from "./files/replicated_inode.ts";
import { attach, detachStopped } from "./fuse/mount_point.ts";
import { LocalImport, removeEmptyFile } from "./local_import.ts";
import { claimDirectory } from "./mount_directory.ts";
import type { MountContext, MountOptions, ReplicatedFile } from "./mount_options.ts";
import { localDatabaseError, Placeholder } from "./placeholder.ts";
import { serveMount } from "./serve_mount.ts";
import { requireProgram } from "./supervised_command.ts";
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

interface PlannedFile extends ReplicatedFile {
  readonly placeholder: Placeholder;
  readonly pendingImport: LocalImport | undefined;
  /** Set if `--import` found nothing here, although another machine has created the database. */
  expectsData: boolean;
}

/** Runs a mount until it ends, and returns the exit code. */
export async function runMount(options: MountOptions, context: MountContext): Promise<number> {
  catchUserSignal();
  const directory = claimDirectory(options.directory);
  if (options.command[0] !== undefined) requireProgram(options.command[0]);
  // A standby must learn now that it cannot mount, and not during a takeover.
  attach(directory.path, options.allowsOthers).close();
  detachStopped(directory.path);
  const files: PlannedFile[] = [];
  for (const file of options.files) files.push(await plan(directory.path, file, options, context));
  if (options.imports) requireImportSource(files);
  const names = files.map(({ name }) => name);
  for (const name of names.filter((name) => /[*?[{]/.test(name))) {
    context.report(`Warning: ${name} is used as a literal file name, because --replicate has no patterns`);
  }
  const unreplicated = new UnreplicatedDatabases(context.report, bootTimeMs);
  unreplicated.scan(directory.path, names);

  const lease = await waitForLease(directory.path, files, options, context);
  if (lease === undefined) return 0;
  const collecting = setInterval(bufferCollector("results"), COLLECT_EVERY_MS);
  try {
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

async function plan(
  directory: string,
  file: ReplicatedFile,
  { imports }: MountOptions,
  context: MountContext,
): Promise<PlannedFile> {
  const placeholder = new Placeholder(directory, file);
  const local = placeholder.inspect();
  if (local?.size === 0) removeEmptyFile(placeholder.path);
  if (!local?.size) {
    const expectsData = imports && !placeholder.hasRecord &&
      await context.pageCountOf(file.database) !== undefined;
    return { ...file, placeholder, pendingImport: undefined, expectsData };
  }
  if (!imports) throw localDatabaseError(placeholder.path);
  const pendingImport = new LocalImport(placeholder, local);
  pendingImport.prepare((await context.pageCountOf(file.database) ?? 0) > 0);
  return { ...file, placeholder, pendingImport, expectsData: false };
}

/** With `--import`, only a machine that has a file creates databases, so an early standby cannot create empty ones. */
function requireImportSource(files: readonly PlannedFile[]): void {
  if (files.some((file) => file.pendingImport !== undefined)) return;
  const missing = files.find((file) => !file.placeholder.hasRecord && !file.expectsData);
  if (missing !== undefined) throw nothingToImport(missing.placeholder, "does not exist");
}

function nothingToImport({ path, database }: Placeholder, state: "is empty" | "does not exist"): Error {
  return new Error(
    `Cannot mount ${path}: there is no file to import, and ${database} ${state}. ` +
      "Finish the import on the machine that has the file, or omit --import to start with an empty database",
  );
}

async function waitForLease(
  directory: string,
  files: readonly PlannedFile[],
  { timeoutMs, imports }: MountOptions,
  context: MountContext,
): Promise<Lease | undefined> {
  const { cluster, signal, report } = context;
  const clock = new SystemClock();
  const key = crypto.randomUUID();
  const holder = holderName(directory);
  const request = (): MountRequest => ({
    key,
    holder,
    databases: files.map(({ database, placeholder }) => ({
      name: database,
      mayCreate: !placeholder.hasRecord,
    })),
  });
  let wasStandby: boolean | undefined;
  const onWait = async ({ code, message }: NodeError): Promise<void> => {
    const isStandby = code === "database_mounted";
    if (isStandby === wasStandby) return;
    wasStandby = isStandby;
    if (isStandby) await protectStandby(files, imports, context);
    report(`Waiting ${isStandby ? "as a standby" : "for the cluster"}: ${message}`);
  };
  try {
    const ports = { cluster, clock: { nowMs: bootTimeMs, after: clock.after.bind(clock) } };
    return await acquireLease(ports, { request, onWait, timeoutMs, signal });
  } catch (cause) {
    const recorded = files.filter(({ placeholder }) => placeholder.hasRecord);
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

/** A standby's directory needs its placeholders too, although it may not mount for months. */
async function protectStandby(
  files: readonly PlannedFile[],
  imports: boolean,
  context: MountContext,
): Promise<void> {
  for (const file of files) {
    const { placeholder } = file;
    if (file.pendingImport !== undefined || placeholder.hasRecord) continue;
    const pageCount = await context.pageCountOf(file.database);
    file.expectsData = imports && pageCount !== undefined;
    if (pageCount === undefined || pageCount === 0 && imports) placeholder.create();
    else placeholder.record();
  }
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
