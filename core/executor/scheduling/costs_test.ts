import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { QueryCosts } from "./costs.ts";

Deno.test("QueryCosts classifies a query after its first run, and one slow run outweighs many fast ones", () => {
  const costs = new QueryCosts();
  strictEqual(costs.laneOf("a"), "unknown");
  costs.record("a", 0.01);
  strictEqual(costs.laneOf("a"), "short");
  costs.record("a", 100);
  for (let i = 0; i < 50; i++) costs.record("a", 0.01);
  strictEqual(costs.laneOf("a"), "long");
  for (let i = 0; i < 100; i++) costs.record("a", 0.01);
  strictEqual(costs.laneOf("a"), "short");
});

Deno.test("QueryCosts keeps a bounded number of recently used statements", () => {
  const costs = new QueryCosts();
  for (let i = 0; i < 1_500; i++) {
    costs.record("used", 0.01);
    costs.record(`query ${i}`, 0.01);
  }
  deepStrictEqual(
    [costs.laneOf("used"), costs.laneOf("query 0"), costs.laneOf("query 1499")],
    ["short", "unknown", "short"],
  );
});

Deno.test("QueryCosts tells long statements apart by their length and both ends", () => {
  for (const length of [1_001, 10_000, 1_000_000]) {
    const costs = new QueryCosts();
    const text = "x".repeat(length);
    costs.record(`a${text}a`, 0.01);
    costs.record(`b${text}a`, 500);
    const lanes = [`a${text}a`, `b${text}a`, `a${text}b`, `a${text}xa`].map((sql) => costs.laneOf(sql));
    deepStrictEqual([lanes, costs.isSlow(`b${text}a`)], [["short", "long", "unknown", "unknown"], true]);
  }
});

Deno.test("an unmeasured procedure call counts as short, because its first run includes loading the module", () => {
  const costs = new QueryCosts();
  const [call, insert] = ["CALL shop.buy(?)", "INSERT INTO t VALUES (1)"];
  strictEqual(costs.laneOfWrites([call]), "short");
  strictEqual(costs.laneOfWrites([call, insert]), "unknown");
  costs.record(call, 50);
  strictEqual(costs.laneOfWrites([call]), "long");
});
