import { deepStrictEqual } from "node:assert/strict";
import { mayHaveDatabases } from "./moved_names.ts";

Deno.test("mayHaveDatabases() omits a name only if its highest epoch has no database", () => {
  const cases = [
    [true, { epoch: 1, to: "b" }],
    [false, { epoch: 1, to: "b" }, { epoch: 1, vacant: true }],
    [true, { epoch: 3, to: "b" }, { epoch: 1, vacant: true }],
    [false, { epoch: 1, to: "b" }, { epoch: 2, to: "left" }],
    [true, { epoch: 1, to: "left" }, { epoch: 2 }],
    [true, {}, { epoch: 1, vacant: true }],
  ] as const;
  for (const [mayExist, ...reports] of cases) {
    const moved = reports.map((report) => ({ name: "shop", ...report }));
    deepStrictEqual(mayHaveDatabases(moved, ["left"]), mayExist ? ["shop"] : [], JSON.stringify(reports));
  }
});
