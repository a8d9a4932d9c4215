/** Reads SQLite's query plan to learn how a search would find its rows without a vector index. */
import { foldCase } from "../../sql_text/sql_tokens.ts";
import { conditionOf, PARAMETER, termsOf, unqualified } from "./search_expressions.ts";
import { identifierOf, textOf, type Tokens, wordOf } from "./select_text.ts";
import { requirementsOf } from "./skipped_rows.ts";

/** Compiles a SELECT alone. Both methods return undefined if that fails. */
export interface Planner {
  columnsOf(select: string): readonly string[] | undefined;
  /** Returns one line for each step. */
  planOf(select: string): string | undefined;
}

export interface Access {
  /** Whether SQLite reads the whole table, a range of rowids, or part of an ordinary index. */
  readonly kind: "table" | "rowids" | "index";
  /** The terms of the WHERE clause that select that range or part. */
  readonly keyTerms: readonly Tokens[];
  /** The index's name, if that part is in rowid order because all of its entries have the same key. */
  readonly orderedIndex?: string | undefined;
}

interface Search {
  readonly tokens: Tokens;
  readonly from: Tokens;
  readonly where: Tokens;
  /** The table's columns, in lowercase. */
  readonly columns: readonly string[];
}

/** This plan rules out aggregates, windows, subqueries and joins. */
const SORTED = /^(.*)\nUSE TEMP B-TREE FOR ORDER BY$/;
const TABLE_SCAN = /^SCAN (?!.* USING )/;
const ROWID_RANGE = /^SEARCH .* USING INTEGER PRIMARY KEY \(rowid[<>].*$/;
const INDEX_SEARCH = /^SEARCH .* USING INDEX (.*) (\(.*\))$/;
const PREFIX_PATTERNS = new Map([["like", "'abc%'"], ["glob", "'abc*'"]]);

/** SQLite replans after a pattern is bound. Returns undefined if a pattern with a prefix would change the plan. */
function stablePlanOf(planner: Planner, tokens: Tokens): string | undefined {
  const unbound = textOf(tokens);
  const bound = textOf(tokens.map((token, at) => {
    const text = PREFIX_PATTERNS.get(wordOf(tokens[at - 1]));
    return text !== undefined && PARAMETER.test(token.text) ? { ...token, text } : token;
  }));
  const plan = planner.planOf(unbound);
  return bound === unbound || planner.planOf(bound) === plan ? plan : undefined;
}

/** Returns undefined unless the SELECT only reads one table in one of these ways and sorts the rows. */
export function accessOf(planner: Planner, { tokens, from, where, columns }: Search): Access | undefined {
  const step = SORTED.exec(stablePlanOf(planner, tokens) ?? "")?.[1] ?? "";
  if (TABLE_SCAN.test(step)) return { kind: "table", keyTerms: [] };
  const planWith = (terms: readonly Tokens[], ending = ""): string =>
    planner.planOf(`SELECT 1 FROM ${textOf(from)} WHERE ${conditionOf(terms)} ${ending}`) ?? "";
  const terms = termsOf(where).filter((term) => requirementsOf(term, "")?.length === 0);
  if (ROWID_RANGE.test(step)) {
    const keyTerms = terms.filter((term) => ROWID_RANGE.test(planWith([term])));
    return planWith(keyTerms) === step ? { kind: "rowids", keyTerms } : undefined;
  }
  const [, name, constraints] = INDEX_SEARCH.exec(step) ?? [];
  if (constraints === undefined) return undefined;
  const keys = constraints.slice(1).split(" AND ").map((each) => foldCase(each.replace(/[<=>].*/, "")));
  const otherColumns = new Set<string | undefined>(columns).difference(new Set(keys));
  const keyTerms = terms.filter((term) =>
    !unqualified(term).some((token) => otherColumns.has(identifierOf(token))) ||
    (keys.includes("rowid") && ROWID_RANGE.test(planWith([term])))
  );
  // Counting the matches must be much cheaper than the search.
  const plan = planWith(keyTerms);
  if (!plan.includes(" USING COVERING INDEX ") || !plan.endsWith(constraints)) return undefined;
  // An index that names the primary key as a column is in rowid order, but SQLite cannot seek a rowid in it.
  const isOrdered = !keys.includes("rowid") &&
    planWith(keyTerms, "ORDER BY _rowid_").replace(" COVERING", "") === step &&
    planWith(keyTerms, "AND _rowid_ > 0").endsWith(" AND rowid>?)");
  // A term that only filters the index's entries could make counting read all of them.
  const constraining = keyTerms.reduceRight<Tokens[]>((kept, term) => {
    const others = kept.filter((each) => each !== term);
    return others.length > 0 && planWith(others) === plan ? others : kept;
  }, keyTerms);
  return { kind: "index", keyTerms: constraining, orderedIndex: isOrdered ? name : undefined };
}
