/** Counts the changed rows of each table without reading them, and names the changed tables that the feed omits. */
import type { PageNumber } from "../../base/ids.ts";
import type { ComparedDatabase } from "../diff/compared_database.ts";
import type { BtreeFile } from "./btree_file.ts";
import { type FeedTable, rootPages } from "./feed_tables.ts";
import type { Side } from "./row_lookups.ts";
import type { TouchedTrees } from "./touched_trees.ts";
import { differingCells, TreeCursor } from "./tree_difference.ts";

/** The counts are of stored rows, so a row that REPLACE gave a new rowid counts as deleted and inserted. */
export interface TableSummary {
  readonly table: string;
  inserted: number;
  updated: number;
  deleted: number;
}

export interface ChangeSummary {
  readonly tables: readonly TableSummary[];
  readonly omitted: readonly string[];
}

/** A b-tree that is not in the change feed. */
export interface OmittedTree extends FeedTable {
  /** The virtual table that stores its data in this tree, or else the tree's own name. */
  readonly owner: string;
}

/** The trees have no keys, which suffices to find their first difference. */
export function omittedTrees(
  database: ComparedDatabase,
  file: BtreeFile,
  feed: readonly FeedTable[],
): OmittedTree[] {
  const roots = rootPages(database);
  const definitions = database.definitions().filter(({ type }) => type === "table");
  const names = new Set(definitions.map(({ name }) => name));
  const inFeed = new Set(feed.map(({ name }) => name));
  return definitions.flatMap(({ name, sql, isInternal }): OmittedTree[] => {
    const root = roots.get(name);
    if (root === undefined || inFeed.has(name)) return [];
    const prefix = name.replace(/_[^_]*$/, "");
    const owner = isInternal && names.has(prefix) && !roots.has(prefix) ? prefix : name;
    const { hasRowids } = file.page(root);
    return [{
      name,
      owner,
      sql,
      root,
      hasRowids,
      columns: [],
      rowidName: undefined,
      key: [],
      keyPositions: [],
    }];
  });
}

/** @param touched undefined if the older state is an empty database */
export function summarize(
  files: Record<Side, BtreeFile>,
  olderRoots: ReadonlyMap<string, PageNumber>,
  newer: { readonly tables: readonly FeedTable[]; readonly omitted: readonly OmittedTree[] },
  touched: TouchedTrees | undefined,
): ChangeSummary {
  const differences = (table: FeedTable, where: TouchedTrees | undefined) => {
    const before = new TreeCursor(files.before, olderRoots.get(table.name) ?? 0);
    const after = new TreeCursor(files.after, table.root);
    return differingCells(table, before, after, where).filter((cells) => cells !== undefined);
  };
  const tables = newer.tables.map((table) => {
    const counts = { table: table.name, inserted: 0, updated: 0, deleted: 0 };
    for (const { before, after } of differences(table, touched)) {
      counts[before === undefined ? "inserted" : after === undefined ? "deleted" : "updated"]++;
    }
    return counts;
  });
  // The ancestors of changed pages are known only in the feed's tables.
  const anywhere = touched && { ...touched, hasAncestors: false };
  const changed = newer.omitted.filter((tree) => !differences(tree, anywhere).next().done);
  return {
    tables: tables.filter(({ inserted, updated, deleted }) => inserted + updated + deleted > 0),
    omitted: [...new Set(changed.map(({ owner }) => owner))],
  };
}
