import { deepStrictEqual } from "node:assert/strict";

/** The number of entries in each released section. A new entry belongs under "Unreleased". */
const ENTRIES = {
  "0.15.0": 57,
  "0.14.0": 147,
  "0.13.0": 20,
  "0.12.0": 9,
  "0.11.0": 16,
  "0.10.0": 12,
  "0.9.0": 15,
  "0.8.0": 20,
  "0.7.0": 11,
  "0.6.0": 14,
  "0.5.0": 22,
  "0.4.0": 14,
  "0.3.0": 1,
  "0.2.0": 5,
  "0.1.0": 0,
};

Deno.test("the changelog's released sections gain no entries", () => {
  const sections = Deno.readTextFileSync(new URL("../../CHANGELOG.md", import.meta.url)).split(/^## (?=\d)/m);
  const counts = sections.slice(1).map((text) => [text.split("\n")[0], text.match(/^- /gm)?.length ?? 0]);
  deepStrictEqual(Object.fromEntries(counts), ENTRIES);
});
