import { type ChangePlace, formatPosition, invalidPosition } from "./change_position.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { schemaCookieOf } from "../../pages/database_header.ts";
import { type ComparedDatabase, folded } from "../diff/compared_database.ts";
import type { PageSource } from "../page_source.ts";
import type { EncodedFields, ResultFormat } from "../values.ts";
import { BtreeFile } from "./btree_file.ts";
import type { HolderHints } from "./changed_chains.ts";
import { omittedTrees, summarize } from "./change_summary.ts";
import {
  type ChangeDetail,
  encodeChanges,
  encodeProduced,
  encodeSummary,
  type LazyRow,
  type PlacedChange,
} from "./encode_changes.ts";
import { type FeedTable, feedTables, rootPages } from "./feed_tables.ts";
import { changesOf, type Lookup, lookUp, lookupsOf, type Side } from "./row_lookups.ts";
import { scanRows } from "./scanned_rows.ts";
import { findTouchedTrees, listedPagesMax, scannedTrees, type TouchedTrees } from "./touched_trees.ts";
import { differingCells, TreeCursor } from "./tree_difference.ts";

export interface ChangesTask {
  /** The indexes for positions. If `from` is 0, the older state is an empty database. */
  readonly from: LogIndex;
  readonly to: LogIndex;
  /** Where to continue. Defaults to the beginning. */
  readonly place?: ChangePlace | undefined;
  /** Defaults to all tables. */
  readonly tables?: readonly string[] | undefined;
  readonly detail?: ChangeDetail | undefined;
  readonly changesMax: number;
  /** The maximum encoded size of a part. Default: no limit. */
  readonly bytesMax?: number | undefined;
}

export interface ChangesPart {
  /** The field `changes`. */
  readonly fields: EncodedFields;
  /** Where the next part starts. Undefined if this part is the last. */
  readonly next?: ChangePlace | undefined;
  /** If true, a table was created, dropped or altered, and there are no changes. */
  readonly isSchemaChanged: boolean;
  /** If true, the part exceeded `bytesMax`, and there are no changes. */
  readonly isTooLarge?: boolean | undefined;
}

export interface DatabaseState {
  readonly pages: PageSource;
  /** Runs SQL on this state. Switching between the states has a cost. */
  inspect<T>(work: (database: ComparedDatabase) => T): T;
}

interface ComparedStates {
  /** Undefined for an empty database. */
  readonly before: DatabaseState | undefined;
  readonly after: DatabaseState;
  /** Returns the pages that were written between the two states, or undefined if there are too many. */
  changedPages(countMax: number): readonly PageNumber[] | undefined;
  isChanged(page: PageNumber): boolean;
}

/** The keys of one differing b-tree entry. */
interface Entry {
  readonly place: ChangePlace;
  readonly lookups: readonly Lookup[];
}

/** The entries for one part. `next` is set if the search stopped at a limit. */
interface FoundEntries {
  readonly entries: readonly Entry[];
  readonly next?: ChangePlace;
}

const NO_PAGES: PageSource = { pageSize: 512, pageCount: () => 0, readPage: () => false };
/** The approximate size of a change without its rows. */
const CHANGE_BYTES = 128;
/** A part ends after reading this many pages, even if it found no change. That takes about 0.1 s. */
const PAGE_READS_MAX = 8_192;
/** Consumers at different positions read different differences concurrently. Each takes up to 5 MiB. */
const UNFINISHED_MAX = 4;

/** Computes the row changes of one database. It keeps caches between calls, but never depends on them. */
export class ChangeReader {
  readonly #tablesByCookie = new RecentMap<string, readonly FeedTable[]>(2);
  readonly #hints: HolderHints = {};
  /** Kept while a difference is read in parts, so that each part need not read all changed pages. */
  readonly #unfinished = new RecentMap<string, TouchedTrees>(UNFINISHED_MAX);

