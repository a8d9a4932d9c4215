import type { ChangeGuard } from "../../core/mount/directory/change_guard.ts";
import type { StandbyReaders } from "../../core/mount/directory/standby/standby_readers.ts";
import { FileSystem } from "./files/file_system.ts";
import { GuardedOperations } from "./files/guarded_operations.ts";
import type { WriteObserver } from "./files/local_inode.ts";
import { Namespace } from "./files/namespace.ts";
import type { Replica } from "./files/replicated_inode.ts";
import { StandbyReads } from "./files/standby_reads.ts";
import { Channel } from "./fuse/channel.ts";
import { attach, detachStopped } from "./fuse/mount_point.ts";
import type { MountDirectory } from "./mount_directory.ts";
import type { ReplicatedFile } from "./mount_options.ts";
import { placeholderNote } from "./placeholder_lookups.ts";

export interface AttachedFiles {
  readonly directory: MountDirectory;
  readonly replicas: readonly Replica[];
  /** Set if the mount has `--files`. */
  readonly guard: ChangeGuard | undefined;
  /** Set on a standby. */
  readonly readers?: StandbyReaders;
  readonly onWrite: WriteObserver;
  /** The named databases that a standby does not serve. */
  readonly placeholders?: readonly ReplicatedFile[];
}

/** The file system while it covers the directory. The main thread must not touch a path inside it. */
export class Attachment implements AsyncDisposable {
  /** Settles when the directory is unmounted, or the file system fails. */
  readonly served: Promise<void>;
  readonly #directory: MountDirectory;
  readonly #channel: Channel;

  constructor(attached: AttachedFiles, allowsOthers: boolean, report: (message: string) => void) {
    const { directory, replicas, guard, readers, onWrite, placeholders } = attached;
    this.#directory = directory;
    const channel = this.#channel = new Channel(attach(directory.path, allowsOthers));
    const standby = readers && new StandbyReads(readers, directory.descriptor, channel, report);
    const names = new Namespace(directory.descriptor, replicas, channel, {
      onWrite,
      hasFiles: guard !== undefined,
      standby,
    });
    const files = new FileSystem(names, channel, new GuardedOperations(guard, names, report), standby);
    this.served = channel.serve((request) => {
      const note = placeholders && placeholderNote(request, names, placeholders);
      if (note !== undefined) report(note);
      return files.handle(request);
    });
    this.served.catch(() => {});
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#channel.stop();
    await this.served.catch(() => {});
    // A directory above it may have been renamed.
    const { descriptor } = this.#directory;
    detachStopped(descriptor.readLink(descriptor.path).toString());
  }
}
