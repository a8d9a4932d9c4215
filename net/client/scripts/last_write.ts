import { type SqlToken, tokensOf, unquote } from "../../../core/sql_text/sql_tokens.ts";
import { keywordOf } from "../../../core/sql_text/statements.ts";
import { TokenReader } from "../../../core/sql_text/token_reader.ts";
import type { SqlStatement, StatementResult } from "../values/row_types.ts";
import { isWalraftError } from "../walraft_error.ts";
import { toScriptStatement } from "./script_statement.ts";

const MENTION = /\b(?:last_insert_rowid|changes)\b/i;
/** Matches the replacements that `rewrite` makes, and captures the original call. */
const INSTEAD =
  /coalesce\((?:nullif\((\W?last_insert_rowid\b[^)]*\)), 0\), -?\d+|\d+, (\W?changes\b[^)]*\)))\)/gi;

const WRITES: ReadonlySet<string> = new Set(["INSERT", "REPLACE", "UPDATE", "DELETE"]);

/**
 * Emulates `last_insert_rowid()` and `changes()` across the requests of a script. On a node, both functions
 * return 0 at the start of each request. This class rewrites statements to use the values from earlier
 * requests.
 */
export class LastWrite {
  #rowid: number | bigint = 0;
  #changes = 0;

  /** Records the results of a request. */
  note(
    statements: readonly SqlStatement[],
    results: readonly Pick<StatementResult, "lastInsertRowid" | "changes">[],
  ): void {
    for (const [position, { lastInsertRowid, changes }] of results.entries()) {
      if (BigInt(lastInsertRowid) !== 0n) this.#rowid = lastInsertRowid;
      if (countsChanges(statements[position]!)) this.#changes = changes;
    }
  }

  /** A write that fails while it runs has changed no rows. One that does not compile leaves the count. */
  noteFailure(statement: SqlStatement, error: unknown): void {
    if (isWalraftError(error, "constraint_failed") && countsChanges(statement)) this.#changes = 0;
  }

  /** Rewrites the statements of a request. */
  rewrite<Statement extends SqlStatement>(statements: readonly Statement[]): Statement[] {
    const firstWrite = statements.findIndex(countsChanges);
    return statements.map((statement, at) => {
      const { sql } = statement;
      if (!MENTION.test(sql) || isStored(sql)) return statement;
      let [rewritten, from] = ["", 0];
      for (const { name, start, end } of callsIn(sql)) {
        if (name === "changes" && firstWrite >= 0 && at > firstWrite) continue;
        const call = sql.slice(start, end);
        // SQLite's rowid comes first, because an earlier statement in this request may have inserted a row.
        const values = name === "changes"
          ? `${this.#changes}, ${call}`
          : `nullif(${call}, 0), ${this.#rowid}`;
        rewritten += `${sql.slice(from, start)}coalesce(${values})`;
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

function* callsIn(sql: string): Generator<{ name: string; start: number; end: number }> {
  let [first, second]: (SqlToken | undefined)[] = [];
  for (const token of tokensOf(sql)) {
    if (first !== undefined && second!.text === "(" && token.text === ")") {
      const name = unquote(first.text).toLowerCase();
      if (name === "changes" || name === "last_insert_rowid") {
        yield { name, start: first.start, end: token.end };
      }
    }
    [first, second] = [second, token];
  }
}
