import assert from "node:assert/strict";
import { GrantRules } from "./grant_rules.ts";

const TEAMS = { prefix: "team-", claim: "teams", suffix: "", modules: ["desk"] };
const RULES = new GrantRules([
  { prefix: "team-all", claim: undefined, suffix: "", modules: ["people"] },
  { ...TEAMS, template: { from: "team-base", prefix: "team-", suffix: "", countMax: 1, perMinuteMax: 1 } },
]);
const SINGLE = new GrantRules([{ ...TEAMS, isSingle: true }]);

Deno.test("a claim selects no pattern, template, shared database or rollback copy", () => {
  const teams = ["red", "Red", 7, "*", "all", "base", "red-undone-20261220-101500", "", ["x"], null, "a/b"];
  assert.deepEqual(
    RULES.grantsOf({ teams }).map(({ database, modules }) => `${database}=${modules}`),
    ["team-all=people", "team-red=desk", "team-Red=desk", "team-7=desk"],
  );
  assert.equal(RULES.grantsOf({ teams: Array(101).fill("red") }).length, 1);
});

Deno.test("GrantRules names the missing claim or grant", () => {
  const cases: readonly (readonly [GrantRules, unknown, string, string, RegExp])[] = [
    [SINGLE, undefined, "desk", "team-red", /"teams" claim is missing/],
    [SINGLE, ["red"], "desk", "team-red", /is an array, which needs --jwks-grant/],
    [SINGLE, "blue", "desk", "team-red", /does not name "red"/],
    [SINGLE, "red", "chat", "team-red", /--jwks-call does not list the module chat/],
    [RULES, ["all"], "desk", "team-all", /does not list the module desk/],
    [RULES, ["base"], "desk", "team-base", /no claim can select a template/],
    [RULES, ["red"], "desk", "shop", /no --jwks-grant/],
    [RULES, ["blue", "/red"], "desk", "team-red", /and "team-\/red" is not a valid database name/],
    [RULES, [1, 2 ** 60], "desk", `team-${2n ** 60n}`, /must be non-empty strings or integers below 2\^53/],
    [RULES, { red: 1 }, "desk", "team-red", /must be non-empty strings or integers/],
    [RULES, Array(101).fill("red"), "desk", "team-red", /more than 100 values/],
  ];
  for (const [rules, teams, module, database, reason] of cases) {
    const user = { subject: "ann", claims: JSON.stringify({ teams }) };
    assert.match(
      rules.explain({ id: undefined, role: "client", grants: [], user }, module, database),
      reason,
    );
  }
});
