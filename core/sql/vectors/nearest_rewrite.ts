/**
 * Makes `ORDER BY vector_distance_…(…) LIMIT k` read only the candidates of a vector index.
 *
 * The table is joined to a list of rowid ranges: one for each candidate, or a single range for the whole table. Rows
 * reach the sorter in rowid order either way, as in the original scan, so ties and errors stay the same. If SQLite
 * reads an ordinary index in another order, the candidates become one more filter instead.
 */
import type { EngineStatement } from "../engine.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import {
  ADDED_SUBQUERY,
  addedSubquery,
  candidatesOf,
  hasManyKeys,
  rowidBound,
} from "./filtered_candidates.ts";
import { HOLD_CANDIDATES, TAKE_CANDIDATES } from "./index_searches.ts";
import { type NearestSelect, nearestSelectAt } from "./nearest_select.ts";
import { PARAMETER } from "./search_expressions.ts";
import type { Planner } from "./search_plans.ts";
import { type Edit, edited, insertion, type Tokens, wholeTokensOf, wordOf } from "./select_text.ts";
import type { VectorIndex } from "./vector_index.ts";
import { candidateTable } from "./vector_search.ts";

/** Compiles `sql` and passes it to `read`. Returns undefined if SQLite rejects it. */
export type Inspect = <T>(sql: string, read: (statement: EngineStatement) => T) => T | undefined;

