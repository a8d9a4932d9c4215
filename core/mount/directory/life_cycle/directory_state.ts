import { mountOptionsText } from "../../../base/mounts/mount_options_text.ts";
import type { MountRecord, MountReport } from "../../../service/mounts.ts";
import type { Lease } from "../../lease.ts";
import { RemoteDatabase, retrying } from "../../remote_database.ts";
import { compare, type Comparison } from "../differences/comparison.ts";
import { DirectoryError, listed } from "../errors.ts";
import { Exclusions } from "../exclusions.ts";
import { Follower } from "../standby/follower.ts";
import { repairLeftovers } from "../differences/leftovers.ts";
import { committedDigests } from "../differences/reader_traces.ts";
import { Manifest } from "./manifest.ts";
import type { DirectoryPorts } from "../ports.ts";
import { SetAside } from "../differences/set_aside.ts";
import { Shipper } from "../owner/shipper.ts";
import type { Path } from "../stored_format.ts";
import { type Head, StoredTree } from "../standby/stored_tree.ts";
import { TrackedTree } from "../owner/tracked_tree.ts";
import { TreeWriter } from "../owner/tree_writer.ts";
import { adoptTopMode } from "../top_mode.ts";
import { Turns } from "../turns.ts";
import { WorkingCopy } from "../working_copy.ts";

/** The owner reads file content from the local disk, so this holds only the pages that it is changing. */
const CACHE_BYTES = 8 * 1024 * 1024;

/** A local directory and its database, as a mount and the commands for local changes use them. */
export class DirectoryState {
  readonly copy: WorkingCopy;
  readonly tree: StoredTree;
  readonly manifest: Manifest;
  readonly setAside: SetAside;
  readonly follower: Follower;
  readonly turns: Turns;

  constructor(readonly record: MountRecord, readonly ports: DirectoryPorts) {
    this.copy = new WorkingCopy(ports.disk, new Exclusions(record));
    this.turns = new Turns(ports.clock, ports.signal);
    this.tree = new StoredTree(record.database, ports.queries, this.copy, this.turns);
    this.manifest = new Manifest(this.copy, record, ports);
    this.setAside = new SetAside(this.copy, ports);
    this.follower = new Follower(
      this.copy,
      this.tree,
      this.setAside,
      this.turns,
      () => this.manifest.saveSoon(),
    );
  }

  /** Throws unless the stored files are complete, and were selected by the same patterns as here. */
  readonly requireFollowable = (head: Head): void => {
    const { database } = this.record;
    if (!head.isComplete) throw this.incompleteError();
    if (selectsSameFiles(head.record, this.record)) return;
    throw new DirectoryError(
      `its files were stored with the options ${
        mountOptionsText({ ...head.record, database })
      }, but this command has ` +
        `${
          mountOptionsText(this.record)
        }. Use the same options on every machine. To change them, stop every mount, ` +
        "and run walraft files upload DIRECTORY with the new options on the last owner",
    );
  };

  incompleteError(): DirectoryError {
    return new DirectoryError(
      `${this.record.database} has no complete copy of the files; check --url, or finish the import or upload ` +
        "on the machine that has them",
    );
  }

  compare(): Promise<Comparison> {
    return compare(this.copy, this.tree, this.turns, this.manifest.lastStop === "power loss");
  }

  /**
   * Makes the directory equal to the cluster's, and sets aside what differs. It must be marked as in use.
   * @param traces the changes that need not be kept
   */
  async replaceLocalChanges(comparison: Comparison, traces?: ReadonlySet<Path>): Promise<void> {
    try {
      const hasRepairs = this.manifest.lastStop !== "clean" || (traces?.size ?? 0) > 0;
      const rest = hasRepairs ? await repairLeftovers(this, comparison, traces) : comparison;
      await this.follower.apply(rest, "set aside");
    } finally {
      this.setAside.finishPass();
    }
    this.reportRestoredOwners(comparison);
  }

  /** Records that the cluster has had every local file, so that any later difference is an edit or a reader's trace. */
  async closeCleanly(): Promise<void> {
    // Without the digests, a reader's checkpoint only counts as an edit.
    await this.manifest.close(true, await committedDigests(this).catch(() => []));
  }

  reportRestoredOwners({ reowned }: Pick<Comparison, "reowned">): void {
    if (reowned.length === 0) return;
    this.ports.report(
      `Warning: restored the owners that the cluster has for ${listed(reowned)}. To change an owner, ` +
        `run chown on the running owner, or run it here and then: ${this.ports.commandTo("upload")}`,
    );
  }

  get report(): MountReport {
    return { position: this.copy.position.version, setAside: this.setAside.count() };
  }

  /** After this call, no earlier owner's commit can take effect. */
  fence(lease: Lease): Promise<RemoteDatabase> {
    lease.report = () => this.report;
    return RemoteDatabase.open(lease, this.record.database, CACHE_BYTES);
  }

  /** Records the mount's options in the cluster, and starts to replicate. The working copy must be at the head. */
  async track(remote: RemoteDatabase, head: Head | undefined, onShipped: () => void): Promise<TrackedTree> {
    const { copy, ports, record } = this;
    const { lease } = remote;
    // A backup that replaces the files was probably unpacked with a default mode.
    adoptTopMode(copy.disk, head?.topMode ?? 0);
    const garbage = new Set(head === undefined ? [] : await this.tree.garbage());
    await this.turns.each(copy.entries(), ({ inode }) => {
      if (garbage.has(inode) || inode > head!.lastInode) {
        throw this.tree.corrupt(`inode ${inode} is not allocated`);
      }
    });
    await retrying(lease, (timeoutMs) => lease.ports.cluster.recordMount(lease.owner, record, timeoutMs));
    const writer = new TreeWriter(remote, record, garbage, ports);
    const tracked = new TrackedTree(copy, new Shipper(copy, writer, head?.lastInode ?? 0, ports, onShipped));
    await this.turns.each(copy.entries(), (entry) => tracked.adopt(entry));
    return tracked;
  }
}

/** Ignores the databases' names, which differ in a branch or a restored copy. */
export function selectsSameFiles(a: MountRecord, b: MountRecord): boolean {
  const selectionOf = ({ excludes, named }: MountRecord): string =>
    JSON.stringify([[...new Set(excludes)].sort(), named.map(({ path }) => path).sort()]);
  return selectionOf(a) === selectionOf(b);
}
