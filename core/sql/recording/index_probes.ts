import { type EngineStatement, SqliteError } from "../engine.ts";
import { NodeError } from "../../base/errors.ts";
import type { SqlSession } from "../sql_session.ts";
import type { SqlParameters } from "../values.ts";

/** The operations that search an index for an exact match. Check this list on each SQLite upgrade. */
const PROBES: ReadonlySet<string> = new Set(["Found", "NotFound", "NoConflict", "IfNoHope"]);
const TEXT = new TextDecoder();
const known = new WeakMap<EngineStatement, boolean>();

/**
 * Whether a statement can stop at an entry in an interior page of an index. It then reads no child, so the
 * pages that it read do not show which entry it used. A virtual table runs statements of its own, and counts.
 */
export function mayProbe(
  session: SqlSession,
  statement: EngineStatement,
  sql: string,
  parameters: SqlParameters,
): boolean {
  // SQLite recompiles a statement on each run if its plan depends on the parameters.
  if (statement.recompilations() === 0 && known.has(statement)) return known.get(statement)!;
  let result = true;
  try {
    const program = session.examine(
      `EXPLAIN ${sql}`,
      parameters,
      (row) => ({ opcode: TEXT.decode(row.columnText(1)), cursor: row.columnInteger(2) }),
    );
    const stored = program.filter(({ opcode }) => opcode === "OpenRead" || opcode === "ReopenIdx");
    const cursors = new Set(stored.map(({ cursor }) => cursor));
    result = program.some(({ opcode, cursor }) =>
      opcode === "VOpen" || (PROBES.has(opcode) && cursors.has(cursor))
    );
  } catch (error) {
    if (!(error instanceof SqliteError || error instanceof NodeError)) throw error;
  }
  known.set(statement, result);
  return result;
}
