/** Parses a key, index or constraint in CREATE TABLE or ALTER TABLE. */
import { syntaxFailure } from "../../failure.ts";
import { listOf, NO_TOKENS } from "./clauses.ts";
import type { Token } from "./statement.ts";
import { isName, nameToken } from "./tables.ts";

type Tokens = readonly Token[];

export interface KeyColumn {
  /** Undefined if this part of the key is an expression rather than a column. */
  readonly column: Token | undefined;
  /** The prefix length, as in `a(10)`. */
  readonly length: Token | undefined;
  /** `DESC`, or the tokens of the expression. */
  readonly rest: Tokens;
}

export interface KeyDefinition {
  readonly kind: "PRIMARY" | "UNIQUE" | "INDEX" | "FULLTEXT" | "SPATIAL" | "FOREIGN" | "CHECK";
  /** The name of the key or its constraint. */
  readonly name: Token | undefined;
  readonly columns: readonly KeyColumn[];
  /** The tokens after the columns, such as `REFERENCES …`, or the condition of a CHECK. */
  readonly rest: Tokens;
  /** All tokens after the columns, including options such as `COMMENT 'a'`, which `rest` omits. */
  readonly options?: Tokens;
}

const KINDS: Readonly<Record<string, KeyDefinition["kind"]>> = {
  PRIMARY: "PRIMARY",
  UNIQUE: "UNIQUE",
  KEY: "INDEX",
  INDEX: "INDEX",
  FULLTEXT: "FULLTEXT",
  SPATIAL: "SPATIAL",
  FOREIGN: "FOREIGN",
  CHECK: "CHECK",
};
/** Index options that take a value. */
const OPTIONS = /^(?:USING|COMMENT|KEY_BLOCK_SIZE|PARSER)$/;
const NEEDLESS = /^(?:VISIBLE|INVISIBLE|WITH|=)$/;

/** @returns undefined if the tokens define a column. SQLite allows a column to be named `key`. */
export function keyOf(tokens: Tokens): KeyDefinition | undefined {
  let at = 0;
  let name: Token | undefined;
  if (tokens[0]?.word === "CONSTRAINT") {
    at = 1;
    if (!Object.hasOwn(KINDS, tokens[1]?.word ?? "")) name = tokens[at++];
    name &&= nameToken(name);
  }
  const kind = KINDS[tokens[at]?.word ?? ""];
  if (kind === undefined) {
    if (at > 0) throw syntaxFailure(`Expected a constraint type but found ${tokens[at]?.text ?? "nothing"}`);
    return undefined;
  }
  if (kind === "CHECK") return { kind, name, columns: [], rest: tokens.slice(at + 1) };
  const isPlain = tokens[at]!.word === "KEY" || tokens[at]!.word === "INDEX";
  at += 1;
  if (!isPlain && /^(?:KEY|INDEX)$/.test(tokens[at]?.word ?? "")) at += 1;
  if (tokens[at] !== undefined && isName(tokens[at]!) && tokens[at]!.word !== "USING") {
    name = kind === "FOREIGN" ? name ?? tokens[at] : tokens[at];
    at += 1;
  }
  if (tokens[at]?.word === "USING") at += 2;
  const group = tokens[at];
  const isSize = group?.inner[0]?.kind === "number";
  if (group?.kind !== "group" || (isPlain && isSize)) return undefined;
  const options = tokens.slice(at + 1);
  return { kind, name, columns: keyColumnsOf(group), rest: withoutOptions(options), options };
}

export function keyColumnsOf({ inner }: Token): readonly KeyColumn[] {
  return listOf(inner).map((tokens) => {
    const [first, second] = tokens;
    if (first === undefined) throw syntaxFailure("A key needs columns");
    const isLength = second?.kind === "group" && second.inner.length === 1 &&
      second.inner[0]!.kind === "number";
    const isColumn = first.kind !== "group" && (second?.kind !== "group" || isLength);
    if (!isColumn) return { column: undefined, length: undefined, rest: tokens };
    return {
      column: nameToken(first),
      length: isLength ? second : undefined,
      rest: tokens.slice(isLength ? 2 : 1),
    };
  });
}

function withoutOptions(tokens: Tokens): Tokens {
  if (tokens.length === 0) return NO_TOKENS;
  const kept: Token[] = [];
  for (let at = 0; at < tokens.length; at += 1) {
    if (OPTIONS.test(tokens[at]!.word)) at += tokens[at + 1]?.word === "=" ? 2 : 1;
    else if (!NEEDLESS.test(tokens[at]!.word)) kept.push(tokens[at]!);
  }
  return kept;
}
