/**
 * Builds the SQL that lists a search's candidates. `copy/README.md` explains the method for filters.
 *
 * The filter runs in subqueries of the user's own statement, so it has the same parameters and permissions.
 */
import { LIMITS } from "../../base/limits.ts";
import { CHECK_JSON, isMalformedJson, LIST_NEAREST, SAMPLE_ROWIDS } from "./index_searches.ts";
import { callsVectorFunction, type NearestSelect } from "./nearest_select.ts";
import { conditionOf } from "./search_expressions.ts";
import { literal, textOf } from "./select_text.ts";
import type { Requirement } from "./skipped_rows.ts";
import { candidateTable, FIND_CANDIDATES } from "./vector_search.ts";

/** In a query plan, this table identifies a subquery that the rewrite added. */
export const ADDED_SUBQUERY = "walraft_vector_filter";
/** If an ordinary index or a rowid range selects fewer rows, ranking them all is about as fast as using the copy. */
const KEYED_ROWS_MIN = 2_000;
/**
 * `hits` of at most `samples` rows must pass the filter, which is about 1% or 5%. The filter is then tried on `depths`
 * times as many near rows as the search needs. A keyed search gives up sooner, because its fallback is faster.
 */
const EFFORT = {
  table: { samples: 256, hits: 3, depths: [16, 512] },
  keyed: { samples: 64, hits: 3, depths: [16, 64] },
} as const;
/** The copy never returns more candidates than this. */
const COUNT_MAX = 50_000;

/** Returns an expression for the candidates' rowids as a JSON array, or for `[null]` if any row can be in the result. */
export function candidatesOf(select: NearestSelect): string {
  const { access, limit, offset, skipsNulls, terms, vector } = select;
  const counts = [limit.text, offset?.text ?? "0"];
  // Cheap conditions come first, so that a selective filter never builds or reads a copy.
  const conditions = [
    ...terms.length === 0 ? [] : counts.map((count) => `${count} BETWEEN 0 AND ${COUNT_MAX}`),
    ...access.kind === "table" ? [] : [hasManyKeys(select)],
    ...required(select, "vector").filter((text) => text !== vector.text).map((text) =>
      `${text} = ${vector.text}`
    ),
    ...required(select, "pattern").map((text) =>
      `octet_length(ifnull(${text}, '')) <= ${LIMITS.likePatternBytesMax}`
    ),
    ...terms.every(callsVectorFunction) ? [] : [passesSample(select)],
    ...required(select, "json").map((column) =>
      `${CHECK_JSON}(${searchArguments(select)}, ${literal(column)})`
    ),
  ];
  const wanted = terms.length === 0 ? counts : [unfilteredCount(select, `(${counts.join(" + ")})`), "0"];
  const find = `${FIND_CANDIDATES}(${searchArguments(select)}, ${wanted.join(", ")}, ${Number(skipsNulls)})`;
  if (conditions.length === 0) return `coalesce(${find}, '[null]')`;
  // Unlike AND, CASE guarantees the order of evaluation.
  const exits = conditions.map((condition) => `WHEN (${condition}) IS NOT 1 THEN NULL`).join(" ");
  return `coalesce(${addedSubquery(`CASE ${exits} ELSE ${find} END`)}, '[null]')`;
}

/** Returns an expression for the first or last rowid that the search would read without candidates. */
export function rowidBound({ access, from }: NearestSelect, end: "min" | "max"): string {
  if (access.kind !== "rowids") return end === "min" ? "-9223372036854775808" : "9223372036854775807";
  return addedSubquery(`(SELECT ${end}(_rowid_) FROM ${textOf(from)} WHERE ${conditionOf(access.keyTerms)})`);
}

export function addedSubquery(value: string, unusedColumns: readonly string[] = []): string {
  return `(SELECT walraft_value FROM (SELECT ${
    [...unusedColumns, value].join(", ")
  } AS walraft_value) AS ${ADDED_SUBQUERY})`;
}

function searchArguments({ index, metric, vector }: NearestSelect): string {
  return `${literal(`main.${index.name}`)}, ${literal(metric)}, ${vector.text}`;
}

function required({ requirements }: NearestSelect, kind: Requirement["kind"]): string[] {
  return [...new Set(requirements.filter((each) => each.kind === kind).map(({ text }) => text))];
}

function effortOf({ access }: NearestSelect): typeof EFFORT[keyof typeof EFFORT] {
  return access.kind === "table" ? EFFORT.table : EFFORT.keyed;
}

/** Returns a condition that holds if the ordinary index or rowid range selects enough rows for the copy to help. */
export function hasManyKeys(select: NearestSelect): string {
  const { access: { kind, keyTerms }, from } = select;
  return kind === "rowids"
    ? `${rowidBound(select, "max")} - ${rowidBound(select, "min")} >= ${KEYED_ROWS_MIN}`
    : `(SELECT 1 FROM ${textOf(from)} WHERE ${conditionOf(keyTerms)} LIMIT 1 OFFSET ${KEYED_ROWS_MIN})`;
}

/** A sampled row can have an invalid vector or malformed JSON, and only the search itself may report that. */
function passesSample(select: NearestSelect): string {
  const table = textOf(select.from);
  const filter = [
    ...required(select, "json").map((column) => `NOT ${isMalformedJson(column)}`),
    conditionOf(select.terms.filter((term) => !callsVectorFunction(term))),
  ].join(" AND ");
  const { samples, hits } = effortOf(select);
  const range = `(SELECT min(_rowid_) FROM ${table}), (SELECT max(_rowid_) FROM ${table})`;
  const rowids = `${SAMPLE_ROWIDS}(${literal(`main.${select.index.name}`)}, ${range}, ${samples})`;
  const passes =
    `SELECT CASE WHEN ${filter} THEN 1 END FROM ${table} WHERE _rowid_ >= walraft_rowid ORDER BY _rowid_`;
  return `(SELECT 1 FROM ${candidateTable(rowids)} WHERE (${passes}) LIMIT 1 OFFSET ${hits - 1})`;
}

/** Returns an expression for the number of near rows among which `count` pass the filter, or for NULL if too few do. */
function unfilteredCount(select: NearestSelect, count: string): string {
  const { from, terms } = select;
  const passes = `SELECT CASE WHEN ${conditionOf(terms)} THEN 1 END FROM ${
    textOf(from)
  } WHERE _rowid_ = walraft_rowid`;
  const attempts = effortOf(select).depths.map((depth) => {
    const rows = candidateTable(`${LIST_NEAREST}(${searchArguments(select)}, ${depth} * ${count})`, [
      "key + 1 AS walraft_rank",
    ]);
    return `(SELECT walraft_rank FROM ${rows} WHERE (${passes}) LIMIT 1 OFFSET ${count} - 1)`;
  });
  return `coalesce(${attempts.join(", ")})`;
}
