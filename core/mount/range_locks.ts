/** A POSIX byte-range lock. */
export interface RangeLock {
  /** Identifies the process, or the open file for an open file description lock. */
  readonly owner: string;
  /** The open file through which the lock was taken. */
  readonly handle: number;
  readonly pid: number;
  readonly first: number;
  /** Inclusive. It is Infinity for a lock that extends past the end of the file. */
  readonly last: number;
  readonly type: "read" | "write" | "unlock";
}

/** The locks on one file, with the semantics of `fcntl`. */
export class RangeLocks {
  #locks: RangeLock[] = [];

  get isEmpty(): boolean {
    return this.#locks.length === 0;
  }

  /** Returns another owner's lock that prevents this one. */
  conflict(wanted: RangeLock): RangeLock | undefined {
    if (wanted.type === "unlock") return undefined;
    return this.#locks.find((held) =>
      held.owner !== wanted.owner && overlaps(held, wanted) &&
      (held.type === "write" || wanted.type === "write")
    );
  }

  /** Replaces the owner's locks in the range. Returns false, and changes nothing, if there is a conflict. */
  set(wanted: RangeLock): boolean {
    if (this.conflict(wanted) !== undefined) return false;
    const locks: RangeLock[] = wanted.type === "unlock" ? [] : [wanted];
    for (const held of this.#locks) {
      if (held.owner !== wanted.owner || !overlaps(held, wanted)) {
        locks.push(held);
        continue;
      }
      if (held.first < wanted.first) locks.push({ ...held, last: wanted.first - 1 });
      if (held.last > wanted.last) locks.push({ ...held, first: wanted.last + 1 });
    }
    this.#locks = locks;
    return true;
  }

  writerAt(offset: number): RangeLock | undefined {
    return this.#locks.find(({ type, first, last }) => type === "write" && first <= offset && offset <= last);
  }

  some(matches: (lock: RangeLock) => boolean): boolean {
    return this.#locks.some(matches);
  }

  remove(isRemoved: (lock: RangeLock) => boolean): void {
    this.#locks = this.#locks.filter((lock) => !isRemoved(lock));
  }
}

export function overlaps(a: RangeLock, b: RangeLock): boolean {
  return a.first <= b.last && b.first <= a.last;
}
