import type { SqlStatement, StatementResult } from "./mod.ts";
import { keywordOf } from "../common/sql_text.ts";

const ROWID = String.raw`last_insert_rowid\s*\(\s*\)`;
const CHANGES = String.raw`changes\s*\(\s*\)`;
const HAS_CALL = new RegExp(String.raw`\b(?:${ROWID}|${CHANGES})`, "i");
/** Texts, quoted names and comments are taken whole, so that a call is found outside of them only. */
const TOKENS = new RegExp(
  String.raw`'[^']*'|"[^"]*"|\`[^\`]*\`|\[[^\]]*\]|--[^\n]*|/\*[^]*?\*/|\b(?:(${ROWID})|(${CHANGES}))`,
  "gi",
);
const INSTEAD = new RegExp(
  String.raw`coalesce\((?:nullif\((${ROWID}), 0\), -?\d+|\d+, (${CHANGES}))\)`,
  "gi",
);

const WRITES: ReadonlySet<string> = new Set(["INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"]);

type Result = Pick<StatementResult, "lastInsertRowid" | "changes" | "columns">;

/**
 * A script asks for the id of the row that it has inserted before, or how many it has changed. Each request begins without such
 * a past, and `last_insert_rowid()` and `changes()` would be 0 there, so its statements are told what the request before did.
 */
export class LastWrite {
  #rowid: number | bigint = 0;
  #changes = 0;

  /** What a request has done. */
  note(statements: readonly SqlStatement[], results: readonly Result[]): void {
    for (const [position, { lastInsertRowid, changes, columns }] of results.entries()) {
      if (BigInt(lastInsertRowid) !== 0n) this.#rowid = lastInsertRowid;
      const keyword = keywordOf(statements[position]?.sql ?? "");
      const isQuery = keyword === "WITH" && columns.length > 0 && changes === 0;
      if (WRITES.has(keyword) && !isQuery) this.#changes = changes;
    }
  }

  /** The statements of a request. What one of them creates keeps its text: it runs later. */
  tell(statements: readonly SqlStatement[]): SqlStatement[] {
    let hasWritten = false;
    return statements.map((statement) => {
      const keyword = keywordOf(statement.sql);
      const isFirst = !hasWritten;
      hasWritten ||= WRITES.has(keyword);
      if (keyword === "CREATE" || !HAS_CALL.test(statement.sql)) return statement;
      const sql = statement.sql.replace(TOKENS, (token, rowid?: string, changes?: string) => {
        // Whether a statement before has inserted a row, only SQLite knows.
        if (rowid !== undefined) return `coalesce(nullif(${rowid}, 0), ${this.#rowid})`;
        return changes !== undefined && isFirst ? `coalesce(${this.#changes}, ${changes})` : token;
      });
      return { ...statement, sql };
    });
  }

  /** SQLite names a column after its expression. */
  static columnOf(name: string): string {
    return name.replace(INSTEAD, (_, rowid?: string, changes?: string) => rowid ?? changes ?? "");
  }
}
