/**
 * Compiles the regular expression syntax common to MySQL and MariaDB into a program for
 * `regular_expression.ts`.
 */
import { LIMITS } from "../../../../core/base/limits.ts";
import { MysqlFailure } from "../failure.ts";

type Test = (codePoint: number) => boolean;

type Step =
  | { readonly kind: "test"; readonly test: Test }
  /** Continues matching at both targets. A match found through `first` takes priority. */
  | { readonly kind: "split"; first: number; second: number }
  | { readonly kind: "jump"; to: number }
  /** Records the start or end position of a capture group. */
  | { readonly kind: "save"; readonly slot: number }
  | { readonly kind: "check"; readonly check: Place }
  | { readonly kind: "match" };

export type Place = "start" | "end" | "word" | "not word" | "word start" | "word end";

export interface PatternProgram {
  readonly steps: readonly Step[];
  /** The number of capture groups, including group 0 for the whole match. */
  readonly groupCount: number;
  readonly ignoresCase: boolean;
  /** Whether `^` and `$` match at line boundaries. */
  readonly isMultiline: boolean;
}

export interface PatternFlags {
  readonly ignoresCase: boolean;
  readonly isMultiline: boolean;
  readonly dotMatchesNewline: boolean;
}

/** Appends the steps for one subexpression to the program. */
type Part = () => void;

