/** Checks that no golden file has changed since the first release that included it. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { RELEASES, releaseStep } from "../cluster/older_program.ts";

const DIRECTORY = "tests/formats";
const PRESENT = fileURLToPath(new URL(".", import.meta.url));

/** The golden files, by path. `types` holds programs, and older releases kept their API in `surface`. */
function goldenFiles(root: string): Map<string, string> {
  const found = new Map<string, string>();
  const visit = (directory: string): void => {
    for (const { name, isDirectory } of Deno.readDirSync(`${root}/${directory}`)) {
      const path = `${directory}/${name}`;
      if (isDirectory) visit(path);
      else found.set(path, Deno.readFileSync(`${root}/${path}`).toHex());
    }
  };
  for (const { name, isDirectory } of Deno.readDirSync(root)) {
    if (isDirectory && name !== "types" && name !== "surface") visit(name);
  }
  return found;
}

/** Returns the names that both files of `name hex` lines have, but with different frames. */
function changedFrames(then: string, now: string): string[] {
  const framesOf = (file: string): Map<string, string> =>
    new Map(
      new TextDecoder().decode(Uint8Array.fromHex(file)).split("\n").map((
        line,
      ) => [line.split(" ")[0]!, line]),
    );
  const present = framesOf(now);
  return [...framesOf(then)].filter(([name, line]) => (present.get(name) ?? line) !== line).map(([name]) =>
    name
  );
}

Deno.test("released golden files are unchanged, except for appended frames", async (test) => {
  const present = goldenFiles(PRESENT);
  const known = new Set<string>();
  for (const commit of RELEASES) {
    await releaseStep(test, commit, ({ directory }) => {
      const released = goldenFiles(`${directory}/${DIRECTORY}`);
      ok(released.size > 10, "the release has golden files");
      for (const [path, bytes] of released) {
        if (known.has(path)) continue;
        known.add(path);
        const now = present.get(path);
        // A protocol may lose the frames that only releases before the last one sent.
        if (/\/(wire|dqlite)_/.test(path)) deepStrictEqual(changedFrames(bytes, now ?? ""), [], path);
        else strictEqual(path.endsWith(".hex") ? now?.slice(0, bytes.length) : now, bytes, path);
      }
    });
  }
});
