import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import { eventOf } from "../../../../core/sql_text/mysql_triggers.ts";
import { AS_ROWS, toRows } from "../../../../core/base/settings.ts";
import { foldCase, nameOf, tokensOf, unquote } from "../../../../core/sql_text/sql_tokens.ts";
import type { ReadLevel, Sql } from "../../../../core/service/sql.ts";
import { definitionDigest } from "../../../../core/sql/definition_digest.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { mysqlTypeOf, referenceName } from "../functions/schema_functions.ts";
import { collationOfColumn, orderIn } from "../sql/definition/collations.ts";
import { keyNoteOf, noteOf, textAfter, type ViewColumn } from "../sql/definition/notes.ts";
import { keyExpressionsOf } from "../sql/definition/key_expressions.ts";
import { indexedExpressions, keyPartsOf } from "../sql/definition/prefix_keys.ts";
import { type ColumnText, tableText } from "../sql/definition/table_text.ts";
import { plainName, toBinary } from "../sql/literals.ts";
import {
  type Column,
  type ForeignKey,
  NO_TABLE,
  TABLE_MARKER,
  type TableFacts,
  type UniqueKey,
} from "../sql/table_facts.ts";
import { type Collation, type MysqlType, typeOfDeclared, UNKNOWN } from "../values/types.ts";
import { inMysql } from "../sql/definition/mysql_text.ts";

const SCHEMA =
  `SELECT type, name, sql FROM sqlite_schema WHERE tbl_name = ? COLLATE NOCASE AND sql IS NOT NULL
  ORDER BY type NOT IN ('table', 'view'), type, rowid`;
const TEMPORARY_SCHEMA = SCHEMA.replace("sqlite_schema", "sqlite_temp_schema");
const FACTS = `SELECT x.name, lower(x.type), x.pk, x."notnull", x.dflt_value, x.hidden, l.wr,
    x.pk > 0 OR x.name IN (SELECT k.name FROM pragma_index_list(?1) i JOIN pragma_index_info(i.name) k),
    (SELECT json_group_array(json((SELECT json_group_array(coalesce(p.name, '')) FROM pragma_index_info(i.name) p
        WHERE p.seqno < k.seqno)))
      FROM pragma_index_list(?1) i JOIN pragma_index_xinfo(i.name) k
      WHERE k.name = x.name AND k.key AND k.coll = 'NOCASE' AND NOT i.partial)
  FROM pragma_table_list(?1) l JOIN pragma_table_xinfo(?1, ?2) x WHERE l.schema = ?2 AND x.hidden <> 1 ORDER BY x.cid`;

