/**
 * The table constraints that record how a table stores its values. Their conditions are always true, so they have
 * no effect in stock SQLite or on an older node.
 */
import { TABLE_MARKER } from "../table_facts.ts";
import type { ConstraintText, Part } from "./table_text.ts";

/** The name prefix of constraints, tables and views that are hidden from MySQL clients. */
export const HIDDEN = "walraft mysql ";
/** The name of the constraint or view that makes a table's or a database's default collation case-sensitive. */
export const CASE_SENSITIVE = `${HIDDEN}case-sensitive`;

export function isHidden(name: string | undefined): boolean {
  return name?.startsWith(HIDDEN) === true;
}

export function hasMarker(constraints: readonly Part[], marker: string = TABLE_MARKER): boolean {
  return constraints.some(({ name }) => name === marker);
}

export function markersOf(ignoresCase: boolean): readonly ConstraintText[] {
  const names = ignoresCase ? [TABLE_MARKER] : [TABLE_MARKER, CASE_SENSITIVE];
  return names.map((name) => ({ kind: "CHECK", name, text: "CHECK (1)", columns: [] }));
}
