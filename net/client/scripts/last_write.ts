import { tokensOf, unquote } from "../../../core/sql_text/sql_tokens.ts";
import { callsOneOf, keywordOf } from "../../../core/sql_text/statements.ts";
import { TokenReader } from "../../../core/sql_text/token_reader.ts";
import { quoteName } from "../../common/value_text.ts";
import type { SqlStatement, StatementResult } from "../values/row_types.ts";
import { invalidArgument, isWalraftError } from "../walraft_error.ts";
import { toScriptStatement } from "./script_statement.ts";

const MENTION = /\b(?:last_insert_rowid|changes)\b/i;
/** Matches the replacements that `rewrite` makes, and captures the original call. */
const INSTEAD =
  /coalesce\((?:nullif\((\W?last_insert_rowid\b[^)]*\)), 0\), -?\d+|\d+, (\W?changes\b[^)]*\)))\)/gi;

const callsTotal = callsOneOf("total_changes");
const WRITES: ReadonlySet<string> = new Set(["INSERT", "REPLACE", "UPDATE", "DELETE"]);

/**
 * Emulates `last_insert_rowid()` and `changes()` across the requests of a script. On a node, both functions
 * return 0 at the start of each request. This class rewrites statements to use the values from earlier
 * requests.
 */
export class LastWrite {
  #rowid: number | bigint = 0;
  #changes = 0;
  /** Whether `total_changes()` is unknown, because results omit the changes that triggers and foreign keys made. */
  hasEarlierWrites = false;

  /** Records the results of a request. */
  note(
    statements: readonly SqlStatement[],
    results: readonly Pick<StatementResult, "lastInsertRowid" | "changes">[],
  ): void {
    for (const [position, { lastInsertRowid, changes }] of results.entries()) {
      if (BigInt(lastInsertRowid) !== 0n) this.#rowid = lastInsertRowid;
      if (!countsChanges(statements[position]!)) continue;
      this.#changes = changes;
      this.hasEarlierWrites = true;
    }
  }

  /** A write that fails while it runs sets the counters. One that does not compile leaves them. */
  noteFailure(statement: SqlStatement, error: unknown): void {
    if (!isWalraftError(error) || !countsChanges(statement)) return;
    const { counters } = error.details;
    this.hasEarlierWrites = true;
    if (counters !== undefined) this.#rowid = BigInt(counters.rowid);
    if (counters !== undefined || error.code === "constraint_failed") this.#changes = counters?.changes ?? 0;
  }

  /**
   * Rewrites the statements of a request.
   * @throws WalraftError if one would read a wrong value of `total_changes()`
   */
  rewrite<Statement extends SqlStatement>(statements: readonly Statement[]): Statement[] {
    const firstWrite = statements.findIndex(countsChanges);
    return statements.map((statement, at) => {
      const { sql } = statement;
      if (this.hasEarlierWrites && callsTotal(sql) && !isStored(sql)) {
        throw invalidArgument(
          "Cannot run the statement: total_changes() is unknown in a migration, and after a script's earlier " +
            "transactions; use changes()",
        );
      }
      if (!MENTION.test(sql) || isStored(sql)) return statement;
      let [rewritten, from] = ["", 0];
      for (const { name, start, end, isColumn } of callsIn(sql)) {
        if (name === "changes" && firstWrite >= 0 && at > firstWrite) continue;
        const call = sql.slice(start, end);
        // SQLite's rowid comes first, because an earlier statement in this request may have inserted a row.
        const values = name === "changes"
          ? `${this.#changes}, ${call}`
          : `nullif(${call}, 0), ${this.#rowid}`;
        rewritten += `${sql.slice(from, start)}coalesce(${values})`;
        // A new table keeps the names of its query's columns.
        if (isColumn && keywordOf(sql) === "CREATE") rewritten += ` AS ${quoteName(call)}`;
        from = end;
      }
      return { ...statement, sql: rewritten + sql.slice(from) };
    });
  }

  /**
   * Restores the original name of a result column. SQLite names a column after its expression, so rewriting
   * the expression changes the name.
   */
  static columnOf(name: string): string {
    return name.replace(INSTEAD, (_, rowid?: string, changes?: string) => rowid ?? changes ?? "");
  }
}

export function countsChanges(statement: SqlStatement): boolean {
  const keyword = keywordOf(statement.sql);
  return WRITES.has(keyword) || (keyword === "WITH" && toScriptStatement(statement).kind === "write");
}

/** Whether the statement's expressions are stored in the schema, and run later. */
function isStored(sql: string): boolean {
  const reader = new TokenReader(sql);
  if (!reader.take("create", "alter")) return false;
  if (!reader.take("table", "temp table", "temporary table")) return true;
  reader.take("if not exists");
  reader.takeQualifiedName();
  return !reader.take("as");
}

/** `isColumn` means that the call is a whole result column without an alias. */
function* callsIn(sql: string): Generator<{ name: string; start: number; end: number; isColumn: boolean }> {
  const tokens = [...tokensOf(sql)];
  const wordAt = (at: number): string => tokens[at]?.text.toLowerCase() ?? ";";
  let clause = "";
  for (const [at, { start, depth }] of tokens.entries()) {
    const name = unquote(wordAt(at));
    if (depth === 0 && /^(?:select|by|limit)$/.test(wordAt(at))) clause = name;
    if ((name !== "changes" && name !== "last_insert_rowid") || wordAt(at + 1) + wordAt(at + 2) !== "()") {
      continue;
    }
    const isColumn = depth === 0 && clause === "select" && /^(?:select|,)$/.test(wordAt(at - 1)) &&
      /^(?:from|[,;])$/.test(wordAt(at + 3));
    yield { name, start, end: tokens[at + 2]!.end, isColumn };
  }
}
