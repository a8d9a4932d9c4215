import { andThen, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import type { CommittedView } from "../../../core/mount/directory/standby/committed_view.ts";
import type { StandbyReaders } from "../../../core/mount/directory/standby/standby_readers.ts";
import type { Path } from "../../../core/mount/directory/stored_format.ts";
import { addToSchemaCookie, HEADER_BYTES, pageSizeOf } from "../../../core/pages/database_header.ts";
import { localStatusOf } from "../directory/local_disk.ts";
import type { Channel } from "../fuse/channel.ts";
import type { Descriptor } from "../system/descriptor.ts";
import { Open } from "../system/libc.ts";
import { DatabaseHandles } from "./database_handles.ts";
import type { OpenFile } from "./inode.ts";
import { type LocalInode, rawPathOf } from "./local_inode.ts";
import { openBelow } from "./side_inode.ts";

/** A replacement can have the same schema cookie as the former file. No schema changes this often. */
const COOKIE_STEP = 2 ** 20;

export interface ContentDeps {
  readonly readers: StandbyReaders;
  readonly root: Descriptor;
  readonly channel: Pick<Channel, "invalidate">;
  fail(database: Path, reason: string): never;
}

/** What the programs on a standby read from one ordinary file, which may be a database. */
export class StandbyContent {
  readonly handles: DatabaseHandles = new DatabaseHandles();
  /** Set before SQLite first locks the file. */
  view: CommittedView | undefined;
  readonly #inode: LocalInode;
  readonly #deps: ContentDeps;
  /** Whether the view's path was missing at the start of the last transaction. */
  #isRemoved = false;
  /** Resolves when the kernel has dropped what it cached before the last change. */
  #ready: Promise<void> = Promise.resolve();

  constructor(inode: LocalInode, deps: ContentDeps) {
    this.#inode = inode;
    this.#deps = deps;
    inode.minimumSize = () => this.handles.showsCommitted ? this.view!.size : undefined;
  }

  /** Call before `open`. A program without locks must not get an earlier version's pages from the kernel's cache. */
  beforeOpen(): MaybePromise<void> {
    if (this.handles.showsCommitted) return this.#refresh().catch(() => {});
  }

  open(flags: number, thread: number): OpenFile {
    const { handles, view } = this;
    if (!handles.showsCommitted) view?.resetCounter();
    const differs = handles.showsCommitted
      ? view!.altersCounter
      : this.#deps.readers.hasSideFile(rawPathOf(this.#inode) ?? "");
    return handles.add(this.#inode.open(flags), thread, differs);
  }

  read(file: OpenFile, at: number, length: number, thread: number): MaybePromise<Uint8Array> {
    const content = this.handles.contentFor(file, thread);
    if (content === "real") return file.read(at, length);
    // Without the kernel's cache, SQLite asks for only the change counter.
    if (at > 0 && at + length <= HEADER_BYTES) {
      return andThen(this.read(file, 0, HEADER_BYTES, thread), (bytes) => bytes.subarray(at, at + length));
    }
    this.requireWholeIfRemoved();
    const [view, { followCount }] = [this.view!, this.#inode];
    return andThen(file.read(at, length), (read) => {
      const committed = read.length === length ? 0 : Math.min(length, (view.size ?? 0) - at);
      const bytes = committed > read.length ? new Uint8Array(committed) : read;
      if (bytes !== read) bytes.set(read);
      view.amend(at, bytes);
      if (content === "committed") return bytes;
      view.amendCounter(at, bytes);
      if (followCount > 0 && at === 0 && pageSizeOf(bytes) !== undefined) {
        addToSchemaCookie(bytes, followCount * COOKIE_STEP);
      }
      return bytes;
    });
  }

  /** Call when a process asks for SQLite's shared lock. */
  noteLock(file: OpenFile, pid: number): void {
    if (this.handles.noteLock(file, pid)) void this.#enqueue(() => this.dropCache());
  }

  /** Call at the start of each transaction, while the database is held. */
  async prepare(): Promise<void> {
    const { path } = this.view!;
    // If the owner has replaced the database, a connection must not read the old file with the new one's journal.
    await this.#enqueue(async () => {
      using current = openBelow(this.#deps.root, path, Open.RDONLY);
      this.#isRemoved = current === undefined;
      // The view may be current already, while the kernel has cached pages of the former file since.
      if (current !== undefined && this.#inode.follow(current)) await this.dropCache();
    });
    await this.#refresh();
    if (this.view!.unreadable !== "wal") return;
    this.#deps.fail(
      path,
      "its VFS encrypts the WAL, or changes pages after their checksums; read it on the owner",
    );
  }

  /** No transaction keeps the follower from changing a file under its new name, so each read checks this too. */
  requireWholeIfRemoved(): void {
    if (!this.#isRemoved) return;
    if (this.#deps.readers.wasRemovedWhole(localStatusOf(this.#inode.use((file) => file.status())))) return;
    this.#deps.fail(
      this.view!.path,
      "the owner deleted or moved it while it had a journal or WAL, or has changed it since; close its connections",
    );
  }

  dropCache(): Promise<void> {
    return this.#deps.channel.invalidate(this.#inode.id, 0, 0);
  }

  #refresh(): Promise<void> {
    const view = this.view!;
    return this.#enqueue(async () => {
      if (await view.update().catch((error) => this.#deps.fail(view.path, messageOf(error)))) {
        await this.dropCache();
      }
    });
  }

  /** Each lock waits for the work of the one before it, which may have found the change. */
  #enqueue(work: () => MaybePromise<void>): Promise<void> {
    return this.#ready = this.#ready.catch(() => {}).then(work);
  }
}
