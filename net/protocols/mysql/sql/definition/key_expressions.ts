/** Reads the expressions of functional keys from stored CREATE INDEX statements. */
import { unquote } from "../../../../../core/sql_text/sql_tokens.ts";
import { toBinary } from "../literals.ts";
import { type DefinitionToken, definitionTokens, partsOf, textOf } from "./definition_tokens.ts";

type Tokens = readonly DefinitionToken[];

/** A key part that is an expression rather than a column. */
export interface KeyExpression {
  /** The SQLite expression as a binary string, without COLLATE. */
  readonly sql: string;
  /** See `normalForm`. */
  readonly normal: string;
  readonly ignoresCase: boolean;
  /** Whether the index can be searched by this expression alone. */
  readonly isLeading: boolean;
}

export function keyExpressionsOf(createIndex: string): readonly KeyExpression[] {
  const text = toBinary(createIndex);
  const statement = definitionTokens(text);
  const isPartial = statement.some(({ word }) => word === "WHERE");
  const list = statement.find(({ inner }) => inner !== undefined)?.inner ?? [];
  return partsOf(list).flatMap((part, at) => {
    let tokens = unwrapped(/^(?:ASC|DESC)$/.test(part.at(-1)!.word) ? part.slice(0, -1) : part);
    let collation: string | undefined;
    while (tokens.at(-2)?.word === "COLLATE") {
      collation ??= unquote(tokens.at(-1)!.text).toUpperCase();
      tokens = unwrapped(tokens.slice(0, -2));
    }
    if (tokens.length < 2 || collation === "RTRIM") return [];
    return {
      sql: textOf(text, tokens),
      normal: normalTokens(tokens),
      ignoresCase: collation === "NOCASE",
      isLeading: at === 0 && !isPartial,
    };
  });
}

/** Returns SQL without the details that do not affect its meaning: spacing, case, quoting and table names. */
export function normalForm(sql: string): string {
  return normalTokens(definitionTokens(sql));
}

/** Matches the cast that earlier releases put around a number in a comparison. */
const CAST_NUMBER = /\bcast \(([\d.]+) as numeric\)/g;

function normalTokens(all: Tokens): string {
  const tokens = unwrapped(all);
  return tokens.flatMap(({ text, inner }, at) => {
    if (inner !== undefined) {
      const isCall = /^\w+$/.test(tokens[at - 1]?.word ?? "");
      const content = partsOf(inner).map(normalTokens).join(", ");
      return !isCall && inner.length === 1 ? content : `(${content})`;
    }
    if (/^['\d]/.test(text)) return text;
    if (text.endsWith(".") || tokens[at + 1]?.text === ".") return [];
    return unquote(text.replace(/^\w+\./, "")).toLowerCase();
  }).join(" ").replace(CAST_NUMBER, "$1");
}

function unwrapped(tokens: Tokens): Tokens {
  return tokens.length === 1 && tokens[0]!.inner !== undefined ? unwrapped(tokens[0]!.inner) : tokens;
}

/** Replaces the column names in an expression. The map's keys are lowercase names. */
export function withColumns(sql: string, columns: Pick<ReadonlyMap<string, string>, "get">): string {
  const names = (tokens: Tokens): Tokens =>
    tokens.flatMap((token, at) =>
      token.inner !== undefined
        ? names(token.inner)
        : token.text.startsWith("'") || tokens[at + 1]?.inner !== undefined || tokens[at - 1]?.word === "AS"
        ? []
        : token
    );
  return names(definitionTokens(sql)).reduceRight(
    (all, { text, start, end }) =>
      all.slice(0, start) + (columns.get(unquote(text).toLowerCase()) ?? text) + all.slice(end),
    sql,
  );
}
