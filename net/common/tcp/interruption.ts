import type { CancelSignal } from "../../../core/base/ports.ts";

/**
 * A signal that aborts a query when its client closes the connection, or sends a message that cancels the query.
 *
 * The next message is read only when somebody reads `aborted` or adds a listener: most queries end before that, and an
 * AbortController would cost more than the rest of a short query. So `aborted` is false at its first reading. Add a listener to hear of
 * an earlier message.
 */
export class Interruption<Message> implements CancelSignal {
  readonly #read: () => Promise<Message | undefined>;
  readonly #isInterrupt: (message: Message) => boolean;
  #next: Promise<Message | undefined> | undefined;
  #aborted = false;
  #listeners: Set<() => void> | undefined;

  /**
   * @param read resolves with the client's next message; undefined at the end. Never rejects.
   * @param isInterrupt which messages say that the client does not want the rest
   */
  constructor(read: () => Promise<Message | undefined>, isInterrupt: (message: Message) => boolean) {
    this.#read = read;
    this.#isInterrupt = isInterrupt;
  }

  /** The client's next message, to be asked for when the query is answered. */
  get next(): Promise<Message | undefined> {
    return this.#next ??= this.#read();
  }

  /** False when asked for the first time. */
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
