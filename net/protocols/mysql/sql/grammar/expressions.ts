/**
 * Parses expressions with MySQL's operator precedence. It adds parentheses where SQLite would group the operands differently, and
 * replaces the operators that SQLite lacks. All other tokens pass through unchanged.
 */
import { LIMITS } from "../../../../../core/base/limits.ts";
import { tooLong, unsupported } from "../../failure.ts";
import { searched } from "./full_text.ts";
import { isPath, unquoted, unquotedParts } from "./json_values.ts";
import { isOperandEnd, primaryEnd, UNIT } from "./operators.ts";
import { called, grouped, made, type Token } from "./statement.ts";

type Tokens = readonly Token[];

/** MySQL's precedence levels, from loosest to tightest. */
const Level = {
  or: 1,
  xor: 2,
  and: 3,
  not: 4,
  comparison: 5,
  predicate: 6,
  bitOr: 7,
  bitAnd: 8,
  shift: 9,
  sum: 10,
  product: 11,
  concatenation: 12,
  operand: 13,
} as const;

/**
 * The precedence of each operator. It includes SQLite-only syntax that clients may also send: `==`, GLOB,
 * MATCH, ISNULL, NOTNULL and arrows without a path.
 */
const LEVELS: ReadonlyMap<string, number> = new Map(([
  [Level.or, "OR"],
  [Level.xor, "XOR"],
  [Level.and, "AND &&"],
  [Level.comparison, "= == <=> <> != < <= > >= IS ISNULL NOTNULL"],
  [Level.predicate, "BETWEEN IN LIKE REGEXP RLIKE GLOB MATCH"],
  [Level.bitOr, "|"],
  [Level.bitAnd, "&"],
  [Level.shift, "<< >>"],
  [Level.sum, "+ -"],
  [Level.product, "* / % DIV MOD"],
  [Level.concatenation, "|| -> ->>"],
] as const).flatMap(([level, names]) => names.split(" ").map((name) => [name, level] as const)));

/** Keywords that can precede an expression. They are never operands or function names. */
const KEYWORDS: ReadonlySet<string> = new Set(
  "ALL AS BY DISTINCT ELSE FROM HAVING INTERVAL LIMIT ON RETURNING SELECT SEPARATOR SET THEN WHEN WHERE"
    .split(
      " ",
    ),
);
const SIGNS: ReadonlySet<string> = new Set(["-", "+", "~"]);
const QUANTIFIERS: ReadonlySet<string> = new Set(["ALL", "ANY", "SOME"]);

interface Operator {
  readonly name: string;
  readonly level: number;
  /** Number of tokens: `<<` and `NOT IN` have two. */
  readonly length: number;
}

/** @param pipesConcatenate whether `||` concatenates strings in the client's SQL mode; otherwise it means OR */
export function withSqliteOperators(tokens: Tokens, pipesConcatenate: () => boolean): Tokens {
  return tokens.length < 2 ? tokens : new ExpressionParser(tokens, pipesConcatenate).parse();
}

/**
 * A precedence-climbing parser. It treats a parenthesized group as a single token. The group's contents are
 * parsed later, when the group is written as SQL.
 */
class ExpressionParser {
  readonly #tokens: Tokens;
  readonly #pipesConcatenate: () => boolean;
  readonly #out: Token[] = [];
  #at = 0;
  #depth = 0;
  /** Input position of the most recent number with a decimal point. */
  #decimalAt = -1;

  constructor(tokens: Tokens, pipesConcatenate: () => boolean) {
    this.#tokens = tokens;
    this.#pipesConcatenate = pipesConcatenate;
  }

