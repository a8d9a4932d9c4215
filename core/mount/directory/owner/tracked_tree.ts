import type { MaybePromise } from "../../../base/async/maybe_promise.ts";
import { Entry } from "../entry.ts";
import type { LocalStatus } from "../ports.ts";
import { BACKLOG_BYTES, type Shipper } from "./shipper.ts";
import { parentOf, type Path, typeOf } from "../stored_format.ts";
import type { Turns } from "../turns.ts";
import type { WorkingCopy } from "../working_copy.ts";

export type LocalEntry = readonly [Path, LocalStatus];

/** The owner's replicated files. It keeps their entries and the backlog in step with each change of names. */
export class TrackedTree {
  readonly #byIdentity = new Map<string, Entry>();
  /** Files are sent ahead for one operation at a time, so no other can name a half-sent file. */
  #turn: Promise<unknown> = Promise.resolve();

  /** Call `adopt` next, for each of the working copy's entries. */
  constructor(readonly copy: WorkingCopy, readonly shipper: Shipper) {}

  adopt(entry: Entry): void {
    if (entry.identity !== "") this.#byIdentity.set(entry.identity, entry);
  }

  /** Returns the entry of a file that has a replicated name or is being sent ahead. */
  entryOf(identity: string): Entry | undefined {
    return this.#byIdentity.get(identity);
  }

  /** Stops tracking a file that no longer exists, and returns its entry. Its rows stay as they are. */
  detach(identity: string): Entry | undefined {
    const entry = this.entryOf(identity);
    this.#byIdentity.delete(identity);
    entry?.detach();
    return entry;
  }

  /** Records a change of names that the disk already has. An added file without an entry is sent whole. */
  changeNames(removed: readonly Path[], added: readonly LocalEntry[]): void {
    const { copy, shipper: { backlog } } = this;
    const paths = removed.concat(added.map(([path]) => path));
    const affected = new Set<Entry>();
    for (const path of paths) {
      const old = copy.byPath.get(path);
      if (old === undefined) continue;
      affected.add(old);
      copy.name(path, undefined);
      backlog.removePath(path);
    }
    for (const [path, status] of added) {
      let entry = this.entryOf(status.identity);
      if (entry === undefined) {
        entry = this.#add(status);
        backlog.touch(entry, 0, entry.type === "file" ? status.size : 0);
      }
      copy.name(path, entry);
      affected.add(entry);
    }
    for (const entry of affected) this.review(entry);
    this.touchParents(paths);
  }

  /** Call when a file has gained or lost a name, even an excluded one. */
  review(entry: Entry): void {
    if (entry.paths.length > 0) this.shipper.backlog.touch(entry);
    else this.#drop(entry);
  }

  /** Replicates the new modification times of these paths' directories. */
  touchParents(paths: readonly Path[]): void {
    for (const path of paths) {
      const parent = this.copy.byPath.get(parentOf(path));
      if (parent !== undefined) this.shipper.backlog.touch(parent);
    }
  }

  /** Call after a file was made shorter. */
  truncate(entry: Entry, size: number): void {
    const { backlog } = this.shipper;
    if (size === 0) {
      // Under a new inode, the old chunks are freed in the background, and no commit waits for that.
      backlog.drop(entry);
      entry.renumber(this.shipper.newInode());
      // A standby replaces the file, and must then restore its directories' times.
      this.touchParents(entry.paths);
    }
    const change = backlog.touch(entry);
    if (size > 0) change.smallestSize = Math.min(change.smallestSize, size);
  }

  /**
   * Sends files that have no replicated name yet, at the cluster's pace, and then calls `name` to give them one.
   * Writes to them are tracked from the start. A file that moved meanwhile has no entry when `name` runs.
   */
  async sendAhead<T>(paths: readonly Path[], turns: Turns, name: () => MaybePromise<T>): Promise<T> {
    const done = this.#turn.then(async () => {
      const entries: Entry[] = [];
      try {
        for (const path of paths) await this.#sendOne(path, entries, turns);
        await this.flush();
        for (const entry of entries) if (entry.source === undefined) this.#drop(entry);
        // The turn must not wait for the result, which may need another turn.
        return { result: name() };
      } finally {
        for (const entry of entries) {
          if (entry.paths.length === 0) this.#drop(entry);
          entry.stopSendingAhead();
        }
      }
    });
    this.#turn = done.catch(() => {});
    return await (await done).result;
  }

  /** Like the shipper's method, but it fails as an application's operation does. */
  flush(): MaybePromise<void> {
    const flushed = this.shipper.flush();
    if (flushed instanceof Promise) {
      return flushed.catch((error) => Promise.reject(this.shipper.rejectionOf(error)));
    }
  }

  async #sendOne(path: Path, entries: Entry[], turns: Turns): Promise<void> {
    const { shipper } = this;
    const status = this.copy.disk.status(path);
    if (status === undefined || typeOf(status) !== "file" || this.#byIdentity.has(status.identity)) return;
    const entry = this.#add(status);
    entry.startSendingAhead(path);
    entries.push(entry);
    for (let at = 0; at < status.size; at += BACKLOG_BYTES) {
      await turns.step();
      await shipper.pace();
      shipper.requireHealthy();
      if (entry.source === undefined) return;
      shipper.backlog.touch(entry, at, Math.min(BACKLOG_BYTES, status.size - at));
    }
  }

  #add(status: LocalStatus): Entry {
    const entry = Entry.unsent(this.shipper.newInode(), status);
    this.#byIdentity.set(entry.identity, entry);
    return entry;
  }

  /** The disk may give its identity to a new file. */
  #drop(entry: Entry): void {
    if (this.entryOf(entry.identity) === entry) this.#byIdentity.delete(entry.identity);
    this.shipper.backlog.drop(entry);
    entry.discard();
  }
}
