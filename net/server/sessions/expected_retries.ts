import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import { statementSize } from "../../../core/sql/statement_size.ts";
import type { Statement } from "../../../core/sql/values.ts";

/** These two limits bound the table at a few MiB. A forgotten retry runs like a first attempt. */
const TRANSACTIONS_MAX = 1_000;
const STATEMENT_BYTES_MAX = 1_024;
/** Maximum number of retries that are expected for identical transactions. */
const DUPLICATES_MAX = 64;

/** The expected retries of one client on one database. A transaction is identified by its first statement. */
export interface ClientRetries {
  /** @param conflicts how many times in a row the transaction has conflicted */
  add(first: Statement, conflicts: number): void;
  /** Returns the conflict count of a matching transaction, if there is one, and forgets that transaction. */
  take(first: Statement): number | undefined;
}

/**
 * Recognizes the retry of a conflicted transaction in a different session. It serves protocols whose clients
 * open a new session for each transaction.
 */
export class ExpectedRetries {
  readonly #conflicts = new RecentMap<string, number[]>(TRANSACTIONS_MAX);

  /** @param client returns a string that identifies the client's token and database */
  of(client: () => string): ClientRetries {
    return {
      add: (first, conflicts) => {
        const key = keyOf(client(), first);
        this.#conflicts.set(key, [...this.#conflicts.get(key) ?? [], conflicts].slice(-DUPLICATES_MAX));
      },
      take: (first) => this.#conflicts.get(keyOf(client(), first))?.shift(),
    };
  }
}

function keyOf(client: string, statement: Statement): string {
  const identity = statementSize(statement) <= STATEMENT_BYTES_MAX
    ? statement
    : statement.sql.slice(0, STATEMENT_BYTES_MAX);
  return JSON.stringify([client, identity], (_, value) => typeof value === "bigint" ? String(value) : value);
}
