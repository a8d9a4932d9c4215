/** Positions in a database's change feed. Programs store them, so every released form must stay readable. */
import { NodeError } from "../../base/errors.ts";
import type { LogIndex } from "../../base/ids.ts";

/**
 * A place inside the difference between two indexes. It refers to b-tree pages, which are identical on all
 * nodes (promise 4), so any node can continue from it.
 */
export interface ChangePlace {
  /** The table's root page in the newer state. Tables are compared in root page order. */
  readonly root: number;
  /** The path from the root to the next entry, in the older and the newer tree. See `TreeCursor.path`. */
  readonly paths: readonly [from: readonly number[], to: readonly number[]];
  /** How many of that entry's changes were already returned. */
  readonly skip: number;
}

/** The place before the first table. */
export const FIRST_PLACE: ChangePlace = { root: 0, paths: [[0], [0]], skip: 0 };

interface ChangePosition {
  /** The reader has every change through this index. Index 0 stands for an empty database. */
  readonly from: LogIndex;
  /** Set if the reader also has a part of the difference between `from` and `to`. */
  readonly partial?: { readonly to: LogIndex; readonly place: ChangePlace } | undefined;
}

const INDEX = String.raw`(\d{1,15})`;
const PATH = String.raw`(\d{1,5}(?:\.\d{1,5}){0,20})`;
const WHOLE = new RegExp(`^${INDEX}$`);
const PARTIAL = new RegExp(`^v1-${INDEX}-${INDEX}-${INDEX}-${PATH}-${PATH}-(\\d)$`);

/** Returns `INDEX`, or `v1-FROM-TO-ROOT-PATH-PATH-SKIP` for a partial position. */
export function formatPosition({ from, partial }: ChangePosition): string {
  if (partial === undefined) return String(from);
  const { root, paths, skip } = partial.place;
  return `v1-${from}-${partial.to}-${root}-${paths[0].join(".")}-${paths[1].join(".")}-${skip}`;
}

/** @throws NodeError bad_request */
export function parsePosition(text: string): ChangePosition {
  if (WHOLE.test(text)) return { from: Number(text) };
  const [, from, to, root, older, newer, skip] = PARTIAL.exec(text) ?? [];
  if (older === undefined || newer === undefined || Number(from) >= Number(to)) throw invalidPosition(text);
  const paths = [older.split(".").map(Number), newer.split(".").map(Number)] as const;
  const place = { root: Number(root), paths, skip: Number(skip) };
  return { from: Number(from), partial: { to: Number(to), place } };
}

export function invalidPosition(text: string): NodeError {
  return new NodeError(
    "bad_request",
    `Cannot read changes after ${
      JSON.stringify(text.slice(0, 100))
    }: it is not a position of this database; ` +
      "pass a log index, or a position that its change feed returned",
    { field: "after" },
  );
}
