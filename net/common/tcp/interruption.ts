import type { CancelSignal } from "../../../core/base/ports.ts";

/**
 * A signal that aborts a query when the client disconnects or sends a cancel message. This class is used
 * instead of an AbortController, which would cost more than a short query.
 *
 * The signal starts watching the connection only when a caller reads `aborted` or adds a listener. Most
 * queries finish before that happens. Because the signal has seen nothing yet, the first read of `aborted`
 * always returns false. To detect a message that has already arrived, add a listener.
 */
export class Interruption<Message> implements CancelSignal {
  readonly #read: () => Promise<Message | undefined>;
  readonly #isInterrupt: (message: Message) => boolean;
  #next: Promise<Message | undefined> | undefined;
  #aborted = false;
  #hasQueuedRequest = false;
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
   * The first read of this property starts watching the connection. It returns false even if a canceling
   * message has already arrived.
   */
  get aborted(): boolean {
    this.#watch();
    return this.#aborted;
  }

  /** Whether another request arrived while the signal was watching the connection. */
  get hasQueuedRequest(): boolean {
    return this.#hasQueuedRequest;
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
      else this.#hasQueuedRequest = true;
    });
  }

  abort(): void {
    this.#aborted = true;
    for (const listener of this.#listeners ?? []) listener();
    this.#listeners = undefined;
  }
}