/** @param before an earlier result, which is returned again if the table's definition is unchanged */
export async function factsOf(
  node: Pick<Sql, "query">,
  database: string,
  table: string,
  before?: TableFacts,
  isTemporary = false,
): Promise<TableFacts> {
  const schema =
    (await rowsOf(node, database, isTemporary ? TEMPORARY_SCHEMA : SCHEMA, [table], "linearizable"))
      .map(([type, name, sql]) => ({ type: String(type), name: String(name), sql: String(sql) }));
  const [first] = schema;
  if (first === undefined) return NO_TABLE;
  // The columns of a view depend on other tables.
  const isTable = first.sql.startsWith("CREATE TABLE");
  if (isTable && JSON.stringify(schema) === JSON.stringify(before?.schema)) return before!;
  const rows = await rowsOf(node, database, FACTS, [table, isTemporary ? "temp" : "main"], "linearizable");
  // The table may have been dropped since the first query.
  if (rows.length === 0) return NO_TABLE;
  const text = isTable ? tableText(first.sql) : undefined;
  const isMarked = text?.constraints.some(({ name }) => name === TABLE_MARKER) === true;
  const hasRowid = first.type === "table" && rows[0]?.[6] === 0;
  const keyLength = rows.filter(([, , place]) => place !== 0).length;
  const note = first.type === "view" ? noteOf(first.sql) : undefined;
  const recorded = new Map(note?.columns?.map((column) => [column.name.toLowerCase(), column]));
  const tableKeys = schema.flatMap(({ type, sql }) => type === "index" ? keyExpressionsOf(sql) : []);
  const parsers = parsersOf(schema);
  const early = beforeTriggersOf(schema);
  const columns = rows.map(
    ([name, sqliteType, place, isRequired, fallback, hidden, , isIndexed, prefixes], at): Column => {
      const own = text?.columns[at];
      const declared = (own && mysqlTypeOf(own)) ?? String(sqliteType);
      return {
        name: String(name),
        table: first.name,
        declared,
        type: columnType(declared, own, isMarked),
        isId: hasRowid && place === 1 && keyLength === 1 && sqliteType === "integer",
        isAutoIncrement: place === 1 && first.sql.includes(" PRIMARY KEY AUTOINCREMENT"),
        isGenerated: hidden !== 0,
        isVirtual: hidden === 2,
        ...own && expressionsOf(own),
        isNullable: isRequired === 0,
        defaultSql: fallback === null ? undefined : String(fallback),
        parser: parsers.get(String(name).toLowerCase()),
        comment: own?.comment,
        isIndexed: isIndexed === 1,
        indexPrefixes: JSON.parse(String(prefixes)),
        readBefore: early.filter(({ words }) => words.has(`new.${name}`.toLowerCase())).map(({ event }) =>
          event
        ),
        tableKeys,
        isTemporary,
        isMarked,
      };
    },
  ).map((column) => inView(column, recorded.get(column.name.toLowerCase())));
  const source = sourceOf(columns, first.type === "view");
  const keys = isTable ? await keysOf(node, database, columns, schema) : { keys: [] };
  const references = isTable && /REFERENCES/i.test(first.sql)
    ? await foreignKeysOf(node, database, columns)
    : [];
  const sources = first.type === "view" &&
    { sourceDigests: await sourceDigestsOf(node, database, first.sql) };
  return { columns, source, hasRowid, schema, ...keys, references, ...sources };
}

const NAMED =
  `SELECT lower(tbl_name), json_group_array(sql), max(iif(type = 'view', sql, '')) FROM main.sqlite_schema
  WHERE lower(tbl_name) IN (SELECT value FROM json_each(?)) AND sql IS NOT NULL GROUP BY 1`;

/** Returns the digests of the tables and views that a view names, directly or through other views. */
async function sourceDigestsOf(
  node: Pick<Sql, "query">,
  database: string,
  view: string,
): Promise<ReadonlyMap<string, string>> {
  const digests = new Map<string, string>();
  for (let views = [view]; views.length > 0;) {
    const names = new Set(
      views.flatMap((sql) => Array.from(tokensOf(sql), (token) => foldCase(nameOf(token)))),
    );
    const unknown = JSON.stringify([...names.difference(digests)]);
    const rows = await rowsOf(node, database, NAMED, [unknown], "linearizable");
    for (const [name, texts] of rows) digests.set(String(name), definitionDigest(JSON.parse(String(texts))));
    views = rows.map(([, , sql]) => String(sql)).filter((sql) => sql !== "");
  }
  return digests;
}

function sourceOf(columns: readonly Column[], isView: boolean): TableFacts["source"] {
  return new Map(columns.map((column) => {
    const name = toBinary(column.name);
    return [name.toLowerCase(), { name, type: column.type, column, typedAs: column, keepsName: isView }];
  }));
}

/** Updates the restrictions, which depend on other tables. Returns the same object if they are unchanged. */
export async function withRestrictions(node: Sql, database: string, facts: TableFacts): Promise<TableFacts> {
  if (facts.keys.length === 0) return facts;
  const table = facts.schema[0]!.name;
  const against = async (event: "DELETE" | "UPDATE"): Promise<readonly Reference[]> =>
    (await referencesOf(node, database, table, event)).filter(({ child }) => child !== table);
  const [restrictions, keyRestrictions] = [await against("DELETE"), await against("UPDATE")];
  return JSON.stringify([restrictions, keyRestrictions]) ===
      JSON.stringify([facts.restrictions ?? [], facts.keyRestrictions ?? []])
    ? facts
    : { ...facts, restrictions, keyRestrictions };
}

