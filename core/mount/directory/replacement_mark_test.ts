import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { isUndoneNameOf } from "../../base/names/undone_name.ts";
import { keptCopies } from "./replacement_mark.ts";

Deno.test("each database gets its own copy, even if the names differ only in the part that is truncated", () => {
  const long = "customer-portal-production-eu-central-1-app";
  const named = ["short", long, `${long}-jobs`, `${long}-logs`].map((database) => ({
    path: database,
    database,
  }));
  const copies = keptCopies({ database: `${long}-files`, excludes: [], named }, 0);
  strictEqual(new Set(copies.map(([, kept]) => kept)).size, 5);
  ok(copies.every(([database, kept]) => isUndoneNameOf(database, kept)));
  deepStrictEqual(copies.find(([database]) => database === "short"), [
    "short",
    "short-undone-19700101-000000",
  ]);
});
