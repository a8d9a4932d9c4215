/** The errors of a deferred transaction. */
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { SQLITE_BUSY_SNAPSHOT } from "../../sql/journal/journal_entry.ts";

export function conflict(): NodeError {
  return new NodeError(
    "transaction_conflict",
    "Cannot write in the transaction: another write changed data that it read, or it read too much to revalidate; " +
      "retry the whole transaction, or use BEGIN IMMEDIATE to take the write lock before reading",
    { sqlite_code: SQLITE_BUSY_SNAPSHOT },
  );
}

export function databaseReplaced(name: string): NodeError {
  return new NodeError(
    "transaction_conflict",
    `Transaction rolled back: database ${name} was replaced or rolled back; retry the whole transaction`,
    { sqlite_code: SQLITE_BUSY_SNAPSHOT },
  );
}

export function viewExpired(): NodeError {
  const limit = { name: "transactionAloneMsMax", value: LIMITS.transactionAloneMsMax };
  return new NodeError(
    "view_expired",
    `Cannot continue reading in the transaction: its view expired after ${limit.value} ms; begin a new transaction`,
    { limit },
  );
}

export function expired(): NodeError {
  const limit = { name: "transactionAloneMsMax", value: LIMITS.transactionAloneMsMax };
  return new NodeError(
    "timeout",
    `Transaction rolled back: it was open for ${limit.value} ms, which is the limit; nothing was logged`,
    { limit },
  );
}

export function mayNotWrite(): NodeError {
  return new NodeError(
    "read_only",
    "Cannot run the statement: it needs the write lock, but the transaction is read-only; begin a write transaction",
  );
}

export function notOpen(): NodeError {
  return new NodeError("sql_error", "Cannot continue: no transaction is open; begin a new one");
}
