/**
 * Views and triggers may contain double-quoted strings. SQLite therefore lets a column be dropped or renamed while they
 * still name it in double quotes, and the name becomes a string. This module rejects such changes.
 */
import { TokenReader } from "../../sql_text/token_reader.ts";
import { ResultCode, SqliteError } from "../engine.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import { quoted } from "./stored_table.ts";

const SAVEPOINT = "walraft_column_trial";
const MENTIONS =
  "SELECT 1 FROM sqlite_schema WHERE type IN ('view', 'trigger') AND instr(lower(sql), lower(?1))";
const ALL_MENTIONS = `${MENTIONS} UNION ALL ${MENTIONS.replace("sqlite_", "sqlite_temp_")}`;
const BECOMES_STRING =
  /^(error in .* after (?:drop column|rename): no such column: ".*") - should this be a string/s;

/**
 * Tries an ALTER TABLE with double-quoted strings turned off, and undoes it. Must be called inside a transaction.
 * @throws SqliteError if a reference to the column would become a string
 */
export function requireNoQuotedReference(session: SqlSession, sql: string): void {
  const removed = removedColumn(sql);
  if (removed === undefined) return;
  const { table, column } = removed;
  const mentions = session.policy.usesTemporary ? ALL_MENTIONS : MENTIONS;
  if (session.examine(mentions, [column], () => true).length === 0) return;
  const { connection } = session;
  const run = (text: string): unknown => session.examine(text, [], () => undefined);
  const trial = (): void => {
    // Any rename makes SQLite put the schema's real strings in single quotes.
    run(`ALTER TABLE ${table} RENAME COLUMN ${column} TO ${column}`);
    session.withoutQuotedTexts(() => run(sql));
  };
  session.internal(`SAVEPOINT ${SAVEPOINT}`);
  try {
    finishing(trial, () => {
      if (connection.failure !== undefined || connection.isAutocommit()) return;
      session.internal(`ROLLBACK TO ${SAVEPOINT}`);
      session.internal(`RELEASE ${SAVEPOINT}`);
    });
  } catch (error) {
    if (!(error instanceof SqliteError) || error.primaryCode !== ResultCode.error) throw error;
    const [, reason] = BECOMES_STRING.exec(error.message) ?? [];
    // The real statement reports any other mistake in the SQL or the schema.
    if (reason === undefined) return;
    throw new SqliteError(
      error.resultCode,
      `${reason}; change or drop that view or trigger first`,
      undefined,
    );
  }
}

/** Returns the quoted names in a DROP COLUMN or RENAME COLUMN statement. */
function removedColumn(sql: string): { table: string; column: string } | undefined {
  const reader = new TokenReader(sql);
  const { schema, name } = (reader.take("alter table") && reader.takeQualifiedName()) ?? {};
  if (name === undefined || reader.take("rename to", "drop constraint") || !reader.take("drop", "rename")) {
    return undefined;
  }
  reader.take("column");
  const column = reader.takeName();
  const table = schema === undefined ? quoted(name) : `${quoted(schema)}.${quoted(name)}`;
  return column === undefined ? undefined : { table, column: quoted(column) };
}
