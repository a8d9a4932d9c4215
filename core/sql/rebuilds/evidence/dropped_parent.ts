/**
 * Decides what a DROP TABLE meant, from where the table's rows went and what takes its place. `../README.md` has the
 * rules. The writer and `local()` share them.
 */
import { isNamedAfter, wasCopiedByRow } from "./hidden_copies.ts";
import { foldCase } from "../../../sql_text/sql_tokens.ts";
import type { ScriptEvidence } from "../../../sql_text/statement_options.ts";
import { isResolved, referencesTo } from "../../../sql_text/table_references.ts";
import type { CopyFinder } from "./copy_finder.ts";
import type { Lineage, TableId } from "./lineage.ts";
import { RowSample } from "./row_sample.ts";
import { keyOf, nameOf, type TableCatalog, type TableKey } from "./table_catalog.ts";

/** A referenced table that was dropped while its rows may still exist elsewhere. */
export interface DroppedParent {
  /** The name in lowercase. It follows a table that takes the name and is renamed again. */
  readonly name: string;
  readonly id: TableId;
  /** The tables that referred to it. */
  readonly children: ReadonlySet<TableId>;
  readonly sample: RowSample;
  /** `Lineage.createdCount` at the drop. */
  readonly createdCount: number;
  /** Whether the SQL reads like a rebuild. This can turn an outcome into `unclear`, but never into `rebuilt`. */
  readonly looksRebuilt: boolean;
  /** Whether the transaction, script or connection has put most of the same rows into another table. */
  readonly hasOwnCopy: boolean;
  /** Whether it has made a copy of any kind, and therefore probably expects the referring rows to stay. */
  readonly wasCopied: boolean;
  /** Whether the client has read a copy since the drop, and could thus be inserting changed rows from it. */
  readonly wasCopyRead: boolean;
  /** Whether the new table was found to have no key that a row referred to. A partial sample cannot show that. */
  readonly hasNewKeys?: boolean;
  /** The tables into which the client had copied the rows. */
  readonly ownCopies: readonly TableId[];
  /** The tables with the same rows that the transaction, script or connection did not fill. */
  readonly foundCopies: readonly TableId[];
}

/**
 * - `missing`, `empty`: the name has no table, or the table has no rows.
 * - `rebuilt`: it has the old rows, possibly changed or filtered.
 * - `replaced`: it has other rows, some of which have the old keys.
 * - `unrelated`: it has other rows with other keys.
 * - `unclear`: the evidence points both ways.
 */
export type Outcome = "missing" | "empty" | "rebuilt" | "replaced" | "unrelated" | "unclear";

export interface Examination {
  readonly catalog: TableCatalog;
  readonly finder: CopyFinder;
  readonly lineage: Lineage;
  /** The tables that the transaction has created or written to. */
  readonly written: ReadonlySet<TableKey>;
  readonly script: ScriptEvidence;
  readonly looksRebuilt: boolean;
  /** A table that has taken the name of one of these is that drop's outcome, and not a copy for this one. */
  readonly earlierDrops: readonly DroppedParent[];
}

/**
 * Call this just before a referenced table is dropped.
 * @returns undefined if its rows went nowhere, so that the drop cannot be part of a rebuild
 */
