/**
 * MySQL's text as SQLite's. `grammar/` says what the client's statement is made of, a file in `forms/` writes each kind of statement, and
 * `sql_writer.ts` the expressions in it. What has no form here is for SQLite to understand or to refuse.
 */
import { unsupported } from "../failure.ts";
import type { TableAlteration } from "./definition/table_change.ts";
import {
  type AccountStatement,
  defineAccounts,
  dropAccounts,
  grant,
  renameAccounts,
  setPassword,
  showGrants,
} from "./forms/accounts.ts";
import { call } from "./forms/call.ts";
import { deleteRows } from "./forms/delete.ts";
import { alterTable } from "./forms/alter_table.ts";
import { insert } from "./forms/insert.ts";
import { deallocate, prepare } from "./forms/prepared.ts";
import { checksum, maintain } from "./forms/maintenance.ts";
import { query, queryText, withText } from "./forms/query.ts";
import { create, drop, renameTables, truncate } from "./forms/schema.ts";
import { set } from "./forms/set.ts";
import { update } from "./forms/update.ts";
import type { Statement, Token } from "./grammar/statement.ts";
import { toText } from "./literals.ts";
import type { ParameterSource } from "./parameter_sources.ts";
import type { QueryTables } from "./query_tables.ts";
import {
  type ServerFacts,
  type SqliteStatement,
  SqlWriter,
  type TableFacts,
  TableNeeded,
} from "./sql_writer.ts";

export { type ServerFacts, type SqliteStatement, type TableFacts, TableNeeded };

export interface Translated extends SqliteStatement {
  /** The first word of what the client wrote, in capitals. */
  readonly command: string;
  /** Empty where there is nothing to do. */
  readonly text: string;
  readonly sources: readonly ParameterSource[];
  /** What runs behind it, as a part of it. */
  readonly more: readonly SqliteStatement[];
  /** Changes of tables that are there; a statement with them has no text. */
  readonly alterations: readonly TableAlteration[];
  /** What it says of users; such a statement has no text. */
  readonly account: AccountStatement | undefined;
  /** Nothing is to be done where there is such a table. */
  readonly unless: string | undefined;
  /** Tables that it drops or truncates. */
  readonly emptied: readonly string[];
  /** The one that its tables are said to be in; undefined: that of the client. */
  readonly database: string | undefined;
  /** Others than those of `information_schema`. */
  readonly namesTables: boolean;
  readonly tables: QueryTables;
  /** Its ON DUPLICATE KEY UPDATE, or ON CONFLICT, may change rows that are there, and it has no RETURNING of its own. */
  readonly isUpsert: boolean;
  /** The column that it sets to LAST_INSERT_ID(value), which is what that says from then on. */
  readonly idColumn: string | undefined;
  /** A number in it has more digits than SQLite keeps. */
  readonly hasLongNumbers: boolean;
  /** Parameters that the client sends values for. */
  readonly parameterCount: number;
}

type Tokens = readonly Token[];

const ALTERS_TABLE = /^(?:TABLE|(?:IGNORE|ONLINE) TABLE)\b/;

const FORMS: ReadonlyMap<string, (writer: SqlWriter, tokens: Tokens) => void> = new Map([
  ["", query],
  ["SELECT", query],
  ["VALUES", query],
  ["INSERT", insert],
  ["REPLACE", insert],
  ["UPDATE", update],
  ["DELETE", deleteRows],
  ["SET", set],
  ["DO", evaluate],
  ["CALL", call],
  ["WITH", withQueries],
  [
    "CREATE",
    (writer, tokens) => create(writer, tokens, (inner) => writer.within(() => write(writer, inner))),
  ],
  [
    "ALTER",
    (writer, tokens) =>
      ALTERS_TABLE.test(`${tokens[1]?.word} ${tokens[2]?.word}`)
        ? alterTable(writer, tokens)
        : plain(writer, tokens),
  ],
  ["DROP", drop],
  ["RENAME", renameTables],
  ["TRUNCATE", truncate],
  ["EXPLAIN", explain],
  ["DESCRIBE", explain],
  ["DESC", explain],
  ["CHECK", maintain],
  ["REPAIR", maintain],
  ["OPTIMIZE", maintain],
  ["CHECKSUM", checksum],
  ["GRANT", grant],
  ["REVOKE", grant],
  ["PREPARE", prepare],
  ["DEALLOCATE", deallocate],
]);
const EXPLAINED = /^(?:SELECT|VALUES|WITH|INSERT|REPLACE|UPDATE|DELETE)$/;

