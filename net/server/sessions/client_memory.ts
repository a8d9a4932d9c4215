import {
  type BufferLimits,
  type ByteBudget,
  byteBudget,
  orRaiseMemory,
} from "../../../core/base/resources/buffer_limits.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { ExpectedRetries } from "./expected_retries.ts";
import { PendingResponses } from "./pending_responses.ts";
import { WritingCalls } from "./writing_calls.ts";

/** With fewer request bytes in flight, their garbage is small enough to leave to V8. */
const COLLECT_BYTES_MIN = 64 * 1024 * 1024;

/** The memory budgets for a node's clients, shared across all protocols and connections. */
export class ClientMemory {
  /** Unauthenticated clients have a separate budget, so that they cannot starve authenticated ones. */
  readonly unauthenticated: ByteBudget;
  /**
   * The budget for requests. A request is charged from its first byte until its response is sent. The decoded
   * request stays in memory for that whole time.
   */
  readonly requests: ByteBudget;
  /** The budget for SQL and values that connections retain between requests. See `Kept`. */
  readonly kept: ByteBudget;
  readonly responses: PendingResponses;
  readonly calls = new WritingCalls();
  readonly expectedRetries: ExpectedRetries = new ExpectedRetries();

  /** @param collect frees garbage. Decoding a request and passing it on leaves several times its size behind. */
  constructor(limits: BufferLimits = LIMITS, collect?: () => void) {
    this.unauthenticated = byteBudget(limits, "strangersBytesMax");
    let requestBytes = 0;
    this.requests = {
      ...byteBudget(limits, "requestBodiesBytesMax"),
      get bytes(): number {
        return requestBytes;
      },
      set bytes(bytes: number) {
        requestBytes = bytes;
        if (bytes >= COLLECT_BYTES_MIN) collect?.();
      },
    };
    this.kept = byteBudget(limits, "keptBytesMax");
    this.responses = new PendingResponses(limits);
  }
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
        "Cannot store the statement or its values: the prepared statements of all connections together use too much memory; " +
          `close some${orRaiseMemory(this.#budget)}`,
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
