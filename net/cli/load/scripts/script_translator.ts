import { Buffer } from "node:buffer";
import { isSwitchedOn } from "../../../../core/sql_text/foreign_keys_switch.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import { parsePragma } from "../../../../core/sql_text/pragma.ts";
import { foldCase } from "../../../../core/sql_text/sql_tokens.ts";
import type { SqlStatement } from "../../../client/mod.ts";
import { keywordOf, type StatementText } from "../../../../core/sql_text/statements.ts";
import { type ScriptStatement, toScriptStatement } from "../../../client/scripts/script_statement.ts";
import { createdTable, FILE_SETTINGS, isInternalTable, isVacuum } from "./skipped_statements.ts";
import { divideStatement, PART_BYTES_MAX } from "../../../client/scripts/divide_statement.ts";
import { PythonDump } from "./python_dump.ts";
import { textAt } from "./sql_names.ts";
import { shadowsOf } from "./shadow_tables.ts";
import { VirtualTables } from "./virtual_tables.ts";
import { virtualTableOf } from "../../../../core/sql_text/virtual_table.ts";

const SEQUENCE = String.raw`["'\`[]?sqlite_sequence["'\`\]]?`;
const EMPTIES_SEQUENCE = new RegExp(String.raw`^DELETE\s+FROM\s+${SEQUENCE}$`, "i");
const FILLS_SEQUENCE = new RegExp(
  String.raw`^INSERT\s+INTO\s+${SEQUENCE}\s*(?:\([^)]*\)\s*)?VALUES\s*\(\s*`,
  "i",
);
/**
 * Matches an insert into sqlite_sequence that specifies a rowid, as written by `.dump --preserve-rowids`. The
 * rowid must be removed, because the target database may already use it.
 */
const NUMBERS_SEQUENCE = new RegExp(
  String.raw`^INSERT\s+INTO\s+${SEQUENCE}\s*\(rowid,\s*name,\s*seq\)\s*VALUES\s*\(\d+,\s*`,
  "i",
);
const CREATES_IF_MISSING = /^CREATE\s+TABLE\s+IF\s+NOT\s+EXISTS\s+/i;

export interface LineStatement extends ScriptStatement {
  readonly line: number;
}

/**
 * Adapts a script to run in a shared database, which may already have tables. Most scripts assume that they
 * have their own database and connection.
 */
export class ScriptTranslator implements Disposable {
  #writesSchema = false;
  readonly #pythonDump = new PythonDump();
  readonly #shadows = new Set<string>();
  #virtualTables: VirtualTables | undefined;
  /**
   * A `DELETE FROM sqlite_sequence` that is being held back. If inserts into sqlite_sequence follow, as
   * they do in a dump, the DELETE is discarded. Running it would cause the database's existing tables to
   * reuse IDs.
   */
  #held: StatementText | undefined;
  #line = 1;

  /** Yields the statements to send in place of `statement`. Throws if the statement cannot be sent. */
  *translate(statement: StatementText): Generator<LineStatement> {
    const { text, keyword } = statement;
    this.#line = statement.line;
    if (FILLS_SEQUENCE.test(text)) this.#held = undefined;
    yield* this.release();
    const instead = this.#pythonDump.rewrite(text);
    if (EMPTIES_SEQUENCE.test(text)) this.#held = this.#writesSchema ? undefined : statement;
    else if (instead === undefined) yield* this.#joined(this.#translate(text, keyword), statement);
    else yield* this.#joined(instead.values().flatMap((sql) => this.#translate(sql, keywordOf(sql))));
  }

  /** Yields the statement that was held back, if any. Call it before anything that is not a statement. */
  *release(): Generator<LineStatement> {
    const held = this.#held;
    this.#held = undefined;
    if (held !== undefined) yield held;
  }

  /** Yields the statements to send after the script has ended. */
  *finish(): Generator<LineStatement> {
    yield* this.release();
    yield* this.#joined(this.#virtualRows());
  }

  /** Marks the replacements for one statement as its parts. */
  *#joined(parts: Iterable<SqlStatement>, original?: StatementText): Generator<LineStatement> {
    let previous: LineStatement | undefined;
    for (const part of parts) {
      if (previous !== undefined) yield { ...previous, continues: true };
      previous = part.sql === original?.text ? original : { ...toScriptStatement(part), line: this.#line };
    }
    if (previous !== undefined) yield previous;
  }

  *#translate(source: string, keyword: string): Generator<SqlStatement> {
    const text = source.replace(NUMBERS_SEQUENCE, "INSERT INTO sqlite_sequence(name, seq) VALUES (");
    const sequence = FILLS_SEQUENCE.exec(text);
    if (keyword === "PRAGMA") return yield* this.#pragma(text);
    if (keyword === "VACUUM" && isVacuum(text)) return;
    if (keyword === "CREATE" && (isInternalTable(createdTable(text)) || this.#isShadow(text))) return;
    if (sequence !== null) {
      const table = textAt(text, sequence[0].length);
      if (table !== undefined) yield { sql: "DELETE FROM sqlite_sequence WHERE name = ?", params: [table] };
    }
    if (this.#writesSchema) {
      const instead = (this.#virtualTables ??= new VirtualTables()).take(text);
      if (instead !== undefined) return yield* instead;
    }
    if (Buffer.byteLength(text) <= LIMITS.statementBytesMax) yield { sql: text };
    else yield* divideStatement(text, PART_BYTES_MAX);
  }

  /**
   * Whether the statement creates a shadow table for a virtual table that was defined earlier in the script.
   * The output of `.schema` contains such statements.
   */
  #isShadow(text: string): boolean {
    const virtual = virtualTableOf(text)?.name;
    if (virtual !== undefined) {
      for (const shadow of shadowsOf({ name: virtual, sql: text })) this.#shadows.add(foldCase(shadow));
    }
    return CREATES_IF_MISSING.test(text) && this.#shadows.has(createdTable(text) ?? "");
  }

  *#virtualRows(): Generator<SqlStatement> {
    if (this.#virtualTables !== undefined) yield* this.#virtualTables.rows();
    this[Symbol.dispose]();
  }

  *#pragma(text: string): Generator<SqlStatement> {
    const { name: setting = "", value } = parsePragma(text) ?? {};
    if (value === undefined && setting !== "wal_checkpoint") return yield { sql: text };
    if (FILE_SETTINGS.has(setting)) return;
    if (setting === "writable_schema") {
      const isOn = isSwitchedOn(value ?? "");
      // A dump turns writable_schema off only after creating all other objects, so the deferred statements
      // can run now.
      if (!isOn) yield* this.#virtualRows();
      this.#writesSchema = isOn;
    } else yield { sql: text };
  }

  [Symbol.dispose](): void {
    this.#virtualTables?.[Symbol.dispose]();
    this.#virtualTables = undefined;
  }
}