  /** @throws NodeError */
  read(states: ComparedStates, task: ChangesTask, format: ResultFormat): ChangesPart {
    const files = {
      before: new BtreeFile(states.before?.pages ?? NO_PAGES),
      after: new BtreeFile(states.after.pages),
    };
    const hasDocuments = task.detail === "stored" && task.tables !== undefined;
    const [older, newer] = selectTables(
      this.#tablesOf(states.before, files.before, hasDocuments),
      this.#tablesOf(states.after, files.after, hasDocuments),
      task.tables,
    );
    if (states.before !== undefined && !haveSameDefinitions(older, newer)) {
      return { fields: encodeChanges([], format), isSchemaChanged: true };
    }
    const key = JSON.stringify([task.from, task.to, task.tables]);
    const listed = states.before && (this.#unfinished.get(key) ?? this.#list(states, files.after, newer));
    const touched = states.before && (listed ?? scannedTrees(files.after, states.isChanged));
    if (task.detail === "summary") {
      const olderRoots = (files.before.pageCount > 0 && states.before?.inspect(rootPages)) || new Map();
      const inFeed = this.#tablesOf(states.after, files.after);
      const omitted = files.after.pageCount === 0
        ? []
        : states.after.inspect((database) => omittedTrees(database, files.after, inFeed));
      const summary = summarize(files, olderRoots, { tables: newer, omitted }, touched);
      return { fields: encodeSummary(summary, format), isSchemaChanged: false };
    }
    const found = findEntries(files, older, newer, touched, task);
    const read = states.before === undefined ? readInserts : readChanges;
    const { fields, next } = read(found, states, files.after, task, format);
    if (next !== undefined && listed !== undefined) this.#unfinished.set(key, listed);
    else this.#unfinished.delete(key);
    if (fields.bytes.length <= (task.bytesMax ?? Infinity)) return { fields, next, isSchemaChanged: false };
    return { fields: encodeChanges([], format), isSchemaChanged: false, isTooLarge: true };
  }

  #list(states: ComparedStates, file: BtreeFile, tables: readonly FeedTable[]): TouchedTrees | undefined {
    const changed = states.changedPages(listedPagesMax(file));
    return changed && findTouchedTrees(file, tables, changed, this.#hints);
  }

  #tablesOf(state: DatabaseState | undefined, file: BtreeFile, hasDocuments = false): readonly FeedTable[] {
    if (state === undefined || file.pageCount === 0) return [];
    const key = `${schemaCookieOf(file.header)} ${hasDocuments}`;
    const tables = this.#tablesByCookie.get(key) ??
      state.inspect((database) => feedTables(database, file, hasDocuments));
    this.#tablesByCookie.set(key, tables);
    return tables;
  }
}

/** @throws NodeError not_found if neither state has one of the tables */
function selectTables(
  older: readonly FeedTable[],
  newer: readonly FeedTable[],
  names: readonly string[] | undefined,
): [readonly FeedTable[], readonly FeedTable[]] {
  if (names === undefined) return [older, newer];
  const existing = new Set([...older, ...newer].map(({ name }) => folded(name)));
  const missing = names.find((name) => !existing.has(folded(name)));
  if (missing !== undefined) {
    throw new NodeError(
      "not_found",
      `Cannot read changes of ${missing}: there is no such table in the change feed, ` +
        "which excludes views, virtual tables and system tables, and tables that need an application's own functions or collations",
      { field: "table" },
    );
  }
  const wanted = new Set(names.map(folded));
  const isWanted = ({ name }: FeedTable): boolean => wanted.has(folded(name));
  return [older.filter(isWanted), newer.filter(isWanted)];
}

function haveSameDefinitions(older: readonly FeedTable[], newer: readonly FeedTable[]): boolean {
  const definitions = new Set(older.map(({ sql }) => sql));
  return older.length === newer.length && newer.every(({ sql }) => definitions.has(sql));
}

function findEntries(
  files: Record<Side, BtreeFile>,
  older: readonly FeedTable[],
  newer: readonly FeedTable[],
  touched: TouchedTrees | undefined,
  { from, to, place: start, changesMax }: ChangesTask,
): FoundEntries {
  const olderRoots = new Map(older.map(({ name, root }) => [name, root]));
  const entries: Entry[] = [];
  let stepsLeft: number = LIMITS.changeStepsMax;
  let bytesLeft: number = LIMITS.changeBytesMax;
  const readCount = (): number => files.before.readCount + files.after.readCount;
  const readCountMax = readCount() + PAGE_READS_MAX;
  for (const table of newer.filter(({ root }) => root >= (start?.root ?? 0))) {
    const { root } = table;
    const before = new TreeCursor(files.before, olderRoots.get(table.name) ?? 0);
    const after = new TreeCursor(files.after, root);
    let skip = 0;
    if (root === start?.root) {
      if (!before.seek(start.paths[0]) || !after.seek(start.paths[1])) {
        throw invalidPosition(formatPosition({ from, partial: { to, place: start } }));
      }
      skip = start.skip;
    }
    for (const cells of differingCells(table, before, after, touched)) {
      if (cells === undefined && --stepsLeft > 0) {
        // Stop only at the next step, so that a part passes even a value with more pages than the limit.
        if (readCount() > readCountMax) stepsLeft = 0;
        continue;
      }
      const place = { root, paths: [before.path, after.path], skip } as const;
      // A resumed entry may have no changes left, so it does not count.
      const isFull = entries.length >= changesMax + Math.sign(entries[0]?.place.skip ?? 0) || bytesLeft <= 0;
      if (cells === undefined || isFull) return { entries, next: place };
      entries.push({ place, lookups: lookupsOf(table, cells, files) });
      bytesLeft -= (cells.before?.size ?? 0) + (cells.after?.size ?? 0);
      skip = 0;
    }
  }
  return { entries };
}