export function examineDrop(
  name: string,
  { catalog, finder, lineage: before, written, script, looksRebuilt, earlierDrops }: Examination,
): { readonly drop: DroppedParent; readonly lineage: Lineage } | undefined {
  const table = keyOf("main", name);
  const key = referencedKey(catalog, name);
  if (key === undefined) return undefined;
  const id = before.idOf(table);
  const children = referencesTo(catalog.query, name).map(({ child }) => keyOf("main", child));
  const isOutside = (other: TableKey): boolean => other !== table && !children.includes(other);
  const dropped = new Set([table, ...earlierDrops.map((drop) => keyOf("main", drop.name))]);
  const others = catalog.tables().filter((other) => !dropped.has(other));
  const sample = new RowSample(catalog, table, key);
  const copies = finder.find(sample, others);
  const isOwn = (other: TableKey): boolean =>
    written.has(other) || script.hasFilledAll === true ||
    [...script.filled, ...script.copies].includes(nameOf(other));
  // A table that others refer to has a purpose of its own, even if it shares a column such as a sort order.
  const own = copies.filter((copy) =>
    copy.hasMostRows && isOutside(copy.table) && isOwn(copy.table) &&
    referencesTo(catalog.query, nameOf(copy.table)).every(({ child }) =>
      foldCase(child) === nameOf(copy.table)
    )
  );
  // The writer has not seen the script's earlier transactions, so it relies on what the script reports.
  const earlier = others.filter((other) =>
    script.copies.includes(nameOf(other)) && typeof before.idOf(other) === "string" && isOutside(other) &&
    catalog.countOf(other, 1) > 0
  );
  const derived = before.tablesDerivedFrom(id).filter(isOutside);
  // The script's earlier batches count as its transaction would, except that the drop alone does not fail.
  const namesakes = new Set(script.filled.filter((other) => isNamedAfter(other, name)));
  const looksStaged = looksRebuilt || wasCopiedByRow(catalog.query, name, namesakes);
  if (!looksStaged && copies.length + earlier.length + derived.length === 0) return undefined;
  let lineage = before.withCopies(earlier, id);
  for (const other of earlier) {
    const isMixed = script.filled.includes(nameOf(other));
    lineage = lineage.afterLiteralRows(other, isMixed ? Infinity : 0);
  }
  lineage = lineage.withCopies(copies.flatMap((copy) => copy.isCertain ? [copy.table] : []), id);
  const isNewAndFull = (other: TableKey): boolean =>
    typeof before.idOf(other) === "number" && catalog.countOf(other, sample.rowCount) === sample.rowCount;
  const drop = {
    name,
    id,
    children: new Set(children.map((child) => before.idOf(child))),
    sample,
    createdCount: before.createdCount,
    looksRebuilt: looksStaged,
    hasOwnCopy: own.some(({ isCertain }) => isCertain),
    wasCopied: looksRebuilt || own.length > 0 || earlier.length > 0 || derived.some(isNewAndFull),
    wasCopyRead: false,
    ownCopies: [...derived, ...earlier].map((other) => before.idOf(other)),
    foundCopies: copies.filter((copy) => !isOwn(copy.table)).map((copy) => before.idOf(copy.table)),
  };
  return { drop, lineage };
}

/** @param lineage must be resolved */
export function outcomeOf(drop: DroppedParent, catalog: TableCatalog, lineage: Lineage): Outcome {
  const { name, id, children, sample } = drop;
  const table = keyOf("main", name);
  if (!catalog.isTable(table)) return "missing";
  if (catalog.countOf(table, 1) === 0) return "empty";
  const sources = lineage.sourcesOf(table);
  const key = referencedKey(catalog, name);
  if (key?.length !== sample.key.length) return sources.has(id) ? "rebuilt" : "replaced";
  const { verdict, sharedKeys, changedKeys } = sample.compare(table, key);
  if (sources.has(id)) {
    // A copy may have lost some rows, and received others with their keys.
    const oldKeysMax = sharedKeys + sample.rowCount - sample.size;
    const rowCount = catalog.countOf(table);
    const addedRows = Math.max(0, rowCount - oldKeysMax);
    // If every old key was copied, the other rows only overwrote copied ones, as an UPDATE would.
    if (rowCount - addedRows <= lineage.keysCopiedTo(catalog, table, id, sample.rowCount)) return "rebuilt";
    const otherRows = lineage.rowsUnrelatedTo(table, new Set([id, ...children])) - addedRows;
    return changedKeys > 0 && changedKeys <= otherRows ? "unclear" : "rebuilt";
  }
  if (sharedKeys === 0 && drop.hasNewKeys) return "unrelated";
  const isStaged = [lineage.idOf(table), ...sources]
    .some((each) => typeof each === "string" || each <= drop.createdCount);
  if (verdict === "same" && (isStaged || drop.hasOwnCopy)) return "rebuilt";
  if (verdict !== "other" && (isStaged || drop.wasCopied)) return "unclear";
  if (sharedKeys === 0) return "unrelated";
  return drop.looksRebuilt && (isStaged || drop.wasCopyRead) ? "unclear" : "replaced";
}

/** Returns the name of the table that supplied a rebuilt table's rows, if the client did not fill it. */
export function foundSourceOf(
  { name, ownCopies, foundCopies }: DroppedParent,
  lineage: Lineage,
): string | undefined {
  const table = keyOf("main", name);
  const isSource = (id: TableId): boolean => id === lineage.idOf(table) || lineage.sourcesOf(table).has(id);
  const found = ownCopies.some(isSource) ? undefined : foundCopies.find(isSource);
  return typeof found === "string" ? nameOf(found) : undefined;
}

/** Returns the columns that other tables refer to. If there are several such keys, any one will do. */
function referencedKey(catalog: TableCatalog, name: string): string[] | undefined {
  const references = referencesTo(catalog.query, name).filter(isResolved);
  const reference = references.find(({ child }) => foldCase(child) !== name) ?? references[0];
  return reference?.columns.map(({ to }) => to);
}
