/** Recognizes the files that undo a migration. It relies on the naming conventions of common migration tools. */

const UNDO_WORDS = ["down", "undo", "rollback", "revert", "reverse", "downgrade"];
const FORWARD_WORDS = ["up", "do", "deploy", "apply", "migrate", "forward", "upgrade"];
const VERSION = /^v?\d+$/;

/** Unambiguous names: `1_a.down.sql`, `1_a.rollback.sql`, Postgrator's `1.undo.a.sql` and Flyway's `U1__a.sql`. */
const ALWAYS_UNDO: readonly RegExp[] = [
  new RegExp(String.raw`\.(?:${UNDO_WORDS.join("|")})\.sql$`, "i"),
  /^\d+\.undo\./i,
  /^U\d[\d._]*__/,
];

/**
 * Returns the names of files that undo another migration. Names such as `12_drop_down.sql` and
 * `7_revert_prices.sql` are ambiguous. They count as undo files only if a matching forward migration exists.
 */
export function undoFiles(names: readonly string[]): ReadonlySet<string> {
  const split = names.map(wordsOf);
  const known = new Set(split.map((words) => words.join(" ")));
  const byVersion = Map.groupBy(split, ([version]) => version);
  const hasCounterpart = (words: readonly string[], at: number): boolean =>
    (at === 0 || at === words.length - 1 || (at === 1 && VERSION.test(words[0] ?? ""))) &&
    [[], ...FORWARD_WORDS.map((word) => [word])].some((replacement) =>
      known.has(words.slice(0, at).concat(replacement, words.slice(at + 1)).join(" "))
    );
  // Matches by version: `3_down.sql` undoes `3_add.sql`, and `3_drop_users_down.sql` undoes
  // `3_add_users_up.sql`.
  const undoesVersion = (words: readonly string[]): boolean =>
    VERSION.test(words[0] ?? "") && UNDO_WORDS.includes(words.at(-1) ?? "") &&
    (byVersion.get(words[0]) ?? []).some((other) =>
      other !== words && (words.length === 2 || FORWARD_WORDS.includes(other.at(-1) ?? ""))
    );
  return new Set(names.filter((name, i) => {
    const words = split[i] ?? [];
    return ALWAYS_UNDO.some((pattern) => pattern.test(name)) || undoesVersion(words) ||
      words.some((word, at) => UNDO_WORDS.includes(word) && hasCounterpart(words, at));
  }));
}

function wordsOf(name: string): string[] {
  return name.toLowerCase().replace(/(?:\/migration|\/up)?\.sql$/, "").split(/[\s._-]+/);
}
