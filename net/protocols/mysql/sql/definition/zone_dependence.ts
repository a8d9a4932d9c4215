/** Finds the views and triggers whose stored SQL, which runs in UTC, may give another result in the client's zone. */
import { eventOf, timestampOf } from "../../../../../core/sql_text/mysql_triggers.ts";
import { foldCase, nameOf, tokensOf } from "../../../../../core/sql_text/sql_tokens.ts";
import { holdsUtc, USES_ZONE, zoneOf } from "../expressions/session_zone.ts";
import { made, type Token } from "../grammar/statement.ts";
import { inBackticks, toBinary } from "../literals.ts";
import type { RowWrite } from "../row_write.ts";
import { requireDefault } from "../setting_effects.ts";
import type { SqlWriter } from "../sql_writer.ts";
import type { Column, TableFacts } from "../table_facts.ts";
import { isSame } from "./definition_tokens.ts";
import { noteOf } from "./notes.ts";
import { isTimestampTrigger } from "./trigger_guards.ts";
import { expressionIgnoresZone, ignoresZone } from "./zone_trial.ts";
import { sourceOfPart } from "./mysql_text.ts";
import { tableText } from "./table_text.ts";

type Definition = TableFacts["schema"][number];

/** Matches SQL that uses a table's columns without naming them. */
const USES_ALL_COLUMNS =
  /(?:SELECT|DISTINCT|ALL|[,.])\s*\*(?! FROM \((?:SELECT|VALUES|WITH))|\bNATURAL\b|INTO \S+ (?:VALUES|SELECT|WITH)/i;
const ENDS_TABLES = /^(?:SELECT|VALUES|SET|WHERE|GROUP|WINDOW|ORDER|LIMIT|;)$/;

const tokenOf = (name: string): Token => made("word", inBackticks(toBinary(name)));

/**
 * Whether a view or trigger may read the clock, convert a Unix time or use a TIMESTAMP column, either directly or
 * through defaults, views and other triggers.
 * @param owner the view, or the trigger's table
 */
export function dependsOnZone(
  writer: SqlWriter,
  database: Token,
  owner: TableFacts,
  definition: Definition,
  seen = new Set<string>(),
): boolean {
  const { type, sql } = definition;
  if (seen.has(sql)) return false;
  seen.add(sql);
  const stamped = timestampOf(definition)?.column;
  if (stamped !== undefined) return !holdsUtc(owner.columns.find(({ name }) => isSame(name, stamped)));
  if (USES_ZONE.test(sql) || /UNIX_?TIME/i.test(noteOf(sql)?.source ?? "")) return true;
  const words = new Set(tokensOf(sql).map((token) => foldCase(nameOf(token))));
  const isNamed = ({ name }: Column): boolean => words.has(foldCase(name));
  if (type === "trigger" && owner.columns.filter(holdsUtc).some(isNamed)) return true;
  const usesAll = USES_ALL_COLUMNS.test(sql);
  return tablesIn(sql).some(([name, event]) => {
    if (name.startsWith("sqlite_") || isSame(name, owner.schema[0]!.name)) return false;
    const table = writer.tableFacts({ database, table: tokenOf(name) });
    const isAffected = (column: Column): boolean =>
      holdsUtc(column) || needsLocalTime(writer, table, column)
        ? usesAll || isNamed(column)
        : event === "INSERT" && USES_ZONE.test(column.defaultSql ?? "");
    const isUsed = (each: Definition): boolean =>
      each.type === "view" || (each.type === "trigger" && eventOf(each.sql) === event);
    return table.columns.some(isAffected) ||
      table.schema.some((each) => isUsed(each) && dependsOnZone(writer, database, table, each, seen));
  });
}

/** @throws MysqlFailure if one of the write's triggers, checks or generated columns would use UTC in place of the client's zone */
export function requireNoZoneInSchema(writer: SqlWriter, { table, verb, isUpsert }: RowWrite): void {
  if (zoneOf(writer) === undefined) return;
  if (verb !== "DELETE") requireNoZoneInExpressions(writer, table);
  const replaces = writer.statement.tokens[0]!.word === "REPLACE";
  const events = [verb, ...isUpsert ? ["UPDATE"] : replaces ? ["DELETE"] : []];
  const found = table.schema.find((each) =>
    each.type === "trigger" && events.includes(eventOf(each.sql)) && !isTimestampTrigger(each) &&
    dependsOnZone(writer, tokenOf(writer.database ?? writer.facts.database), table, each) &&
    !ignoresZone(writer, table, each.sql)
  );
  if (found === undefined) return;
  requireDefault(writer.facts, "time_zone", `Using the trigger ${found.name}, which computes times in UTC,`);
}

function requireNoZoneInExpressions(writer: SqlWriter, table: TableFacts): void {
  const [{ type, name, sql } = { type: "", name: "", sql: "" }] = table.schema;
  if (type !== "table" || (!table.columns.some(holdsUtc) && !/unixepoch/.test(sql))) return;
  const { columns, constraints } = tableText(sql);
  const parts = [
    ...columns.flatMap(({ parts }, at) => parts.map((part) => [part, table.columns[at]] as const)),
    ...constraints.map((part) => [part, undefined] as const),
  ];
  for (const [part, column] of parts) {
    if (part.kind !== "CHECK" && part.kind !== "GENERATED") continue;
    const target = part.kind === "GENERATED" ? column : undefined;
    if (!usesLocalTime(writer, table, part.text, sourceOfPart(part), target)) continue;
    const what = target === undefined ? `a check of ${name}` : `the generated column ${target.name}`;
    requireDefault(writer.facts, "time_zone", `Using ${what}, which computes times in UTC,`);
  }
}

/** @throws MysqlFailure if the column is virtual, and MySQL would compute another value in the client's zone */
export function requireNoZoneInColumn(writer: SqlWriter, column: Column | undefined): void {
  if (column?.isVirtual !== true || zoneOf(writer) === undefined) return;
  const database = tokenOf(writer.database ?? writer.facts.database);
  if (!needsLocalTime(writer, writer.tableFacts({ database, table: tokenOf(column.table) }), column)) return;
  requireDefault(
    writer.facts,
    "time_zone",
    `Reading the virtual column ${column.name}, which computes times in UTC,`,
  );
}

/** Whether a column is virtual, and its value depends on the zone. */
function needsLocalTime(
  writer: SqlWriter,
  table: TableFacts,
  column: Column,
  seen = new Set<Column>(),
): boolean {
  if (column.isVirtual !== true || seen.has(column)) return false;
  seen.add(column);
  const own = tableText(table.schema[0]!.sql).columns.find(({ name }) => isSame(name, column.name));
  const part = own?.parts.find(({ kind }) => kind === "GENERATED");
  return part !== undefined && usesLocalTime(writer, table, part.text, sourceOfPart(part), column, seen);
}

/**
 * Whether the value of a check or generated column depends on the zone.
 * @param sql text that names the columns and functions that the expression uses
 * @param source the MySQL expression, if it is known
 * @param target the generated column
 */
export function usesLocalTime(
  writer: SqlWriter,
  table: TableFacts,
  sql: string,
  source: string | undefined,
  target: Column | undefined,
  seen = new Set<Column>(),
): boolean {
  const words = new Set(tokensOf(sql).map((token) => foldCase(nameOf(token))));
  const used = table.columns.filter(({ name }) => words.has(foldCase(name)) && name !== target?.name);
  if (used.some((column) => needsLocalTime(writer, table, column, seen))) return true;
  if (!used.some(holdsUtc) && !holdsUtc(target) && !/unixepoch|FROM_UNIXTIME\s*\(/i.test(sql)) return false;
  return source === undefined || !expressionIgnoresZone(writer, table, source, target);
}

/** Returns the names in a definition that may be tables, each with SELECT or the kind of write. */
function tablesIn(sql: string): readonly (readonly [name: string, event: string])[] {
  const tables: [string, string][] = [];
  const enclosing: boolean[] = [];
  let [isInFrom, previous, target] = [false, "", ""];
  /** The events for the next name, if it is a table. */
  let events: readonly string[] = [];
  for (const token of tokensOf(sql)) {
    const word = token.text.toUpperCase();
    if (word === "(") {
      enclosing.push(isInFrom);
      isInFrom = events.length > 0;
    } else if (word === ")") isInFrom = enclosing.pop() ?? false;
    else if (word === "FROM" || word === "JOIN" || (word === "," && isInFrom)) {
      [isInFrom, events] = [true, [previous === "DELETE" ? previous : "SELECT"]];
    } else if (word === "INTO") events = previous === "REPLACE" ? ["INSERT", "DELETE"] : ["INSERT"];
    else if (word === "UPDATE" && previous === "DO") tables.push([target, word]);
    else if (word === "UPDATE" && (previous === "BEGIN" || previous === ";")) events = [word];
    else if (ENDS_TABLES.test(word)) [isInFrom, events] = [false, []];
    else if (word !== "OR" && previous !== "OR" && word !== "." && sql[token.end] !== ".") {
      for (const event of events) tables.push([nameOf(token), event]);
      if (events[0] === "INSERT") target = nameOf(token);
      events = [];
    }
    previous = word;
  }
  return tables;
}
