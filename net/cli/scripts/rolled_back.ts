import type { StatementText } from "../../../core/sql_text/statements.ts";
import { savepointOf, TRANSACTION_CONTROL } from "./private_transactions.ts";

/** A PRAGMA such as `foreign_key_check` may name a table whose creation was skipped. */
const CHECK_PRAGMA = /^PRAGMA\b[^=(]*_check\b/i;

/**
 * Finds the statements that a script rolls back.
 * @returns a function that tests whether a statement can be skipped; call it in the script's order
 */
export async function findRolledBack(
  script: AsyncIterable<readonly StatementText[]>,
  signal: AbortSignal,
): Promise<(statement: StatementText) => boolean> {
  const levels: { savepoint: string | undefined; start: number }[] = [];
  const ranges: { start: number; end: number }[] = [];
  for await (const statements of script) {
    signal.throwIfAborted();
    for (const { text, keyword, end } of statements) {
      if (!TRANSACTION_CONTROL.has(keyword)) continue;
      const savepoint = savepointOf(text, keyword);
      if (keyword === "BEGIN" || keyword === "SAVEPOINT") {
        levels.push({ savepoint, start: end });
        continue;
      }
      const at = savepoint === undefined ? 0 : levels.findLastIndex((level) => level.savepoint === savepoint);
      const start = levels[at]?.start;
      // SQLite reports the missing transaction or savepoint when the script runs.
      if (start === undefined) continue;
      levels.length = keyword === "ROLLBACK" && savepoint !== undefined ? at + 1 : at;
      if (keyword !== "ROLLBACK") continue;
      ranges.length = ranges.findLastIndex((range) => range.start < start) + 1;
      ranges.push({ start, end });
    }
  }
  let next = 0;
  return ({ text, keyword, end }) => {
    // A rollback does not undo connection settings.
    if (TRANSACTION_CONTROL.has(keyword) || (keyword === "PRAGMA" && !CHECK_PRAGMA.test(text))) return false;
    while (end > (ranges[next]?.end ?? Infinity)) next++;
    return end > (ranges[next]?.start ?? Infinity);
  };
}
