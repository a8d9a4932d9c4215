import assert from "node:assert/strict";
import type { GrantRule } from "../../../common/identity_provider.ts";
import { GrantRules } from "./grant_rules.ts";

const TEAMS = { prefix: "team-", claim: "teams", suffix: "", modules: ["desk"] };
const RULES = new GrantRules([
  { prefix: "team-all", claim: undefined, suffix: "", modules: ["people"] },
  { ...TEAMS, template: { from: "team-base", prefix: "team-", suffix: "", countMax: 1, perMinuteMax: 1 } },
]);
const SINGLE = new GrantRules([{ ...TEAMS, isSingle: true }]);
const ALL = new GrantRules([{ ...TEAMS, filter: "all" }]);
const HASHED = new GrantRules([{ ...TEAMS, filter: "hash" }]);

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
    [SINGLE, undefined, "desk", "team-red", /"teams" claim is missing$/],
    [
      new GrantRules([{ ...TEAMS, claim: "teams|al" }]),
      ["red"],
      "desk",
      "team-red",
      /if \|al is meant as a filter/,
    ],
    [ALL, Array(256).fill("blue"), "desk", "team-red", /does not name "red" under the filter all$/],
    [SINGLE, ["red"], "desk", "team-red", /is an array, which needs --jwks-grant/],
    [SINGLE, "blue", "desk", "team-red", /does not name "red"/],
    [SINGLE, "red", "chat", "team-red", /--jwks-call does not list the module chat/],
    [RULES, ["all"], "desk", "team-all", /does not list the module desk/],
    [RULES, ["base"], "desk", "team-base", /no claim can select a template/],
    [RULES, ["red"], "desk", "shop", /no --jwks-grant/],
    [RULES, ["blue", "/red"], "desk", "team-red", /and "team-\/red" is not a valid database name/],
    [RULES, [1, 2 ** 60], "desk", `team-${2n ** 60n}`, /must be non-empty strings or integers below 2\^53/],
    [RULES, { red: 1 }, "desk", "team-red", /must be non-empty strings or integers/],
    [RULES, Array(101).fill("red"), "desk", "team-red", /more than 100 values; .* team-\{teams\|all\}/],
    [ALL, Array(257).fill("red"), "desk", "team-red", /more than 256 values$/],
    [HASHED, 7, "desk", "team-red", /must be non-empty strings,/],
  ];
  for (const [rules, teams, module, database, reason] of cases) {
    const user = { subject: "ann", claims: JSON.stringify({ teams }) };
    assert.match(
      rules.explain({ id: undefined, role: "client", grants: [], user }, module, database),
      reason,
    );
  }
});

function selected(rule: Partial<GrantRule>, claims: Record<string, unknown>): string[] {
  return new GrantRules([{ ...TEAMS, ...rule }]).grantsOf(claims).map(({ database }) => database);
}

Deno.test("distinct claim values select distinct databases, and only a filter converts them", () => {
  const teams = ["red", "/red", "//red", "/Red", "/red/", "/", "a|b", "/a/b", "/a-b", "\ufffd", "\ud800"];
  assert.deepEqual(selected({}, { teams }), ["team-red"]);
  assert.deepEqual(selected({ filter: "prefix:/" }, { teams }), ["team-red", "team-Red", "team-a-b"]);
  const hashed = selected({ filter: "hash" }, { teams });
  assert.deepEqual([hashed.length, new Set(hashed).size], [10, 10]);
  assert.deepEqual(selected({}, { teams: { red: {} } }), []);
  assert.deepEqual(selected({ filter: "keys" }, { teams: { red: {}, blue: false, tan: null } }), [
    "team-red",
  ]);
  for (const teams of [["red"], "red", null]) assert.deepEqual(selected({ filter: "keys" }, { teams }), []);
});

Deno.test("Cognito's groups for social sign-in and editable namespaced fields select nothing", () => {
  const groups = [
    "us-east-1_Ab1_Google",
    "us-gov-west-1_Ab1_SignInWithApple",
    "us-east-1_Ab1_Acme",
    "Google",
  ];
  assert.deepEqual(
    selected({ claim: "cognito:groups" }, { "cognito:groups": groups }),
    ["team-us-east-1_Ab1_Acme", "team-Google"],
  );
  const name = "https://app.example/user_metadata";
  assert.deepEqual(selected({ claim: `${name}.team`, filter: "all" }, { [name]: { team: "red" } }), []);
  const profile = "https://app.example/claims";
  assert.deepEqual(
    selected({ claim: `${profile}.nickname`, filter: "all" }, { [profile]: { nickname: "red" } }),
    [],
  );
});

