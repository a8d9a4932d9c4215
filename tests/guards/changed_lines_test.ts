import { deepStrictEqual } from "node:assert/strict";
import { addedRanges } from "./changed_lines.ts";
import { guardEdits, isWithin } from "./edits.ts";

Deno.test("addedRanges() lists added lines under a file's new name, and ignores removals", () => {
  const diff = [
    "diff --git core/old.ts core/new.ts\n--- core/old.ts\n+++ core/new.ts",
    "@@ -3 +3 @@ class A {\n-a\n+b",
    "@@ -8,1 +7,0 @@\n-c",
    "@@ -20,0 +20,2 @@\n+++ d\n+@@ -1 +1 @@",
    "diff --git core/gone.ts core/gone.ts\n--- core/gone.ts\n+++ /dev/null\n@@ -1 +0,0 @@\n-e",
  ].join("\n");
  deepStrictEqual(
    [...addedRanges(diff)],
    [["core/new.ts", [{ first: 3, last: 3 }, { first: 20, last: 21 }]]],
  );
});

Deno.test("a guard is selected if any of its lines changed", () => {
  const source = "function f() {\nif (a) return;\nrequireB(\nb);\nif (c) return;\n}";
  const selected = guardEdits("a.ts", source, false).filter((edit) =>
    isWithin(edit, [{ first: 4, last: 4 }])
  );
  deepStrictEqual(selected.map(({ description }) => description), ["requireB( b); is removed"]);
});