/** @throws MysqlFailure for what could not mean the same; TableNeeded */
export function translate(statement: Statement, facts: ServerFacts): Translated {
  const writer = new SqlWriter(statement, facts, queryText);
  write(writer, statement.tokens);
  const [first, ...more] = writer.finish();
  return {
    command: statement.tokens[0]?.word ?? "",
    text: first?.text ?? "",
    sources: first?.sources ?? [],
    into: first?.into,
    more,
    alterations: writer.alterations,
    account: writer.account,
    unless: writer.unless,
    emptied: writer.emptied,
    database: writer.database,
    namesTables: writer.namesTables,
    tables: writer.tables,
    isUpsert: writer.updatesOthers && !writer.isReturning,
    idColumn: writer.idColumn && toText(writer.idColumn),
    hasLongNumbers: writer.hasLongNumbers,
    parameterCount: statement.parameterCount,
  };
}

/** What this server has not got, and what to do instead. */
const MISSING: ReadonlyMap<string, string> = new Map([
  ["XA", "XA: a transaction over several servers"],
  ["HANDLER", "HANDLER (say SELECT)"],
  ["LOAD", "LOAD DATA (walraft load DATABASE FILE.csv reads the same files)"],
  ["CHANGE", "CHANGE MASTER: members of a cluster have the same databases already; it"],
]);

/** Those about users, by their first two words. */
const ACCOUNT_FORMS: ReadonlyMap<string, (writer: SqlWriter, tokens: Tokens) => void> = new Map([
  ["CREATE USER", defineAccounts],
  ["ALTER USER", defineAccounts],
  ["DROP USER", dropAccounts],
  ["RENAME USER", renameAccounts],
  ["SET PASSWORD", setPassword],
  ["SHOW GRANTS", showGrants],
]);

function write(writer: SqlWriter, tokens: Tokens): void {
  const [word = "", next = ""] = tokens.map((token) => token.word).slice(0, 2);
  const missing = MISSING.get(word);
  if (missing !== undefined) throw unsupported(missing);
  // SQLite has an ANALYZE of its own.
  const isAnalyze = word === "ANALYZE" && /^(?:LOCAL|NO_WRITE_TO_BINLOG|TABLES?)$/.test(next);
  const form = isAnalyze ? maintain : ACCOUNT_FORMS.get(`${word} ${next}`);
  if (form !== undefined) return form(writer, tokens);
  (FORMS.get(tokens[0]?.word ?? "") ?? plain)(writer, tokens);
}

function plain(writer: SqlWriter, tokens: Tokens): void {
  writer.add(writer.plain(tokens));
}

/** `WITH a AS (…) SELECT`, and the same in front of what writes. */
function withQueries(writer: SqlWriter, tokens: Tokens): void {
  const main = tokens.findIndex(({ word }) => /^(?:SELECT|VALUES|INSERT|REPLACE|UPDATE|DELETE)$/.test(word));
  if (main < 0) return query(writer, tokens);
  writer.prefix = withText(writer, tokens.slice(0, main));
  write(writer, tokens.slice(main));
}

/** `DO RELEASE_LOCK('a')`: nobody wants its value. */
function evaluate(writer: SqlWriter, tokens: Tokens): void {
  writer.into = [];
  writer.add(`SELECT ${writer.expression(tokens.slice(1)).trim()}`);
}

/** EXPLAIN describes a table, too. */
function explain(writer: SqlWriter, tokens: Tokens): void {
  const start = tokens.findIndex(({ word }) => EXPLAINED.test(word));
  if (start < 0) return plain(writer, tokens);
  const options = tokens.slice(1, start).map(({ word }) => word).join(" ");
  // The last one is SQLite's own.
  if (!/^(?:|EXTENDED|PARTITIONS|FORMAT = TRADITIONAL|QUERY PLAN)$/.test(options)) {
    throw unsupported(`EXPLAIN ${options} (say EXPLAIN)`);
  }
  writer.prefix = "EXPLAIN QUERY PLAN";
  write(writer, tokens.slice(start));
}
