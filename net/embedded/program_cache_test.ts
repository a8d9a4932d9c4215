import { deepStrictEqual, equal, notEqual } from "node:assert/strict";
import { readdirSync } from "node:fs";
import { basename } from "node:path";
import { keepProgram } from "./program_cache.js";

Deno.test("keepProgram() keeps one copy of each version, and repairs it", () => {
  const [source, cache] = [Deno.makeTempDirSync(), Deno.makeTempDirSync()];
  using _ = {
    [Symbol.dispose]: () => [source, cache].forEach((path) => Deno.removeSync(path, { recursive: true })),
  };
  const install = (text: string): string => {
    for (const name of ["a.js", "b.wasm"]) Deno.writeTextFileSync(`${source}/${name}`, text);
    return keepProgram(source, cache);
  };
  const textsIn = (copy: string) => readdirSync(copy).map((name) => Deno.readTextFileSync(`${copy}/${name}`));
  const [first, second] = [install("one"), install("two")];
  notEqual(first, second);
  deepStrictEqual([textsIn(first), textsIn(second)], [["one", "one"], ["two", "two"]]);

  const { ino } = Deno.statSync(`${second}/a.js`);
  Deno.removeSync(`${first}/a.js`);
  Deno.truncateSync(`${first}/b.wasm`);
  deepStrictEqual([install("one"), install("two"), textsIn(first)], [first, second, ["one", "one"]]);
  equal(Deno.statSync(`${second}/a.js`).ino, ino, "an intact file was rewritten");
  deepStrictEqual(readdirSync(cache).sort(), [first, second].map((path) => basename(path)).sort());
});