function expressionsOf({ parts }: ColumnText): Pick<Column, "expression" | "generatedSql"> {
  const text = parts.find(({ kind }) => kind === "GENERATED")?.text.replace(/\s*(?:STORED|VIRTUAL)$/i, "");
  if (text === undefined) return {};
  const generatedSql = textAfter(text, "AS");
  return { expression: noteOf(text)?.source ?? inMysql(generatedSql), generatedSql };
}

/** Returns the parser of each column in a FULLTEXT key, by lowercase name. */
function parsersOf(schema: TableFacts["schema"]): ReadonlyMap<string, Column["parser"]> {
  return new Map(schema.flatMap(({ type, sql }) => {
    const parser = type === "index" ? keyNoteOf(sql)?.parser : undefined;
    return parser === undefined
      ? []
      : keyPartsOf(sql).map(({ text }) => [unquote(text).toLowerCase(), parser] as const);
  }));
}

/** Returns the BEFORE triggers, each with its references such as `new.a` in lowercase. */
function beforeTriggersOf(
  schema: TableFacts["schema"],
): readonly { readonly event: string; readonly words: ReadonlySet<string> }[] {
  return schema.filter(({ type, sql }) =>
    type === "trigger" && (/ BEFORE \w+ ON /.test(sql) || noteOf(sql)?.assigns?.length)
  )
    .map(({ sql }) => ({
      event: eventOf(sql),
      words: new Set(sql.toLowerCase().replaceAll("`", "").match(/\bnew\.\w+/g)),
    }));
}

const KEYS = `SELECT i.name, i.partial, json_group_array(k.name ORDER BY k.seqno), i.origin,
    json_group_array(k.coll ORDER BY k.seqno)
  FROM pragma_index_list(?1) i JOIN pragma_index_xinfo(i.name) k WHERE i."unique" = 1 AND k.key
  GROUP BY i.seq ORDER BY i.origin <> 'pk', i.seq DESC`;
