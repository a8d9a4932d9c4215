import { type BufferLimits, orRaiseMemory } from "../../../core/base/resources/buffer_limits.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import {
  DATABASE_WEIGHT,
  isWithinDatabaseShare,
  isWithinFairShare,
} from "../../../core/base/resources/fair_share.ts";
import { SharedBudget } from "../../../core/base/resources/shared_budget.ts";

/** A response up to this size fits in the socket buffer. */
export const SHORT_RESPONSE_BYTES = 64 * 1024;

/** Tracks the responses that are buffered in memory because clients have not read them yet. */
export class PendingResponses extends SharedBudget {
  constructor({ responsesBytesMax }: Pick<BufferLimits, "responsesBytesMax"> = LIMITS) {
    super({ bytesMax: responsesBytesMax, isLowered: responsesBytesMax < LIMITS.responsesBytesMax });
  }

  /**
   * Returns an error if buffered responses use so much memory that the node cannot serve another request.
   * @param database omitted to check only the node's total
   */
  refusal(database?: string): NodeError | undefined {
    const hasSpace = isWithinDatabaseShare(this.bytesMax, this.#countedBytes() - 1, this.heldBy(database));
    return hasSpace ? undefined : this.#queueFull(database, this.bytesMax);
  }

  /**
   * Returns an error if there is no space to buffer a query result. Calling `refusal()` before the query is
   * not enough, because many concurrent queries can pass that check before any result is buffered. A database's large
   * results may use only half of what the other databases leave, so that a slow client cannot block small queries,
   * writes or other databases.
   *
   * @param heldBytes the size of the results that are already buffered for the same connection
   */
  queryRejection(database: string, bytes: number, heldBytes = 0): NodeError | undefined {
    if (bytes + heldBytes <= SHORT_RESPONSE_BYTES) return undefined;
    const own = this.heldBy(database) + bytes;
    if (isWithinFairShare(this.bytesMax, this.#countedBytes() + bytes - 1, own)) return undefined;
    const bytesMax = Math.floor(this.bytesMax / 2);
    if (bytes <= bytesMax || !this.isLowered) return this.#queueFull(database, bytesMax);
    // A retry would fail even on an idle node.
    return new NodeError(
      "result_too_large",
      `Cannot return a result of ${bytes} bytes: the node's memory budget allows ${bytesMax}; ` +
        "select fewer rows or columns, or raise --memory",
      { limit: { name: "result_bytes", value: bytesMax } },
    );
  }

  /**
   * Like `queryRejection`, for a response that the client cannot make smaller. It fits whenever a quarter of the budget
   * would, so a retry succeeds once slow clients have read their responses.
   */
  changesRejection(database: string, bytes: number): NodeError | undefined {
    return this.queryRejection(database, Math.min(bytes, Math.floor(this.bytesMax / 4)));
  }

  /**
   * The results of writes cannot be rejected, so a database can exceed its share. The excess of one database does not
   * count against the others.
   */
  #countedBytes(): number {
    const shareBytes = this.bytesMax / (1 + DATABASE_WEIGHT);
    if (this.bytes <= shareBytes) return this.bytes;
    const largest = this.byDatabase.values().reduce((a, b) => Math.max(a, b), shareBytes);
    return this.bytes - (largest - shareBytes);
  }

  #queueFull(database: string | undefined, bytesMax: number): NodeError {
    return new NodeError(
      "queue_full",
      `Cannot serve the request: too many responses are waiting for slow clients (${this.bytes} bytes, ` +
        `${this.heldBy(database)} of them for this database); try again later${orRaiseMemory(this)}`,
      { limit: { name: "responses_bytes", value: bytesMax } },
    );
  }
}
