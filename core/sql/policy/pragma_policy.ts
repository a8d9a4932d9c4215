/**
 * The allowlist of PRAGMAs. A denylist would be unsafe, because any SQLite release may add a dangerous
 * PRAGMA. Such a PRAGMA could modify files or change the state of a connection that many clients share.
 */
import { concurrentPragma, SELECT_CONCURRENT } from "../../sql_text/concurrent_pragma.ts";
import { foreignKeysSwitch } from "../../sql_text/foreign_keys_switch.ts";
import { parsePragma } from "../../sql_text/pragma.ts";

/** PRAGMAs that are read-only with or without an argument. */
const REPORTING: ReadonlySet<string> = new Set([
  "collation_list",
  "compile_options",
  "data_version",
  "database_list",
  "foreign_key_check",
  "foreign_key_list",
  "freelist_count",
  "function_list",
  "index_info",
  "index_list",
  "index_xinfo",
  "integrity_check",
  "module_list",
  "page_count",
  "pragma_list",
  "quick_check",
  "table_info",
  "table_list",
  "table_xinfo",
]);

/**
 * PRAGMAs that are read-only without an argument. With an argument, they would change the connection or the
 * file format.
 */
const REPORTING_WITHOUT_ARGUMENT: ReadonlySet<string> = new Set([
  "analysis_limit",
  "auto_vacuum",
  "automatic_index",
  "busy_timeout",
  "cache_size",
  "cache_spill",
  "cell_size_check",
  "checkpoint_fullfsync",
  "encoding",
  "foreign_keys",
  "fullfsync",
  "hard_heap_limit",
  "ignore_check_constraints",
  "journal_mode",
  "journal_size_limit",
  "legacy_alter_table",
  "locking_mode",
  "max_page_count",
  "mmap_size",
  "page_size",
  "query_only",
  "read_uncommitted",
  "recursive_triggers",
  "reverse_unordered_selects",
  "schema_version",
  "secure_delete",
  "soft_heap_limit",
  "synchronous",
  "temp_store",
  "threads",
  "trusted_schema",
  "wal_autocheckpoint",
  "writable_schema",
]);

/** PRAGMAs that are safe because they change only replicated pages, or last only until the transaction ends. */
const CHANGING: ReadonlySet<string> = new Set([
  "application_id",
  "defer_foreign_keys",
  "incremental_vacuum",
  "optimize",
  "user_version",
]);

const REASONS: ReadonlyMap<string, string> = new Map([
  ["auto_vacuum", "a database's auto_vacuum mode is fixed when it is created"],
  ["concurrent_transactions", "it takes ON or OFF"],
  ["encoding", "every database is created in UTF-8"],
  [
    "foreign_keys",
    "foreign keys are always enforced for single statements; to turn them off, send this PRAGMA and the " +
    "other statements as one batch",
  ],
  ["legacy_alter_table", "send it in the same batch, script or transaction as the ALTER TABLE that needs it"],
  ["page_size", "a database's page size is fixed when it is created"],
  [
    "statement_timeout",
    "it takes a whole number of milliseconds, and works only on a connection, in walraft migrate or in the shell; " +
    "elsewhere, set the request's timeout",
  ],
]);

const NUMBER = /^-?\d+$/;
const SWITCH = /^(?:\d+|on|off|yes|no|true|false)$/i;
const OFF = /^(?:0|off|no|false)$/i;

/**
 * PRAGMAs that are accepted as no-ops. Applications commonly send them on connect. Each setting is either
 * already in effect or has no visible effect here. An entry lists the accepted values ("" means no value) and
 * a query that imitates SQLite's result.
 */
