/** Matches and ranks rows for MATCH … AGAINST, following InnoDB's default settings. */
import { MysqlFailure } from "../failure.ts";
import { foldCase, withoutAccents } from "./collation.ts";
import { isAscii } from "./types.ts";

/** Bit flags that modify a search. */
export const SearchFlag = {
  boolean: 1,
  caseSensitive: 2,
  /** The key has the `ngram` parser, which splits words into pairs of characters. */
  ngram: 4,
  /** The key's parser was not recorded. `ngram` is then assumed for Chinese, Japanese and Korean searches. */
  unknownParser: 8,
  /** A word also matches inside longer words. This finds the rows of either parser, as releases before 0.5 did. */
  substrings: 16,
} as const;

/** A word or phrase. */
interface Phrase {
  readonly words: readonly string[];
  /** The term numbers of the words that are neither too short nor stopwords. */
  readonly terms: readonly number[];
  /** If set, the words may be in any order within this many words, as in `"a b" @3`. */
  readonly distance: number | undefined;
}

/** A phrase or parenthesized group, with the boolean operator before it. */
type Item = { readonly sign: string } & (Phrase | { readonly items: readonly Item[] });

interface Row {
  /** Returns the words of each column. */
  readonly columns: () => readonly (readonly string[])[];
  readonly findsSubstrings: boolean;
  /** The number of occurrences of each term in the row. */
  readonly counts: ReadonlyMap<number, number>;
}

const WORD = /[\p{L}\p{N}\p{M}_]+/gu;
const WHOLE_WORD = /(?<![\p{L}\p{N}\p{M}_])[\p{L}\p{N}\p{M}_]+/uy;
/** With more terms than this, it is faster to split each row into words. */
const SOUGHT_TERMS_MAX = 16;
const BOOLEAN_TOKEN = /"([^"]*)"(?:\s*@(\d+))?|[-+<>~()]|([^\s+<>~()"*-]+)(\s*\*)?/g;
const NATURAL_TOKEN = /"([^"]*)"|[^"]+/g;
const EAST_ASIAN = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}]/u;
const STOPWORDS: ReadonlySet<string> = new Set(
  "about are com for from how that the this und was what when where who will with www".split(" "),
);
/** InnoDB's limits. */
const WORD_LENGTH_MIN = 3;
const WORD_LENGTH_MAX = 84;
const DEPTH_MAX = 32;
const RANK_CHANGES: Readonly<Record<string, number>> = { ">": 1, "<": -1, "~": -1 };

export class FullTextSearch {
  /** Maps each word or `prefix*` in the search to its term number. */
  readonly #terms = new Map<string, number>();
  readonly #prefixLengths = new Set<number>();
  readonly #ignoresCase: boolean;
  readonly #isNgram: boolean;
  readonly #findsSubstrings: boolean;
  readonly #items: Item[] = [];

  constructor(search: string, flags: number) {
    this.#ignoresCase = (flags & SearchFlag.caseSensitive) === 0;
    this.#isNgram = (flags & SearchFlag.ngram) !== 0 ||
      ((flags & SearchFlag.unknownParser) !== 0 && EAST_ASIAN.test(search));
    this.#findsSubstrings = !this.#isNgram && (flags & SearchFlag.substrings) !== 0;
    if ((flags & SearchFlag.boolean) !== 0) this.#parseBoolean(search);
    else this.#parseNatural(search);
  }

  /** Whether the order of the matching rows depends on how rare each term is. */
  get needsWeights(): boolean {
    const [first, ...others] = this.#items.filter(({ sign }) => sign !== "-");
    return first !== undefined && (others.length > 0 || "items" in first || first.terms.length > 1);
  }

