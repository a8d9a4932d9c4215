import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { ByteBudget } from "../../common/tcp/message_stream.ts";
import { PendingResponses } from "./pending_responses.ts";
import { WritingCalls } from "./writing_calls.ts";

/** The memory budgets for a node's clients, shared across all protocols and connections. */
export class ClientMemory {
  /** Unauthenticated clients have a separate budget, so that they cannot starve authenticated ones. */
  readonly unauthenticated: ByteBudget = { bytes: 0, bytesMax: LIMITS.strangersBytesMax };
  /**
   * The budget for requests. A request is charged from its first byte until its response is sent. The decoded
   * request stays in memory for that whole time.
   */
  readonly requests: ByteBudget = { bytes: 0, bytesMax: LIMITS.requestBodiesBytesMax };
  /** The budget for SQL and values that connections retain between requests. See `Kept`. */
  readonly kept: ByteBudget = { bytes: 0, bytesMax: LIMITS.keptBytesMax };
  readonly responses = new PendingResponses();
  readonly calls = new WritingCalls();
}

/** Tracks the memory that one connection retains between requests, for example for prepared statements. */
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
        "Cannot store the statement or its values: the prepared statements of all connections together use too much memory; close some",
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

  /** Releases the connection's entire share. */
  clear(): void {
    this.give(this.#bytes);
  }
}
