/**
 * The WebSocket streams that are closing on this node. Closing a stream may record its foreign key setting, but
 * clients send their next request without waiting for that, sometimes on a new socket.
 */
export class ClosingStreams {
  readonly #byDatabase = new Map<string, Set<Promise<void>>>();

  async track(database: string, closed: Promise<void>): Promise<void> {
    const closing = this.#byDatabase.getOrInsertComputed(database, () => new Set()).add(closed);
    try {
      await closed;
    } finally {
      closing.delete(closed);
      if (closing.size === 0) this.#byDatabase.delete(database);
    }
  }

  /** Waits for the database's streams that are closing now, but not for later ones. */
  async settled(database: string): Promise<void> {
    await Promise.allSettled([...this.#byDatabase.get(database) ?? []]);
  }
}
