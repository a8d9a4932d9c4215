import { type BufferLimits, byteBudget, orRaiseMemory } from "../../../core/base/resources/buffer_limits.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { SharedBudget } from "../../../core/base/resources/shared_budget.ts";
import type { Intake } from "../../common/tcp/intake.ts";
import { ExpectedRetries } from "./expected_retries.ts";
import { PendingResponses } from "./pending_responses.ts";
import { WritingCalls } from "./writing_calls.ts";

/** With fewer request bytes in flight, their garbage is small enough to leave to V8. */
const COLLECT_BYTES_MIN = 64 * 1024 * 1024;

/** The memory budgets for a node's clients, shared across all protocols and connections. */
export class ClientMemory {
  /** Unauthenticated clients have a separate budget, so that they cannot starve authenticated ones. */
  readonly unauthenticated: SharedBudget;
  /**
   * The budget for requests. A request is charged from its first byte until its response is sent. The decoded
   * request stays in memory for that whole time.
   */
  readonly requests: SharedBudget;
  /** The budget for SQL and values that connections retain between requests. See `Kept`. */
  readonly kept: SharedBudget;
  readonly responses: PendingResponses;
  readonly calls: WritingCalls;
  readonly expectedRetries: ExpectedRetries = new ExpectedRetries();
  /** Undefined if the clients are not on real sockets. */
  readonly intake: Intake | undefined;

  /** @param collect frees garbage. Decoding a request and passing it on leaves several times its size behind. */
  constructor(limits: BufferLimits = LIMITS, collect?: () => void, intake?: Intake, clock?: Clock) {
    this.calls = new WritingCalls(clock);
    this.intake = intake;
    this.unauthenticated = new SharedBudget(byteBudget(limits, "strangersBytesMax"));
    this.requests = new SharedBudget(byteBudget(limits, "requestBodiesBytesMax"), (bytes) => {
      if (bytes >= COLLECT_BYTES_MIN) collect?.();
    });
    this.kept = new SharedBudget(byteBudget(limits, "keptBytesMax"));
    this.responses = new PendingResponses(limits);
  }
}

/** Tracks the memory that one connection retains between requests, for example for prepared statements. */
export class Kept {
  readonly #budget: SharedBudget;
  readonly #currentDatabase: () => string;
  #database: string | undefined;
  #bytes = 0;

  /** @param currentDatabase returns the connection's database. All of its bytes move there when it takes more. */
  constructor({ kept }: Pick<ClientMemory, "kept">, currentDatabase: () => string) {
    this.#budget = kept;
    this.#currentDatabase = currentDatabase;
  }

  /** @throws NodeError queue_full */
  take(bytes: number): void {
    const { bytesMax } = this.#budget;
    this.#budget.add(this.#database, -this.#bytes);
    this.#database = this.#currentDatabase();
    this.#budget.add(this.#database, this.#bytes);
    if (!this.#budget.allows(this.#database, bytes)) {
      throw new NodeError(
        "queue_full",
        "Cannot store the statement or its values: prepared statements use too much memory " +
          `(${this.#budget.bytes} bytes, ${
            this.#budget.heldBy(this.#database)
          } of them for this database); ` +
          `close some${orRaiseMemory(this.#budget)}`,
        { limit: { name: "keptBytesMax", value: bytesMax } },
      );
    }
    this.#bytes += bytes;
    this.#budget.add(this.#database, bytes);
  }

  give(bytes: number): void {
    this.#bytes -= bytes;
    this.#budget.add(this.#database, -bytes);
  }

  /** Releases the connection's entire share. */
  clear(): void {
    this.give(this.#bytes);
  }
}
