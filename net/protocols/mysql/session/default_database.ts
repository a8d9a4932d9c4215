/**
 * A client that selects no database runs its statements in `main`, which only one cluster of a fleet has. Statements
 * such as `SELECT VERSION()` and `SHOW DATABASES` must work in the others too.
 */
import { NodeError } from "../../../../core/base/errors.ts";
import type { Session } from "../../../server/sessions/session.ts";
import type { ClientStatement } from "../sql/client_statement.ts";

export const DATABASE_DEFAULT = "main";
/** A system schema has no file, so it reads as an empty database. */
export const NO_DATABASE = "information_schema";

const READS_SCHEMA = /sqlite_|pragma/i;

/** Whether a query failed only because another cluster has `main`, and reads nothing from that database. */
export function needsNoDatabase(statement: ClientStatement, session: Session, error: unknown): boolean {
  return error instanceof NodeError && error.code === "database_moved" &&
    error.details.database === DATABASE_DEFAULT && statement.kind === "read" &&
    !session.transaction.isBegun &&
    !statement.namesTables && !READS_SCHEMA.test(statement.text);
}
