/** Reads which rows the entries of a range updated or deleted. */
import type { Json } from "../calls/attempt.ts";
import { decodeValue } from "../values/json_values.ts";
import type { SqlValue } from "../values/row_types.ts";
import { isWalraftError } from "../walraft_error.ts";
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { type FiringFilter, firingOf } from "./firings.ts";
import { CONCURRENT_REQUESTS, type History, UnreadableRows } from "./log_entries.ts";
import { ROLLBACK, UndoRefused } from "./refusal.ts";

export interface LaterWrites {
  readonly entryCount: number;
  /** The results of `rowId`. A row whose key or hidden rowid changed counts as deleted. */
  readonly deleted: ReadonlySet<string>;
  readonly updated: ReadonlySet<string>;
  /** The results of `firingOf`, for each filter. */
  readonly firings: readonly ReadonlySet<string>[];
  /** The entries whose rows the change feed cannot return, such as those that alter one of the tables. */
  readonly unreadable: readonly number[];
}

/** Each entry costs a request. This is more than an hour at 20 writes per second. */
const LATER_ENTRIES_MAX = 100_000;
/** The keys of the changed rows are held in memory. */
const LATER_ROWS_MAX = 5_000_000;
/** Keeps a leading byte order mark, as a query's result does. */
const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });

/** Identifies a row. Keys that differ only in their type or in invalid text get the same ID, which can only cause a refusal. */
export function rowId(table: string, key: readonly SqlValue[]): string {
  return JSON.stringify([foldCase(table), ...key.map(String)]);
}

/** @throws UndoRefused if the entries after `from`, up to and including `to`, exceed a limit */
export async function readLaterWrites(
  history: History,
  tables: readonly string[],
  from: number,
  to: number,
  filters: readonly FiringFilter[] = [],
): Promise<LaterWrites> {
  const tooMany = (limit: string): UndoRefused =>
    filters.length > 0
      ? new UndoRefused(
        `more than ${limit} would have to be examined to find the triggers that later writes fired`,
        filters[0]!.remedies,
      )
      : new UndoRefused(
        `rows of ${
          tables.join(" and ")
        } were changed since, and more than ${limit} would have to be examined ` +
          "to rule out that their keys were reused",
        ROLLBACK,
      );
  const pending: number[] = [];
  for await (const page of history.pages(from + 1, to)) {
    for (const { index } of page) pending.push(index);
    if (pending.length > LATER_ENTRIES_MAX) throw tooMany("100,000 log entries");
  }
  const found = {
    entryCount: pending.length,
    deleted: new Set<string>(),
    updated: new Set<string>(),
    firings: filters.map(() => new Set<string>()),
    unreadable: [] as number[],
  };
  let rowCount = 0;
  const examine = async (index: number): Promise<void> => {
    for await (const changes of history.changes(index, tables)) {
      if ((rowCount += changes.length) > LATER_ROWS_MAX) throw tooMany("5,000,000 changed rows");
      for (const change of changes) {
        const { op, table, key } = change;
        if (op !== "insert") found[op === "delete" ? "deleted" : "updated"].add(rowId(table, valuesOf(key)));
        filters.forEach((filter, at) => {
          const firing = firingOf(filter, change);
          if (firing !== undefined) found.firings[at]!.add(firing);
        });
      }
    }
  };
  const work = async (): Promise<void> => {
    for (let index = pending.pop(); index !== undefined; index = pending.pop()) {
      await examine(index).catch((error) => {
        if (error instanceof UnreadableRows || isWalraftError(error, "not_found")) {
          return found.unreadable.push(index);
        }
        pending.length = 0;
        throw error;
      });
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_REQUESTS }, work));
  // History is discarded from its oldest end, so no entry was missed if the first state can still be read.
  await history.read(from, "SELECT 1");
  return found;
}

/** Returns a key's values in the order of their names, because JSON objects do not keep the order of all names. */
function valuesOf(key: Json): SqlValue[] {
  return Object.keys(key).sort().map((name) => {
    const cell = key[name];
    const isInvalidText = typeof cell === "object" && cell !== null && "text" in cell;
    return isInvalidText ? DECODER.decode(decodeValue(cell.text) as Uint8Array) : decodeValue(cell);
  });
}
