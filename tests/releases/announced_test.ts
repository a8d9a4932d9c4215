import { deepEqual, equal, ok } from "node:assert/strict";
import type { Run } from "../scripts/compare.ts";
import { Reference } from "../scripts/reference.ts";
import { judgeRuns } from "./compare_scripts.ts";
import { CORPUS } from "./corpus.ts";
import { CORRECTED, type Correction, Corrections, REMOVED } from "./announced.ts";
import { differencesOf } from "./program.ts";

const DELETE = "DELETE FROM t;";
const LISTED: Correction = {
  changelog: "",
  reference: "SQLite",
  scripts: /DELETE/,
  entries: ["shell"],
};

/** Returns a successful run that left the rows of this SQL. */
function runOf(sql: string): Run {
  using reference = new Reference(false);
  reference.run(sql);
  return { result: { error: undefined }, state: reference.finish() };
}

Deno.test("the changelog announces every listed change", () => {
  const text = Deno.readTextFileSync(new URL("../../CHANGELOG.md", import.meta.url));
  const newest = text.split(/^## /m)[1]!.replace(/\s+/g, " ");
  deepEqual(
    [...REMOVED, ...CORRECTED].filter(({ changelog }) => !changelog || !newest.includes(changelog)),
    [],
  );
});

Deno.test("every correction names a reference and an existing program", () => {
  const names = CORPUS.map(({ name }) => name);
  equal(new Set(names).size, names.length, "Two programs have the same name");
  for (const each of CORRECTED) {
    ok(each.reference !== "", Deno.inspect(each));
    if ("program" in each) ok(names.includes(each.program), each.program);
  }
});

Deno.test("a correction applies only to its entry points", () => {
  ok(new Corrections([LISTED]).namesScript("shell", DELETE));
  ok(!new Corrections([LISTED]).namesScript("batch", DELETE));
});

Deno.test("judgeRuns() accepts a difference only if it is listed and SQLite confirms it", () => {
  const [right, wrong, other] = [runOf(DELETE), runOf("SELECT 1"), runOf("DELETE FROM p")];
  const kindOf = (list: Correction[], before: Run, now: Run): string => {
    const verdict = judgeRuns(new Corrections(list), "shell", [DELETE], before, now);
    return typeof verdict === "string" ? verdict : verdict.kind;
  };
  equal(kindOf([], wrong, wrong), "equal");
  equal(kindOf([], wrong, right), "wrong rows");
  equal(kindOf([], right, { ...right, result: { error: "no" } }), "unexpected error");
  equal(kindOf([], right, { ...right, result: { error: undefined, output: ["<1>"] } }), "wrong output");
  equal(kindOf([LISTED], wrong, right), "documented");
  equal(kindOf([LISTED], right, wrong), "wrong rows");
  equal(kindOf([LISTED], wrong, other), "wrong rows");
});

Deno.test("differencesOf() reports changed results, wrong corrections and needless corrections", () => {
  deepEqual(differencesOf({ a: [1] }, { a: [1] }, {}), []);
  deepEqual(differencesOf({ a: 1 }, { a: 2 }, {}), ["a: was 1, and is now 2"]);
  deepEqual(differencesOf({ a: 1 }, { a: 2 }, { a: 2 }), []);
  deepEqual(differencesOf({ a: 1 }, { a: 3 }, { a: 2 }), ["a: is 3, but must be 2"]);
  deepEqual(differencesOf({ a: 2 }, { a: 2 }, { a: 2 }), ["a: is listed as corrected, but has not changed"]);
});