const SETTLED: Readonly<Record<string, readonly [values: RegExp, response: string]>> = {
  journal_mode: [/^(wal)?$/i, "SELECT 'wal' AS journal_mode"],
  // sqlite-wasm lacks this PRAGMA, so the query infers the encoding from the bytes of a string. This works
  // only after the schema is loaded.
  encoding: [
    /^(utf-?8)?$/i,
    "SELECT CASE hex(CAST('a' AS BLOB)) WHEN '61' THEN 'UTF-8' WHEN '6100' THEN 'UTF-16le' ELSE 'UTF-16be' END " +
    "AS encoding FROM (SELECT count(*) FROM sqlite_schema)",
  ],
  // Writers are queued regardless of this value.
  busy_timeout: [/^\d+$/, "SELECT $value AS timeout"],
  // A write is durable on a majority before it is acknowledged, which is stronger than any of these levels.
  synchronous: [/^(\d|off|normal|full|extra)$/i, "SELECT 0 AS synchronous WHERE 0"],
  // Nodes checkpoint automatically.
  wal_checkpoint: [
    /^(passive|full|restart|truncate)?$/i,
    "SELECT 0 AS busy, 0 AS log, 0 AS checkpointed",
  ],
  wal_autocheckpoint: [NUMBER, "SELECT $value AS wal_autocheckpoint"],
  journal_size_limit: [NUMBER, "SELECT $value AS journal_size_limit"],
  locking_mode: [/^normal$/i, "SELECT 'normal' AS locking_mode"],
  // Each node controls how much memory its connections use.
  cache_size: [NUMBER, "SELECT 0 AS cache_size WHERE 0"],
  cache_spill: [SWITCH, "SELECT 0 AS cache_spill WHERE 0"],
  mmap_size: [NUMBER, "SELECT $value AS mmap_size"],
  shrink_memory: [/^$/, "SELECT 0 AS shrink_memory WHERE 0"],
  temp_store: [/^([0-2]|default|file|memory)$/i, "SELECT 0 AS temp_store WHERE 0"],
  threads: [NUMBER, "SELECT $value AS threads"],
  // These settings affect how a query is planned or executed, but not its result.
  analysis_limit: [NUMBER, "SELECT $value AS analysis_limit"],
  automatic_index: [SWITCH, "SELECT 0 AS automatic_index WHERE 0"],
  read_uncommitted: [SWITCH, "SELECT 0 AS read_uncommitted WHERE 0"],
  cell_size_check: [SWITCH, "SELECT 0 AS cell_size_check WHERE 0"],
  checkpoint_fullfsync: [SWITCH, "SELECT 0 AS checkpoint_fullfsync WHERE 0"],
  fullfsync: [SWITCH, "SELECT 0 AS fullfsync WHERE 0"],
  // The writer always overwrites deleted data, which no query can observe.
  secure_delete: [/^(?:|[0-2]|on|off|yes|no|true|false|fast)$/i, "SELECT 1 AS secure_delete"],
  // This setting is irrelevant, because every function that a schema can call is harmless.
  trusted_schema: [SWITCH, "SELECT 0 AS trusted_schema WHERE 0"],
  // These values are always in effect.
  case_sensitive_like: [OFF, "SELECT 0 AS case_sensitive_like WHERE 0"],
  count_changes: [OFF, "SELECT 0 AS count_changes WHERE 0"],
  empty_result_callbacks: [OFF, "SELECT 0 AS empty_result_callbacks WHERE 0"],
  full_column_names: [OFF, "SELECT 0 AS full_column_names WHERE 0"],
  short_column_names: [/^(?:1|on|yes|true)$/i, "SELECT 0 AS short_column_names WHERE 0"],
  legacy_file_format: [OFF, "SELECT 0 AS legacy_file_format WHERE 0"],
  ignore_check_constraints: [OFF, "SELECT 0 AS ignore_check_constraints WHERE 0"],
  legacy_alter_table: [OFF, "SELECT 0 AS legacy_alter_table WHERE 0"],
  query_only: [OFF, "SELECT 0 AS query_only WHERE 0"],
  recursive_triggers: [OFF, "SELECT 0 AS recursive_triggers WHERE 0"],
  reverse_unordered_selects: [OFF, "SELECT 0 AS reverse_unordered_selects WHERE 0"],
  writable_schema: [OFF, "SELECT 0 AS writable_schema WHERE 0"],
};

/**
 * PRAGMAs that are no-ops if they ask for the value in effect, which depends on the database or the SQLite build. An
 * entry has the words that stand for 0, 1 and so on, and whether SQLite returns the value.
 */
const FIXED: ReadonlyMap<string, readonly [words: readonly RegExp[], hasRow: boolean]> = new Map([
  ["auto_vacuum", [[/^none$/i, /^full$/i, /^incremental$/i], false]],
  ["page_size", [[], false]],
  ["hard_heap_limit", [[], true]],
  ["soft_heap_limit", [[], true]],
  ["max_page_count", [[], true]],
]);

/** Returns the first value of an internal query. */
type ReadValue = (sql: string) => string | undefined;

function unchangedPragma(name: string, value: string, read: ReadValue): string | undefined {
  if (name === "encoding") {
    const [, query] = SETTLED.encoding!;
    // Without a byte order, SQLite uses the machine's, and WebAssembly is little-endian.
    const order = /^utf-?16(le|be)?$/i.exec(value);
    return order !== null && read(query) === `UTF-16${order[1]?.toLowerCase() ?? "le"}` ? query : undefined;
  }
  const [words, hasRow] = FIXED.get(name) ?? [];
  if (words === undefined) return undefined;
  // SQLite reports the default page size until it has read the file.
  read("SELECT 1 FROM sqlite_schema LIMIT 1");
  const wanted = NUMBER.test(value) ? Number(value) : words.findIndex((word) => word.test(value));
  return read(`PRAGMA main.${name}`) === String(wanted)
    ? `SELECT ${wanted} AS ${name} WHERE ${hasRow}`
    : undefined;
}

/** Returns the SQL that replaces a no-op PRAGMA or one of walraft's own, or undefined for any other SQL. */
export function settledPragma(sql: string, read: ReadValue): string | undefined {
  if (foreignKeysSwitch(sql) === "on") return "SELECT 1 AS foreign_keys WHERE 0";
  const { name = "", value = "" } = parsePragma(sql) ?? {};
  const concurrent = name === "concurrent_transactions" ? concurrentPragma(sql) : undefined;
  // The writer changes this setting itself, and never runs the statement that stands in for the change.
  if (concurrent !== undefined) return concurrent === "read" ? SELECT_CONCURRENT : "PRAGMA user_version = 0";
  const [values, response] = Object.hasOwn(SETTLED, name) ? SETTLED[name]! : [];
  if (values?.test(value)) return response!.replace("$value", value);
  return value === "" ? undefined : unchangedPragma(name, value, read);
}

/** Returns the reason for rejecting the PRAGMA, or undefined if it is allowed. */
export function rejectPragma(name: string, argument: string): string | undefined {
  const pragma = name.toLowerCase();
  if (REPORTING.has(pragma) || CHANGING.has(pragma)) return undefined;
  if (argument === "" && REPORTING_WITHOUT_ARGUMENT.has(pragma)) return undefined;
  const reason = REASONS.get(pragma) ??
    `it ${
      REPORTING_WITHOUT_ARGUMENT.has(pragma) ? "" : "is unknown, or "
    }would change how this node stores or ` +
      "runs the database, and the change cannot be replicated";
  return `PRAGMA ${pragma}${argument === "" ? "" : " with a value"}: ${reason}`;
}
