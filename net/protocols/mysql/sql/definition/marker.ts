/**
 * The table constraints that record how a table stores its values. Their conditions are always true, so they have
 * no effect in stock SQLite.
 */
import { TABLE_MARKER } from "../table_facts.ts";
import { COLLATION_NAMES, type DeclaredCollation } from "./collations.ts";
import type { ConstraintText, Part } from "./table_text.ts";

/** The name prefix of constraints, tables and views that are hidden from MySQL clients. */
export const HIDDEN = "walraft mysql ";
/** The name of the constraint or view that makes a table's or a database's default collation case-sensitive. */
export const CASE_SENSITIVE = `${HIDDEN}case-sensitive`;
/** The names of the constraints or views that record a default collation. The Unicode order needs none. */
export const COLLATION_MARKERS: ReadonlyMap<DeclaredCollation, string> = new Map([
  ["binary", CASE_SENSITIVE],
  ["general", `${HIDDEN}order 1 general`],
  ["latin1", `${HIDDEN}order 1 latin1`],
  ["accents", `${HIDDEN}order 1 accents`],
]);

/** @param has tests whether a table or database has a marker */
export function markedCollation(has: (marker: string) => boolean): DeclaredCollation {
  return COLLATION_MARKERS.entries().find(([, marker]) => has(marker))?.[0] ?? "unicode";
}

/** Like `markedCollation`, but returns SQL for the collation's name, and `has` returns a SQL condition. */
export function markedCollationSql(has: (marker: string) => string): string {
  const cases = [...COLLATION_MARKERS].map(([collation, marker]) =>
    `WHEN ${has(marker)} THEN '${COLLATION_NAMES[collation]}'`
  );
  return `CASE ${cases.join(" ")} ELSE '${COLLATION_NAMES.unicode}' END`;
}

export function isHidden(name: string | undefined): boolean {
  return name?.startsWith(HIDDEN) === true;
}

export function hasMarker(constraints: readonly Part[], marker: string = TABLE_MARKER): boolean {
  return constraints.some(({ name }) => name === marker);
}

export function markersOf(collation: DeclaredCollation): readonly ConstraintText[] {
  const names = [TABLE_MARKER, COLLATION_MARKERS.get(collation)].filter((name) => name !== undefined);
  return names.map((name) => ({ kind: "CHECK", name, text: "CHECK (1)", columns: [] }));
}
