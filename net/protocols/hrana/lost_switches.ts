/** Rejects a `PRAGMA foreign_keys = OFF` that ends with its stream before any statement can use it. */
import { NodeError } from "../../../core/base/errors.ts";
import { foreignKeysSwitch } from "../../../core/sql_text/foreign_keys_switch.ts";
import type { StatementText } from "../../../core/sql_text/statements.ts";

/** Without an action, a lost OFF can only make a later statement fail. */
export const FIND_ACTION =
  `SELECT 1 FROM main.sqlite_schema AS s, pragma_foreign_key_list(s.name, 'main') AS k
  WHERE s.type = 'table' AND s.rootpage > 0
    AND (k.on_delete NOT IN ('NO ACTION', 'RESTRICT') OR k.on_update NOT IN ('NO ACTION', 'RESTRICT')) LIMIT 1`;

/** Whether none of the statements after an OFF writes, begins a transaction or turns foreign keys back on. */
export function leavesOffUnused(later: Iterable<StatementText>): boolean {
  return Iterator.from(later).every(({ kind, keyword, text }) =>
    keyword === "PRAGMA" ? foreignKeysSwitch(text) !== "on" : kind === "read"
  );
}

export function offWouldBeLost(): NodeError {
  return new NodeError(
    "statement_refused",
    "Cannot turn foreign keys off: this driver can send the next statement on a new connection, where it would " +
      "cascade; put the PRAGMA and the statements that need it in one transaction or batch",
  );
}

/** This is not reported as an expired stream, because Go's driver would then retry with foreign keys on. */
export function offExpired(): NodeError {
  return new NodeError(
    "bad_request",
    "Cannot continue the stream: it was idle for too long after PRAGMA foreign_keys = OFF, and nothing has run; " +
      "put the PRAGMA and the statements that need it in one transaction or batch",
  );
}
