/** Serves a mount from this process, which must then reach its files only through other processes. */
import { FileSystem } from "../../net/mount/files/file_system.ts";
import { Namespace } from "../../net/mount/files/namespace.ts";
import { Channel } from "../../net/mount/fuse/channel.ts";
import { attach, detachStopped } from "../../net/mount/fuse/mount_point.ts";
import { Descriptor } from "../../net/mount/system/descriptor.ts";
import { Open } from "../../net/mount/system/libc.ts";
import type { MemoryMounts } from "../support/memory_mounts.ts";
import { GuardedOperations } from "../../net/mount/files/guarded_operations.ts";

/** Only a hang takes this long. Stopping the channel fails every call that waits for it. */
const DEADLINE_MS = 60_000;

/** Replicates `state/app.db`. `outside` is an empty local directory. */
export async function serve(cluster: MemoryMounts) {
  const parent = Deno.realPathSync(Deno.makeTempDirSync({ prefix: "walraft-served-" }));
  const [root, outside] = [`${parent}/root`, `${parent}/outside`];
  for (const path of [`${root}/state/app.db`, outside]) Deno.mkdirSync(path, { recursive: true });
  Deno.writeTextFileSync(`${parent}/access`, "");
  const covered = Descriptor.open(root, Open.RDONLY);
  const access = Descriptor.open(`${parent}/access`, Open.RDONLY);
  const database = await cluster.open(64);
  const log: string[] = [];
  const report = (line: string): void => void log.push(line);
  const replica = { name: "state/app.db", database, access, report };
  const channel = new Channel(attach(root, false));
  const names = new Namespace(covered, [replica], channel);
  const files = new FileSystem(names, channel, new GuardedOperations(undefined, names, report));
  const served = channel.serve((request) => files.handle(request));
  // Disposal reports the failure.
  served.catch(() => {});
  const timer = setTimeout(() => channel.stop(), DEADLINE_MS);
  return {
    cluster,
    covered,
    served,
    database,
    log,
    outside,
    directory: `${root}/state`,
    file: `${root}/state/app.db`,
    async [Symbol.asyncDispose]() {
      clearTimeout(timer);
      channel.stop();
      await served.finally(() => {
        detachStopped(root);
        for (const descriptor of [covered, access]) descriptor.close();
        Deno.removeSync(parent, { recursive: true });
      });
    },
  };
}
