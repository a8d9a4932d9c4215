/**
 * Types that the database methods derive from their arguments.
 *
 * TypeScript can call a union of methods, such as `db[isRead ? "query" : "execute"]`, only if at most one has
 * overloads and all have the same type parameters. Methods therefore avoid overloads, and declare `_Format`
 * even if they do not use it.
 */
import type {
  RunOptions,
  SqlParameter,
  SqlParameters,
  SqlQuery,
  SqlRow,
  SqlRowArray,
  SqlStatement,
  StatementResult,
} from "./row_types.ts";

/**
 * Parameters, including an object whose type is an interface, which lacks the index signature of `SqlParameters`.
 * A call that names its `Row` infers no `Given`, but still accepts such a row. The index keeps `Row` from being inferred.
 */
export type ParametersLike<Given, Row> =
  | SqlParameters
  | Named<Given>
  | Named<[Row][Row extends unknown ? 0 : never]>;
type Named<Given> = [keyof Given] extends [never] ? never
  : object & { readonly [Name in keyof Given]: Given[Name] & SqlParameter };

/**
 * `Special` if `Key` is "special", and `Usual` if it is `string`. Unlike a conditional type, this lookup acts
 * as `Usual` while `Key` is generic, so a mock, wrapper or subclass only has to implement the usual case.
 */
type Choose<Key extends string, Special, Usual> = ({ special: Special } & { [key: string]: Usual })[Key];

/** Like `SqlText`, but rejects a `sql` template that is followed by options in the position of the parameters. */
export type TextWith<Row extends object, Given> =
  | string
  | SqlQuery<Row>
    & Choose<IfOptions<Given>, { readonly "pass undefined before the options": never }, unknown>;
type IfOptions<Given> = [keyof Given] extends [never] ? string
  : [keyof Given, Given] extends [keyof RunOptions, RunOptions] ? "special"
  : string;

/** Accepts any `Options`, and infers `Format` from the `rows` option. */
export type WithFormat<Options, Format> = Options & { readonly rows?: Format };

/** The type of a row in the given format. The first branch lets TypeScript infer `Row` from the expected result. */
export type RowAs<Format, Row extends object> = "objects" extends Format ? Row
  : Choose<Row extends readonly unknown[] ? string : IfArrays<Format>, ArrayRow<Row>, Row>;
type IfArrays<Format> = Format extends "arrays" ? "special" : string;

/** Stays assignable to a row type that has numeric keys, such as `SqlRow`. */
type ArrayRow<Row> = 0 extends keyof Row ? SqlRowArray & Row : SqlRowArray;

export type Statements = readonly (string | SqlStatement)[];

/** Gives each result of a batch the row type of its statement, or `Fallback` if that has none. */
export type RowTypes<List extends Statements, Fallback extends object, Format> = Choose<
  [Format] extends ["arrays"] ? string : ResultOf<List[number], never> extends never ? string : "special",
  { readonly results: Results<List, StatementResult<Fallback>> },
  unknown
>;

/** Not a tuple, because a fixed length would restrict how the caller can compare and reassign the results. */
type Results<List extends Statements, Fallback> =
  & ResultOf<List[number], Fallback>[]
  & ("isGenerated" extends keyof List[number] ? ByPosition<List, Fallback>
    : UnlessUniform<ByPosition<List, Fallback>>);
type ByPosition<List, Fallback> = { [At in keyof List & `${number}`]: ResultOf<List[At], Fallback> };
type UnlessUniform<Fields> = Record<keyof Fields, Fields[keyof Fields]> extends Fields ? unknown : Fields;

/**
 * Only a generated row type is known to list all columns. The mapped type, unlike an interface, is assignable
 * to `SqlRow`. The first condition matches a statement of type `any`.
 */
type ResultOf<Statement, Fallback> = unknown extends Statement ? Fallback
  : Statement extends SqlQuery<infer Row>
    ? "isGenerated" extends keyof Statement ? StatementResult<{ [Name in keyof Row]: Row[Name] }>
    : "rowType" extends keyof Statement ? string extends keyof Row ? Fallback : StatementResult<Row & SqlRow>
    : Fallback
  : Fallback;
