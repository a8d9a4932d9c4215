/** Functions that parse a CREATE TABLE statement to extract details that SQLite's pragmas do not report. */
import { definitionTokens, isSame, textOf as textBetween } from "../sql/definition/definition_tokens.ts";
import { inMysql, isSqliteOnly } from "../sql/definition/mysql_text.ts";
import { keyNoteOf, noteOf, textAfter } from "../sql/definition/notes.ts";
import { keyPartsOf } from "../sql/definition/prefix_keys.ts";
import { eventOf } from "../../../../core/sql_text/mysql_triggers.ts";
import { COLLATION_NAMES, collationOfColumn, isText, orderIn } from "../sql/definition/collations.ts";
import { hasMarker, isHidden, markedCollation } from "../sql/definition/marker.ts";
import { withNames } from "../sql/definition/names.ts";
import { type ColumnText, type Part, type TableText, tableText } from "../sql/definition/table_text.ts";
import { INVALID_MEMBER, isOfType } from "../sql/definition/implied_values.ts";
import { inBackticks } from "../sql/literals.ts";
import { flag, type Functions, numberOf, strict, textOf } from "./arguments.ts";

/** The most recently parsed table, cached because a query calls these functions once per column. */
let known: { readonly sql: string; readonly text: TableText } | undefined;

/** @param sql a CREATE TABLE statement as stored by SQLite */
function tableOf(sql: string): TableText {
  if (known?.sql !== sql) known = { sql, text: tableText(sql) };
  return known.text;
}

function columnOf(sql: string, name: string): ColumnText | undefined {
  return tableOf(sql).columns.find((column) => isSame(column.name, name));
}

/** Returns the name of foreign key `id`. SQLite numbers foreign keys from last to first. */
export function referenceName(sql: string, table: string, id: number): string | null {
  const { columns, constraints } = withNames(table, tableOf(sql));
  const parts: readonly Part[] = [...columns.flatMap(({ parts }) => parts), ...constraints];
  const references = parts.filter(({ kind }) => kind === "REFERENCES" || kind === "FOREIGN");
  return references[references.length - 1 - id]?.name ?? null;
}

/** Returns the expression of a CHECK constraint or generated column. */
function conditionOf({ text }: Part): string {
  const group = definitionTokens(text).find(({ inner }) => inner !== undefined);
  return group === undefined ? "" : textBetween(text, [group]).slice(1, -1).trim();
}

/** Returns the MySQL text of a CHECK, default or generated column. */
function sourceOf(part: Part): string {
  return noteOf(part.text.slice(0, part.text.lastIndexOf(")") + 1))?.source ?? inMysql(conditionOf(part));
}

/** Returns the parts of a trigger as MySQL reports them. */
export function triggerOf(sql: string, name: string, table: string): Readonly<Record<string, string>> {
  const note = noteOf(sql);
  const head = definitionTokens(sql).find(({ word }) => /^(?:AFTER|INSERT|UPDATE|DELETE)$/.test(word));
  const timing = head?.word === "AFTER" && !note?.assigns?.length ? "AFTER" : "BEFORE";
  const event = eventOf(sql);
  if (note?.source === undefined) {
    return { timing, event, body: `BEGIN ${inMysql(textAfter(sql, "BEGIN"))}`, statement: inMysql(sql) };
  }
  const start = `CREATE TRIGGER ${inBackticks(name)} ${timing} ${event} ON ${
    inBackticks(table)
  } FOR EACH ROW`;
  return { timing, event, body: note.source, statement: `${start} ${note.source}` };
}

/** See `forms/columns.ts`. */
const TYPE_NAME =
  /^(?:json|\w*int(?: unsigned)?|(?:var)?binary(?:\(\d+\))?|set\([^]*\)|(?:decimal|float|double)\S* unsigned|\S+ unsigned zerofill)$/;

/** Returns the column's MySQL type if SQLite stores the column under a different type name. */
export function mysqlTypeOf(column: ColumnText): string | undefined {
  const values = column.parts.find((part) => isOfType(column, part));
  if (values === undefined) return column.parts.find((part) => TYPE_NAME.test(part.name ?? ""))?.name;
  const list = definitionTokens(conditionOf(values)).at(-1)?.text ?? "";
  const members = list.endsWith(`${INVALID_MEMBER})`)
    ? `${list.slice(0, -INVALID_MEMBER.length - 1)})`
    : list;
  return `enum${members.replaceAll(/'\s*,\s*'/g, "','")}`;
}

