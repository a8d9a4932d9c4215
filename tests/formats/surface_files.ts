/** Stores the first release's public interface as JSON, and each later one as a patch to its predecessor's. */
import { fail } from "node:assert/strict";
import { applyPatch, createPatch } from "diff";
import { RELEASES } from "../cluster/older_program.ts";

function fileOf(commit: string): URL {
  const extension = commit === RELEASES[0] ? "json" : "diff";
  return new URL(`surface/${commit.slice(0, 7)}.${extension}`, import.meta.url);
}

/** Returns the JSON of the first `count` releases. */
export function readSurfaceTexts(count = RELEASES.length): string[] {
  const texts: string[] = [];
  for (const commit of RELEASES.slice(0, count)) {
    const [stored, previous] = [Deno.readTextFileSync(fileOf(commit)), texts.at(-1)];
    const text = previous === undefined ? stored : applyPatch(previous, stored);
    texts.push(
      text || fail(`${fileOf(commit)} does not apply to the previous release; restore both from Git`),
    );
  }
  return texts;
}

export function writeSurfaceText(commit: string, text: string): void {
  if (!RELEASES.includes(commit)) fail(`Cannot record ${commit}; add it to RELEASES first`);
  const previous = readSurfaceTexts(RELEASES.indexOf(commit)).at(-1);
  const patch = previous && createPatch("surface.json", previous, text, undefined, undefined, { context: 1 });
  Deno.writeTextFileSync(fileOf(commit), patch ?? text);
}
