import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { compare } from "./compare.ts";
import { ENTRY_NAMES } from "./entries.ts";
import { Reference } from "./reference.ts";
import { judge } from "./verdict.ts";

for (
  const [place, seed, inline] of [
    ["inline", 1, { isEager: true }],
    ["in executors", 2, { isOff: true }],
  ] as const
) {
  Deno.test(`every entry point runs generated scripts as SQLite does, ${place}`, async () => {
    const { failures } = await compare({
      seed,
      scripts: 200,
      only: ENTRY_NAMES,
      spread: true,
      shrink: 1,
      inline,
    });
    deepStrictEqual(failures, []);
  });
}

Deno.test("judge() accepts neither an unrelated error nor lost rows", () => {
  using reference = new Reference(false);
  const initial = reference.finish();
  const kindOf = (sql: string, error?: string): string => {
    const verdict = judge("shell", [sql], { error }, initial);
    return typeof verdict === "string" ? verdict : verdict.kind;
  };
  strictEqual(kindOf("DELETE FROM missing;", "no such table: missing"), "equal");
  strictEqual(kindOf("DELETE FROM missing;", "timeout"), "unexpected error");
  strictEqual(kindOf("DELETE FROM missing;"), "missing error");
  strictEqual(kindOf("DELETE FROM t;", "no transaction is active"), "unexpected error");
  strictEqual(kindOf("DELETE FROM t;"), "wrong rows");
});
