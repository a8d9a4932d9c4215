import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { acquireLease, type Lease, type StandbyOptions } from "../../core/mount/lease.ts";
import type { MountRecord, MountRequest } from "../../core/service/mounts.ts";
import type { MountContext, MountOptions } from "./mount_options.ts";
import type { MountPlan } from "./mount_plan.ts";
import { readProcFile } from "./system/descriptor.ts";
import { bootTimeMs } from "./system/libc.ts";

/** With the host name, this stays within the cluster's limit for an owner's name. */
const HOLDER_PATH_LENGTH_MAX = 180;

/** The part of a request that describes the ordinary files. `isNew` is set if missing databases may be created. */
type FilesRequest = Pick<MountRequest, "changesRecord" | "position" | "setAside"> & {
  readonly directory: MountRecord;
  readonly isNew: boolean;
};

interface Waiting extends Pick<StandbyOptions, "onWait"> {
  files(): FilesRequest;
}

/** Waits until this process owns all of the plan's databases. Returns undefined if a signal arrives first. */
export async function waitForLease(
  plan: MountPlan,
  { files, onWait }: Waiting,
  { timeoutMs }: MountOptions,
  { cluster, signal }: MountContext,
): Promise<Lease | undefined> {
  const clock = new SystemClock();
  const key = crypto.randomUUID();
  const holder = (): string => holderName(plan.directory.path);
  const request = (): MountRequest => {
    const { isNew, ...own } = files();
    const databases = plan.files.map((file) => ({
      name: file.database,
      mayCreate: isNew && !plan.existed(file),
    }));
    databases.push({ name: own.directory.database, mayCreate: isNew });
    return { key, holder: holder(), databases, ...own };
  };
  // A command cannot wait as a standby, but a lease that its own directory has left behind expires soon.
  let ownUntilMs: Milliseconds | undefined;
  const onRetry = (reason: NodeError): void | Promise<void> => {
    const isOwn = files().changesRecord && ownerIn(reason.message) === holder();
    if (!isOwn || bootTimeMs() >= (ownUntilMs ??= bootTimeMs() + timeoutMs)) return onWait(reason);
  };
  try {
    const ports = { cluster, clock: { nowMs: bootTimeMs, after: clock.after.bind(clock) } };
    return await acquireLease(ports, { request, onWait: onRetry, timeoutMs, signal });
  } catch (cause) {
    if (!(cause instanceof NodeError) || cause.code !== "database_not_found") throw cause;
    const lost = `${cause.message}. It existed before, so check --url, or restore it.`;
    if (!files().isNew) {
      throw new Error(`${lost} To start with an empty database, create it with walraft create`, { cause });
    }
    const recorded = plan.files.filter((file) => plan.existed(file)).map(({ placeholder }) =>
      placeholder.path
    );
    if (recorded.length === 0) throw cause;
    throw new Error(
      `${lost} To start with an empty database, remove its placeholder (${recorded.join(", ")})`,
      {
        cause,
      },
    );
  }
}

/** Returns the owner's name in the message of a `database_mounted` error, which no release sends as a detail. */
export function ownerIn(message: string): string {
  return /^(?:Cannot write to \S+: )?(.*) has mounted /.exec(message)?.[1] ?? message;
}

function holderName(directory: string): string {
  const host = readProcFile("/proc/sys/kernel/hostname").trim();
  return `${host}:${directory.slice(-HOLDER_PATH_LENGTH_MAX)}`.replace(/\p{C}/gu, "?");
}
