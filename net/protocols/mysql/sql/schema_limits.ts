/** Decides whether the databases that an `information_schema` query names are the only ones that affect its result. */
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { databaseTablesIn } from "./information_schema.ts";
import { comparedSchemas, foldedTokens, namesAt, SCHEMA_COLUMN, textOf, wordOf } from "./schema_condition.ts";

/** A token, or a parenthesized group. */
interface Item {
  readonly word: string;
  readonly inner: readonly Item[];
  /** Whether it is a string, or a parameter that holds one. */
  readonly isText?: boolean;
  /** Whether it is a schema column that is compared with a string. */
  readonly isCompared?: boolean;
}

type Items = readonly Item[];
/** The names and aliases of a table reference. */
type Source = readonly string[];

const STARTS_CLAUSE = /^(?:SELECT|FROM|JOIN|ON|WHERE|GROUP|HAVING|ORDER|LIMIT)$/;
/** Deeper queries count as open, which bounds the recursion. */
const DEPTH_MAX = 64;

/** Whether some table reference can contribute rows of a database that `schemasOf` does not return. */
export function hasOpenBranch(text: string, parameters: readonly SqlParameter[]): boolean {
  const compared = new Set(comparedSchemas(text, parameters).map(({ at }) => at));
  const groups: Item[][] = [[]];
  for (const [at, token] of foldedTokens(text, parameters).entries()) {
    if (token === "(") {
      if (groups.push([]) > DEPTH_MAX) return true;
      continue;
    }
    const inner = token === ")" && groups.length > 1 ? groups.pop()! : [];
    const isText = textOf(token, parameters) !== undefined;
    groups.at(-1)!.push({ word: wordOf(token), inner, isText, isCompared: compared.has(at) });
  }
  return !isLimited(groups[0]!, new Set(databaseTablesIn(text)), []);
}

/**
 * @param tables the tables whose rows belong to a database
 * @param outer the references of the enclosing queries, which are limited
 */
function isLimited(query: Items, tables: ReadonlySet<string>, outer: readonly Source[]): boolean {
  return split(query, /^(?:UNION|EXCEPT|INTERSECT)$/).every((select) => {
    const own = withoutSubqueries(select);
    const sources = sourcesOf(own).filter(([table]) => tables.has(table!));
    const limited = new Set(outer);
    const conditions = conditionsOf(select);
    // Each pass can follow one more equality between schema columns.
    for (const _ of sources) {
      for (const [condition, joined] of conditions) {
        for (const source of limitedBy(condition, sources, limited)) {
          if (joined === undefined || String(source) === String(joined)) limited.add(source);
        }
      }
    }
    return sources.every((source) => limited.has(source)) &&
      own.filter(isSubquery).every(({ inner }) => isLimited(inner, tables, [...limited]));
  });
}

/** Returns the WHERE and ON conditions. The condition of a left join limits only the table that comes with it. */
function conditionsOf(select: Items): readonly (readonly [condition: Items, joined?: Source])[] {
  const clauses = split(select, STARTS_CLAUSE);
  const names = ["", ...select.map(({ word }) => word).filter((word) => STARTS_CLAUSE.test(word))];
  const has = (at: number, pattern: RegExp): boolean =>
    clauses[at]?.slice(-2).some(({ word }) => pattern.test(word)) === true;
  return clauses.flatMap((clause, at): (readonly [Items, Source?])[] => {
    if (names[at] === "WHERE") return [[clause]];
    if (names[at] !== "ON" || has(at - 2, /^(?:RIGHT|FULL)$/)) return [];
    const condition = clause.filter(({ word }) => !/^(?:LEFT|RIGHT|FULL|INNER|OUTER|CROSS)$/.test(word));
    return [has(at - 2, /^LEFT$/) ? [condition, sourcesOf(clauses[at - 1]!)[0] ?? []] : [condition]];
  });
}

/** Returns the sources whose schema must be a named one for the condition to hold. */
function limitedBy(
  condition: Items,
  sources: readonly Source[],
  limited: ReadonlySet<Source>,
): readonly Source[] {
  const branches = split(withoutCases(condition), /^OR$/).map((branch) =>
    split(branch, /^AND$/).flatMap((term) => limitedByTerm(term, sources, limited))
  );
  return sources.filter((source) => branches.every((branch) => branch.includes(source)));
}

function limitedByTerm(
  term: Items,
  sources: readonly Source[],
  limited: ReadonlySet<Source>,
): readonly Source[] {
  const [first] = term;
  if (term.length === 1) {
    return isSubquery(first!) || first!.inner.length === 0 ? [] : limitedBy(first!.inner, sources, limited);
  }
  // Drivers send `? IS NULL OR TABLE_SCHEMA = ?`, whose first branch matches nothing.
  if (term.length === 3 && first!.isText && term[1]!.word === "IS" && term[2]!.word === "NULL") {
    return sources;
  }
  const plain = term.filter(({ word }, at) =>
    ![word, term[at - 1]?.word].some((each) => /^(?:COLLATE|ESCAPE)$/.test(each ?? ""))
  );
  const sides = split(plain, /^(?:=|LIKE|IN)$/);
  if (sides.length !== 2) return [];
  const sourcesIn = (side: Items, all: readonly Source[]): readonly Source[] => {
    if (side.length === 0 || !isSchema(side.at(-1)!)) return [];
    if (side.length === 1) return sources.length === 1 ? sources : [];
    return side.length === 3 ? all.filter((names) => names.includes(side[0]!.word)).slice(0, 1) : [];
  };
  return sides.flatMap((side, at) => {
    const other = sides[1 - at]!;
    const isNamed = side.at(-1)?.isCompared && other.length === 1 &&
      other[0]!.inner.every(({ isText, word }) => isText || word === ",");
    const isJoined = sourcesIn(other, [...sources, ...limited]).some((source) => limited.has(source));
    return isNamed || isJoined ? sourcesIn(side, sources) : [];
  });
}

/** Removes each CASE expression, and the AND of each BETWEEN, so that only operators of the condition remain. */
function withoutCases(condition: Items): Items {
  let [depth, isBetween] = [0, false];
  return condition.filter(({ word }) => {
    depth += word === "CASE" ? 1 : word === "END" ? -1 : 0;
    if (depth > 0) return false;
    const isBound = isBetween && word === "AND";
    isBetween = word === "BETWEEN" || (isBetween && !isBound);
    return !isBound;
  });
}

function sourcesOf(items: Items): readonly Source[] {
  const words = items.map(({ word }) => word);
  return words.flatMap((word, at) => word === "INFORMATION_SCHEMA" ? [namesAt(words, at)] : []);
}

/** Flattens all groups except subqueries. */
function withoutSubqueries(items: Items): Items {
  return items.flatMap((item) => isSubquery(item) ? [item] : [item, ...withoutSubqueries(item.inner)]);
}

function isSubquery({ inner }: Item): boolean {
  return /^(?:SELECT|WITH)$/.test(inner[0]?.word ?? "");
}

function isSchema({ word }: Item): boolean {
  return SCHEMA_COLUMN.test(word);
}

function split(items: Items, separator: RegExp): readonly Items[] {
  const parts: Item[][] = [[]];
  for (const item of items) {
    if (separator.test(item.word)) parts.push([]);
    else parts.at(-1)!.push(item);
  }
  return parts;
}
