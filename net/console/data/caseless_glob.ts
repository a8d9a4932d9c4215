/** Matches text regardless of case in every script. SQLite's `LIKE` ignores the case of ASCII letters only. */

/** No character from this code point onward has a case. */
const CASED_END = 0x20000;

/** All cases of each letter, by its folded form. */
let casesByFold: ReadonlyMap<string, readonly string[]> | undefined;

/** Returns a `GLOB` pattern that matches exactly this text, in any case. */
export function caselessGlob(text: string): string {
  casesByFold ??= Map.groupBy(casedLetters(), fold);
  return Array.from(text, (character) => {
    const cases = casesByFold!.get(fold(character));
    return cases === undefined ? character.replace(/[*?[]/, "[$&]") : `[${cases.join("")}]`;
  }).join("");
}

function* casedLetters(): Generator<string> {
  for (let code = 0; code < CASED_END; code++) {
    const character = String.fromCodePoint(code);
    if (/\p{Changes_When_Casemapped}/u.test(character)) yield character;
  }
}

/** Converts to uppercase first, because a letter such as Σ has two lowercase forms. */
function fold(character: string): string {
  const [upper, more] = character.toUpperCase();
  // ß becomes two letters in uppercase, and İ becomes i and a combining dot in lowercase.
  const [lower] = (more === undefined ? upper! : character).toLowerCase();
  return lower!;
}
