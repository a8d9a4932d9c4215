/**
 * Types that the database methods derive from their arguments.
 *
 * TypeScript can call a union of methods, such as `db[isRead ? "query" : "execute"]`, only if at most one has
 * overloads and all have the same type parameters. Methods therefore avoid overloads, and declare `_Format`
 * even if they do not use it.
 */
import type {
  SqlArgument,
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

/**
 * A method's second argument: parameters, which may include dates, or the options that follow a template. A mock or
 * wrapper still sees only `SqlParameters`. The member with `rows` lets TypeScript infer `Format`. Its conditional
 * type gives the third argument priority over a parameter named `rows`.
 */
export type AfterText<Given, Row, Options, Format extends string> =
  | ParametersLike<Given, Row>
  | { readonly rows: [Format] extends [never] ? never : Format }
  | Choose<unknown extends Given ? string : "special", Options | WithDates<Given>, never>;
type WithDates<Given> =
  | readonly SqlArgument[]
  | { readonly [name: string]: SqlArgument }
  | ([keyof Given] extends [never] ? never : object & { readonly [Name in keyof Given]: SqlArgument });

/** A SQL string or a template. */
export type TextWith<Row extends object, _Given> = string | SqlQuery<Row>;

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
  [Format] extends ["arrays"] ? string : DeclaredRow<List[number], never> extends never ? string : "special",
  { readonly results: Results<List, Fallback> },
  unknown
>;

/** Not a tuple, because a fixed length would restrict how the caller can compare and reassign the results. */
type Results<List extends Statements, Fallback extends object> = [Generated<List[number]>] extends [never] ?
    & StatementResult<TemplateRow>[]
    & (NeedsPositions<List> extends true ? ByPosition<List, Fallback> : unknown)
  : ResultOf<List[number], Fallback>[] & ByPosition<List, Fallback>;
type ByPosition<List, Fallback extends object> = {
  [At in keyof List & `${number}`]: ResultOf<List[At], Fallback>;
};

/**
 * Positions prevent assigning other results to the same variable. Templates therefore get them only where version
 * 0.6 let programs depend on them: with different row types, under `noUncheckedIndexedAccess`.
 */
type NeedsPositions<List extends Statements> = undefined extends typeof indexed.element
  ? IsMixed<{ [At in keyof List & `${number}`]: DeclaredRow<List[At], SqlRow> }>
  : false;
declare const indexed: Record<string, true>;
type IsMixed<Fields> = Record<keyof Fields, Fields[keyof Fields]> extends Fields ? false : true;

/**
 * A template's row type is an unchecked claim. Programs use its rows in a batch both as that type and as `SqlRow`,
 * and no narrower type allows both.
 */
// deno-lint-ignore no-explicit-any walraft/no-any -- see above
type TemplateRow = any;

type ResultOf<Statement, Fallback extends object> = Statement extends unknown
  ? [DeclaredRow<Statement, never>] extends [never] ? StatementResult<Fallback>
  : StatementResult<[Generated<Statement>] extends [never] ? TemplateRow : DeclaredRow<Statement, never>>
  : never;

/** The first condition matches a statement of type `any`. */
type Generated<Statement> = unknown extends Statement ? never
  : Statement extends unknown ? "isGenerated" extends keyof Statement ? Statement : never
  : never;

/**
 * Only a generated row type is known to list all columns. The mapped type, unlike an interface, is assignable
 * to `SqlRow`.
 */
type DeclaredRow<Statement, Fallback extends object> = unknown extends Statement ? Fallback
  : Statement extends SqlQuery<infer Row>
    ? "isGenerated" extends keyof Statement ? { [Name in keyof Row]: Row[Name] }
    : "rowType" extends keyof Statement ? string extends keyof Row ? Fallback : Row & SqlRow
    : Fallback
  : Fallback;
