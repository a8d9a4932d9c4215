import type { CancelSignal } from "../ports.ts";

/** A `CancelSignal` with its controller. Creating an AbortController would cost more than parsing a request. */
export class Abort implements CancelSignal {
  aborted = false;
  #listeners: readonly (() => void)[] = [];

  addEventListener(_type: "abort", listener: () => void): void {
    this.#listeners = [...this.#listeners, listener];
  }

  removeEventListener(_type: "abort", listener: () => void): void {
    this.#listeners = this.#listeners.filter((other) => other !== listener);
  }

  abort(): void {
    if (this.aborted) return;
    this.aborted = true;
    for (const listener of this.#listeners) listener();
  }
}
