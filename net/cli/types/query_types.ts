/** Derives the TypeScript types of a query's parameters and columns. */
import { NodeError } from "../../../core/base/errors.ts";
import { foldCase, nameOf, tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { BytecodeTypes, USAGES } from "./bytecode_types.ts";
import { expandEmbeds } from "./embeds.ts";
import { type CompiledQuery, type Override, queryOverrides } from "./overrides.ts";
import type { ParameterUse } from "./placeholders.ts";
import { type NamedQuery, queriesIn, textParts } from "./query_files.ts";
import { located, QueryError, type QueryFile, type Report, reporting } from "./query_problems.ts";
import { type ColumnInfo, type IntegerType, typeNames } from "./row_interfaces.ts";
import type { Btree, SchemaCopy } from "./schema_copy.ts";
import { ANY, CLASSES, NONE, NULL, NUMBER, ONE, Origins, union, type Values, ZERO } from "./value_sets.ts";

export interface TypedQuery extends NamedQuery {
  /** TypeScript types by name. */
  readonly parameters: ReadonlyMap<string, string>;
  readonly columns: ReadonlyMap<string, string>;
}

export interface QuerySchema {
  readonly copy: SchemaCopy;
  readonly columns: readonly ColumnInfo[];
  readonly btrees: ReadonlyMap<number, Btree>;
  readonly integers: IntegerType;
}

/** A set of values that does not depend on one analysis's `Origins`. */
interface ValueType {
  readonly classes: Values;
  readonly columns: readonly ColumnInfo[];
}

/** Stands for a list of any length. SQLite would optimize a query with `(?)` in ways that are wrong for an empty list. */
const LIST = "(SELECT ?)";
const UNKNOWN: ValueType = { classes: ANY, columns: [] };

const placeholderOf = ({ isList }: ParameterUse): string => isList ? LIST : "?";

const sqlOf = (query: NamedQuery): string =>
  String.raw({ raw: textParts(query) }, ...query.uses.map(placeholderOf));

/** Returns the queries that compile, and reports the problems of all. */
export function typeQueries(file: QueryFile, schema: QuerySchema, report: Report): TypedQuery[] {
  const compiled = queriesIn(file, schema.columns, report).flatMap((written) =>
    reporting(report, () => {
      const query = expandEmbeds(written, (probe) => columnNames(probe, schema.copy));
      return [{ ...query, columnNames: columnNames(query, schema.copy) }];
    })
  );
  return [...queryOverrides(file, compiled, report)].map(([query, overrides]) => {
    warnOfDuplicates(query, report);
    return typeQuery(query, overrides, schema, report);
  });
}

function warnOfDuplicates({ file, start, name, columnNames }: CompiledQuery, report: Report): void {
  const repeated = new Set(columnNames.filter((column, at) => columnNames.indexOf(column) !== at));
  if (repeated.size === 0) return;
  const problem =
    `${name} has duplicate column names (${[...repeated].join(", ")}), and a row keeps only the ` +
    "last of each; rename them with AS, or use sqlc.embed(table)";
  report.warn(located(file, start, problem));
}

function typeQuery(
  query: CompiledQuery,
  overrides: readonly Override[],
  { copy, btrees, integers }: QuerySchema,
  report: Report,
): TypedQuery {
  const { uses, columnNames: names } = query;
  const program = copy.explain(sqlOf(query), uses.length) ?? [];
  const analyze = (valuesOf: (name: string, origins: Origins) => Values): BytecodeTypes => {
    const origins = new Origins();
    return new BytecodeTypes(program, btrees, origins, uses.map(({ name }) => valuesOf(name, origins)));
  };
  // The first analysis follows the parameters to their uses. The last knows their types.
  const first = analyze((parameter, origins) => origins.bitOf(`:${parameter}`, { parameter }) | NULL);
  requireValues(query, first, report);
  const grouped = Map.groupBy(uses, ({ name }) => name);
  const withNull = (name?: string): BytecodeTypes => analyze((other) => other === name ? NULL : ANY & ~NULL);
  const withoutNull = program.some(({ opcode }) => opcode === "OpenWrite") ? withNull() : undefined;
  const inferred = new Map([...grouped].map(([name, own]): [string, ValueType] => {
    const type = parameterType(own, first);
    if (own.some(({ isNullable }) => isNullable)) return [name, { ...type, classes: type.classes | NULL }];
    const isPlain = first.usages.has(`stored ${name}`) && !own.some(({ expectsNull }) => expectsNull);
    return [
      name,
      withoutNull === undefined || isPlain ? type : adjustNull(type, withNull(name), withoutNull),
    ];
  }));
  const { result, origins } = uses.length === 0 ? first : analyze((name, origins) => {
    const isOverridden = overrides.some((each) => each.kind === "param" && each.name === name);
    const { classes, columns } = isOverridden ? UNKNOWN : inferred.get(name)!;
    const values = classes | union(columns.map((column) => origins.ofColumn(column))) & ~NULL;
    // A number is bound as INTEGER or REAL, depending on its value.
    return values | (origins.classesOf(values) & NUMBER && NUMBER);
  });
  // As in a row object, the last of several columns with one name wins.
  const columns = new Map(
    names.map((name, at) => [name, columnText(typeOf(result[at] ?? NONE, origins), integers)]),
  );
  const parameters = new Map([...inferred].map(([name, type]) => [name, parameterText(type)]));
  for (const { kind, name, type } of overrides) (kind === "param" ? parameters : columns).set(name, type);
  for (const [name, own] of grouped) {
    const other = own.find(({ isList }) => isList !== own[0]!.isList);
    if (other) {
      report.error(located(query.file, other.start, `:${name} is both a list and one value; use two names`));
    }
    if (own[0]!.isList) parameters.set(name, `readonly (${parameters.get(name)})[]`);
  }
  return { ...query, parameters, columns };
}

/** @throws QueryError */
function columnNames(query: NamedQuery, copy: SchemaCopy): string[] {
  const sql = sqlOf(query);
  try {
    const names = copy.columnNames(sql);
    if (!names.some((name) => name.includes(LIST))) return names;
    throw new QueryError(
      query.file,
      query.start,
      "a column that contains a list parameter needs a name; add AS name",
    );
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    throw new QueryError(
      query.file,
      offsetOf(error, query, sql),
      error.message.replace(/^Cannot run the statement: /, ""),
    );
  }
}

/** Returns the error's offset in the file. If SQLite gives none, it looks for the name that ends the message. */
function offsetOf(
  { message, details: { sql_offset: bytes } }: NodeError,
  query: NamedQuery,
  sql: string,
): number {
  const name = foldCase(/[^\s.]*$/.exec(message)![0]);
  const inSql = bytes === undefined
    ? tokensOf(sql).find((token) => foldCase(nameOf(token)) === name)?.start ?? 0
    : new TextDecoder().decode(new TextEncoder().encode(sql).subarray(0, bytes)).length;
  let offset = query.start + inSql;
  const replaced = [...query.uses.map((use) => ({ ...use, sql: placeholderOf(use) })), ...query.embeds];
  for (const { start, end, sql } of replaced.sort((left, right) => left.start - right.start)) {
    if (start < offset) offset = offset < start + sql.length ? start : offset + end - start - sql.length;
  }
  return offset;
}

/** Rejects a write that can only store NULL in a NOT NULL column. */
function requireValues({ file, start }: NamedQuery, { required }: BytecodeTypes, report: Report): void {
  for (const [{ p4: column }, values] of required) {
    if (values === NULL) {
      report.error(located(file, start, `NOT NULL constraint failed: ${column}; give the column a value`));
    }
  }
}

function parameterType(uses: readonly ParameterUse[], { usages, origins }: BytecodeTypes): ValueType {
  const matched = uses.some(({ isMatched }) => isMatched) ? [CLASSES.string!] : [];
  const met = [...USAGES.map((usage) => usages.get(`${usage} ${uses[0]!.name}`)).find(Boolean) ?? matched];
  if (met.length === 0) return UNKNOWN;
  const isNullable = met.every((values) => values & NULL) || uses.some(({ expectsNull }) => expectsNull);
  return typeOf(union(met) & ~NULL | (isNullable ? NULL : NONE), origins);
}

/** Follows NULL through expressions such as `trim(:name)`, by comparing a write's analyses with and without it. */
function adjustNull({ classes, columns }: ValueType, tried: BytecodeTypes, usual: BytecodeTypes): ValueType {
  const fails = [...tried.required].some(([op, values]) => values & NULL & ~(usual.required.get(op) ?? NULL));
  const stored = tried.storedNulls.isSubsetOf(usual.storedNulls) ? NONE : NULL;
  return { classes: fails ? classes & ~NULL : classes | stored, columns };
}

function typeOf(values: Values, origins: Origins): ValueType {
  const columns = origins.in(values).map(({ column }) => column);
  return values !== NONE && columns.every((column) => column !== undefined)
    ? { classes: values & ANY, columns }
    : UNKNOWN;
}

/** Returns the members of the TypeScript union, except null. */
function membersOf({ classes, columns }: ValueType, integers: IntegerType): Set<string> {
  const all = columns.some((column) => typeNames(column, integers) === undefined) ? ANY : classes;
  if ((all | NULL) === ANY) return new Set(["string", "number", "bigint", "Uint8Array"]);
  const own = Object.keys(CLASSES).filter((name) => all & CLASSES[name]!).map((name) =>
    name === "integer" ? integers : name
  );
  return new Set([...columns.flatMap((column) => typeNames(column, integers)!), ...own]);
}

function columnText(type: ValueType, integers: IntegerType): string {
  const members = membersOf(type, integers);
  if (["string", "number", "Uint8Array"].every((name) => members.has(name))) return "SqlValue";
  return [...members, ...type.classes & NULL ? ["null"] : []].join(" | ");
}

/** A parameter also accepts the other values that the client converts to its type. */
function parameterText(type: ValueType): string {
  const members = membersOf(type, "bigint");
  if (columnText(type, "bigint") === "SqlValue") {
    return type.classes & NULL ? "SqlParameter" : "NonNullable<SqlParameter>";
  }
  const isFlag = type.columns.length === 0 && (type.classes & ~(NULL | ZERO | ONE)) === NONE;
  const more = [
    ...isFlag || type.columns.some((column) => /BOOL/i.test(column.type)) ? ["boolean"] : [],
    ...members.has("Uint8Array") ? ["Float32Array"] : [],
    ...type.classes & NULL ? ["null"] : [],
  ];
  return [...new Set([...membersOf(type, "number"), ...members, ...more])].join(" | ");
}