  /** Returns the numbers of the terms that occur in a row. */
  termsIn(texts: readonly string[], check: () => void): readonly number[] {
    return [...this.#rowOf(texts, check).counts.keys()];
  }

  /**
   * Returns a row's relevance, or 0 if the row does not match.
   * @param weightOf returns the score for one occurrence of a term
   * @param check throws to interrupt a long search
   */
  score(texts: readonly string[], weightOf: (term: number) => number, check: () => void): number {
    const row = this.#rowOf(texts, check);
    const found = row.counts.size === 0 ? undefined : matchOf(this.#items, row, check);
    if (found === undefined) return 0;
    let score = Math.sign(found.change);
    for (const term of found.terms) score += row.counts.get(term)! * weightOf(term);
    return Math.fround(score) || Number.EPSILON;
  }

  #parseNatural(search: string): void {
    for (const [text, phrase] of search.matchAll(NATURAL_TOKEN)) {
      if (phrase !== undefined) this.#items.push(this.#phrase("", this.#wordsOf(phrase)));
      else for (const word of this.#wordsOf(text)) this.#items.push(this.#phrase("", [word]));
    }
  }

  /** Misplaced operators are ignored, because applications pass their users' input unchanged. */
  #parseBoolean(search: string): void {
    const groups = [this.#items];
    let sign = "";
    for (const [token, phrase, distance, text, star] of search.matchAll(BOOLEAN_TOKEN)) {
      const items = groups.at(-1)!;
      const words = this.#wordsOf(phrase ?? text ?? "");
      if (token === "(") {
        if (groups.push([]) > DEPTH_MAX) {
          throw new MysqlFailure(
            1064,
            "42000",
            `The full-text search is nested too deeply; use fewer than ${DEPTH_MAX} levels of parentheses`,
          );
        }
        items.push({ sign, items: groups.at(-1)! });
      } else if (token === ")" && groups.length > 1) groups.pop();
      else if (words.length > 1 && (phrase !== undefined || this.#isNgram)) {
        items.push(this.#phrase(sign, words, distance === undefined ? undefined : Number(distance)));
      } else {
        if (star !== undefined && words.length > 0) words.push(`${words.pop()}*`);
        // The operator applies to each word in `+don't`, but only the first one can be too short to match.
        for (const word of words.filter((each, at) => at === 0 || this.#isTerm(each))) {
          items.push(this.#phrase(sign, [word]));
        }
      }
      sign = /^[-+<>~]$/.test(token) ? token : "";
    }
  }

  #phrase(sign: string, words: readonly string[], distance?: number): Item {
    const indexed = words.filter((word) => this.#isTerm(word));
    const terms = indexed.map((word) => {
      if (word.endsWith("*")) this.#prefixLengths.add(word.length - 1);
      if (!this.#terms.has(word)) this.#terms.set(word, this.#terms.size);
      return this.#terms.get(word)!;
    });
    // Stopwords are compared too, except at the start of a phrase.
    return {
      sign,
      terms,
      distance,
      words: distance === undefined ? words.slice(words.indexOf(indexed[0]!)) : indexed,
    };
  }

  #isTerm(word: string): boolean {
    return this.#isNgram || word.endsWith("*") || (this.#findsSubstrings && word.length > 1) ||
      (word.length >= WORD_LENGTH_MIN && word.length <= WORD_LENGTH_MAX && !STOPWORDS.has(word));
  }

  #folded(text: string): string {
    if (!this.#ignoresCase) return text;
    return isAscii(text) ? text.toLowerCase() : withoutAccents(foldCase(text)).normalize();
  }

  #wordsOf(text: string): string[] {
    return this.#split(this.#folded(text));
  }

  #split(folded: string): string[] {
    const words = folded.match(WORD) ?? [];
    if (!this.#isNgram) return words;
    return words.flatMap(([...letters]) =>
      letters.length === 1 ? letters : letters.slice(1).map((letter, at) => letters[at] + letter)
    );
  }

  #rowOf(texts: readonly string[], check: () => void): Row {
    const folded = texts.map((text) => this.#folded(text));
    const counts = new Map<number, number>();
    let split: string[][] | undefined;
    const columns: Row["columns"] = () => split ??= folded.map((text) => this.#split(text));
    const row = { columns, counts, findsSubstrings: this.#findsSubstrings };
    if (this.#findsSubstrings || (!this.#isNgram && this.#terms.size <= SOUGHT_TERMS_MAX)) {
      for (const [word, term] of this.#terms) {
        check();
        const found = folded.reduce((sum, text) => sum + this.#occurrences(word, text), 0);
        if (found > 0) counts.set(term, found);
      }
      return row;
    }
    const count = (key: string, word: string): void => {
      const term = this.#terms.get(key);
      if (term !== undefined && this.#isTerm(word)) counts.set(term, (counts.get(term) ?? 0) + 1);
    };
    for (const words of columns()) {
      for (const word of words) {
        count(word, word);
        for (const length of this.#prefixLengths) {
          if (length <= word.length) count(`${word.slice(0, length)}*`, word);
        }
      }
    }
    return row;
  }

  /** Counts a word or `prefix*` without splitting the text, which is faster for a few terms. */
  #occurrences(term: string, text: string): number {
    const sought = term.endsWith("*") ? term.slice(0, -1) : term;
    let count = 0;
    for (let at = text.indexOf(sought); at >= 0; at = text.indexOf(sought, at + sought.length)) {
      WHOLE_WORD.lastIndex = at;
      const word = this.#findsSubstrings ? term : WHOLE_WORD.exec(text)?.[0];
      if (word === term || (word !== undefined && sought !== term && this.#isTerm(word))) count += 1;
    }
    return count;
  }
}

/** Returns the terms that make a group match, and the sum of its `RANK_CHANGES`. */
function matchOf(
  items: readonly Item[],
  row: Row,
  check: () => void,
): { readonly terms: Iterable<number>; readonly change: number } | undefined {
  const terms = new Set<number>();
  let change = 0;
  for (const item of items) {
    if ("items" in item && item.items.length === 0) continue;
    const found = "items" in item
      ? matchOf(item.items, row, check)
      : hasPhrase(item, row, check)
      ? { terms: item.terms, change: 0 }
      : undefined;
    if (item.sign === (found === undefined ? "+" : "-")) return undefined;
    // The `~` operator only lowers the rank of a row that already matches.
    if (found === undefined || (item.sign === "~" && terms.size === 0)) continue;
    for (const term of found.terms) terms.add(term);
    change += found.change + (RANK_CHANGES[item.sign] ?? 0);
  }
  return terms.size === 0 ? undefined : { terms, change };
}

function hasPhrase(
  { words, terms, distance }: Phrase,
  { columns, counts, findsSubstrings }: Row,
  check: () => void,
): boolean {
  if (terms.length === 0 || !terms.every((term) => counts.has(term))) return false;
  if (words.length === 1) return true;
  if (findsSubstrings && distance === undefined) {
    return columns().some((all) => all.join(" ").includes(words.join(" ")));
  }
  const starts = new Set(distance === undefined ? words.slice(0, 1) : words);
  return (distance === undefined ? columns() : [columns().flat()]).some((all) =>
    all.some((first, start) => {
      if (!starts.has(first)) return false;
      check();
      if (distance === undefined) return words.every((word, at) => all[start + at] === word);
      return starts.isSubsetOf(new Set(all.slice(start, start + distance)));
    })
  );
}
