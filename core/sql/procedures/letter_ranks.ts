/** The alphabetical position of common letters in English collation, so that most comparisons need no call to the host. */

/** Printable ASCII without capitals, in collation order. A character's rank is its index. */
export const ASCII_ORDER = " _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$0123456789abcdefghijklmnopqrstuvwxyz";

/**
 * Unicode ranges for Latin, Greek through Arabic, additional Latin, kana and Han. In these scripts, a
 * letter's sort position does not depend on the preceding character, as it does in Thai.
 */
const BLOCKS = [[0xc0, 0x24f], [0x370, 0x6ff], [0x1e00, 0x1eff], [0x3041, 0x30ff], [0x4e00, 0x9fff]] as const;
/** The rank increment, which is small enough that all letters fit between two consecutive ASCII ranks. */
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
      // Skip any letter that sorts like `previous` followed by a second letter. The test works because U+FFFF
      // sorts after every other character.
      if (compare(`${previous}\uffff`, letter) > 0) continue;
      previous = letter;
      rank = ASCII_ORDER.includes(letter) ? ASCII_ORDER.indexOf(letter) : rank + STEP;
    }
    result.set(letter, rank);
  }
  return result;
}
