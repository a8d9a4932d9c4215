import { foldCase, type SqlToken, tokensOf, unquote } from "./sql_tokens.ts";

/** An unquoted identifier, or a terminated string or quoted name. */
const NAME = /^(?:[A-Za-z_\u0080-\uffff]|['"`[][^])/;

/** The keywords that SQLite accepts as names only in quotes. */
const RESERVED: ReadonlySet<string> = new Set(
  `add all alter and as autoincrement between case check collate commit constraint create default deferrable
  delete distinct drop else escape except exists foreign from group having in index insert intersect into is
  isnull join limit not nothing notnull null on or order primary references returning select set table then to
  transaction union unique update using values when where`.split(/\s+/),
);

/** Both parts are unquoted and in lowercase. */
export interface QualifiedName {
  readonly schema: string | undefined;
  readonly name: string;
}

/** Reads a statement from left to right, and scans only as far as it reads. Pass keywords in lowercase. */
export class TokenReader {
  readonly #tokens: Iterator<SqlToken, undefined>;
  readonly #ahead: (SqlToken | undefined)[] = [];

  constructor(sql: string) {
    this.#tokens = tokensOf(sql);
    while (this.take(";"));
  }

  peek(distance = 0): SqlToken | undefined {
    while (this.#ahead.length <= distance) this.#ahead.push(this.#tokens.next().value);
    return this.#ahead[distance];
  }

  next(): SqlToken | undefined {
    this.peek();
    return this.#ahead.shift();
  }

  /** Consumes and returns the first phrase that matches. Spaces separate the tokens of a phrase. */
  take<Phrase extends string>(...phrases: readonly Phrase[]): Phrase | undefined {
    const first = this.peek()?.text.toLowerCase();
    for (const phrase of phrases) {
      if (first === undefined || !phrase.startsWith(first)) continue;
      const words = phrase.split(" ");
      if (words.some((word, index) => foldCase(this.peek(index)?.text ?? "") !== word)) continue;
      this.#ahead.splice(0, words.length);
      return phrase;
    }
    return undefined;
  }

  /** Consumes a name, and returns it unquoted and in lowercase. */
  takeName(): string | undefined {
    return NAME.test(this.peek()?.text ?? "") ? foldCase(unquote(this.next()!.text)) : undefined;
  }

  /** Like `takeName`, but does not accept a reserved word. */
  takeIdentifier(): string | undefined {
    return RESERVED.has(foldCase(this.peek()?.text ?? "")) ? undefined : this.takeName();
  }

  takeQualifiedName(): QualifiedName | undefined {
    const first = this.takeName();
    if (first === undefined) return undefined;
    const [schema, name] = this.take(".") ? [first, this.takeName()] : [undefined, first];
    return name === undefined ? undefined : { schema, name };
  }

  /** Consumes any semicolons, and returns whether the text ends there. */
  takeEnd(): boolean {
    while (this.take(";"));
    return this.peek() === undefined;
  }
}
