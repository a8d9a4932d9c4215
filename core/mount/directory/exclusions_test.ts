import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { Exclusions, patternProblem } from "./exclusions.ts";
import { pathOfText } from "./stored_format.ts";

/** A path that ends in a slash is a directory. */
function excluded(excludes: string[], paths: string[]) {
  const exclusions = new Exclusions({ excludes, named: [{ path: "état/app.db", database: "app" }] });
  return paths.filter((path) => exclusions.has(pathOfText(path.replace(/\/$/, "")), path.endsWith("/")));
}

Deno.test("Exclusions follows gitignore, and a side file follows its database", () => {
  const cases: [string, string[], string[]][] = [
    ["*.log", ["a.log", "x/a.log", "a.log/b", "a.log-wal"], ["a.LOG", "a.logs", "-wal", ""]],
    ["/cache", ["cache", "cache/a/b"], ["x/cache", "cache-wal/"]],
    ["tmp/", ["tmp/", "x/tmp/", "tmp/a"], ["tmp", "x/tmp"]],
    ["a/**/z", ["a/z", "a/b/c/z"], ["b/a/z"]],
    ["voil?", ["voilà"], ["voil"]],
    ["*.db-*", ["a.db-old"], ["a.db", "a.db-wal", "a.db-journal"]],
    ["\\!x", ["!x"], ["x", "..."]],
  ];
  for (const [pattern, local, stored] of cases) {
    strictEqual(patternProblem(pattern), undefined);
    deepStrictEqual(excluded([pattern], [...local, ...stored]), local, pattern);
  }
});

Deno.test("Exclusions always has the mount's own files", () => {
  const own = [".walraft/a", "lost+found/", "état/app.db/x", "état/app.db-wal", "état/app.db.before-walraft"];
  deepStrictEqual(excluded([], [...own, "état/", "app.db", "x/.walraft", "état/app.db2"]), own);
});

Deno.test("patternProblem() rejects a pattern that would not do what it says", () => {
  const problems = {
    "!a": /negation/,
    "#a": /comment/,
    " ": /nothing/,
    "/": /nothing/,
    "a\nb": /control/,
    "a\\": /backslash/,
    "./a": /cannot contain/,
    "a//b": /cannot contain/,
    "*-wal": /only with its database/,
  };
  for (const [pattern, problem] of Object.entries(problems)) match(patternProblem(pattern) ?? "", problem);
});