const DIGIT: Test = (c) => c >= 48 && c <= 57;
const SPACE: Test = (c) => c === 32 || (c >= 9 && c <= 13);
const LETTER = /^\p{L}$/u;
const UPPER = /^\p{Lu}$/u;
const LOWER = /^\p{Ll}$/u;
const PUNCTUATION = /^[!-/:-@[-`{-~]$/;
const by = (pattern: RegExp): Test => (c) => pattern.test(String.fromCodePoint(c));
const not = (test: Test): Test => (c) => !test(c);
const isLetter: Test = (c) =>
  c < 128 ? (c >= 97 && c <= 122) || (c >= 65 && c <= 90) : LETTER.test(String.fromCodePoint(c));
export const isWord: Test = (c) => isLetter(c) || DIGIT(c) || c === 95;
const ESCAPED: Readonly<Record<string, Test>> = {
  d: DIGIT,
  D: not(DIGIT),
  s: SPACE,
  S: not(SPACE),
  w: isWord,
  W: not(isWord),
};
const CLASSES: Readonly<Record<string, Test>> = {
  alnum: (c) => DIGIT(c) || isLetter(c),
  alpha: isLetter,
  blank: (c) => c === 32 || c === 9,
  cntrl: (c) => c < 32 || c === 127,
  digit: DIGIT,
  graph: (c) => c > 32 && c !== 127,
  lower: by(LOWER),
  print: (c) => c >= 32 && c !== 127,
  punct: by(PUNCTUATION),
  space: SPACE,
  upper: by(UPPER),
  word: isWord,
  xdigit: by(/^[\da-f]$/i),
};
const CONTROLS: Readonly<Record<string, string>> = {
  n: "\n",
  r: "\r",
  t: "\t",
  f: "\f",
  v: "\v",
  e: "\x1b",
  a: "\x07",
};
const PLACES: Readonly<Record<string, Place>> = {
  b: "word",
  B: "not word",
  A: "start",
  z: "end",
  Z: "end",
};

/** @throws MysqlFailure if the pattern is invalid or uses a feature that cannot be matched in linear time */
export function patternProgram(pattern: string, flags: PatternFlags): PatternProgram {
  return new Compiler(pattern, flags).compile();
}

class Compiler {
  readonly #characters: readonly string[];
  readonly #steps: Step[] = [];
  #at = 0;
  #groupCount = 1;
  #depth = 0;
  #ignoresCase: boolean;
  #isMultiline: boolean;
  #dotMatchesNewline: boolean;

  constructor(pattern: string, flags: PatternFlags) {
    this.#characters = [...pattern];
    this.#ignoresCase = flags.ignoresCase;
    this.#isMultiline = flags.isMultiline;
    this.#dotMatchesNewline = flags.dotMatchesNewline;
  }

  compile(): PatternProgram {
    this.#readFlags();
    const whole = this.#alternatives();
    if (this.#at < this.#characters.length) throw this.#failure("unmatched parentheses");
    this.#group(0, whole)();
    this.#add({ kind: "match" });
    return {
      steps: this.#steps,
      groupCount: this.#groupCount,
      ignoresCase: this.#ignoresCase,
      isMultiline: this.#isMultiline,
    };
  }

  /** Reads leading flags such as `(?i)`, which apply to the whole pattern. */
  #readFlags(): void {
    const [text, letters = ""] = /^\(\?([imsu]+)\)/.exec(this.#characters.slice(0, 8).join("")) ?? [""];
    this.#at = text.length;
    this.#ignoresCase ||= letters.includes("i");
    this.#isMultiline ||= letters.includes("m");
    this.#dotMatchesNewline ||= letters.includes("s");
  }

  #add(step: Step): number {
    if (this.#steps.length >= LIMITS.patternStepsMax) throw this.#failure("regular expression is too large");
    return this.#steps.push(step) - 1;
  }

  #next(): string | undefined {
    return this.#characters[this.#at];
  }

  #skip(text: string): boolean {
    if (this.#characters.slice(this.#at, this.#at + text.length).join("") !== text) return false;
    this.#at += text.length;
    return true;
  }

  #failure(reason: string): MysqlFailure {
    const place = `${this.#characters.join("").slice(0, 100)}, at ${this.#at}`;
    return new MysqlFailure(1139, "42000", `Got error '${reason}' from regexp (${place})`);
  }

  #alternatives(): Part {
    const parts = [this.#sequence()];
    while (this.#skip("|")) parts.push(this.#sequence());
    return parts.reduceRight((rest, first) => () => {
      const split = { kind: "split" as const, first: this.#steps.length + 1, second: 0 };
      this.#add(split);
      first();
      const jump = { kind: "jump" as const, to: 0 };
      this.#add(jump);
      split.second = this.#steps.length;
      rest();
      jump.to = this.#steps.length;
    });
  }

  #sequence(): Part {
    const parts: Part[] = [];
    for (let next = this.#next(); next !== undefined && next !== "|" && next !== ")"; next = this.#next()) {
      parts.push(this.#repeated(this.#atom()));
    }
    return () => parts.forEach((part) => part());
  }

  #atom(): Part {
    const [character = ""] = [this.#next()];
    this.#at += 1;
    switch (character) {
      case "(":
        return this.#parenthesis();
      case "[":
        return this.#brackets();
      case ".":
        return this.#test(this.#dotMatchesNewline ? () => true : (c) => c !== 10 && c !== 13);
      case "^":
        return this.#check("start");
      case "$":
        return this.#check("end");
      case "\\":
        return this.#escape();
      case "*":
      case "+":
      case "?":
        throw this.#failure("quantifier does not follow a repeatable item");
    }
    return this.#character(character);
  }

  #parenthesis(): Part {
    if (++this.#depth > LIMITS.parserDepthMax) throw this.#failure("parentheses are too deeply nested");
    const isPlain = this.#skip("?:");
    if (!isPlain && this.#next() === "?") {
      throw this.#failure("only (?: and a leading (?i) are supported");
    }
    const group = isPlain ? 0 : this.#groupCount++;
    const inner = this.#alternatives();
    if (!this.#skip(")")) throw this.#failure("missing closing parenthesis");
    this.#depth -= 1;
    return isPlain ? inner : this.#group(group, inner);
  }

  #group(group: number, inner: Part): Part {
    return () => {
      this.#add({ kind: "save", slot: group * 2 });
      inner();
      this.#add({ kind: "save", slot: group * 2 + 1 });
    };
  }

  #test(test: Test): Part {
    return () => void this.#add({ kind: "test", test });
  }

  #check(check: Place): Part {
    return () => void this.#add({ kind: "check", check });
  }

  #character(character: string): Part {
    const own = this.#folded(character.codePointAt(0)!);
    return this.#test((c) => c === own);
  }

  /**
   * For case-insensitive matching, the input is lowercased, so the pattern's characters must be lowercased as
   * well.
   */
  #folded(codePoint: number): number {
    return this.#ignoresCase ? String.fromCodePoint(codePoint).toLowerCase().codePointAt(0)! : codePoint;
  }

  #escape(): Part {
    const letter = this.#next();
    if (letter === undefined) throw this.#failure("\\ at end of pattern");
    if (/[1-9]/.test(letter)) throw this.#failure("backreferences are not supported");
    const place = PLACES[letter];
    if (place !== undefined) {
      this.#at += 1;
      return this.#check(place);
    }
    const known = ESCAPED[letter];
    if (known === undefined) return this.#character(this.#escapedCharacter());
    this.#at += 1;
    return this.#test(known);
  }

  /** Reads the character after a backslash. */
  #escapedCharacter(): string {
    const letter = this.#next()!;
    this.#at += 1;
    if (letter === "x") {
      const [text, long, short] = /^(?:\{([\da-f]{1,6})\}|([\da-f]{1,2}))/i.exec(
        this.#characters.slice(this.#at, this.#at + 8).join(""),
      ) ??
        [];
      const codePoint = Number.parseInt(long ?? short ?? "", 16);
      if (text === undefined || codePoint > 0x10_ffff) throw this.#failure("\\x without a number");
      this.#at += text.length;
      return String.fromCodePoint(codePoint);
    }
    if (/[a-z]/i.test(letter) && CONTROLS[letter] === undefined) {
      throw this.#failure(`\\${letter} is not supported`);
    }
    return CONTROLS[letter] ?? letter;
  }

  #brackets(): Part {
    if (this.#skip("[:<:]]")) return this.#check("word start");
    if (this.#skip("[:>:]]")) return this.#check("word end");
    const isNegated = this.#skip("^");
    const tests: Test[] = [];
    for (let isFirst = true; isFirst || this.#next() !== "]"; isFirst = false) {
      const next = this.#next();
      if (next === undefined) throw this.#failure("missing terminating ] for character class");
      tests.push(this.#bracketItem());
    }
    this.#at += 1;
    const any: Test = (c) => tests.some((test) => test(c));
    const test = this.#ignoresCase ? (c: number) => any(c) || any(upper(c)) : any;
    return this.#test(isNegated ? not(test) : test);
  }

  #bracketItem(): Test {
    if (this.#skip("[:")) {
      const name = /^\w+(?=:\])/.exec(this.#characters.slice(this.#at, this.#at + 9).join(""))?.[0] ?? "";
      const known = Object.hasOwn(CLASSES, name) ? CLASSES[name] : undefined;
      if (known === undefined) throw this.#failure("unknown POSIX class name");
      this.#at += name.length + 2;
      return known;
    }
    const letter = this.#characters[this.#at + 1];
    if (this.#next() === "\\" && letter !== undefined && ESCAPED[letter] !== undefined) {
      this.#at += 2;
      return ESCAPED[letter];
    }
    const from = this.#bracketCharacter();
    if (this.#next() !== "-" || (this.#characters[this.#at + 1] ?? "]") === "]") return (c) => c === from;
    this.#at += 1;
    const to = this.#bracketCharacter();
    if (to < from) throw this.#failure("range out of order in character class");
    return (c) => c >= from && c <= to;
  }

  #bracketCharacter(): number {
    const character = this.#next()!;
    this.#at += 1;
    if (character !== "\\" || this.#next() === undefined) return character.codePointAt(0)!;
    return (this.#skip("b") ? "\b" : this.#escapedCharacter()).codePointAt(0)!;
  }

  #repeated(atom: Part): Part {
    const [text, sign, least = "", most] = /^(?:([*+?])|\{(\d*)(?:(,)(\d*))?\})/.exec(
      this.#characters.slice(this.#at, this.#at + 16).join(""),
    ) ?? [];
    if (text === undefined || (sign === undefined && least === "" && most === undefined)) return atom;
    this.#at += text.length;
    const [, from = "0", , to] = /^\{(\d*)(,?)(\d*)\}$/.exec(text) ?? [];
    const min = sign === undefined ? Number(from) : sign === "+" ? 1 : 0;
    const open = text.includes(",") && to === "";
    const max = sign === undefined ? open ? Infinity : Number(to || from) : sign === "?" ? 1 : Infinity;
    if (max < min) throw this.#failure("numbers out of order in {} quantifier");
    const isLazy = this.#skip("?");
    if (this.#next() === "+") throw this.#failure("possessive quantifiers are not supported");
    return this.#repeated(() => this.#repeat(atom, min, max, isLazy));
  }

  #repeat(atom: Part, min: number, max: number, isLazy: boolean): void {
    for (let count = 0; count < min; count++) atom();
    const splits: { first: number; second: number }[] = [];
    const split = (): number => {
      const step = { kind: "split" as const, first: this.#steps.length + 1, second: 0 };
      splits.push(step);
      return this.#add(step);
    };
    if (max === Infinity) {
      const at = split();
      atom();
      this.#add({ kind: "jump", to: at });
    } else {
      for (let count = min; count < max; count++) {
        split();
        atom();
      }
    }
    for (const step of splits) {
      step.second = this.#steps.length;
      if (isLazy) [step.first, step.second] = [step.second, step.first];
    }
  }
}

function upper(codePoint: number): number {
  return String.fromCodePoint(codePoint).toUpperCase().codePointAt(0)!;
}
