/** Remembers the reads that saw a nested transaction's writes from outside, to repeat them if it rolls back. */
import type { StatementResult } from "../values/row_types.ts";
import { invalidArgument } from "../walraft_error.ts";
import { outcomeOf, type Read, READ_BYTES_MAX, RememberedReads } from "./remembered_reads.ts";

export class OuterReads extends RememberedReads {
  /** Each attempt to shrink reads the schema, so the next one waits for at least half as many new bytes as the limit. */
  #shrinkAtBytes = READ_BYTES_MAX;
  #shrinking: Promise<void> | undefined;

  /** Runs a read, and remembers its outcome in each of `observed`. */
  static async run(
    read: Read,
    call: Read["run"],
    observed: readonly OuterReads[],
  ): Promise<StatementResult<object>> {
    const result = call();
    const values = await outcomeOf(result);
    for (const reads of observed) reads.add(read, values, Infinity);
    for (const reads of observed) await reads.#shrinkIfFull();
    return await result;
  }

  #shrinkIfFull(): Promise<void> | undefined {
    if (this.bytes <= this.#shrinkAtBytes) return undefined;
    return this.#shrinking ??= this.shrink().then(() => {
      this.#shrinkAtBytes = Math.max(READ_BYTES_MAX, this.bytes + READ_BYTES_MAX / 2);
      this.#shrinking = undefined;
    });
  }

  /** Repeats the reads after the rollback. Throws if one has another outcome that the rollback may have caused. */
  async requireUnchanged(cause: unknown): Promise<void> {
    await this.#shrinking;
    const changed = await this.findChanged();
    if (changed === undefined) return;
    throw invalidArgument(
      `Cannot continue the transaction: a nested transaction rolled back after its parent had read its changes with ${changed}; ` +
        "await the nested transaction before reading",
      cause,
    );
  }
}