/** Matches a part of the hidden index in `prefix_keys.ts`. */
const PREFIX_PART = /^substr\((`(?:[^`]|``)+`), 1, (\d+)\)/;

async function keysOf(
  node: Pick<Sql, "query">,
  database: string,
  columns: readonly Column[],
  schema: TableFacts["schema"],
): Promise<Pick<TableFacts, "keys" | "functionalKeys">> {
  const hasIndex = columns.some(({ isIndexed, isId }) => isIndexed && !isId) || schema.length > 1;
  const rows = hasIndex ? await rowsOf(node, database, KEYS, [columns[0]!.table], "linearizable") : [];
  const all = rows.map(([index, isPartial, names, origin, collations]): UniqueKey => {
    const sql = schema.find(({ name }) => name === index)?.sql ?? "";
    const texts = keyPartsOf(sql);
    const parts = (JSON.parse(String(names)) as (string | null)[]).map((name, at) => {
      const [, prefixed = "", length] = name === null ? PREFIX_PART.exec(texts[at]?.text ?? "") ?? [] : [];
      const column = columns.find((each) => each.name === (name ?? plainName(prefixed)));
      const isFolded = JSON.parse(String(collations))[at] === "NOCASE";
      // SQLite reports `name COLLATE NOCASE` as a column, although the key then has another type than the column.
      const isCollated = isFolded && sql !== "" && column?.isMarked === true && column.type.kind === "text" &&
        column.type.collation === "sensitive";
      if (column !== undefined && !isCollated) {
        return { column, length: length === undefined ? undefined : Number(length) };
      }
      const type = isFolded ? typeOfDeclared("text", "insensitive") : UNKNOWN;
      const generatedSql = indexedExpressions(sql)[at];
      return {
        column: { ...columns[0]!, name: "", type, isGenerated: true, generatedSql },
        length: undefined,
      };
    });
    return { index: String(index), isPrimary: origin === "pk", isPartial: isPartial === 1, parts };
  });
  const functionalKeys = all.filter(({ parts }) => parts.some(({ column }) => !columns.includes(column)));
  const keys = all.filter((key) => !functionalKeys.includes(key));
  const isNullable = ({ parts }: UniqueKey): number => Number(parts.some(({ column }) => column.isNullable));
  keys.sort((a, b) => isNullable(a) - isNullable(b));
  const column = columns.find(({ isId }) => isId);
  if (column !== undefined) {
    keys.unshift({
      index: "PRIMARY",
      isPrimary: true,
      isPartial: false,
      parts: [{ column, length: undefined }],
    });
  }
  return { keys, functionalKeys };
}

const FOREIGN_KEYS = `SELECT id, "table", json_group_array("from" ORDER BY seq), json_group_array(
    coalesce("to", (SELECT p.name FROM pragma_table_info(f."table") p WHERE p.pk = f.seq + 1), '') ORDER BY seq),
    on_delete, on_update
  FROM pragma_foreign_key_list(?1) f GROUP BY id ORDER BY id DESC`;

async function foreignKeysOf(
  node: Pick<Sql, "query">,
  database: string,
  columns: readonly Column[],
): Promise<readonly ForeignKey[]> {
  const rows = await rowsOf(node, database, FOREIGN_KEYS, [columns[0]?.table ?? ""], "linearizable");
  return rows.map(([id, parent, from, to, onDelete, onUpdate]) => ({
    id: Number(id),
    columns: (JSON.parse(String(from)) as string[]).flatMap((name) =>
      columns.filter((each) => each.name === name)
    ),
    parent: String(parent),
    parentColumns: JSON.parse(String(to)),
    onDelete: String(onDelete),
    onUpdate: String(onUpdate),
  }));
}

/** Completes a view's column with the type that CREATE VIEW recorded. */
function inView(column: Column, recorded: ViewColumn | undefined): Column {
  if (recorded === undefined) return column;
  const { declared, collation, order, stored } = recorded;
  const type = typeOfDeclared(
    declared,
    collation === "insensitive" || collation === "sensitive" ? collation : "sqlite",
    order === "general" || order === "latin1" || order === "accents" ? order : undefined,
  );
  const facts = { ...column, isMarked: stored?.isMarked !== false, isIndexed: stored?.isIndexed === true };
  // Prefer the type that SQLite reports, because ALTER TABLE may have changed it. If that type is generic,
  // the recorded type is more precise.
  const current = typeOfDeclared(column.declared, "sqlite");
  const isGeneric = current.kind === "text" || current.kind === "binary" || column.declared === "integer";
  const isRecorded = stored === undefined || (isGeneric && type.kind === current.kind);
  return isRecorded ? { ...facts, declared, type } : facts;
}

/** @param text the column's definition, which a view or virtual table lacks */
function columnType(declared: string, text: ColumnText | undefined, isMarked: boolean): MysqlType {
  const named = text?.parts.findLast(({ kind }) => kind === "COLLATE")?.text;
  if (named !== undefined && !/NOCASE|BINARY/i.test(named)) return UNKNOWN;
  const collation: Collation = /NOCASE/i.test(named ?? "")
    ? "insensitive"
    : named !== undefined || isMarked
    ? "sensitive"
    : "sqlite";
  const type = typeOfDeclared(declared, collation, text && orderIn(collationOfColumn(text)));
  if (text === undefined && (type.kind === "text" || type.kind === "binary")) return UNKNOWN;
  // Nothing has enforced the declared range in an unmarked table.
  if ((type.kind === "date" || type.kind === "datetime") && !isMarked) return { ...type, hasAnyForm: true };
  return type.kind === "integer" && !isMarked ? { ...type, bits: 63 } : type;
}

/** Whether the database has a `sqlite_sequence` table. SQLite creates it with the first AUTO_INCREMENT table. */
export async function hasCounters(
  node: Sql,
  database: string,
  schema: "main" | "temp" = "main",
): Promise<boolean> {
  const sql = `SELECT 1 FROM ${schema}.sqlite_schema WHERE name = 'sqlite_sequence'`;
  return (await rowsOf(node, database, sql, [], "linearizable")).length > 0;
}

/** A foreign key. */
export interface Reference {
  readonly id: number;
  readonly child: string;
  readonly from: readonly string[];
  readonly parent: string;
  readonly to: readonly string[];
  /** The constraint name as shown in `information_schema`. */
  readonly name: string;
}

const REFERENCES =
  `SELECT s.name, json_group_array(f."from"), f."table", json_group_array(f."to"), s.sql, f.id
  FROM sqlite_schema s JOIN pragma_foreign_key_list(s.name) f
  WHERE s.type = 'table' AND s.sql LIKE 'CREATE TABLE%REFERENCES%' AND instr(lower(s.sql), lower(?1))
    AND (s.name = ?1 COLLATE NOCASE OR (f."table" = ?1 COLLATE NOCASE
      AND iif(?2 = 'UPDATE', f.on_update, f.on_delete) IN ('NO ACTION', 'RESTRICT')))
  GROUP BY s.name, f.id ORDER BY s.rowid, f.id DESC`;

/** @returns the table's own foreign keys, and the foreign keys that prevent `event` for its rows */
export async function referencesOf(
  node: Sql,
  database: string,
  table: string,
  event: "DELETE" | "UPDATE" = "DELETE",
): Promise<readonly Reference[]> {
  const rows = await rowsOf(node, database, REFERENCES, [table, event], "stale");
  return rows.map(([child, from, parent, to, sql, id]) => ({
    id: Number(id),
    child: String(child),
    from: JSON.parse(String(from)),
    parent: String(parent),
    to: JSON.parse(String(to)),
    name: referenceName(String(sql), String(child), Number(id)) ?? `${child}_ibfk_${id}`,
  }));
}

/** Whether a table or view exists, even if it was only just created. */
export async function hasTable(node: Sql, database: string, table: string): Promise<boolean> {
  const sql = "SELECT 1 FROM sqlite_schema WHERE type IN ('table', 'view') AND name = ? COLLATE NOCASE";
  return (await rowsOf(node, database, sql, [table], "linearizable")).length > 0;
}

const REFERRING = `SELECT f."table", s.name FROM sqlite_schema s JOIN pragma_foreign_key_list(s.name) f
  WHERE s.type = 'table' AND s.sql LIKE 'CREATE TABLE%REFERENCES%'
    AND lower(f."table") IN (SELECT lower(value) FROM json_each(?1))
    AND lower(s.name) NOT IN (SELECT lower(value) FROM json_each(?1))
    AND EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = f."table" COLLATE NOCASE)
  LIMIT 1`;

/**
 * Rejects an attempt to drop or truncate a table that another table references. SQLite would first delete the
 * table's rows, and ON DELETE CASCADE would then delete the referencing rows too.
 * @throws MysqlFailure if another table references one of `tables`
 */
export async function requireUnreferenced(
  node: Sql,
  database: string,
  tables: readonly string[],
  isTruncated: boolean,
): Promise<void> {
  const [found] = await rowsOf(node, database, REFERRING, [JSON.stringify(tables)], "linearizable");
  if (found === undefined) return;
  const [table, other] = found;
  throw isTruncated
    ? new MysqlFailure(
      1701,
      "42000",
      `Cannot truncate a table referenced in a foreign key constraint: '${other}' refers to '${table}'`,
    )
    : new MysqlFailure(
      3730,
      "HY000",
      `Cannot drop table '${table}' referenced by a foreign key constraint on table '${other}'.`,
    );
}

export async function rowsOf(
  node: Pick<Sql, "query">,
  database: string,
  sql: string,
  parameters: readonly SqlParameter[],
  level: ReadLevel,
): Promise<(string | number | null)[][]> {
  try {
    const timeoutMs = LIMITS.requestMsDefault;
    return toRows(
      (await node.query({ database, sql, parameters, level, timeoutMs, ...AS_ROWS })).fields.bytes,
    );
  } catch (error) {
    if (error instanceof NodeError && error.code === "database_not_found") return [];
    throw error;
  }
}
