import { Buffer } from "node:buffer";
import { foreignKeysSwitch, isSwitchedOn } from "../../../core/sql_text/foreign_keys_switch.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { COMMENT } from "../../../core/sql_text/sql_tokens.ts";
import type { SqlStatement } from "../../client/mod.ts";
import { keywordOf, type StatementText } from "../../../core/sql_text/statements.ts";
import { divideStatement } from "./divide_statement.ts";
import { PythonDump } from "./python_dump.ts";
import { nameAt, textAt } from "./sql_names.ts";
import { VirtualTables } from "./virtual_tables.ts";

/** Storage and connection PRAGMAs. The cluster controls these settings, so they are skipped. */
const FILE_SETTINGS: ReadonlySet<string> = new Set([
  "auto_vacuum",
  "busy_timeout",
  "cache_size",
  "cache_spill",
  "encoding",
  "journal_mode",
  "journal_size_limit",
  "locking_mode",
  "mmap_size",
  "page_size",
  "secure_delete",
  "synchronous",
  "temp_store",
  "threads",
  "wal_autocheckpoint",
  "wal_checkpoint",
]);

const PRAGMA = /^PRAGMA\s+(?:main\s*\.\s*)?(\w+)(?:\s*[=(]\s*['"]?([\w-]*))?/i;
const COMMENTS = new RegExp(COMMENT, "g");

const SEQUENCE = String.raw`["'\`[]?sqlite_sequence["'\`\]]?`;
/**
 * Matches a statement that creates sqlite_sequence. `.schema` and `.dump` include this statement, although
 * SQLite creates the table automatically.
 */
export const CREATES_SEQUENCE = new RegExp(
  String.raw`^CREATE\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?${SEQUENCE}\s*\(`,
  "i",
);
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
/** Matches the creation of the statistics tables, which only ANALYZE may create. */
export const CREATES_STATISTICS =
  /^CREATE\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?["'`[]?sqlite_stat[134]["'`\]]?\s*\(/i;
/** The suffixes of the shadow tables in which each virtual table module stores its data. */
const SHADOWS: Readonly<Record<string, readonly string[]>> = {
  fts5: ["data", "idx", "content", "docsize", "config"],
  rtree: ["node", "parent", "rowid"],
};
const CREATES_VIRTUAL = /^CREATE\s+VIRTUAL\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?/i;
const CREATES_IF_MISSING = /^CREATE\s+TABLE\s+IF\s+NOT\s+EXISTS\s+/i;

/**
 * Adapts a script to run in a shared database, which may already have tables. Most scripts assume that they
 * have their own database and connection.
 */
export class ScriptTranslator implements Disposable {
  /** The script's last `PRAGMA foreign_keys` setting, or undefined if it has none. */
  foreignKeys: "on" | "off" | undefined;
  #writesSchema = false;
  readonly #pythonDump = new PythonDump();
  readonly #shadows = new Set<string>();
  #virtualTables: VirtualTables | undefined;
  /**
   * Whether a `DELETE FROM sqlite_sequence` is being held back. If inserts into sqlite_sequence follow, as
   * they do in a dump, the DELETE is discarded. Running it would cause the database's existing tables to
   * reuse IDs.
   */
  #emptiesSequence = false;

  /** Yields the statements to send in place of `statement`. Throws if the statement cannot be sent. */
  *translate(statement: StatementText): Generator<SqlStatement> {
    const instead = this.#pythonDump.rewrite(statement.text);
    if (instead === undefined) yield* this.#translate(statement.text, statement.keyword);
    else for (const sql of instead) yield* this.#translate(sql, keywordOf(sql));
  }

  *#translate(source: string, keyword: string): Generator<SqlStatement> {
    const text = source.replace(NUMBERS_SEQUENCE, "INSERT INTO sqlite_sequence(name, seq) VALUES (");
    const sequence = FILLS_SEQUENCE.exec(text);
    if (this.#emptiesSequence) {
      this.#emptiesSequence = false;
      if (sequence === null) yield { sql: "DELETE FROM sqlite_sequence" };
    }
    if (keyword === "PRAGMA") return yield* this.#pragma(text);
    if (keyword === "VACUUM" && !/\bINTO\b/i.test(text)) return;
    if (CREATES_SEQUENCE.test(text) || CREATES_STATISTICS.test(text) || this.#isShadow(text)) return;
    if (EMPTIES_SEQUENCE.test(text)) {
      this.#emptiesSequence = !this.#writesSchema;
      return;
    }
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
    const virtual = nameAt(text, CREATES_VIRTUAL.exec(text)?.[0].length);
    const [, module = ""] = /\bUSING\s+(fts5|rtree)\b/i.exec(virtual === undefined ? "" : text) ?? [];
    for (const suffix of SHADOWS[module.toLowerCase()] ?? []) this.#shadows.add(`${virtual}_${suffix}`);
    if (this.#shadows.size === 0) return false;
    return this.#shadows.has(nameAt(text, CREATES_IF_MISSING.exec(text)?.[0].length) ?? "");
  }

  /** Yields the statements to send after the script has ended. */
  *finish(): Generator<SqlStatement> {
    if (this.#emptiesSequence) yield { sql: "DELETE FROM sqlite_sequence" };
    this.#emptiesSequence = false;
    if (this.#virtualTables !== undefined) yield* this.#virtualTables.rows();
    this[Symbol.dispose]();
  }

  *#pragma(text: string): Generator<SqlStatement> {
    const foreignKeys = foreignKeysSwitch(text);
    if (foreignKeys !== undefined) {
      this.foreignKeys = foreignKeys;
      return;
    }
    const { setting, value } = settingOf(text);
    if (value === undefined && setting !== "wal_checkpoint") return yield { sql: text };
    if (FILE_SETTINGS.has(setting)) return;
    if (setting === "writable_schema") {
      const isOn = isSwitchedOn(value ?? "");
      // A dump turns writable_schema off only after creating all other objects, so the deferred statements
      // can run now.
      if (!isOn) yield* this.finish();
      this.#writesSchema = isOn;
    } else yield { sql: text };
  }

  [Symbol.dispose](): void {
    this.#virtualTables?.[Symbol.dispose]();
    this.#virtualTables = undefined;
  }
}

function settingOf(pragma: string): { setting: string; value: string | undefined } {
  const [, name = "", value] = PRAGMA.exec(pragma.replace(COMMENTS, " ")) ?? [];
  return { setting: name.toLowerCase(), value };
}

/**
 * The maximum size of one part of a split statement. It is half the statement size limit, which leaves space
 * for the SQL before and after the rows.
 */
const PART_BYTES_MAX = LIMITS.statementBytesMax / 2;
