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

export function namesSchema(sql: string): boolean {
  return /sqlite_|pragma/i.test(sql);
}

/**
 * Whether a query failed only because another cluster has `main`, and reads nothing from that database.
 * @param statement has `readsSchema` if `SchemaBrowser` wrote its text
 */
export function needsNoDatabase(
  statement: ClientStatement & { readonly readsSchema?: boolean },
  session: Session,
  error: unknown,
): boolean {
  // The error names a cluster if the query could not be relayed, or if that cluster is unavailable or forbids it.
  if (!(error instanceof NodeError) || error.details.cluster === undefined) return false;
  const { kind, namesTables, text, readsSchema = namesSchema(text) } = statement;
  return error.details.database === DATABASE_DEFAULT && kind === "read" && !session.transaction.isBegun &&
    !namesTables && !readsSchema;
}