Deno.test("an integer is the same ID as its decimal string, and is never converted by a filter", () => {
  const teams = [7, "7", "07", "7.0", 7.5];
  for (const rule of [{}, { filter: "all" }] as const) {
    assert.deepEqual(selected(rule, { teams }), ["team-7", "team-7", "team-07", "team-7.0"]);
  }
  for (const filter of ["hash", "prefix:7"] as const) {
    assert.deepEqual(selected({ filter }, { teams: 77 }), []);
  }
});

Deno.test("only a grant with a filter accepts more than 100 values", () => {
  const ids = (length: number): string[] => Array.from({ length }, (_, n) => `t${n}`);
  const counts = (rule: Partial<GrantRule>): number[] =>
    [100, 101, 256, 257].map((length) => selected(rule, { teams: ids(length) }).length);
  assert.deepEqual(counts({}), [100, 0, 0, 0]);
  for (const filter of ["all", "hash", "prefix:t"] as const) {
    assert.deepEqual(counts({ filter }), [100, 101, 256, 0]);
  }
  const claim = "cognito:groups";
  assert.deepEqual(selected({ claim }, { [claim]: [...ids(100), "us-east-1_Ab1_Google"] }), []);
});

Deno.test("only a grant with a filter reads a field of a URL-namespaced claim", () => {
  const [claim, claims] = ["https://app.example/org.id", { "https://app.example/org": { id: "red" } }];
  assert.deepEqual(selected({ claim, filter: "all" }, claims), ["team-red"]);
  const user = { subject: "ann", claims: JSON.stringify(claims) };
  for (const rule of [{ claim }, { claim, isSingle: true }] as const) {
    const rules = new GrantRules([{ ...TEAMS, ...rule }]);
    assert.deepEqual(rules.grantsOf(claims), []);
    const reason = rules.explain({ id: undefined, role: "client", grants: [], user }, "desk", "team-red");
    assert.ok(reason.endsWith(`use team-{${claim}|all} in --jwks-grant`), reason);
  }
});

Deno.test("a grant carries its rule's modules and template, and the claim's value unless the rule is single", () => {
  const template = { from: "base", prefix: "team-", suffix: "-db", countMax: 1, perMinuteMax: 1 };
  const rule = { ...TEAMS, suffix: "-db", template };
  const grant = { database: "team-red-db", right: "call", modules: ["desk"], template };
  const grantsOf = (more: Partial<GrantRule>, teams: string) =>
    new GrantRules([{ ...rule, ...more }]).grantsOf({ teams });
  assert.deepEqual(grantsOf({ filter: "prefix:/" }, "/red"), [{ ...grant, tenant: "red" }]);
  assert.deepEqual(grantsOf({ isSingle: true }, "red"), [grant]);
  // The first 40 digits of SHA-256("abc") name stored databases.
  assert.equal(
    grantsOf({ filter: "hash" }, "abc")[0]?.database,
    "team-ba7816bf8f01cfea414140de5dae2223b00361a3-db",
  );
  assert.deepEqual(RULES.grantsOf({}), [{ database: "team-all", right: "call", modules: ["people"] }]);
  const rules = new GrantRules([rule]);
  assert.deepEqual(["team-red-db", "team-red", "red-db"].map((name) => rules.claimFor(name)), [
    "teams",
    undefined,
    undefined,
  ]);
});

Deno.test("a claim's path follows only own fields of objects, and selects no settings database", () => {
  for (const org of [null, "text", Object.create({ id: "red" })]) {
    assert.deepEqual(selected({ claim: "org.id" }, { org }), []);
  }
  assert.deepEqual(selected({ claim: "org.id", filter: "all" }, { org: { id: "red" }, undefined: "x" }), [
    "team-red",
  ]);
  const nested = { "https://app": { "example/org": { id: "red" } } };
  assert.deepEqual(selected({ claim: "https://app.example/org.id", filter: "all" }, nested), ["team-red"]);
  assert.deepEqual(selected({ prefix: "" }, { teams: ["_walraft", "red"] }), ["red"]);
});

Deno.test("only Cognito's claim has social groups, and only a single rule can select a rollback copy", () => {
  const [group, copy] = ["us-east-1_Ab1_Google", "red-undone-20261220-101500"];
  assert.deepEqual(selected({}, { teams: group }), [`team-${group}`]);
  assert.deepEqual(
    selected({ claim: "cognito:groups", filter: "prefix:us-" }, { "cognito:groups": [group, "us-a"] }),
    ["team-a"],
  );
  assert.deepEqual(selected({ isSingle: true }, { teams: copy }), [`team-${copy}`]);
  const user = { subject: "ann", claims: '{"teams":null}' };
  const explain = (database: string) =>
    RULES.explain({ id: undefined, role: "client", grants: [], user }, "desk", database);
  assert.match(explain(`team-${copy}`), /no claim can select/);
  assert.equal(explain("team-red"), 'its "teams" claim is missing');
});
