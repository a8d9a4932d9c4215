import { ok } from "node:assert/strict";

/** Returns the text below a second-level heading of a page in `docs/`, with its subsections. */
export function manualSection(page: string, heading: string): string {
  const text = Deno.readTextFileSync(new URL(`../../docs/${page}`, import.meta.url));
  const section = text.split(/^## /m).find((each) => each.startsWith(`${heading}\n`));
  ok(section !== undefined, `docs/${page} has no section "${heading}"`);
  return section;
}
