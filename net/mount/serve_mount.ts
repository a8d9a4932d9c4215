import type { Lease } from "../../core/mount/lease.ts";
import { FileSystem } from "./files/file_system.ts";
import { Namespace } from "./files/namespace.ts";
import type { Replica } from "./files/replicated_inode.ts";
import { Channel } from "./fuse/channel.ts";
import { attach, detachStopped } from "./fuse/mount_point.ts";
import type { MountDirectory } from "./mount_directory.ts";
import type { MountContext, MountOptions } from "./mount_options.ts";
import { SupervisedCommand } from "./supervised_command.ts";
import { onSignal } from "./system/signals.ts";
import type { UnreplicatedDatabases } from "./unreplicated_databases.ts";

/** How long the command's other processes may take to stop after it has exited. */
const EXIT_GRACE_MS = 10_000;
/** The same after a failure. It is less than the part of a lease that the owner leaves unused. */
const FAILURE_GRACE_MS = 1_000;

export interface OwnedMount {
  readonly directory: MountDirectory;
  readonly replicas: readonly Replica[];
  readonly lease: Lease;
  readonly unreplicated: UnreplicatedDatabases;
}

/** Mounts the directory and runs the command. When this function ends, both are gone. */
export async function serveMount(
  mount: OwnedMount,
  options: MountOptions,
  context: MountContext,
): Promise<number> {
  const { directory, replicas, lease, unreplicated } = mount;
  const current = Deno.cwd();
  const covered = `${current}/`.startsWith(`${directory.path}/`) ? current : undefined;
  const channel = new Channel(attach(directory.path, options.allowsOthers));
  const namespace = new Namespace(
    directory.descriptor,
    replicas,
    channel,
    unreplicated.noteWrite.bind(unreplicated),
  );
  const files = new FileSystem(namespace, channel);
  const served = channel.serve((request) => files.handle(request));
  try {
    lease.check();
    const names = replicas.map(({ name, database }) => `${name} as ${database.remote.name}`).join(", ");
    context.report(
      `Mounted ${directory.path} (experimental), replicating ${names}; other files in it are not replicated`,
    );
    const unmounted = Promise.race([served, lease.ended.then((reason) => Promise.reject(reason))]);
    if (options.command.length === 0) {
      await Promise.race([unmounted, interrupted(context.signal)]);
      return 0;
    }
    const failure = unmounted.then(
      () => new Error(`${directory.path} was unmounted, so the command was stopped; start the mount again`),
      (error: Error) => error,
    );
    return await supervise(
      await SupervisedCommand.start(options.command, covered),
      failure,
      lease,
      context,
    );
  } finally {
    channel.stop();
    await served.catch(() => {});
    detachStopped(directory.path);
  }
}

function interrupted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    signal.addEventListener("abort", () => resolve());
    onSignal("SIGHUP", resolve);
  });
}

async function supervise(
  command: SupervisedCommand,
  failure: Promise<Error>,
  lease: Lease,
  { signal, report }: MountContext,
): Promise<number> {
  const { clock } = lease.ports;
  // The signal arrived before the command could receive it.
  if (signal.aborted) command.signal("SIGTERM");
  signal.addEventListener("abort", () => {
    if (signal.reason !== "SIGINT" && signal.reason !== "SIGTERM") command.signal("SIGKILL");
  });
  const finished = command.exited.then(async (code) => {
    if (await command.stop(clock, EXIT_GRACE_MS) === "killed") {
      report(
        `Killed the processes that still ran ${EXIT_GRACE_MS / 1_000} s after the command exited. ` +
          "If the application needs longer to stop, make it the command, or start it with exec in a shell",
      );
    }
    return code;
  });
  const outcome = await Promise.race([failure, finished]);
  if (typeof outcome === "number") return outcome;
  if (await command.stop(clock, FAILURE_GRACE_MS) === "killed") {
    report(
      `Killed the command's processes, because they did not stop within ${
        FAILURE_GRACE_MS / 1_000
      } s of a failure`,
    );
  }
  throw outcome;
}