/** A SELECT needs three or more probes, whose time grows with the statement's length. Any further SELECTs scan. */
const PROBES_MAX = 64;
const PlanColumn = { id: 0, parent: 1, detail: 3 } as const;
/** The parts of a plan that the join with the candidates adds. */
const JOINED = /^SCAN walraft_vector_candidates .*\n(.*?)(?: AND rowid>\? AND rowid<\?(\)))?$/gm;
/** A range of rowids is read in the same order as the whole table. */
const ROWID_RANGE = /^SEARCH (.*) USING INTEGER PRIMARY KEY \(rowid[<>].*$/gm;
const UTF8 = new TextDecoder();

/** Returns the faster equivalent of a valid query, or the query itself. */
export function withCandidates(sql: string, indexes: readonly VectorIndex[], inspect: Inspect): string {
  const tokens = withNumberedParameters(wholeTokensOf(sql));
  const planOf = (query: string) => inspect(`EXPLAIN QUERY PLAN ${query}`, readPlan);
  let probes = 0;
  // Compiling a SELECT alone rules out references to an outer query.
  const planner: Planner = {
    columnsOf: (select) => probes++ < PROBES_MAX ? inspect(select, columnNames) : undefined,
    planOf: (select) => probes++ < PROBES_MAX ? planOf(select) : undefined,
  };
  const selects = tokens.flatMap((token, at) =>
    wordOf(token) === "select" ? nearestSelectAt(tokens, at, indexes, planner) ?? [] : []
  ).filter((select) => !isSmallSingleUse(select, inspect));
  if (selects.length === 0) return sql;
  const rewritten = edited(sql, tokens, selects.flatMap(editsOf));
  // The rest of the plan must not change either, because it determines the order of an outer query's rows.
  const { start } = tokens.find((token) => !/^(?:;|explain|query|plan)$/.test(wordOf(token)))!;
  const [before, after] = [sql, rewritten].map((text) => {
    const plan = planOf(text.slice(start))?.replace(JOINED, "$1$2").replace(ROWID_RANGE, "SCAN $1")
      .replace(
        /(subquery[ -])\d+/gi,
        "$1",
      );
    return plan && plan + inspect(text.slice(start), signatureOf);
  });
  return after !== undefined && after === before ? rewritten : sql;
}

/**
 * A statement with a literal vector rarely runs twice. If its keys select few rows, compiling the rewritten statement
 * would take longer than the search.
 */
function isSmallSingleUse(select: NearestSelect, inspect: Inspect): boolean {
  const { access: { kind, keyTerms }, vector } = select;
  if (kind === "table" || [vector, ...keyTerms.flat()].some(({ text }) => PARAMETER.test(text))) return false;
  return !inspect(`SELECT 1 WHERE ${hasManyKeys(select)}`, (statement) => statement.step());
}

function editsOf(select: NearestSelect): Edit[] {
  const { tokens, results, from, where, access } = select;
  const table = from.at(-1)!;
  // SQLite numbers parameters by their first appearance, so the inserted text lists the later ones in order.
  const later = tokens.filter(({ start, text }) => start > table.start && PARAMETER.test(text));
  const parameters = later.length === 0 ? [] : [`0 IN (${later.map(({ text }) => text).join(", ")})`];
  const rowid = `${table.text}._rowid_`;
  if (access.kind === "index" && access.orderedIndex === undefined) {
    const readsAll = addedSubquery(`${HOLD_CANDIDATES}(${candidatesOf(select)})`, parameters);
    const candidates = candidateTable(`${TAKE_CANDIDATES}()`, [], ADDED_SUBQUERY);
    // SQLite gives IN a Bloom filter only where NULL and false have the same effect.
    const isCandidate = `+${rowid} IN (SELECT walraft_rowid FROM ${candidates})`;
    return [...enclosed(where, `CASE WHEN ${readsAll} THEN 1 WHEN ${isCandidate} THEN 1 END AND `), ...later];
  }
  const hint = access.orderedIndex === undefined ? "" : ` INDEXED BY ${quoteName(access.orderedIndex)}`;
  const bound = (end: "min" | "max"): string => `coalesce(walraft_rowid, ${rowidBound(select, end)})`;
  return [
    ...results.flatMap(([first]) => first!.text === "*" ? [insertion(first!.start, ` ${table.text}.`)] : []),
    insertion(from[0]!.start, `${candidateTable(candidatesOf(select), parameters)} CROSS JOIN `),
    insertion(table.end, `${hint} ON ${rowid} BETWEEN ${bound("min")} AND ${bound("max")}`),
    // The plus sign keeps SQLite from preferring the user's range to the candidate's.
    ...access.kind === "rowids" ? access.keyTerms.flatMap((term) => enclosed(term, "+")) : [],
    ...later,
  ];
}

function enclosed(expression: Tokens, prefix: string): Edit[] {
  return [insertion(expression[0]!.start, `${prefix}(`), insertion(expression.at(-1)!.end, ")")];
}

/** Gives each anonymous parameter the text `?N`, so that it can be repeated. */
function withNumberedParameters(tokens: Tokens): Tokens {
  const names = new Set<string>();
  let count = 0;
  return tokens.map((token) => {
    const { text } = token;
    if (text === "?") return { ...token, text: `?${++count}` };
    if (text.startsWith("?")) count = Math.max(count, parseInt(text.slice(1)));
    else if (PARAMETER.test(text) && !names.has(text)) {
      names.add(text);
      count++;
    }
    return token;
  });
}

/** Returns the plan without the subqueries that the rewrite added. */
function readPlan(statement: EngineStatement): string {
  const steps = [];
  while (statement.step()) {
    steps.push({
      id: statement.columnInteger(PlanColumn.id),
      parent: statement.columnInteger(PlanColumn.parent),
      detail: UTF8.decode(statement.columnText(PlanColumn.detail)),
    });
  }
  const added = new Set(
    steps.filter(({ detail }) => detail.startsWith(`SCAN ${ADDED_SUBQUERY}`)).map(({ parent }) => parent),
  );
  for (const { id, parent } of steps) if (added.has(parent)) added.add(id);
  return steps.filter(({ id }) => !added.has(id)).map(({ detail }) => detail).join("\n");
}

function columnNames(statement: EngineStatement): string[] {
  return Array.from({ length: statement.columnCount() }, (_, column) => statement.columnName(column));
}

/** Returns the statement's columns and parameters as text. */
function signatureOf(statement: EngineStatement): string {
  return JSON.stringify([
    columnNames(statement).map((name, column) => [name, statement.declaredType(column)]),
    Array.from(
      { length: statement.parameterCount },
      (_, at) => statement.parameterName(at).replace(/^\?\d+/, ""),
    ),
  ]);
}
