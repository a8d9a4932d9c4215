import { orRaiseMemory } from "../../../core/base/resources/buffer_limits.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { ClientMemory } from "../sessions/client_memory.ts";

/** The status code and reason for closing a WebSocket. */
export type CloseReason = readonly [code: number, reason: string];

const HELLO_FIRST: CloseReason = [
  1008,
  "Message too large before authentication; wait for the response to hello",
];
const TOO_LARGE: CloseReason = [
  1009,
  "Message too large for the node's memory budget; split it, or raise --memory",
];

/**
 * Tracks the memory used by one WebSocket's messages. A message counts from the arrival of its first byte
 * until its response is sent.
 */
export class ReceivedMessages {
  readonly #memory: ClientMemory;
  readonly #database: string | undefined;
  #budget: ClientMemory["requests"];
  /** Undefined until the client has authenticated. */
  #chargedDatabase: string | undefined;
  /** Bytes charged to the budget: complete messages plus any partial message. */
  #heldBytes = 0;
  #completeBytes = 0;
  #isClosed = false;

  constructor(memory: ClientMemory, database?: string) {
    this.#database = database;
    this.#memory = memory;
    this.#budget = memory.unauthenticated;
  }

  /** Charges received bytes to the budget. Returns a reason to close the connection if they do not fit. */
  arrive(bytes: number): CloseReason | undefined {
    this.#hold(this.#heldBytes + bytes);
    // An unauthenticated client may send only as much data as a hello message needs.
    const isUnauthenticated = this.#budget === this.#memory.unauthenticated;
    if (isUnauthenticated && this.#heldBytes > LIMITS.hranaHelloBytesMax) return HELLO_FIRST;
    const hasSpace = this.#heldBytes <= LIMITS.connectionBufferBytes ||
      this.#budget.allows(this.#chargedDatabase, 0, this.#heldBytes - this.#completeBytes);
    if (hasSpace) return undefined;
    const { bytesMax, isLowered } = this.#budget;
    if (isLowered === true && this.#heldBytes - this.#completeBytes > bytesMax) return TOO_LARGE;
    return [1013, `Too many large requests are in progress; try again later${orRaiseMemory(this.#budget)}`];
  }

  /** Moves the charged bytes to the request budget once the client has authenticated. */
  admit(): void {
    const bytes = this.#heldBytes;
    this.#hold(0);
    this.#budget = this.#memory.requests;
    this.#chargedDatabase = this.#database;
    this.#hold(bytes);
  }

  /** Records that a message was fully received. */
  begin(bytes: number): void {
    this.#completeBytes += bytes;
    this.#hold(this.#completeBytes);
  }

  /** Releases a message's bytes after its response was sent. */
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
    this.#budget.add(this.#chargedDatabase, bytes - this.#heldBytes);
    this.#heldBytes = bytes;
  }
}
