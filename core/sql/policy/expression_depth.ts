/**
 * Computes an upper bound on a statement's expression depth without compiling the statement.
 *
 * The pinned wa-sqlite build does not check expression depth. A chain of about 3,500 operators, such as
 * `1+1+1…`, overflows its compiler's stack and kills the instance (promise 7). SQLite's parser already limits
 * nesting, so this check targets operator chains within one nesting level.
 *
 * A run of N operators with equal precedence adds N levels to the parse tree. The depths of runs with
 * different precedence add up. The bound is exact for a chain of one operator. For mixed operators it may be
 * too high, but never too low.
 *
 * The check cannot detect depth that accumulates across statements, as when views are built on views. Such an
 * expression still kills the instance, but affects nothing else.
 */
import { endOfQuoted, skipBlank, tokenAt } from "../../sql_text/sql_tokens.ts";

/** The precedence of keyword operators. Higher values bind more tightly (https://sqlite.org/lang_expr.html). */
const WORD_STRENGTH: ReadonlyMap<string, number> = new Map([
  ["OR", 0],
  ["AND", 1],
  ["NOT", 2],
  ["IS", 3],
  ["IN", 3],
  ["LIKE", 3],
  ["GLOB", 3],
  ["MATCH", 3],
  ["REGEXP", 3],
  ["BETWEEN", 3],
  ["ISNULL", 3],
  ["NOTNULL", 3],
  ["ESCAPE", 4],
  ["COLLATE", 9],
]);

const SYMBOL_STRENGTH: ReadonlyMap<string, number> = new Map([
  ["=", 3],
  ["!", 3],
  ["<", 4],
  [">", 4],
  ["&", 5],
  ["|", 5],
  ["+", 6],
  ["-", 6],
  ["*", 7],
  ["/", 7],
  ["%", 7],
  ["||", 8],
  ["->", 8],
  ["~", 9],
]);
const STRENGTHS = 10;
/** Two-character operators. Each counts as one operator, not two. */
const SYMBOL_PAIRS: ReadonlySet<string> = new Set(["||", "->", "<<", ">>", "<=", ">=", "<>", "==", "!="]);
/** The length of the longest relevant keyword. */
const WORD_LENGTH_MAX = 8;

/** Keywords that end the current expression. They are reserved words, so they cannot be identifiers. */
const SEPARATORS: ReadonlySet<string> = new Set([
  "ELSE",
  "FROM",
  "GROUP",
  "HAVING",
  "LIMIT",
  "ON",
  "ORDER",
  "SELECT",
  "SET",
  "THEN",
  "UNION",
  "VALUES",
  "WHEN",
  "WHERE",
]);

/** One nesting level, opened by a parenthesis or CASE. */
class Level {
  isCase = false;
  /**
   * The lengths of runs of consecutive operators, indexed by precedence. `#longest` holds the longest run in
   * the expression so far, and `#running` holds the current run.
   */
  readonly #longest = new Uint32Array(STRENGTHS);
  readonly #running = new Uint32Array(STRENGTHS);
  #hasOperator = false;
  #operandDepth = 0;
  #deepest = 0;

  open(isCase: boolean): this {
    this.isCase = isCase;
    this.#deepest = 0;
    return this;
  }

  operator(strength: number): void {
    this.#hasOperator = true;
    const run = this.#running[strength]! + 1;
    this.#running[strength] = run;
    if (run > this.#longest[strength]!) this.#longest[strength] = run;
    this.#running.fill(0, strength + 1);
  }

  operand(depth: number): void {
    if (depth > this.#operandDepth) this.#operandDepth = depth;
  }

  endExpression(): void {
    let depth = this.#operandDepth + 1;
    if (this.#hasOperator) {
      for (const run of this.#longest) depth += run;
      this.#longest.fill(0);
      this.#running.fill(0);
      this.#hasOperator = false;
    }
    if (depth > this.#deepest) this.#deepest = depth;
    this.#operandDepth = 0;
  }

  close(): number {
    this.endExpression();
    return this.#deepest;
  }
}

/** The stack of open levels. Level objects are reused, because a list of 100,000 rows opens 100,000 levels. */
class Levels {
  readonly #levels: Level[] = [new Level()];
  #top = 0;

  get current(): Level {
    return this.#levels[this.#top]!;
  }

  /** The number of levels that enclose the current one. */
  get outerCount(): number {
    return this.#top;
  }

  open(isCase: boolean): void {
    this.#top += 1;
    const level = this.#levels[this.#top] ??= new Level();
    level.open(isCase);
  }

  close(): void {
    if (this.#top === 0) return;
    const depth = this.current.close();
    this.#top -= 1;
    this.current.operand(depth);
  }

  closeParenthesis(): void {
    while (this.current.isCase) this.close();
    this.close();
  }

  closeAll(): number {
    while (this.#top > 0) this.close();
    return this.current.close();
  }
}

/**
 * Returns an upper bound on the expression depth, in linear time. See the top of this file.
 * @param depthMax the nesting depth at which to stop scanning, because each level uses memory. If the scan
 * stops early, the result exceeds `depthMax` but is not the true depth.
 */
export function expressionDepth(sql: string, depthMax: number): number {
  const levels = new Levels();
  let previousWord = "";
  // `tokensOf` would allocate an object for each value of a large INSERT.
  for (let start = skipBlank(sql, 0); start < sql.length;) {
    if (levels.outerCount > depthMax) return levels.outerCount;
    let [kind, end] = tokenAt(sql, start);
    const first = sql[start]!;
    const isKeyword = kind === "word" && end - start <= WORD_LENGTH_MAX && sql[start - 1] !== ".";
    const word = isKeyword ? sql.slice(start, end).toUpperCase() : "";
    if (isKeyword) noteWord(levels, word, previousWord);
    else if (kind === "opening") end = endOfQuoted(sql, start) ?? sql.length;
    else if (first === "(") levels.open(false);
    else if (first === ")") levels.closeParenthesis();
    else if (first === "," || first === ";") levels.current.endExpression();
    else if (SYMBOL_STRENGTH.has(first)) {
      const pair = sql.slice(start, start + 2);
      if (SYMBOL_PAIRS.has(pair)) end += 1;
      levels.current.operator(SYMBOL_STRENGTH.get(pair) ?? SYMBOL_STRENGTH.get(first)!);
    }
    if (first === ",") end = afterLiterals(sql, end);
    previousWord = word;
    start = skipBlank(sql, end);
  }
  return levels.closeAll();
}

/** The bound on repetitions limits the memory for backtracking. */
const LITERALS = /(?: ?(?:\d[\d.]*|NULL|x?(?:'[^']*'){1,16}),){1,64}/y;

/** Skips list items that are single literals. They add no depth, and make up most of a large INSERT. */
function afterLiterals(sql: string, start: number): number {
  LITERALS.lastIndex = start;
  return LITERALS.test(sql) ? LITERALS.lastIndex : start;
}

function noteWord(levels: Levels, word: string, previousWord: string): void {
  const strength = WORD_STRENGTH.get(word);
  if (strength !== undefined) levels.current.operator(strength);
  else if (word === "CASE") levels.open(true);
  else if (word === "END" && levels.current.isCase) levels.close();
  // The FROM in `IS DISTINCT FROM` does not end the expression.
  else if (SEPARATORS.has(word) && !(word === "FROM" && previousWord === "DISTINCT")) {
    levels.current.endExpression();
  }
}

/** Whether SQL of this length could exceed `depth`. Each level needs at least an operator and an operand. */
export function canBeDeeperThan(depth: number, sqlLength: number): boolean {
  return sqlLength >= 2 * depth;
}
