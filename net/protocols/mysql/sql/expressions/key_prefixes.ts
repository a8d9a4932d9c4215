/** Finds the conditions on the earlier columns of an index, without which SQLite cannot search a later column. */
import { renamed, sqlName } from "../forms/key_lookups.ts";
import { type Expression, operator } from "../grammar/expression_tree.ts";
import { made, type Token } from "../grammar/statement.ts";
import { keyOf, toBinary } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import type { Column } from "../table_facts.ts";
import { needsSpellings } from "./comparisons.ts";
import { compile, operation } from "./compiler.ts";
import type { Scope, Source } from "./scope.ts";
import { asRead } from "./session_zone.ts";
import { spellings } from "./spellings.ts";
import { operand, type Value } from "./value.ts";

/** Each earlier text column doubles the length of the SQL. */
const PREFIX_COLUMNS_MAX = 4;
/** Longer conditions are not examined, because that work is repeated for each comparison in them. */
const CONDITION_BYTES_MAX = 8 * 1024;
/** Each value becomes part of a compound query, whose length SQLite limits. */
const VALUES_MAX = 100;

/** Returns the possible values of one of the table's columns, given its `keyOf` name. */
export type PrefixValues = (name: string) => readonly Value[] | undefined;

/**
 * Returns the FROM and WHERE clauses for the part of an index in which a column is sorted. They call the column
 * `walraft_0`. The result is undefined if no index has known values for all earlier columns.
 */
export function indexPart(
  writer: SqlWriter,
  { column, source }: Value,
  valuesOf: PrefixValues,
): string | undefined {
  for (const names of column!.indexPrefixes ?? []) {
    const keys = names.map(keyOfName);
    const values = keys.map(valuesOf);
    const columns = keys.map((key) => source?.columns?.get(key)?.column);
    const isOwn = columns.every((each, at) => each?.table === column!.table && each.name === names[at]);
    if (!isOwn || names.length > PREFIX_COLUMNS_MAX || values.includes(undefined)) continue;
    return columns.reduce(
      (rows, each, at) => `${rows} AND ${prefixTest(writer, rows, each!, `walraft_${at + 1}`, values[at]!)}`,
      `${renamed(column!.table, [column!.name, ...names].map(sqlName))} WHERE true`,
    );
  }
  return undefined;
}

export function keyOfName(name: string): string {
  return toBinary(name).toLowerCase();
}

function prefixTest(
  writer: SqlWriter,
  rows: string,
  column: Column,
  sql: string,
  values: readonly Value[],
): string {
  const stored = asRead(writer, { sql, type: column.type, column });
  if (!values.every((value) => needsSpellings(writer, [stored, { sql: value.sql, type: value.type }]))) {
    return operand(operation(writer, "IN", [stored, ...values]));
  }
  return `${sql} IN (${
    spellings(values.map((value) => `SELECT ${value.sql}`).join(" UNION ALL "), rows, sql)
  })`;
}

/**
 * Returns the values that the current filters require for a table's columns.
 * @param usesColumns whether the values may come from other tables
 */
export function requiredValues(
  writer: SqlWriter,
  source: Source | undefined,
  usesColumns: boolean,
): PrefixValues {
  const { scope } = writer;
  return (name) => {
    if (source?.keys === undefined || isLong(scope)) return undefined;
    // A row can fail the ON of an outer join and still be kept, and such a join cannot refer to every table.
    const isInner = scope.optional.size === 0 && !scope.hasNestedJoin;
    const others = [scope.where, ...isInner ? scope.joinConditions : []].map((tokens) =>
      tokens && writer.parser.whole(tokens)
    );
    for (const condition of [scope.filter, ...others]) {
      const mayUse = (own: Source): boolean =>
        usesColumns && own !== source && (isInner || condition === scope.filter);
      for (const [subject, ...items] of equalitiesOf(condition)) {
        if (subject?.kind !== "column" || keyOf(subject.path.at(-1)!.text) !== name) continue;
        if (sourceOf(scope, subject.path) !== source) continue;
        const nodes = items.map((item) => repeatable(scope, item, mayUse));
        if (!nodes.includes(undefined)) return nodes.map((node) => compile(writer, node!));
      }
    }
    return undefined;
  };
}

/** Lists the parts of a condition that must all be true, and that compare an expression with one or more values. */
function equalitiesOf(node: Expression | undefined): readonly (readonly Expression[])[] {
  if (node?.kind !== "operator") return [];
  const { name, operands } = node;
  if (name === "AND") return operands.flatMap(equalitiesOf);
  if (name === "IN" && operands.length > 1 && operands.length <= VALUES_MAX) return [operands];
  if (name !== "=") return [];
  const [left, right] = operands;
  if (left?.kind !== "row" || right?.kind !== "row" || left.items.length !== right.items.length) {
    return [operands, operands.toReversed()];
  }
  return left.items.flatMap((item, at) => equalitiesOf(operator("=", item, right.items[at]!)));
}

/** Returns an expression in a form that has the same value in a subquery, or undefined if it is not that simple. */
function repeatable(
  scope: Scope,
  node: Expression,
  mayUse: (source: Source) => boolean,
): Expression | undefined {
  if (node.kind === "operator" && /^(?:[-+*]|NEGATE)$/.test(node.name)) {
    const operands = node.operands.flatMap((each) => repeatable(scope, each, mayUse) ?? []);
    return operands.length === node.operands.length ? { ...node, operands } : undefined;
  }
  if (node.kind !== "column") return "text" in node && node.kind !== "sqlite" ? node : undefined;
  const source = sourceOf(scope, node.path);
  if (source?.alias === undefined || !mayUse(source)) return undefined;
  return { kind: "column", path: [made("word", source.alias), node.path.at(-1)!] };
}

function isLong({ where = [], joinConditions }: Scope): boolean {
  const lengths = [where, ...joinConditions].map((tokens) =>
    (tokens.at(-1)?.end ?? 0) - (tokens[0]?.start ?? 0)
  );
  return lengths.reduce((sum, length) => sum + length) > CONDITION_BYTES_MAX;
}

function sourceOf(scope: Scope, path: readonly Token[]): Source | undefined {
  return scope.source(path.length > 1 ? keyOf(path.at(-2)!.text) : undefined, keyOf(path.at(-1)!.text));
}

/** Whether SQLite may search an index for a column. For a later column, a filter must name the index's first one. */
export function maySearch({ scope }: SqlWriter, { column, source }: Value): boolean {
  if (column?.isIndexed !== true) return false;
  const prefixes = column.indexPrefixes ?? [];
  if (source?.keys === undefined || prefixes.length === 0 || isLong(scope)) return true;
  const isNamed = (tokens: readonly Token[], name: string): boolean =>
    tokens.some(({ kind, text, inner }, at) =>
      kind === "group" ? isNamed(inner, name) : keyOf(text) === name &&
        (tokens[at - 1]?.word !== "." || keyOf(tokens[at - 2]?.text ?? "") === source.name)
    );
  return prefixes.some(([first]) =>
    !first || (scope.sources.includes(source) && (
      scope.sources.some(({ merged }) => merged?.has(keyOfName(first))) ||
      [scope.where ?? [], ...scope.joinConditions].some((tokens) => isNamed(tokens, keyOfName(first)))
    ))
  );
}
