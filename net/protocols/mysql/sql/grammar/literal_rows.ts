/**
 * A dump's INSERT has tens of thousands of values. Keeping their tokens until the statement is translated would cost more
 * in garbage collection than reading them twice.
 */
import type { MysqlToken, MysqlTokens } from "../mysql_tokens.ts";

const WORDS: ReadonlySet<string> = new Set([",", "-", "+", "NULL", "TRUE", "FALSE", "_BINARY"]);

export function isLiteralPart({ kind, word }: MysqlToken): boolean {
  return kind === "string" || kind === "number" || kind === "blob" || WORDS.has(word);
}

/** A group that has only literals. It reads its contents again whenever they are needed. */
export class LiteralRow implements MysqlToken {
  readonly kind = "group";
  readonly text = "(";
  readonly word = "";
  readonly gap: string;
  readonly start: number;
  readonly end: number;
  readonly #source: MysqlTokens;

  /** @param source positioned after the opening parenthesis */
  constructor({ gap, start, end }: Pick<MysqlToken, "gap" | "start" | "end">, source: MysqlTokens) {
    this.gap = gap;
    this.start = start;
    this.end = end;
    this.#source = source;
  }

  get inner(): readonly MysqlToken[] {
    const source = this.#source.copy();
    const tokens: MysqlToken[] = [];
    for (let token = source.next()!; token.word !== ")"; token = source.next()!) tokens.push(token);
    return tokens;
  }
}
