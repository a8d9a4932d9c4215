import { equal } from "node:assert/strict";
import { findBytes } from "./find_bytes.ts";

Deno.test("findBytes() agrees with String.indexOf on all short strings over a two-letter alphabet", () => {
  const texts = Array.from({ length: 2 ** 12 - 1 }, (_, n) => (n + 1).toString(2).slice(1));
  const bytes = texts.map((text) => new TextEncoder().encode(text));
  for (const [p, pattern] of texts.entries()) {
    if (pattern.length === 0 || pattern.length > 7) continue;
    for (const [t, text] of texts.entries()) {
      equal(findBytes(bytes[t]!, bytes[p]!), text.indexOf(pattern), `${pattern} in ${text}`);
    }
  }
});
