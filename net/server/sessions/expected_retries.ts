import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { statementSize } from "../../../core/sql/statement_size.ts";
import { normalizedText } from "../../../core/sql/statistics/normalized_text.ts";
import type { Statement } from "../../../core/sql/values.ts";

/** These two limits bound the table at a few MiB. A forgotten retry runs like a first attempt. */
const TRANSACTIONS_MAX = 1_000;
const STATEMENT_BYTES_MAX = 1_024;
/** Maximum number of retries that are expected for identical transactions. */
const DUPLICATES_MAX = 64;
/**
 * A retry may have other values, such as a new time. Transactions that differ only in their values count as retries
 * after this many of them have conflicted one after another, without one committing.
 */
const SIMILAR_CONFLICTS_MIN = 3;

/** The expected retries of one client on one database. A transaction is identified by its first statement. */
export interface ClientRetries {
  /** @param conflicts how many times in a row the transaction has conflicted */
  add(first: Statement, conflicts: number): void;
  /** Returns the conflict count of a matching transaction, if there is one, and forgets that transaction. */
  take(first: Statement): number | undefined;
  /** Records a commit. */
  finish(first: Statement): void;
}

/**
 * Recognizes the retry of a conflicted transaction in a different session. libSQL clients open a new session
 * for each transaction, and a connection pool may close a connection after an error.
 */
export class ExpectedRetries {
  readonly #conflicts = new RecentMap<string, number[]>(TRANSACTIONS_MAX);
  /** The number of conflicts since the last commit, by the statement without its values. */
  readonly #similar = new RecentMap<string, number>(TRANSACTIONS_MAX);

  /** @param client returns a string that identifies the client's token and database */
  of(client: () => string): ClientRetries {
    /** The count in `#similar` when the session's transaction began. Overlapping conflicts therefore count once. */
    let earlierCount = 0;
    return {
      add: (first, conflicts) => {
        const [key, shape] = [keyOf(client(), first), shapeOf(client(), first)];
        this.#conflicts.set(key, [...this.#conflicts.get(key) ?? [], conflicts].slice(-DUPLICATES_MAX));
        const count = this.#similar.get(shape) ?? 0;
        if (count <= earlierCount) this.#similar.set(shape, count + 1);
      },
      take: (first) => {
        earlierCount = this.#similar.size === 0 ? 0 : this.#similar.get(shapeOf(client(), first)) ?? 0;
        const exact = this.#conflicts.size === 0 ? undefined : this.#takeExact(keyOf(client(), first));
        const similar = earlierCount - SIMILAR_CONFLICTS_MIN + 1;
        return similar > 0 ? Math.max(exact ?? 0, similar) : exact;
      },
      finish: (first) => void (this.#similar.size > 0 && this.#similar.delete(shapeOf(client(), first))),
    };
  }

  #takeExact(key: string): number | undefined {
    const expected = this.#conflicts.get(key);
    if (expected?.length === 1) this.#conflicts.delete(key);
    return expected?.shift();
  }
}

function shapeOf(client: string, { sql }: Statement): string {
  return `${client}\0${normalizedText(sql, "exact", STATEMENT_BYTES_MAX)}`;
}

function keyOf(client: string, statement: Statement): string {
  const identity = statementSize(statement) <= STATEMENT_BYTES_MAX
    ? statement
    : statement.sql.slice(0, STATEMENT_BYTES_MAX);
  return JSON.stringify([client, identity], (_, value) => typeof value === "bigint" ? String(value) : value);
}
