/** Names that MySQL gives to what has none, and SQLite's names for them. */
import { inBackticks } from "../literals.ts";
import { isSame } from "./definition_tokens.ts";
import type { ConstraintText, Part, TableText } from "./table_text.ts";

/** Keys of two tables may have one name, so that of the table is in front. */
export function ownName(table: string, key: string): string {
  return `${table}.${key}`;
}

/** What a key of this table is called for MySQL's clients. */
export function keyNameOf(table: string, index: string): string {
  const start = ownName(table, "");
  return isSame(index.slice(0, start.length), start) ? index.slice(start.length) : index;
}

/** `ON UPDATE CURRENT_TIMESTAMP`. @param condition `IF NOT EXISTS `, or nothing */
export function keepTime(table: string, column: string, condition = ""): string {
  const [own, changed] = [inBackticks(table), inBackticks(column)];
  return `CREATE TRIGGER ${condition}${
    inBackticks(ownName(table, column))
  } AFTER UPDATE ON ${own} WHEN new.${changed} IS old.${changed}
    BEGIN UPDATE ${own} SET ${changed} = CURRENT_TIMESTAMP WHERE rowid = new.rowid; END`;
}

/** The first of `name`, `name_2`, `name_3` that is free. */
export function freeName(name: string, taken: readonly string[], first = name): string {
  const others = new Set(taken.map((each) => each.toLowerCase()));
  for (let number = 2, free = first;; number += 1) {
    if (!others.has(free.toLowerCase())) return free;
    free = `${name}_${number}`;
  }
}

/** Whether a key finds rows by these columns. */
export function finds(key: readonly (string | null | undefined)[], columns: readonly string[]): boolean {
  return columns.every((column, at) => isSame(key[at] ?? "", column));
}

/** The same table, with a name for each foreign key and each CHECK that is not a part of a column's type. */
export function withNames(table: string, text: TableText): TableText {
  const references = [
    ...text.columns.flatMap(({ parts }) => parts.filter(({ kind }) => kind === "REFERENCES")),
    ...text.constraints.filter(({ kind }) => kind === "FOREIGN"),
  ];
  const taken = [...references, ...text.constraints].flatMap(({ name }) => name ?? []);
  const named = <T extends Part>(part: T): T => {
    const isKey = references.includes(part);
    if (part.name !== undefined || (!isKey && part.kind !== "CHECK")) return part;
    // SQLite numbers them from the last to the first, and so did the names that clients have been told.
    const own = isKey ? `${table}_ibfk` : `${table}_chk`;
    const number = isKey ? references.length - references.indexOf(part) : 1;
    const name = freeName(own, taken, `${own}_${number}`);
    taken.push(name);
    return { ...part, name };
  };
  return {
    ...text,
    columns: text.columns.map((column) => ({
      ...column,
      parts: column.parts.map((part) => part.kind === "REFERENCES" ? named(part) : part),
    })),
    constraints: text.constraints.map((constraint): ConstraintText => named(constraint)),
  };
}
