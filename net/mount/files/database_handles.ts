import { Caching } from "../fuse/replies.ts";
import type { OpenFile } from "./inode.ts";
import { isCallOf, processOf } from "./request_origin.ts";

interface Handle {
  readonly isCached: boolean;
  /** The process that opened it, if that is known and matters. */
  readonly opener: number | undefined;
  /** The processes that took SQLite's lock through it. */
  readonly lockers: Set<number>;
  isCommitted: boolean;
}

/**
 * The open files of one inode on a standby. Each reads either the real bytes or the committed pages. A file is real until
 * SQLite locks it, and a copy that began earlier stays real. The kernel has one cache for the inode, so a file that needs
 * other bytes than those bypasses it.
 */
export class DatabaseHandles {
  readonly #handles = new Map<OpenFile, Handle>();

  /** Whether any file reads the committed pages. Every file that is opened meanwhile does so too. */
  get showsCommitted(): boolean {
    return this.#some(({ isCommitted }) => isCommitted);
  }

  /**
   * Returns the file with its way of caching.
   * @param differs whether the committed pages may differ from the real ones, or else whether the change counter does
   */
  add(opened: OpenFile, thread: number, differs: boolean): OpenFile {
    const isCommitted = this.showsCommitted;
    const opener = differs && !isCommitted ? processOf(thread) : undefined;
    const isCached = isCommitted
      ? !differs && !this.#some((other) => other.isCached && !other.isCommitted)
      : opener === undefined || !this.#some((other) => other.opener !== opener);
    const keepsCache = !isCached || isCommitted && this.#some((other) => other.isCached);
    const file: OpenFile = {
      ...opened,
      caching: (isCached ? 0 : Caching.none) | (keepsCache ? Caching.kept : Caching.fresh),
      close: () => {
        this.#handles.delete(file);
        opened.close();
      },
    };
    this.#handles.set(file, { isCached, opener, lockers: new Set(), isCommitted });
    return file;
  }

  /**
   * Call before SQLite's lock is granted. A process's connections share it, so all of its files change. Returns whether
   * the kernel's cache must be dropped.
   */
  noteLock(file: OpenFile, pid: number): boolean {
    const locking = this.#handles.get(file);
    locking?.lockers.add(pid);
    const mayBeOwn = (handle: Handle): boolean => handle === locking || (handle.opener ?? pid) === pid;
    const changesCache = this.#some((handle) => handle.isCached && !handle.isCommitted && mayBeOwn(handle));
    for (const handle of this.#handles.values()) {
      if (mayBeOwn(handle) || changesCache && handle.isCached) handle.isCommitted = true;
    }
    return changesCache;
  }

  /** Returns what a thread reads through a file. Only SQLite needs an altered change counter. */
  contentFor(file: OpenFile, thread: number): "real" | "committed" | "for SQLite" {
    const handle = this.#handles.get(file);
    if (!handle?.isCommitted) return "real";
    return handle.isCached || this.isReader(thread) ? "for SQLite" : "committed";
  }

  /** Whether the thread's process has a connection. It may have lost its lock by closing another descriptor. */
  isReader(thread: number): boolean {
    return this.#some(({ lockers }) => lockers.values().some((pid) => isCallOf(pid, thread)));
  }

  #some(matches: (handle: Handle) => boolean): boolean {
    return this.#handles.values().some(matches);
  }
}
