import { deepEqual } from "node:assert/strict";
import { formatLimit, LIMIT_NAMES, toChange, toField } from "./quota_text.ts";

Deno.test("toChange() is the inverse of toField()", () => {
  const quota = { sizeBytes: 1.5 * 2 ** 20, writesPerSecond: 0, executorPercent: null };
  const fields = {
    sizeBytes: toField("sizeBytes", quota.sizeBytes),
    writesPerSecond: toField("writesPerSecond", quota.writesPerSecond),
    executorPercent: toField("executorPercent", quota.executorPercent),
  };
  deepEqual(fields.sizeBytes, { kind: "own", text: "1.5" });
  deepEqual(toChange(fields), quota);
});

Deno.test("formatLimit() shows the effective limit", () => {
  const all = { sizeBytes: 2 ** 30, writesPerSecond: 100, executorPercent: 25 };
  deepEqual(LIMIT_NAMES.map((limit) => formatLimit(limit, null, all[limit])), [
    "1.0 GiB",
    "100 per second",
    "25% of each node",
  ]);
  deepEqual([formatLimit("sizeBytes", 0, 5), formatLimit("sizeBytes", null, null)], ["no limit", "no limit"]);
});
