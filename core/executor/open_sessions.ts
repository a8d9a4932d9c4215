import { INSTANCE_BYTES, InstancePool } from "../sql/instance_pool.ts";

/** A reader or writer session that can be closed between statements and reopened on demand. */
export interface OpenSession {
  memoryBytes(): number;
  /** Whether the session has an open transaction, and so cannot be closed. */
  isPinned(): boolean;
  close(): void;
}

/** The limit per process without `--memory`. It holds readers and writers for over 1,000 small databases. */
export const SESSION_BYTES_DEFAULT = 512 * 1024 * 1024;
/** Further instances would not fit in the CPU cache, so using one would cost as much as a swap. */
const INSTANCES_MAX = 64;
/** Even the smallest WAL holds a few commits between its checkpoints. */
const WAL_BYTES_MIN = 24 * 1024;

/**
 * Keeps the sessions of one thread within a memory limit by closing the least recently used ones. The most
 * recent session and those with open transactions count for at most half of the limit. Anything beyond that
 * is the memory of a statement, which has its own limits.
 */
export class OpenSessions {
  readonly pool: InstancePool;
  readonly #bytesMax: number;
  readonly #scriptBytes: () => number;
  /** The size of each session when it was last measured, least recently used first. */
  readonly #sizes = new Map<OpenSession, number>();
  #last: OpenSession | undefined;
  #bytes = 0;

  /**
   * @param bytesMax includes the shared SQLite instances
   * @param scriptBytes returns the memory kept for procedures, which counts toward the limit
   */
  constructor(bytesMax: number, scriptBytes: () => number = () => 0) {
    this.#scriptBytes = scriptBytes;
    const instanceCount = Math.max(1, Math.min(Math.floor(bytesMax / 8 / INSTANCE_BYTES), INSTANCES_MAX));
    this.pool = new InstancePool(instanceCount);
    this.#bytesMax = bytesMax - instanceCount * INSTANCE_BYTES;
  }

  /** Whether a new session is unlikely to displace another. The margin lets the open sessions grow. */
  get hasSpace(): boolean {
    return this.#bytes < this.#bytesMax * 0.9;
  }

  /** Returns the size at which each of this many writers must checkpoint its WAL. */
  walBytesMax(writerCount: number): number {
    return Math.max(WAL_BYTES_MIN, this.#bytesMax / 16 / writerCount);
  }

  /** Adds the session or marks it as the most recent, and measures it. This may close any other session. */
  use(session: OpenSession): void {
    const last = this.#last;
    if (last !== session) {
      // A heap never shrinks. Close a session that one statement has inflated, instead of all its neighbors.
      if (last !== undefined && this.#measure(last) > this.#bytesMax / 2 && !last.isPinned()) {
        this.#close(last);
      }
      this.remove(session);
      this.#last = session;
    }
    this.#measure(session);
    if (this.#bytes + this.#scriptBytes() <= this.#bytesMax) return;
    for (const oldest of this.#sizes.keys()) {
      if (oldest !== session && !oldest.isPinned()) this.#close(oldest);
      if (this.#bytes + this.#scriptBytes() <= this.#bytesMax) return;
    }
  }

  /** Forgets a session that its owner has closed. */
  remove(session: OpenSession): void {
    this.#bytes -= this.#sizes.get(session) ?? 0;
    this.#sizes.delete(session);
    if (this.#last === session) this.#last = undefined;
  }

  /** Closes all sessions that have no transaction. No statement may be running. */
  closeIdle(): void {
    for (const session of this.#sizes.keys()) if (!session.isPinned()) this.#close(session);
  }

  #measure(session: OpenSession): number {
    const bytes = session.memoryBytes();
    const counted = Math.min(bytes, Math.floor(this.#bytesMax / 2));
    this.#bytes += counted - (this.#sizes.get(session) ?? 0);
    this.#sizes.set(session, counted);
    return bytes;
  }

  #close(session: OpenSession): void {
    this.remove(session);
    session.close();
  }
}