export const SCHEMA_FUNCTIONS: Functions = {
  ignores_case: strict(2, "executor", ([sql, name]) => {
    const column = columnOf(textOf(sql), textOf(name));
    return flag(
      column?.parts.some(({ kind, text }) => kind === "COLLATE" && /NOCASE/i.test(text)) === true,
    );
  }),
  /**
   * Returns the column's original MySQL type if SQLite stores it under a different type name, and NULL
   * otherwise.
   */
  type_name: strict(2, "executor", ([sql, name]) => {
    const column = columnOf(textOf(sql), textOf(name));
    return (column && mysqlTypeOf(column)) ?? null;
  }),
  /**
   * Returns the collations that SHOW CREATE TABLE must name to preserve each `TextOrder`, as a JSON object. The key is a
   * column name, or an empty string for the table.
   */
  declared_orders: strict(1, "executor", ([sql]) => {
    const { columns, constraints } = tableOf(textOf(sql));
    const table = markedCollation((marker) => hasMarker(constraints, marker));
    const names = columns.filter((column) => isText(column) && mysqlTypeOf(column) !== "json").flatMap(
      (column) => {
        const own = collationOfColumn(column);
        return own !== table && (orderIn(own) ?? orderIn(table)) ? [[column.name, COLLATION_NAMES[own]]] : [];
      },
    );
    if (orderIn(table)) names.push(["", COLLATION_NAMES[table]]);
    return JSON.stringify(Object.fromEntries(names));
  }),
  table_comment: strict(1, "executor", ([sql]) => tableOf(textOf(sql)).comment ?? null),
  column_comment: strict(
    2,
    "executor",
    ([sql, name]) => columnOf(textOf(sql), textOf(name))?.comment ?? null,
  ),
  /** Returns the note of a CREATE INDEX statement as a JSON object. */
  key_note: strict(1, "executor", ([sql]) => JSON.stringify(keyNoteOf(textOf(sql)) ?? {})),
  generated_from: strict(2, "executor", ([sql, name]) => {
    const part = columnOf(textOf(sql), textOf(name))?.parts.find(({ kind }) => kind === "GENERATED");
    return part === undefined ? null : sourceOf(part);
  }),
  /** Returns the expression of a parenthesized default. */
  default_from: strict(2, "executor", ([sql, name]) => {
    const part = columnOf(textOf(sql), textOf(name))?.parts.find(({ kind }) => kind === "DEFAULT");
    return part?.text.endsWith(")") ? sourceOf(part) : null;
  }),
  view_query: strict(
    1,
    "executor",
    ([sql]) => noteOf(textOf(sql))?.source ?? inMysql(textAfter(textOf(sql), "AS")),
  ),
  /** Returns the recorded type and collation of a view's column as a JSON object. */
  view_column: strict(2, "executor", ([sql, name]) => {
    const column = noteOf(textOf(sql))?.columns?.find((each) => isSame(each.name, textOf(name)));
    return column === undefined ? null : JSON.stringify(column);
  }),
  trigger_parts: strict(
    3,
    "executor",
    ([sql, name, table]) => JSON.stringify(triggerOf(textOf(sql), textOf(name), textOf(table))),
  ),
  /**
   * Returns the prefix length or the expression of one key part. The first argument is a CREATE INDEX
   * statement, or a CREATE TABLE statement for the primary key.
   */
  key_part: strict(2, "executor", ([given, at]) => {
    const sql = textOf(given);
    const key = sql.startsWith("CREATE TABLE")
      ? tableOf(sql).constraints.find(({ kind }) => kind === "PRIMARY")?.text
      : sql;
    const { text, length } = keyPartsOf(key ?? "")[numberOf(at)] ?? {};
    if (text === undefined || length !== undefined) return length ?? null;
    const bare = text.replace(/\s(?:ASC|DESC)$/i, "");
    const inner = definitionTokens(bare).length === 1 && bare.startsWith("(") ? bare.slice(1, -1) : bare;
    return noteOf(inner)?.source ?? inMysql(inner);
  }),
  reference_name: strict(
    3,
    "executor",
    ([sql, table, id]) => referenceName(textOf(sql), textOf(table), numberOf(id)),
  ),
  /** Returns the table's CHECK constraints as a JSON array of [name, condition] pairs. */
  checks: strict(2, "executor", ([sql, table]) => {
    const { columns, constraints } = withNames(textOf(table), tableOf(textOf(sql)));
    const checks = [...columns.flatMap(({ parts }) => parts), ...constraints]
      .filter(({ kind, name }) => kind === "CHECK" && name !== undefined && !isHidden(name));
    return JSON.stringify(checks.map((check) => {
      const isLost = noteOf(check.text)?.source === undefined && isSqliteOnly(check.text);
      return [check.name, isLost ? null : sourceOf(check)];
    }));
  }),
};
