/** Rejects what a node rejects, and what a node honors but a local database cannot. */
import { NodeError } from "../../../../core/base/errors.ts";
import { meansEveryRow } from "../../../../core/sql_text/every_row.ts";
import { foreignKeysSwitch } from "../../../../core/sql_text/foreign_keys_switch.ts";
import { keywordOf, statementsOf } from "../../../../core/sql_text/statements.ts";
import type { LocalStatement } from "./sqlite.ts";

/** The options of a request, with the names of the HTTP API. */
export interface RequestOptions {
  readonly guard?: boolean;
  readonly dry_run?: boolean;
  readonly as_of?: unknown;
}

/** @throws NodeError */
export function checkOptions(options: RequestOptions, statements: readonly LocalStatement[] = []): void {
  const index = options.guard ? statements.findIndex(({ sql }) => meansEveryRow(sql)) : -1;
  if (index >= 0) {
    throw new NodeError(
      "statement_refused",
      `Cannot run statement ${
        index + 1
      }: it has no WHERE clause, and guard is on; write WHERE true to change every row`,
      statements.length === 1 ? {} : { statement_index: index },
    );
  }
  if (options.dry_run) throw unsupported("dryRun", "cannot count the rows that would change");
  if (options.as_of !== undefined) throw unsupported("asOf", "keeps no history");
}

function unsupported(option: string, reason: string): NodeError {
  return new NodeError(
    "bad_request",
    `Cannot use ${option}: a local database ${reason}; start a node instead`,
  );
}

/**
 * `node:sqlite` ignores everything after the first statement.
 * @throws NodeError
 */
export function requireOneStatement(sql: string): void {
  const [first, second] = statementsOf(sql);
  if (first === undefined) throw rejected("the SQL contains no statement");
  if (second !== undefined) {
    throw rejected("the SQL contains several statements; send them separately in one batch");
  }
}

/**
 * Rejects a statement whose effect would outlast its request. A batch may have savepoints, because migrations need
 * them, and it handles `PRAGMA foreign_keys` itself.
 * @throws NodeError
 */
export function requireNoConnectionState(sql: string, isInBatch: boolean): void {
  const keyword = keywordOf(sql);
  const isSavepoint = statementsOf(sql).next().value?.kind === "savepoint";
  if (isSavepoint ? !isInBatch : /^(?:BEGIN|COMMIT|END|ROLLBACK)$/.test(keyword)) {
    throw rejected(
      `each request is its own transaction; send several statements as one batch instead of ${keyword}`,
    );
  }
  if (!isInBatch && foreignKeysSwitch(sql) === "off") {
    throw rejected("foreign keys are always enforced for single statements; send the PRAGMA in a batch");
  }
}

function rejected(reason: string): NodeError {
  return new NodeError("statement_refused", `Cannot run the statement: ${reason}`);
}
