import { FORMER_CHECK, REPORTING_CHECK, WITH_FORMER_CHECK } from "../vectors/vector_check.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import { changeSchemaText } from "./schema_text.ts";

export function hasFormerVectorChecks(session: SqlSession): boolean {
  return session.examine(`SELECT 1 FROM sqlite_schema WHERE ${WITH_FORMER_CHECK}`, [], () => true).length > 0;
}

/**
 * Rewrites the vector indexes that call `sqlite_log`, in a transaction of its own. Only their text changes, because
 * both forms reject the same rows and the indexes are empty.
 * @returns whether there were any
 */
export function rewriteFormerVectorChecks(session: SqlSession): boolean {
  if (!hasFormerVectorChecks(session)) return false;
  session.internal("BEGIN IMMEDIATE");
  finishing(() => {
    const update = `UPDATE sqlite_schema SET sql = replace(sql, ?1, ?2) WHERE ${WITH_FORMER_CHECK}`;
    changeSchemaText(session, update, [FORMER_CHECK, REPORTING_CHECK]);
    session.internal("COMMIT");
  }, () => {
    if (!session.connection.isAutocommit()) session.internal("ROLLBACK");
  });
  return true;
}
