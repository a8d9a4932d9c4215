import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { ByteBudget } from "../../common/tcp/message_stream.ts";
import { PendingResponses } from "./pending_responses.ts";
import { WritingCalls } from "./writing_calls.ts";

/** Memory that clients make a node hold: one account for all of its servers, whatever the protocol and however many connections. */
export class ClientMemory {
  /** Bytes of clients that have not shown who they are: they cannot use up the room of the others. */
  readonly unauthenticated: ByteBudget = { bytes: 0, bytesMax: LIMITS.strangersBytesMax };
  /** Requests, from their first byte until they are answered: what was read of them waits for the database as values. */
  readonly requests: ByteBudget = { bytes: 0, bytesMax: LIMITS.requestBodiesBytesMax };
  /** Texts and values that connections keep from one request to the next: see `Kept`. */
  readonly kept: ByteBudget = { bytes: 0, bytesMax: LIMITS.keptBytesMax };
  readonly responses = new PendingResponses();
  readonly calls = new WritingCalls();
}

/** One connection's part of what all keep between requests, such as prepared statements. */
export class Kept {
  readonly #budget: ByteBudget;
  #bytes = 0;

  constructor({ kept }: Pick<ClientMemory, "kept">) {
    this.#budget = kept;
  }

  /** @throws NodeError queue_full */
  take(bytes: number): void {
    const { bytesMax } = this.#budget;
    if (this.#budget.bytes + bytes > bytesMax) {
      throw new NodeError(
        "queue_full",
        "Cannot keep the statement or its values: prepared statements of all connections together are too large now; close some",
        { limit: { name: "keptBytesMax", value: bytesMax } },
      );
    }
    this.#bytes += bytes;
    this.#budget.bytes += bytes;
  }

  give(bytes: number): void {
    this.#bytes -= bytes;
    this.#budget.bytes -= bytes;
  }

  /** Gives back all of it. */
  clear(): void {
    this.give(this.#bytes);
  }
}
