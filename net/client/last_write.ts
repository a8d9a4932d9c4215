import { COMMENT, QUOTED } from "../../core/sql_text/sql_tokens.ts";
import type { SqlStatement, StatementResult } from "./mod.ts";
import { keywordOf } from "../../core/sql_text/statements.ts";

const ROWID = String.raw`last_insert_rowid\s*\(\s*\)`;
const CHANGES = String.raw`changes\s*\(\s*\)`;
const HAS_CALL = new RegExp(String.raw`\b(?:${ROWID}|${CHANGES})`, "i");
/**
 * Matches calls to `last_insert_rowid()` and `changes()`. It also matches strings, quoted names and comments,
 * so that text inside them is not mistaken for a call.
 */
const TOKENS = new RegExp(String.raw`${QUOTED}|${COMMENT}|\b(?:(${ROWID})|(${CHANGES}))`, "gi");
const INSTEAD = new RegExp(
  String.raw`coalesce\((?:nullif\((${ROWID}), 0\), -?\d+|\d+, (${CHANGES}))\)`,
  "gi",
);

const WRITES: ReadonlySet<string> = new Set(["INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"]);

type Result = Pick<StatementResult, "lastInsertRowid" | "changes" | "columns">;

/**
 * Emulates `last_insert_rowid()` and `changes()` across the requests of a script. On a node, both functions
 * return 0 at the start of each request. This class rewrites statements to use the values from earlier
 * requests.
 */
export class LastWrite {
  #rowid: number | bigint = 0;
  #changes = 0;

  /** Records the results of a request. */
  note(statements: readonly SqlStatement[], results: readonly Result[]): void {
    for (const [position, { lastInsertRowid, changes, columns }] of results.entries()) {
      if (BigInt(lastInsertRowid) !== 0n) this.#rowid = lastInsertRowid;
      const keyword = keywordOf(statements[position]?.sql ?? "");
      const isQuery = keyword === "WITH" && columns.length > 0 && changes === 0;
      if (WRITES.has(keyword) && !isQuery) this.#changes = changes;
    }
  }

  /**
   * Rewrites the statements of a request. CREATE statements are left unchanged, because their SQL is stored
   * and runs later.
   */
  rewrite(statements: readonly SqlStatement[]): SqlStatement[] {
    let hasWritten = false;
    return statements.map((statement) => {
      const keyword = keywordOf(statement.sql);
      const isFirst = !hasWritten;
      hasWritten ||= WRITES.has(keyword);
      if (keyword === "CREATE" || !HAS_CALL.test(statement.sql)) return statement;
      const sql = statement.sql.replace(TOKENS, (token, rowid?: string, changes?: string) => {
        // Prefer the rowid that SQLite reports, because an earlier statement in this request may have
        // inserted a row.
        if (rowid !== undefined) return `coalesce(nullif(${rowid}, 0), ${this.#rowid})`;
        return changes !== undefined && isFirst ? `coalesce(${this.#changes}, ${changes})` : token;
      });
      return { ...statement, sql };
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
