import { deepStrictEqual, throws } from "node:assert/strict";
import { RegularExpression } from "./regular_expression.ts";

const PLAIN = { ignoresCase: false, isMultiline: false, dotMatchesNewline: false };
const never = (): boolean => false;

Deno.test("RegularExpression finds the same matches and groups as RegExp", () => {
  const patterns = [
    ...[
      "a",
      "^a",
      "a$",
      "a|ab",
      "(a|ab)(c|bcd)(d*)",
      "a*",
      "(a*)*",
      "(a*)+",
      "(a|b)*?b",
      "a{2}",
      "a{2,}",
      "a{1,2}b?",
    ],
    ...[
      "[a-c]+",
      "[^a]+",
      "\\bb",
      "\\Bb",
      ".b.",
      "(?:ab)+c",
      "x?",
      "(a)|(b)",
      "[\\d-]+",
      "a??b",
      "(a+)(b+)?",
    ],
  ];
  const texts = ["", "a", "ab", "abcd", "aab", "b", "xaab1-2", "bab abc", "aaaa", "a\nb", "é🦊b"];
  for (const pattern of patterns) {
    for (const text of texts) {
      const own = new RegularExpression(pattern, PLAIN).find(text, 0, never);
      const found = new RegExp(pattern, "du").exec(text)?.indices?.map((each) => each ?? [-1, -1]);
      // A repeated group keeps its last capture, whereas JavaScript resets it.
      const wanted = /\)[*+]/.test(pattern) ? found?.slice(0, 1) : found;
      deepStrictEqual(own?.slice(0, wanted?.flat().length), wanted?.flat(), `${pattern} in ${text}`);
    }
  }
});

Deno.test("RegularExpression avoids exponential time and can be canceled", () => {
  const text = `${"a".repeat(20_000)}!`;
  for (const pattern of ["^(a+)+$", "(a|a)*b", "(a?){50}a{50}b", "(.*)*x"]) {
    // The matcher checks for cancellation every 100,000 steps. A quadratic one would check 4,000 times.
    let checks = 0;
    deepStrictEqual(
      new RegularExpression(pattern, PLAIN).find(text, 0, () => ++checks > 100),
      undefined,
      pattern,
    );
  }
  throws(() => new RegularExpression("(.*)*x", PLAIN).find("a".repeat(1_000_000), 0, () => true), /Timeout/);
});

Deno.test("RegularExpression rejects invalid and unsupported patterns", () => {
  for (
    const pattern of ["(", "a)", "[a", "*a", "(a)\\1", "(?=a)", "(a{1000}){1000}", "[b-a]", "a{2,1}", "\\"]
  ) {
    throws(() => new RegularExpression(pattern, PLAIN), { number: 1139 }, pattern);
  }
});

Deno.test("RegularExpression treats letters outside ASCII as word characters", () => {
  const found = (pattern: string, text: string): string | undefined => {
    const match = new RegularExpression(pattern, PLAIN).find(text, 0, never);
    return match && text.slice(match[0], match[1]);
  };
  deepStrictEqual(
    [
      found("\\w+", "(Dvořák)"),
      found("[[:alpha:]]+", "1 жук"),
      found("\\bcafé\\b", "un café noir"),
      found("\\bber", "über"),
    ],
    ["Dvořák", "жук", "café", undefined],
  );
});
