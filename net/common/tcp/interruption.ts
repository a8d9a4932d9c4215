import type { CancelSignal } from "../../../core/base/ports.ts";

/**
 * A signal that aborts a query when its client disconnects or sends a message that cancels the query.
 *
 * The next message is read ahead only once `aborted` is read or a listener is added. Most queries finish
 * before that, and an AbortController would cost more than a short query. As a result, `aborted` is false the
 * first time it is read. Add a listener to be notified of a message that has already arrived.
 */
export class Interruption<Message> implements CancelSignal {
  readonly #read: () => Promise<Message | undefined>;
  readonly #isInterrupt: (message: Message) => boolean;
  #next: Promise<Message | undefined> | undefined;
  #aborted = false;
  #listeners: Set<() => void> | undefined;

  /**
   * @param read resolves with the client's next message, or undefined at the end of the stream; never rejects
   * @param isInterrupt whether a message cancels the current query
   */
  constructor(read: () => Promise<Message | undefined>, isInterrupt: (message: Message) => boolean) {
    this.#read = read;
    this.#isInterrupt = isInterrupt;
  }

  /** The client's next message. Read this after responding to the query. */
  get next(): Promise<Message | undefined> {
    return this.#next ??= this.#read();
  }

  /**
   * The first read of this property only starts watching the connection, so it cannot reflect an earlier
   * message.
   */
  get aborted(): boolean {
    this.#watch();
    return this.#aborted;
  }

  addEventListener(_type: "abort", listener: () => void): void {
    this.#watch();
    (this.#listeners ??= new Set()).add(listener);
  }

  removeEventListener(_type: "abort", listener: () => void): void {
    this.#listeners?.delete(listener);
  }

  #watch(): void {
    if (this.#next !== undefined) return;
    void this.next.then((message) => {
      if (message === undefined || this.#isInterrupt(message)) this.abort();
    });
  }

  abort(): void {
    this.#aborted = true;
    for (const listener of this.#listeners ?? []) listener();
    this.#listeners = undefined;
  }
}
