import { tokensOf, unquote } from "../../../core/sql_text/sql_tokens.ts";
import { callsOneOf, keywordOf } from "../../../core/sql_text/statements.ts";
import { isStored } from "../../../core/sql_text/counter_reads.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { SqlStatement, StatementResult } from "../values/row_types.ts";
import { invalidArgument, isWalraftError } from "../walraft_error.ts";
import { toScriptStatement } from "./script_statement.ts";

const MENTION = /\b(?:last_insert_rowid|changes|total_changes)\b/i;
const COUNTER = /^(?:last_insert_rowid|changes|total_changes)$/;
/** Matches the replacements that `rewrite` makes, and captures the original call. */
const INSTEAD =
  /coalesce\((?:nullif\((\W?last_insert_rowid\b[^)]*\)), 0\), -?\d+|\d+, (\W?changes\b[^)]*\)))\)/gi;

const INSTEAD_OF_TOTAL = /coalesce\((\W?total_changes\b[^)]*\)) \+ -?\d+, 0\)/gi;

/** Ends a batch whose count must be carried over, because results omit the changes of triggers and foreign keys. */
export const READ_TOTAL = "SELECT total_changes()";

const callsTotal = callsOneOf("total_changes");
const WRITES: ReadonlySet<string> = new Set(["INSERT", "REPLACE", "UPDATE", "DELETE"]);

/**
 * Emulates `last_insert_rowid()`, `changes()` and `total_changes()` across the requests of a script. On a node,
 * they are unset at the start of each request. This class rewrites statements to use the values from earlier
 * requests, in forms that `counterReadsIn` allows.
 */
export class LastWrite {
  #rowid: number | bigint = 0;
  #changes = 0;
  /** The amount to add to a request's `total_changes()`. It is undefined if an earlier request did not report its count. */
  totalOffset: number | undefined = 0;

  /**
   * Records the results of a request.
   * @param total the request's final value of `total_changes()`, if it was read
   */
  note(
    statements: readonly SqlStatement[],
    results: readonly Pick<StatementResult, "lastInsertRowid" | "changes">[],
    total?: number,
  ): void {
    if (total !== undefined && this.totalOffset !== undefined) this.totalOffset += total;
    for (const [position, { lastInsertRowid, changes }] of results.entries()) {
      if (BigInt(lastInsertRowid) !== 0n) this.#rowid = lastInsertRowid;
      if (!countsChanges(statements[position]!)) continue;
      this.#changes = changes;
      if (total === undefined) this.totalOffset = undefined;
    }
  }

  /** A write that fails while it runs sets the counters. One that does not compile leaves them. */
  noteFailure(statement: SqlStatement, error: unknown): void {
    if (!isWalraftError(error) || !countsChanges(statement)) return;
    const { counters } = error.details;
    this.totalOffset = undefined;
    if (counters !== undefined) this.#rowid = BigInt(counters.rowid);
    if (counters !== undefined || error.code === "constraint_failed") this.#changes = counters?.changes ?? 0;
  }

  /**
   * Rewrites the statements of a request.
   * @param discardsRows whether the results of queries are ignored
   * @throws WalraftError if one would use a wrong value of `total_changes()`
   */
  rewrite<Statement extends SqlStatement>(
    statements: readonly Statement[],
    discardsRows = false,
  ): Statement[] {
    const firstWrite = statements.findIndex(countsChanges);
    return statements.map((statement, at) => {
      if (!MENTION.test(statement.sql)) return statement;
      const isIgnored = discardsRows && toScriptStatement(statement).kind === "read";
      if (
        this.totalOffset === undefined && !isIgnored && callsTotal(statement.sql) && !isStored(statement.sql)
      ) {
        throw invalidArgument(
          "Cannot run the statement: total_changes() is unknown after this script's earlier transactions; use changes()",
        );
      }
      const sql = replaceCalls(statement.sql, (name, call) => {
        if (name === "total_changes") return shiftedTotal(call, this.totalOffset ?? 0);
        // SQLite's rowid comes first, because an earlier statement in this request may have inserted a row.
        if (name === "last_insert_rowid") return `coalesce(nullif(${call}, 0), ${this.#rowid})`;
        return firstWrite >= 0 && at > firstWrite ? call : `coalesce(${this.#changes}, ${call})`;
      });
      return { ...statement, sql };
    });
  }

  /**
   * Restores the original name of a result column. SQLite names a column after its expression, so rewriting
   * the expression changes the name.
   */
  static columnOf(name: string): string {
    return unshiftedName(name).replace(
      INSTEAD,
      (_, rowid?: string, changes?: string) => rowid ?? changes ?? "",
    );
  }
}

function unshiftedName(column: string): string {
  return column.replace(INSTEAD_OF_TOTAL, "$1");
}

function shiftedTotal(call: string, offset: number): string {
  return offset === 0 ? call : `coalesce(${call} + ${offset}, 0)`;
}

/** Replaces the calls of the three counters, unless the statement stores them in the schema. */
function replaceCalls(sql: string, replace: (name: string, call: string) => string): string {
  if (isStored(sql)) return sql;
  let [rewritten, from] = ["", 0];
  for (const { name, start, end, isColumn } of callsIn(sql)) {
    const call = sql.slice(start, end);
    rewritten += sql.slice(from, start) + replace(name, call);
    // A new table keeps the names of its query's columns.
    if (isColumn && keywordOf(sql) === "CREATE") rewritten += ` AS ${quoteName(call)}`;
    from = end;
  }
  return rewritten + sql.slice(from);
}

function countsChanges(statement: SqlStatement): boolean {
  const keyword = keywordOf(statement.sql);
  return WRITES.has(keyword) || (keyword === "WITH" && toScriptStatement(statement).kind === "write");
}

/** `isColumn` means that the call is a whole result column without an alias. */
function* callsIn(sql: string): Generator<{ name: string; start: number; end: number; isColumn: boolean }> {
  const tokens = [...tokensOf(sql)];
  const wordAt = (at: number): string => tokens[at]?.text.toLowerCase() ?? ";";
  let clause = "";
  for (const [at, { start, depth }] of tokens.entries()) {
    const name = unquote(wordAt(at));
    if (depth === 0 && /^(?:select|by|limit)$/.test(wordAt(at))) clause = name;
    if (!COUNTER.test(name) || wordAt(at + 1) + wordAt(at + 2) !== "()") continue;
    const isColumn = depth === 0 && clause === "select" && /^(?:select|,)$/.test(wordAt(at - 1)) &&
      /^(?:from|[,;])$/.test(wordAt(at + 3));
    yield { name, start, end: tokens[at + 2]!.end, isColumn };
  }
}
