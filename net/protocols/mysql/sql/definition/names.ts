/** Generates MySQL's default names for keys and constraints, and maps them to SQLite names. */
import { inBackticks } from "../literals.ts";
import { isSame } from "./definition_tokens.ts";
import { isOfType } from "./implied_values.ts";
import type { ConstraintText, Part, TableText } from "./table_text.ts";

/**
 * Returns the SQLite index name for a key. The name is prefixed with the table name, because MySQL key names
 * are unique only within a table.
 */
export function ownName(table: string, key: string): string {
  return `${table}.${key}`;
}

/** Returns the name under which MySQL clients see an index. */
export function keyNameOf(table: string, index: string): string {
  const start = ownName(table, "");
  return isSame(index.slice(0, start.length), start) ? index.slice(start.length) : index;
}

/** The translation of NOW(3) through NOW(6). */
export const NOW_WITH_FRACTION = "replace(strftime('%Y-%m-%d %H:%M:%f', 'now'), '.000', '')";

/**
 * Returns the current-time SQL for a DEFAULT or ON UPDATE clause. Only tables with `TABLE_MARKER` store
 * milliseconds.
 */
export function nowFor(declared: string, isMarked: boolean): string {
  const hasFraction = isMarked && /^(?:datetime|timestamp)\s*\(\s*[3-6]/i.test(declared);
  return hasFraction ? NOW_WITH_FRACTION : "CURRENT_TIMESTAMP";
}

/**
 * Returns the trigger that implements `ON UPDATE CURRENT_TIMESTAMP`. It stops firing itself once the column
 * has the current time, which matters because REPLACE can turn on recursive triggers.
 * @param now the result of `nowFor`
 * @param condition `IF NOT EXISTS ` or an empty string
 */
export function timestampTrigger(table: string, column: string, now: string, condition = ""): string {
  const [own, changed] = [inBackticks(table), inBackticks(column)];
  return `CREATE TRIGGER ${condition}${
    inBackticks(ownName(table, column))
  } AFTER UPDATE ON ${own} WHEN new.${changed} IS old.${changed} AND new.${changed} IS NOT ${now}
    BEGIN UPDATE ${own} SET ${changed} = ${now} WHERE rowid = new.rowid; END`;
}

/** Returns the first unused name among `name`, `name_2`, `name_3` and so on. */
export function freeName(name: string, taken: readonly string[], first = name): string {
  const others = new Set(taken.map((each) => each.toLowerCase()));
  for (let number = 2, free = first;; number += 1) {
    if (!others.has(free.toLowerCase())) return free;
    free = `${name}_${number}`;
  }
}

/** Whether `columns` is a prefix of the key, so that the key supports lookups by those columns. */
export function finds(key: readonly (string | null | undefined)[], columns: readonly string[]): boolean {
  return columns.every((column, at) => isSame(key[at] ?? "", column));
}

/**
 * Assigns a name to each of the table's foreign keys and CHECK constraints, except for a CHECK that
 * represents a column type.
 */
export function withNames(table: string, text: TableText): TableText {
  const references = [
    ...text.columns.flatMap(({ parts }) => parts.filter(({ kind }) => kind === "REFERENCES")),
    ...text.constraints.filter(({ kind }) => kind === "FOREIGN"),
  ];
  const taken = [...text.columns.flatMap(({ parts }) => parts), ...text.constraints].flatMap(({ name }) =>
    name ?? []
  );
  const named = <T extends Part>(part: T): T => {
    const isKey = references.includes(part);
    if (part.name !== undefined || (!isKey && part.kind !== "CHECK")) return part;
    // Number foreign keys from last to first, as SQLite does, so that the names match those that clients have
    // already seen.
    const own = isKey ? `${table}_ibfk` : `${table}_chk`;
    const number = isKey ? references.length - references.indexOf(part) : 1;
    const name = freeName(own, taken, `${own}_${number}`);
    taken.push(name);
    return { ...part, name };
  };
  const constraints = text.constraints.map((constraint): ConstraintText => named(constraint));
  return {
    ...text,
    columns: text.columns.map((column) => ({
      ...column,
      parts: column.parts.map((part) => isOfType(column, part) ? part : named(part)),
    })),
    constraints,
  };
}
