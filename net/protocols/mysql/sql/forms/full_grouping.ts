/**
 * Implements ONLY_FULL_GROUP_BY. The check is more lenient than MySQL's about outer joins, views and subqueries, so
 * that it never rejects a query that MySQL accepts.
 */
import { MysqlFailure } from "../../failure.ts";
import { isAggregate } from "../calls/aggregates.ts";
import type { Scope, Source } from "../expressions/scope.ts";
import { type Clause, cutAt, listOf } from "../grammar/clauses.ts";
import type { Expression } from "../grammar/expression_tree.ts";
import { isQuery } from "../grammar/operators.ts";
import type { Token } from "../grammar/statement.ts";
import { tablesOf } from "../grammar/tables.ts";
import { keyOf, toBinary, toText } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";

type Tokens = readonly Token[];
export type Clauses = Readonly<Record<"from" | "where" | "group" | "order", Clause | undefined>>;

/** An expression with the columns that it reads outside aggregates. A column is written as `table.name`. */
interface Term {
  readonly columns: readonly string[];
  readonly isColumn: boolean;
  readonly alias?: string | undefined;
}

/** The columns `to` have one value in a group if all the columns `from` do. */
type Dependency = readonly [from: readonly string[], to: readonly string[]];

/** @param list the select list */
export function requireFullGrouping(
  writer: SqlWriter,
  list: Tokens,
  isDistinct: boolean,
  clauses: Clauses,
): void {
  const { scope, parser } = writer;
  const { group, order } = clauses;
  const isGrouped = group !== undefined || scope.hasAggregate;
  if (!(isGrouped || isDistinct) || scope.sources.some(({ columns }) => columns === undefined)) return;
  const results = listOf(list).flatMap((tokens) => resultTerms(writer, tokens));
  const aliases = Map.groupBy(results, ({ alias }) => alias);
  const resultsFor = (node: Expression): readonly Term[] => {
    if (node.kind === "number") return results.slice(Number(node.text) - 1, Number(node.text));
    return node.kind === "column" && node.path.length === 1
      ? aliases.get(keyOf(node.path[0]!.text)) ?? []
      : [];
  };
  const nodesOf = (clause: Clause | undefined): readonly Expression[] =>
    clause === undefined ? [] : parser.orderings(clause.body).map(({ expression }) => expression);
  const sorted = nodesOf(order).filter((node) => resultsFor(node).length === 0).map((node) =>
    termOf(scope, node)
  );
  if (!isGrouped) {
    const selected = new Set(results.flatMap(({ columns }) => columns));
    const missing = sorted.flatMap(({ columns }) => columns).find((column) => !selected.has(column));
    if (missing === undefined || scope.sources.some(({ merged }) => merged !== undefined)) return;
    const message = `ORDER BY references column '${toText(missing)}' which is not in SELECT list; ` +
      "this is incompatible with DISTINCT";
    throw new MysqlFailure(3065, "HY000", message);
  }
  const keys = nodesOf(group).flatMap((node) => [termOf(scope, node), ...resultsFor(node)]);
  const fixed = closure(
    keys.flatMap(({ columns, isColumn }) => isColumn ? columns : []),
    dependenciesOf(writer, clauses),
  );
  // An expression of these columns may be the same as an expression in GROUP BY.
  const grouped = new Set(keys.flatMap(({ columns }) => columns));
  for (const { columns, isColumn } of group === undefined ? results : [...results, ...sorted]) {
    const loose = columns.find((column) => !fixed.has(column) && (isColumn || !grouped.has(column)));
    if (loose === undefined) continue;
    const message =
      `Nonaggregated column '${toText(loose)}' is not functionally dependent on columns in GROUP BY ` +
      "clause; this is incompatible with sql_mode=only_full_group_by. Group by it, or use ANY_VALUE()";
    throw new MysqlFailure(group === undefined ? 1140 : 1055, "42000", message);
  }
}

