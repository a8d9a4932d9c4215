/**
 * SQLite cannot change NEW, so SET NEW and ON UPDATE CURRENT_TIMESTAMP update the row after it is written. That
 * second write must not fire the table's update triggers. The writing trigger therefore sets `last_insert_rowid()` to
 * a sentinel, which the other triggers check. SQLite restores the value when the writing trigger ends.
 */
import { eventOf, GUARD, SENTINEL, type StoredTrigger } from "../../../../../core/sql_text/mysql_triggers.ts";
import { inBackticks, quoted } from "../literals.ts";
import { definitionTokens } from "./definition_tokens.ts";
import { HIDDEN } from "./marker.ts";
import { noteOf } from "./notes.ts";

/** Triggers keep their working state in this table. It is empty between statements. */
export const SCRATCH = inBackticks(`${HIDDEN}triggers`);
export const CREATE_SCRATCH = `CREATE TABLE IF NOT EXISTS ${SCRATCH} (name TEXT, branch INTEGER)`;

const lastRowid = (value: string): string =>
  `INSERT INTO ${SCRATCH} (rowid) VALUES (${value}); DELETE FROM ${SCRATCH} WHERE rowid = ${value}`;
export const SUSPEND = lastRowid(SENTINEL);
export const RESUME = lastRowid("0");

/** Whether the trigger implements ON UPDATE CURRENT_TIMESTAMP. See `timestampTrigger`. */
export function isTimestampTrigger({ name, sql }: StoredTrigger): boolean {
  return name.includes(".") && sql.endsWith(" WHERE rowid = new.rowid; END") && noteOf(sql) === undefined;
}

/** Whether a delete trigger follows MySQL's rules. Triggers from release 0.4 or other protocols follow SQLite's. */
export function isMysqlDeleteTrigger({ sql }: StoredTrigger): boolean {
  return eventOf(sql) === "DELETE" && sql.includes(`WHEN ${GUARD}`);
}

/**
 * Returns the condition that a table's only update triggers are timestamp triggers. It is evaluated at run time,
 * because the table may gain triggers after the condition is stored.
 */
export function hasOnlyTimestamps(table: string): string {
  return "(SELECT min(name LIKE '%.%' AND sql LIKE '% WHERE rowid = new.rowid; END') FROM sqlite_schema " +
    `WHERE type = 'trigger' AND tbl_name = ${quoted(table)} COLLATE NOCASE ` +
    "AND substr(sql, instr(sql, ' ON '), -6) NOT IN ('INSERT', 'DELETE')) IS 1";
}

/**
 * Returns statements that recreate a table's timestamp triggers with the sentinel check. Recreating these
 * triggers also makes them fire first.
 */
export function guardedTimestamps(triggers: readonly StoredTrigger[]): readonly string[] {
  return triggers.filter(isTimestampTrigger).flatMap(({ name, sql }) => {
    const tokens = definitionTokens(sql);
    const [when, begin] = ["WHEN", "BEGIN"].map((keyword) =>
      tokens.find(({ word }) => word === keyword)?.end
    );
    const guarded = sql.includes(GUARD)
      ? sql
      : `${sql.slice(0, when)} ${GUARD} AND${sql.slice(when, begin)} ${SUSPEND};${sql.slice(begin)}`;
    return [CREATE_SCRATCH, `DROP TRIGGER ${inBackticks(name)}`, guarded];
  });
}
