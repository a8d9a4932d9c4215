/**
 * Counts phrases that this project has replaced with standard technical English. Some occurrences are correct
 * English, so the check limits how often the phrases occur instead of banning them.
 */
import type { Check } from "./checks.ts";

const HITS_PER_10_000_WORDS_MAX = 8;
/** The maximum number of locations that a failure lists. */
const EXAMPLES_MAX = 20;

/**
 * Matches retired words. Their replacements are: receives, again, fix, unencrypted, continues, automatically,
 * in progress, strings, immediately, next to, CPU time, blocks.
 */
const RETIRED_WORDS = new RegExp(
  String
    .raw`\b(?:hears?(?!\sfrom)|anew|mend(?:s|ed|ing)?|in\sclear(?!\s?text)|(?:goes|go|went)\son(?!\sto\b)|by\s(?:itself|themselves)|` +
    String
      .raw`under\sway|texts|(?:no|some|every)body|whoever|th(?:at|ose)\sof|at\sonce|beside|processor\stime|holds?\s(?:\w+\s)?up|` +
    String.raw`for\sgood|for\swant\sof|a\sstranger|own\stables)\b`,
  "gi",
);
/** Matches sentences that lack a subject. */
const RETIRED_OPENINGS = /(?:^|[.:;]\s)(?:Who\s[a-z]+s\b[^?]*$|Of\s(?:the|an?)\b|So\s(?:many|long|much)\b)/g;

const COMMENT = /(?:^\s*\*|\/\*\*?|(?:^|\s)\/\/+)\s+(.*)/;
const STRING = /["`]([^"`]*\w+ \w+ \w+[^"`]*)["`]/g;

type Kind = "docs" | "comments" | "strings";

function proseOf(path: string, line: string): (readonly [Kind, string])[] {
  if (path.endsWith(".md")) return [["docs", line.trim()]];
  if (!/\.(tsx?|js)$/.test(path)) return [];
  const [, comment] = COMMENT.exec(line) ?? [];
  if (comment !== undefined) return [["comments", comment]];
  return [...line.matchAll(STRING)].map(([, text = ""]) => ["strings", text]);
}

export const plainEnglish: Check = (files) => {
  const totals = new Map<Kind, { words: number; hits: string[] }>();
  for (const [path, text] of files) {
    for (const [i, line] of text.split("\n").entries()) {
      for (const [kind, prose] of proseOf(path, line)) {
        const total = totals.get(kind) ?? { words: 0, hits: [] };
        totals.set(kind, total);
        total.words += prose.match(/[A-Za-z]{2,}/g)?.length ?? 0;
        for (const [hit] of [...prose.matchAll(RETIRED_WORDS), ...prose.matchAll(RETIRED_OPENINGS)]) {
          total.hits.push(`${path}:${i + 1}: ${hit}`);
        }
      }
    }
  }
  return [...totals].flatMap(([kind, { words, hits }]) => {
    const rate = Math.round(10_000 * hits.length / Math.max(words, 1));
    if (rate < HITS_PER_10_000_WORDS_MAX) return [];
    const examples = hits.slice(0, EXAMPLES_MAX).join("\n    ");
    return [
      `${kind} have ${rate} retired phrases per 10,000 words; rewrite these sentences:\n    ${examples}`,
    ];
  });
};
