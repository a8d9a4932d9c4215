/**
 * Makes `ORDER BY vector_distance_…(…) LIMIT k` read only the candidates of a vector index.
 *
 * The table is joined to a list of rowid ranges: one for each candidate, or a single range for the whole table. Rows
 * reach the sorter in rowid order either way, as in the original scan, so ties and errors stay the same.
 */
import type { SqlToken } from "../../sql_text/sql_tokens.ts";
import type { EngineStatement } from "../engine.ts";
import { type NearestSelect, nearestSelectAt, PARAMETER, type ScanProbe } from "./nearest_select.ts";
import { type Edit, edited, insertion, literal, type Tokens, wholeTokensOf, wordOf } from "./select_text.ts";
import type { VectorIndex } from "./vector_index.ts";
import { candidateTable, FIND_CANDIDATES } from "./vector_search.ts";

/** Compiles `sql` and passes it to `read`. Returns undefined if SQLite rejects it. */
export type Inspect = <T>(sql: string, read: (statement: EngineStatement) => T) => T | undefined;

/** Checking a SELECT takes time in proportion to the statement's length. Any further ones scan. */
const PROBES_MAX = 16;
const DETAIL_COLUMN = 3;
const SORTED_SCAN = /^SCAN (?!.* USING ).*\nUSE TEMP B-TREE FOR ORDER BY$/;
const RANGE_SEARCH =
  /^SCAN walraft_vector_candidates .*\nSEARCH (.*) USING INTEGER PRIMARY KEY \(rowid>\? AND rowid<\?\)$/gm;
const UTF8 = new TextDecoder();

/** Returns the faster equivalent of a valid query, or the query itself. */
export function withCandidates(sql: string, indexes: readonly VectorIndex[], inspect: Inspect): string {
  const tokens = wholeTokensOf(sql);
  const planOf = (query: string) => inspect(`EXPLAIN QUERY PLAN ${query}`, readPlan);
  let probes = 0;
  // The plan rules out aggregates, windows, subqueries, other indexes and references to an outer query.
  const probe: ScanProbe = (select) => {
    const query = sql.slice(select[0]!.start, select.at(-1)!.end);
    return probes++ < PROBES_MAX && SORTED_SCAN.test(planOf(query) ?? "")
      ? inspect(query, columnNames)
      : undefined;
  };
  const selects = tokens.flatMap((token, at) =>
    wordOf(token) === "select" ? nearestSelectAt(tokens, at, indexes, probe) ?? [] : []
  );
  if (selects.length === 0) return sql;
  const numbered = numberParameters(tokens);
  const rewritten = edited(sql, tokens, selects.flatMap((select) => editsOf(select, numbered)));
  // The rest of the plan must not change either, because it determines the order of an outer query's rows.
  const { start } = tokens.find((token) => !/^(?:;|explain|query|plan)$/.test(wordOf(token)))!;
  const [before, after] = [sql, rewritten].map((text) => {
    const plan = planOf(text.slice(start))?.replace(RANGE_SEARCH, "SCAN $1").replace(
      /(subquery[ -])\d+/gi,
      "$1",
    );
    return plan && plan + inspect(text.slice(start), signatureOf);
  });
  return after !== undefined && after === before ? rewritten : sql;
}

function editsOf(select: NearestSelect, numbered: ReadonlyMap<SqlToken, string>): Edit[] {
  const { tokens, results, from, index, metric, vector, limit, offset, skipsNulls } = select;
  const textOf = (token: SqlToken): string => numbered.get(token) ?? token.text;
  const table = from.at(-1)!;
  const values = [
    literal(`main.${index.name}`),
    literal(metric),
    textOf(vector),
    textOf(limit),
    offset ? textOf(offset) : 0,
    Number(skipsNulls),
  ];
  // SQLite numbers parameters by their first appearance, so the inserted text lists the later ones in order.
  const later = tokens.filter(({ start, text }) => start > table.start && PARAMETER.test(text));
  const ranges = candidateTable(
    `coalesce(${FIND_CANDIDATES}(${values.join(", ")}), '[null]')`,
    later.map(textOf),
  );
  const range =
    "coalesce(walraft_rowid, -9223372036854775808) AND coalesce(walraft_rowid, 9223372036854775807)";
  return [
    ...results.flatMap(([first]) => first!.text === "*" ? [insertion(first!.start, ` ${table.text}.`)] : []),
    insertion(from[0]!.start, `${ranges} CROSS JOIN `),
    insertion(table.end, ` ON ${table.text}._rowid_ BETWEEN ${range}`),
    ...later.map((token) => ({ ...token, text: textOf(token) })),
  ];
}

/** Returns the form `?N` for each anonymous parameter. */
function numberParameters(tokens: Tokens): Map<SqlToken, string> {
  const numbered = new Map<SqlToken, string>();
  const names = new Set<string>();
  let count = 0;
  for (const token of tokens) {
    const { text } = token;
    if (text === "?") numbered.set(token, `?${++count}`);
    else if (text.startsWith("?")) count = Math.max(count, parseInt(text.slice(1)));
    else if (PARAMETER.test(text) && !names.has(text)) {
      names.add(text);
      count++;
    }
  }
  return numbered;
}

function readPlan(statement: EngineStatement): string {
  const steps = [];
  while (statement.step()) steps.push(UTF8.decode(statement.columnText(DETAIL_COLUMN)));
  return steps.join("\n");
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
