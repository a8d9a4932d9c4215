import { deepStrictEqual } from "node:assert/strict";
import { reportOf } from "./report.ts";

Deno.test("reportOf() requires a reason for each outdated pin, and for no other", () => {
  const kept = { name: "kept", version: "1.0.0", latest: "2.0.0" };
  const forgotten = { name: "kept", version: "1.5.0", latest: "2.0.0" };
  const current = { name: "current", version: "3.0.0", latest: "3.0.0" };
  const reasons = { "kept@1.0.0": "It is the oldest supported version.", "current@3.0.0": "Obsolete." };
  deepStrictEqual(reportOf([kept, kept, forgotten, current], reasons), {
    kept: ["kept@1.0.0 (latest: 2.0.0): It is the oldest supported version."],
    problems: [
      "kept@1.5.0 is outdated; update it to 2.0.0, or add a reason to tests/pins/main.ts",
      "current@3.0.0 is not an outdated pin; remove its reason from tests/pins/main.ts",
    ],
  });
});
