import { LIMITS } from "../../../core/base/limits.ts";
import type { ClientMemory } from "../../server/service/client_memory.ts";

/** Why a WebSocket is closed: its code and reason. */
export type CloseReason = readonly [code: number, reason: string];

const HELLO_FIRST: CloseReason = [
  1008,
  "Cannot take the message: it is too large to come before the answer to hello",
];
const NO_SPACE: CloseReason = [
  1013,
  "Cannot take the message: too many large requests are under way; try again later",
];

/** What the messages of one WebSocket hold, from their first byte until they are answered. */
export class ReceivedMessages {
  readonly #memory: ClientMemory;
  #budget: ClientMemory["requests"];
  /** Part of the budget: messages that are complete, and what has come since the last one. */
  #heldBytes = 0;
  #completeBytes = 0;
  #isClosed = false;

  constructor(memory: ClientMemory) {
    this.#memory = memory;
    this.#budget = memory.unauthenticated;
  }

  /** @returns why they are not taken; undefined: there is room for them */
  arrive(bytes: number): CloseReason | undefined {
    this.#hold(this.#heldBytes + bytes);
    // A stranger says hello, and nothing else.
    const isUnauthenticated = this.#budget === this.#memory.unauthenticated;
    if (isUnauthenticated && this.#heldBytes > LIMITS.hranaHelloBytesMax) return HELLO_FIRST;
    const hasSpace = this.#heldBytes <= LIMITS.connectionBufferBytes ||
      this.#budget.bytes <= this.#budget.bytesMax;
    return hasSpace ? undefined : NO_SPACE;
  }

  /** The client has shown who it is. */
  admit(): void {
    const bytes = this.#heldBytes;
    this.#hold(0);
    this.#budget = this.#memory.requests;
    this.#hold(bytes);
  }

  /** A message is complete. */
  begin(bytes: number): void {
    this.#completeBytes += bytes;
    this.#hold(this.#completeBytes);
  }

  /** It is answered. */
  end(bytes: number): void {
    this.#completeBytes -= bytes;
    this.#hold(this.#heldBytes - bytes);
  }

  close(): void {
    this.#hold(0);
    this.#isClosed = true;
  }

  #hold(bytes: number): void {
    if (this.#isClosed) return;
    this.#budget.bytes += bytes - this.#heldBytes;
    this.#heldBytes = bytes;
  }
}
