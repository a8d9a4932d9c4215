/**
 * Precomputes the sort position of common letters in English collation. Scripts can then compare most strings
 * without calling the host.
 */

/** Printable ASCII without capitals, in collation order. A character's rank is its index. */
export const ASCII_ORDER = " _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$0123456789abcdefghijklmnopqrstuvwxyz";

/**
 * Unicode ranges for Latin, Greek through Arabic, additional Latin, kana and Han. In these writing systems,
 * each letter has a fixed sort position. In others, such as Thai, the position depends on the preceding
 * character.
 */
const BLOCKS = [[0xc0, 0x24f], [0x370, 0x6ff], [0x1e00, 0x1eff], [0x3041, 0x30ff], [0x4e00, 0x9fff]] as const;
/**
 * The rank increment between non-ASCII letters. It is small enough for all of them to fit between two
 * consecutive ASCII ranks.
 */
const STEP = 2 ** -16;

let ranks: ReadonlyMap<string, number> | undefined;

/**
 * Returns a character's rank. Letters that differ only in case or accent have the same rank. Returns NaN for
 * unranked characters, including letters such as ß that sort as two letters.
 */
export function letterRank(character: string): number {
  return (ranks ??= rankLetters()).get(character) ?? NaN;
}

function rankLetters(): Map<string, number> {
  const { compare } = new Intl.Collator("en-US", { sensitivity: "base" });
  const letters = BLOCKS
    .flatMap(([first, last]) =>
      Array.from({ length: last - first + 1 }, (_, i) => String.fromCharCode(first + i))
    )
    .filter((letter) => /[\p{Lu}\p{Ll}\p{Lo}]/u.test(letter) && compare(letter, "") > 0);
  const result = new Map<string, number>();
  let [previous, rank] = [" ", 0];
  for (const letter of [...ASCII_ORDER, ...letters].sort(compare)) {
    if (compare(previous, letter) !== 0) {
      // Skip any letter that sorts like a pair of letters (for example, ß sorts like "ss"). To detect such a
      // letter, append U+FFFF, the last character in the collation, to `previous`. The letter sorts before
      // that string.
      if (compare(`${previous}\uffff`, letter) > 0) continue;
      previous = letter;
      rank = ASCII_ORDER.includes(letter) ? ASCII_ORDER.indexOf(letter) : rank + STEP;
    }
    result.set(letter, rank);
  }
  return result;
}