function readChanges(
  { entries, next: unscanned }: FoundEntries,
  states: ComparedStates,
  file: BtreeFile,
  task: ChangesTask,
  format: ResultFormat,
): Pick<ChangesPart, "fields" | "next"> {
  const count = readRows(entries, states, file);
  const { changes, next = entries[count]?.place ?? unscanned } = placeChanges(entries.slice(0, count), task);
  if (next === undefined && changes.length > 0) changes.push({ ...changes.pop()!, position: `${task.to}` });
  return { fields: encodeChanges(changes, format, task.detail === "stored"), next };
}

/** Returns what `readChanges` would if the older state is empty, but keeps only one row at a time. */
function readInserts(
  { entries, next: unscanned }: FoundEntries,
  { after }: ComparedStates,
  { encoding }: BtreeFile,
  task: ChangesTask,
  format: ResultFormat,
): Pick<ChangesPart, "fields" | "next"> {
  let count = 0;
  let bytesLeft = LIMITS.changeBytesMax / 2;
  const produce = (write: (change: PlacedChange) => void): void => {
    const take = (lookup: Lookup, row: LazyRow, size: () => number): boolean => {
      const { place } = entries[count++]!;
      const isLast = count === entries.length && unscanned === undefined;
      const position = isLast ? `${task.to}` : positionAfter(place, 0, task);
      if (place.skip === 0) write({ lookup, after: row, position });
      // A resumed entry's change was already returned, but its row still counts.
      else for (const value of row) if (typeof value === "function") value();
      return (bytesLeft -= CHANGE_BYTES + size()) > 0;
    };
    for (
      const lookups of Map.groupBy(entries.map((entry) => entry.lookups[0]!), ({ table }) => table).values()
    ) {
      if (bytesLeft > 0) after.inspect((database) => scanRows(lookups, database, encoding, take));
    }
  };
  const fields = encodeProduced(produce, format, task.detail === "stored");
  return { fields, next: entries[count]?.place ?? unscanned };
}

function positionAfter(place: ChangePlace, change: number, { from, to }: ChangesTask): string {
  return formatPosition({ from, partial: { to, place: { ...place, skip: change + 1 } } });
}

/** Reads the rows of as many entries as fit in a response, but of at least one. Returns that number. */
function readRows(entries: readonly Entry[], states: ComparedStates, { encoding }: BtreeFile): number {
  let count = entries.length;
  for (const side of count === 0 ? [] : ["before", "after"] as const) {
    states[side]?.inspect((database) => {
      let bytesLeft = LIMITS.changeBytesMax / 2;
      for (let at = 0; at < count; at++) {
        for (const lookup of entries[at]!.lookups) {
          bytesLeft -= CHANGE_BYTES + lookUp(lookup, side, database, encoding);
        }
        if (bytesLeft <= 0) count = at + 1;
      }
    });
  }
  return count;
}

/** Gives each change its position. `next` is set if some changes did not fit. */
function placeChanges(
  entries: readonly Entry[],
  task: ChangesTask,
): { changes: PlacedChange[]; next?: ChangePlace } {
  const { changesMax, detail } = task;
  const changes: PlacedChange[] = [];
  for (const { place, lookups } of entries) {
    const all = lookups.flatMap((lookup) => changesOf(lookup, detail === "stored"));
    for (let at = place.skip; at < all.length; at++) {
      if (changes.length === changesMax) return { changes, next: { ...place, skip: at } };
      changes.push({ ...all[at]!, position: positionAfter(place, at, task) });
    }
  }
  return { changes };
}