  parse(): Tokens {
    let isInSet = false;
    while (this.#at < this.#tokens.length) {
      const previous = this.#word(-1);
      isInSet = previous === "SET" || (isInSet && !/^(?:FROM|WHERE|RETURNING)$/.test(previous));
      // In `SET a = b < c`, the first `=` is an assignment, not a comparison.
      if (isInSet && (previous === "SET" || previous === ",") && this.#word(1) === "=") this.#copy(2);
      else this.#item();
    }
    return this.#out;
  }

  /** Parses an expression, or copies a token that does not begin one. */
  #item(): void {
    const start = this.#at;
    if (!KEYWORDS.has(this.#word())) this.#expression(Level.or);
    if (this.#at === start) this.#copy(1);
  }

  /**
   * Parses an operand and all following operators whose precedence is at least `levelMin`.
   * @returns the level of the outermost operator
   */
  #expression(levelMin: number): number {
    if (++this.#depth > LIMITS.parserDepthMax) throw tooLong();
    const start = this.#out.length;
    const inputStart = this.#at;
    let level = this.#operand();
    while (this.#at > inputStart) {
      const operator = this.#operator();
      if (operator === undefined || operator.level < levelMin) break;
      if (operator.level > Level.not && isComparison(level)) this.#group(start);
      this.#operation(operator, start, inputStart);
      level = operator.level;
    }
    this.#depth -= 1;
    return level;
  }

  #operator(): Operator | undefined {
    const [word, next] = [this.#word(), this.#word(1)];
    if (word === "NOT") {
      const level = LEVELS.get(next);
      return level === Level.predicate ? { name: next, level, length: 2 } : undefined;
    }
    if (word === "||" && !this.#pipesConcatenate()) return { name: word, level: Level.or, length: 1 };
    const isDoubled = word === next && LEVELS.has(word + next) && this.#tokens[this.#at + 1]!.gap === "";
    const name = isDoubled ? word + next : word;
    const level = LEVELS.get(name);
    return level === undefined ? undefined : { name, level, length: isDoubled ? 2 : 1 };
  }

  /** Parses an operator and its right operand. The left operand is already in the output, beginning at `start`. */
  #operation({ name, level, length }: Operator, start: number, inputStart: number): void {
    if (name === "XOR") return this.#xor(start);
    if (name === "DIV") return this.#integerDivision(start);
    if (name === "%" || name === "MOD") return this.#remainder(start, inputStart);
    if (level === Level.sum && this.#word(1) === "INTERVAL") return this.#interval(start);
    if (level === Level.comparison && QUANTIFIERS.has(this.#word(1)) && this.#isSubquery(2)) {
      return this.#quantified();
    }
    // The empty token separates OR from an operand that follows without a space.
    if (name === "||" && level === Level.or) this.#replace(made("word", "OR"), made("sqlite", ""));
    else this.#copy(length);
    if (name === "IS") return this.#is();
    if (name === "IN") return this.#copy(primaryEnd(this.#tokens, this.#at) - this.#at);
    if (name === "BETWEEN") return this.#bounds();
    if (name === "ISNULL" || name === "NOTNULL") return;
    const right = this.#out.length;
    this.#rightSide(level, level + 1);
    if (name === "<=>") this.#booleanAsNumber(right);
    if (level === Level.predicate && this.#word() === "ESCAPE") {
      this.#copy(1);
      this.#expression(Level.concatenation);
    }
  }

  /**
   * Parses a right operand, adding parentheses if SQLite would group it differently. Unlike MySQL, SQLite
   * gives all bitwise operators the same precedence. The two also rank comparison operators differently.
   */
  #rightSide(operatorLevel: number, levelMin: number): void {
    const start = this.#out.length;
    const level = this.#expression(levelMin);
    const isAmbiguous = (isComparison(level) && operatorLevel > Level.not) ||
      (isBitwise(level) && isBitwise(operatorLevel));
    if (isAmbiguous) this.#group(start);
  }

  #bounds(): void {
    this.#rightSide(Level.predicate, Level.comparison);
    if (this.#word() !== "AND") return;
    this.#copy(1);
    this.#rightSide(Level.predicate, Level.predicate);
  }

  #is(): void {
    if (this.#word() === "NOT") this.#copy(1);
    if (this.#word() === "DISTINCT") this.#copy(2);
    this.#rightSide(Level.comparison, Level.bitOr);
  }

  /**
   * Replaces a TRUE or FALSE operand with 1 or 0. `<=>` is translated to IS, and SQLite's `2 IS TRUE` would
   * test for truth instead of comparing with 1.
   */
  #booleanAsNumber(start: number): void {
    if (this.#out.length !== start + 1) return;
    let token = this.#out[start]!;
    while (token.inner.length === 1) token = token.inner[0]!;
    const value = ["FALSE", "TRUE"].indexOf(token.word);
    if (value >= 0) this.#out[start] = made("sqlite", String(value));
  }

  #xor(start: number): void {
    const sides = [this.#out.splice(start), this.#takeRight(Level.xor)];
    this.#out.push(grouped([negated(sides[0]!), made("symbol", "<>"), negated(sides[1]!)], " "));
  }

  #integerDivision(start: number): void {
    const left = grouped(this.#out.splice(start));
    const quotient = [left, made("sqlite", "/"), grouped(this.#takeRight(Level.product))];
    for (const token of called("CAST", [...quotient, made("word", "AS"), made("word", "INTEGER")])) {
      this.#out.push(token);
    }
  }

  /**
   * Translates the remainder operator. SQLite's `%` truncates its operands to integers, and its `mod()` never
   * returns an integer, so MOD is used only if an operand contains a number with a decimal point.
   */
  #remainder(start: number, inputStart: number): void {
    const sign = this.#out.length;
    this.#replace(made("symbol", "%", this.#tokens[this.#at]!.gap));
    this.#rightSide(Level.product, Level.concatenation);
    if (this.#decimalAt < inputStart) return;
    const right = this.#out.splice(sign).slice(1);
    for (const token of called("MOD", this.#out.splice(start), right)) this.#out.push(token);
  }

  /** `a - INTERVAL 1 DAY` is `DATE_SUB(a, INTERVAL 1 DAY)`. */
  #interval(start: number): void {
    const tokens = this.#tokens;
    // The amount can be a call to a function that is named like a unit, as in `INTERVAL QUARTER(a) QUARTER`.
    let unit = this.#at + 3;
    const isUnit = (): boolean => UNIT.test(tokens[unit]!.word) && tokens[unit + 1]?.kind !== "group";
    while (unit < tokens.length && !isUnit()) unit += 1;
    if (unit >= tokens.length) throw unsupported("INTERVAL without a unit such as DAY");
    const name = this.#word() === "+" ? "DATE_ADD" : "DATE_SUB";
    for (const token of called(name, this.#out.splice(start), tokens.slice(this.#at + 1, unit + 1))) {
      this.#out.push(token);
    }
    this.#at = unit + 1;
  }

  /** `a = ANY (SELECT …)` and `a <> ALL (SELECT …)` */
  #quantified(): void {
    const [sign, quantifier] = [this.#word(), this.#word(1)];
    const isAll = quantifier === "ALL";
    if (isAll ? sign !== "<>" && sign !== "!=" : sign !== "=") {
      throw unsupported(`${sign} ${quantifier} (compare with the MIN or the MAX of the subquery)`);
    }
    this.#at += 1;
    this.#replace(made("sqlite", isAll ? "NOT IN" : "IN"));
    this.#copy(1);
  }

  /** Parses a value with its prefix and postfix operators. Consumes nothing if no value begins here. @returns its level */
  #operand(): number {
    const token = this.#tokens[this.#at];
    if (token === undefined) return Level.operand;
    if (token.word === "NOT") {
      this.#copy(1);
      this.#expression(Level.not);
      return Level.not;
    }
    if (SIGNS.has(token.word)) {
      this.#copy(1);
      this.#expression(Level.operand);
    } else if (token.word === "!") this.#out.push(negated(this.#takeRight(Level.concatenation), token.gap));
    else if (token.word === "BINARY" && this.#isBinaryOperator()) this.#binary();
    else if (token.kind !== "symbol") this.#value();
    return Level.operand;
  }

  #value(): void {
    const start = this.#out.length;
    const { gap, word, kind, text } = this.#tokens[this.#at]!;
    const [first, , second] = this.#tokens.slice(this.#at + 1, this.#at + 4);
    const parts = word === "JSON_UNQUOTE" ? unquotedParts(first?.inner ?? []) : undefined;
    if (kind === "number" && text.includes(".")) this.#decimalAt = this.#at;
    if (word === "CASE") this.#case();
    else if (parts !== undefined) this.#unquoted(parts[0]!, parts[1]!);
    else if (word === "MATCH" && this.#word(2) === "AGAINST" && second?.kind === "group") {
      this.#out.push(searched(first!, second, gap));
      this.#at += 4;
    } else this.#copy(primaryEnd(this.#tokens, this.#at) - this.#at);
    while (/^->>?$/.test(this.#word()) && isPath(this.#tokens[this.#at + 1])) {
      const [document, path] = [this.#out.splice(start), [this.#tokens[this.#at + 1]!]];
      if (this.#word() === "->>") this.#unquoted(document, path);
      else {
        for (const token of called("JSON_EXTRACT", document, path)) this.#out.push(token);
        this.#at += 2;
      }
    }
    while (this.#word() === "COLLATE") this.#copy(2);
  }

  /**
   * Outputs the unquoted value at `path` in place of two input tokens: `->>` and its path, or JSON_UNQUOTE
   * and its argument.
   */
  #unquoted(document: Tokens, path: Tokens): void {
    this.#at += 2;
    const following = this.#tokens.slice(this.#at, this.#at + 2);
    for (const token of unquoted(document, path, following)) this.#out.push(token);
  }

  #case(): void {
    this.#copy(1);
    // END is not a reserved word. Where an operand is expected, END is a column name.
    const isEnd = (): boolean => this.#word() === "END" && !/^(?:CASE|WHEN|THEN|ELSE)$/.test(this.#word(-1));
    while (this.#at < this.#tokens.length && !isEnd()) this.#item();
    this.#copy(1);
  }

  /** Whether BINARY is used as an operator here, rather than as a type or a column attribute. */
  #isBinaryOperator(): boolean {
    const before = this.#out.at(-1);
    const isValueExpected = !isOperandEnd(before) || KEYWORDS.has(before!.word);
    return isValueExpected && before?.word !== "AS" && this.#at + 1 < this.#tokens.length;
  }

  #binary(): void {
    const before = this.#out.at(-1)?.word;
    const pattern = this.#tokens[this.#at + 1]!;
    const isLiteral = pattern.kind === "string" && !/^(?:ESCAPE|COLLATE)$/.test(this.#word(2));
    if (before === "LIKE" && isLiteral) {
      // Use GLOB for LIKE BINARY, because SQLite's LIKE ignores case.
      this.#out.splice(-1, 1, made("sqlite", "GLOB"), { ...pattern, text: globOf(pattern.text) });
      this.#at += 2;
      return;
    }
    this.#at += 1;
    const start = this.#out.length;
    this.#expression(Level.operand);
    if (before === "REGEXP" || before === "RLIKE") {
      // Cast the value to bytes, so that functions compare it case-sensitively. A COLLATE clause would not
      // work, because collations are not passed to functions.
      const value = this.#out.splice(start);
      for (const token of called("CAST", [...value, made("word", "AS"), made("word", "BINARY")])) {
        this.#out.push(token);
      }
    } else if (before !== "LIKE") this.#out.push(made("word", "COLLATE"), made("word", "BINARY"));
  }

  /**
   * Skips an operator with precedence `level`, parses its right operand, and returns that operand instead of
   * adding it to the output.
   */
  #takeRight(level: number): Tokens {
    const start = this.#out.length;
    this.#at += 1;
    this.#expression(level + 1);
    return this.#out.splice(start);
  }

  #isSubquery(offset: number): boolean {
    return this.#tokens[this.#at + offset]?.inner[0]?.word === "SELECT";
  }

  #word(offset = 0): string {
    return this.#tokens[this.#at + offset]?.word ?? "";
  }

  #copy(count: number): void {
    const end = Math.min(this.#at + count, this.#tokens.length);
    while (this.#at < end) this.#out.push(this.#tokens[this.#at++]!);
  }

  /** Skips the next input token and outputs `tokens` in its place. */
  #replace(...tokens: Tokens): void {
    for (const token of tokens) this.#out.push(token);
    this.#at += 1;
  }

  /** Parenthesizes the output from `start`. */
  #group(start: number): void {
    const [first, ...rest] = this.#out.splice(start);
    if (first !== undefined) this.#out.push(grouped([{ ...first, gap: "" }, ...rest], first.gap || " "));
  }
}

function isComparison(level: number): boolean {
  return level >= Level.not && level <= Level.predicate;
}

function isBitwise(level: number): boolean {
  return level >= Level.bitOr && level <= Level.shift;
}

function negated(value: Tokens, gap = " "): Token {
  return grouped([made("word", "NOT", ""), grouped(value, " ")], gap);
}

/** Converts a LIKE pattern to a GLOB pattern. */
function globOf(pattern: string): string {
  return pattern.replace(/\\([^])|[^]/g, (letter, escaped?: string) => {
    if (escaped === undefined && (letter === "%" || letter === "_")) return letter === "%" ? "*" : "?";
    const own = escaped ?? letter;
    return /[*?[]/.test(own) ? `[${own}]` : own;
  });
}