function resultTerms({ scope, parser }: SqlWriter, tokens: Tokens): readonly Term[] {
  if (tokens.at(-1)!.word === "*") {
    const table = tokens.at(-3);
    return scope.sources.filter(({ name }) => table === undefined || name === keyOf(table.text))
      .flatMap((source) =>
        [...source.columns!.keys()].map((alias) => ({
          columns: [`${source.name}.${alias}`],
          isColumn: true,
          alias,
        }))
      );
  }
  const [node, rest] = parser.leading(tokens);
  const alias = rest.at(-1) ?? (node.kind === "column" ? node.path.at(-1) : undefined);
  return [{ ...termOf(scope, node), alias: alias && keyOf(alias.text) }];
}

function termOf(scope: Scope, node: Expression): Term {
  if (node.kind !== "column") {
    return { columns: operandsOf(node).flatMap((each) => termOf(scope, each).columns), isColumn: false };
  }
  const [name, table] = [keyOf(node.path.at(-1)!.text), node.path.at(-2)];
  const source = scope.sources.find((each) =>
    (table === undefined || each.name === keyOf(table.text)) && each.columns!.has(name)
  );
  return { columns: source === undefined ? [] : [`${source.name}.${name}`], isColumn: true };
}

function operandsOf(node: Expression): readonly Expression[] {
  switch (node.kind) {
    case "operator":
      return node.operands;
    case "call":
      return isAggregate(node) || node.name === "ANY_VALUE" ? [] : node.values;
    case "case":
      return [node.subject, ...node.branches.flat(), node.otherwise].filter((each) => each !== undefined);
    case "row":
      return node.items;
    default:
      return "value" in node ? [node.value] : [];
  }
}

function dependenciesOf({ scope, parser }: SqlWriter, { from, where }: Clauses): readonly Dependency[] {
  const ofCondition = (node: Expression): readonly Dependency[] => {
    if (node.kind !== "operator") return [];
    if (node.name === "AND") return node.operands.flatMap(ofCondition);
    if (!/^(?:=|IN)$/.test(node.name) || node.operands.length !== 2) return [];
    const [left, right] = node.operands.map((each) => termOf(scope, each).columns);
    return [[left!, right!], [right!, left!]];
  };
  const conditions = [...joinConditions(from?.body ?? []), ...where === undefined ? [] : [where.body]];
  return [
    ...conditions.flatMap((tokens) => ofCondition(parser.whole(tokens))),
    ...scope.sources.flatMap((source) => dependenciesIn(source, scope)),
  ];
}

function joinConditions(from: Tokens): readonly Tokens[] {
  return from.length === 0 ? [] : tablesOf(from).flatMap(({ table, rest }) => {
    const [, condition] = cutAt(rest, "ON");
    return [
      ...isQuery(table) ? [] : joinConditions(table.inner),
      ...condition === undefined ? [] : [condition],
    ];
  });
}

function dependenciesIn({ name, columns, keys, merged }: Source, { sources }: Scope): readonly Dependency[] {
  const all = [...columns!.keys()].map((key) => `${name}.${key}`);
  const own = (column: { readonly name: string }): string => `${name}.${toBinary(column.name).toLowerCase()}`;
  const generated = [...columns!.values()].flatMap(({ column }) => column?.isGenerated ? own(column) : []);
  return [
    [[], keys === undefined ? all : generated],
    ...(keys ?? []).map(({ parts }): Dependency => [parts.map(({ column }) => own(column)), all]),
    ...[...merged ?? []].flatMap((key) => {
      const equal = sources.map((source) => `${source.name}.${key}`);
      return equal.map((column): Dependency => [[column], equal]);
    }),
  ];
}

/** Returns the given columns, and all that depend on them. */
function closure(columns: readonly string[], dependencies: readonly Dependency[]): ReadonlySet<string> {
  const fixed = new Set(columns);
  const waiting = Map.groupBy(dependencies, ([from]) => from[0]);
  for (const [, to] of waiting.get(undefined) ?? []) to.forEach((each) => fixed.add(each));
  // The loop also visits the columns that it adds. A dependency waits for one missing column at a time.
  for (const column of fixed) {
    for (const [from, to] of waiting.get(column) ?? []) {
      const missing = from.filter((each) => !fixed.has(each));
      if (missing.length === 0) to.forEach((each) => fixed.add(each));
      else if (waiting.has(missing[0])) waiting.get(missing[0])!.push([missing, to]);
      else waiting.set(missing[0], [[missing, to]]);
    }
  }
  return fixed;
}
