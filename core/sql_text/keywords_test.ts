import { deepStrictEqual, equal } from "node:assert/strict";
import { isSelectCall } from "./call_statement.ts";
import { hasKeywords, withoutComments } from "./keywords.ts";

Deno.test("hasKeywords() ignores comments, strings and names", () => {
  const isUpsert = hasKeywords("do", "update");
  const others = [
    "'do update'",
    '"do" update',
    "-- do update",
    "/* do update */",
    "édo update",
    "do updateé",
    "update",
  ];
  deepStrictEqual(others.filter(isUpsert), []);
  const upserts = ["DO UPDATE", "x do do/* a */Update y", "do -- a\nupdate"];
  deepStrictEqual(upserts.filter(isUpsert), upserts);
});

Deno.test("withoutComments() keeps strings and adjacent tokens", () => {
  equal(withoutComments("a/**/>= '--' -- b\n- -1 /* c"), "a >= '--' - -1");
});

Deno.test("isSelectCall() matches only the start of a statement", () => {
  const texts = [
    "/* a */ select CALL ('m.p')",
    "SELECT 'select call('",
    "SELECT call",
    "SELECT 1 -- SELECT call(",
  ];
  deepStrictEqual(texts.map(isSelectCall), [true, false, false, false]);
});
