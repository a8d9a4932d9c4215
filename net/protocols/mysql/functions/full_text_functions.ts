/** The functions behind MATCH … AGAINST. See `sql/calls/full_text.ts`. */
import { RecentMap } from "../../../../core/base/collections/recent_map.ts";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { FullTextSearch } from "../values/full_text.ts";
import { type Functions, lenient, numberOf, textOf } from "./arguments.ts";

/** Parsed searches are cached, because a query applies the same few searches to every row. */
const SEARCHES_MAX = 8;
const searches = new RecentMap<string, FullTextSearch>(SEARCHES_MAX);
/** A term that every row contains, so that its count is the number of rows. */
const ANY_ROW = -1;
/** The ratio that InnoDB uses for a term that occurs in every row, so that the rows still match. */
const RATIO_MIN = 1.0001;

function searchOf(text: SqlValue | undefined, flags: SqlValue | undefined): FullTextSearch {
  const key = `${flags}/${textOf(text)}`;
  let search = searches.get(key);
  if (search === undefined) searches.set(key, search = new FullTextSearch(textOf(text), numberOf(flags)));
  return search;
}

function checkOf(shouldStop: () => boolean): () => void {
  return () => {
    if (shouldStop()) throw new Error("Query execution was interrupted");
  };
}

/** The first argument is a JSON object with the number of rows that contain each term, or NULL for equal weights. */
function score([counts, text, flags, ...columns]: readonly SqlValue[], shouldStop: () => boolean): number {
  let rows: Partial<Record<number, number>> | undefined;
  const weightOf = (term: number): number => {
    if (counts === null) return 1;
    rows ??= JSON.parse(textOf(counts));
    return Math.log10(Math.max((rows![ANY_ROW] ?? 1) / (rows![term] ?? 1), RATIO_MIN)) ** 2;
  };
  const check = checkOf(shouldStop);
  check();
  return searchOf(text, flags).score(columns.map(textOf), weightOf, check);
}

export const FULL_TEXT_FUNCTIONS: Functions = {
  match_score: lenient([4, Infinity], "executor", score),
  match_terms: lenient(
    [3, Infinity],
    "executor",
    ([text, flags, ...columns], stop) =>
      JSON.stringify([ANY_ROW, ...searchOf(text, flags).termsIn(columns.map(textOf), checkOf(stop))]),
  ),
};
