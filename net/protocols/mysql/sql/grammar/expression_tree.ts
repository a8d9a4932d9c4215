/** The tree that the expression parser produces. Subqueries stay token lists until their scope is known. */
import type { Token } from "./statement.ts";

type Tokens = readonly Token[];

export type Expression =
  /** A single token, with `text` as in `TokenKind`. The keywords are NULL, TRUE and FALSE. */
  | {
    readonly kind: "number" | "string" | "blob" | "keyword" | "parameter" | "variable" | "sqlite";
    readonly text: string;
  }
  /** A column name, optionally preceded by a table name and a database name. */
  | { readonly kind: "column"; readonly path: Tokens }
  | { readonly kind: "operator"; readonly name: string; readonly operands: readonly Expression[] }
  | Call
  /** `type` is the uppercase target type, such as `DECIMAL(10,2)`. */
  | { readonly kind: "cast"; readonly value: Expression; readonly type: string }
  | { readonly kind: "collate"; readonly value: Expression; readonly collation: string }
  | { readonly kind: "interval"; readonly amount: Expression; readonly unit: string }
  | Case
  | { readonly kind: "row"; readonly items: readonly Expression[] }
  | { readonly kind: "subquery" | "exists"; readonly query: Tokens }
  | { readonly kind: "in query"; readonly value: Expression; readonly query: Tokens };

export interface Call {
  readonly kind: "call";
  /** The uppercase function name. */
  readonly name: string;
  readonly values: readonly Expression[];
  /** The call's offset in the client's text, if the client wrote it. */
  readonly start?: number;
  readonly isDistinct?: boolean;
  /** The ORDER BY inside an aggregate call. */
  readonly order?: readonly Ordering[];
  /** The SEPARATOR of GROUP_CONCAT. */
  readonly separator?: Expression | undefined;
  /** The condition of SQLite's FILTER clause. */
  readonly filter?: Expression | undefined;
  /** The name or parenthesized definition after OVER. */
  readonly window?: Token | undefined;
}

export interface Case {
  readonly kind: "case";
  readonly subject: Expression | undefined;
  readonly branches: readonly (readonly [condition: Expression, result: Expression])[];
  readonly otherwise: Expression | undefined;
}

export interface Ordering {
  readonly expression: Expression;
  /** Trailing keywords such as ` DESC`, or an empty string. */
  readonly direction: string;
}

/** All methods throw a MysqlFailure for a syntax error. */
export interface Parser {
  /** Parses the expression at the start of the tokens, and returns it with the remaining tokens. */
  leading(tokens: Tokens): readonly [expression: Expression, rest: Tokens];
  whole(tokens: Tokens): Expression;
  /** Parses comma-separated expressions. */
  list(tokens: Tokens): readonly Expression[];
  /** Parses the list after ORDER BY. */
  orderings(tokens: Tokens): readonly Ordering[];
}

export function operator(name: string, ...operands: readonly Expression[]): Expression {
  return { kind: "operator", name, operands };
}

export function call(name: string, ...values: readonly Expression[]): Call {
  return { kind: "call", name, values };
}

/** Returns a string literal. Keyword arguments, such as the unit of EXTRACT, are passed in this form. */
export function word(text: string): Expression {
  return { kind: "string", text };
}
