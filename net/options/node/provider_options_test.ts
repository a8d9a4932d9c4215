import assert from "node:assert/strict";
import { assertRejected, options, type parse } from "../../../tests/support/parsed_line.ts";
import { CLUSTER } from "../../cli/cluster/cluster.ts";
import { SERVE } from "../../cli/node/serve.ts";

const CLAIMS = "--jwks-issuer https://login.example/ --jwks-audience board";
const LINE = `--data d --token t --jwks-url https://login.example/keys ${CLAIMS}`;

Deno.test("serve and cluster accept an identity provider", () => {
  const line = `${LINE} --jwks-database team-{https://app.example/org}.v1 --jwks-call board,chat`;
  assert.deepEqual(options(SERVE, `serve ${line}`).provider, {
    keys: new URL("https://login.example/keys"),
    issuer: "https://login.example/",
    audiences: ["board"],
    audienceClaim: "aud",
    rejectsBoundTokens: true,
    rules: [{
      prefix: "team-",
      claim: "https://app.example/org",
      suffix: ".v1",
      modules: ["board", "chat"],
      isSingle: true,
    }],
    ignoredDatabases: [],
  });
  const { flags } = options(CLUSTER, `cluster ${line}`);
  const { provider } = options(SERVE, `serve --data d --token t ${flags.join(" ")}`);
  assert.deepEqual(provider, options(SERVE, `serve ${line}`).provider);
  assert.equal(
    options(SERVE, `serve --data d --token t --jwks-file keys.json ${CLAIMS}`).provider?.keys,
    "keys.json",
  );
});

Deno.test("a cluster's nodes can accept bound tokens", () => {
  const { flags } = options(CLUSTER, `cluster ${LINE} --jwks-reject-bound=false`);
  const { provider } = options(SERVE, `serve --data d --token t ${flags.join(" ")}`);
  assert.equal(provider!.rejectsBoundTokens, undefined);
});

Deno.test("unsafe or incomplete identity provider options are rejected", () => {
  const cases: readonly (readonly [RegExp, string])[] = [
    [/without the provider's keys/, `--data d --token t ${CLAIMS}`],
    [/without --jwks-issuer and --jwks-audience/, "--data d --token t --jwks-file k --jwks-issuer i"],
    [/without --jwks-issuer and --jwks-audience/, "--data d --token t --jwks-file k --jwks-audience a"],
    [/without an admin token/, `--data d --jwks-file k ${CLAIMS}`],
    [/only one of them/, `${LINE} --jwks-file k`],
    [/https:\/\/ URL/, `--data d --token t --jwks-url http://login.example/keys ${CLAIMS}`],
    [/both, or neither/, `${LINE} --jwks-database main`],
    [/both, or neither/, `${LINE} --jwks-call board`],
    [/at most one claim/, `${LINE} --jwks-call board --jwks-database team-*`],
    [/at most one claim/, `${LINE} --jwks-call board --jwks-database {a}-{b}`],
    [/users can often edit it/, `${LINE} --jwks-call board --jwks-database t-{user_metadata.team}`],
    [/users can often edit it/, `${LINE} --jwks-call board --jwks-database t-{nickname}`],
    [/your own modules/, `${LINE} --jwks-database main --jwks-call jobs`],
    [/your own modules/, `${LINE} --jwks-database main --jwks-call *`],
    [/the form team-\{teams\}=desk\+chat/, `${LINE} --jwks-grant main=a,b`],
    [/your own modules/, `${LINE} --jwks-grant main=a+jobs`],
    [/at most one claim/, `${LINE} --jwks-grant t-{a}-{b}=m`],
    [/add a prefix/, `${LINE} --jwks-grant {a}=m`],
    [/cluster's settings/, `${LINE} --jwks-grant _walraft=m`],
    [/the same database/, `${LINE} --jwks-grant t-{a}=m t-eu-{b}=n`],
    [/the same database/, `${LINE} --jwks-grant t-{a}=m --jwks-database {b}.v1 --jwks-call n`],
    [/the same database/, `${LINE} --jwks-grant t-{a}=m t-{a|prefix:/}=n`],
    [/the same database/, `${LINE} --jwks-grant t-{a|prefix:x}=m t-{a|prefix:y}=n`],
    [/the same database/, `${LINE} --jwks-grant t-{a|hash}=m t-{b|keys}=n`],
    [/users can often edit it/, `${LINE} --jwks-grant t-{https://app.example/email|hash}=m`],
    [/users can often edit it/, `${LINE} --jwks-grant t-{https://app.example/user_metadata.team|all}=m`],
    [/the same database/, `${LINE} --jwks-grant t-{a|all}=m t-{a|hash}=n`],
    [/one filter/, `${LINE} --jwks-grant t-{a|all|hash}=m`],
    [/one filter/, `${LINE} --jwks-grant t-{a|keys|hash}=m`],
    [/one filter/, `${LINE} --jwks-grant t-{a|prefix:/|hash}=m`],
    [/one filter/, `${LINE} --jwks-grant t-{a|prefix:}=m`],
    [/40 characters/, `${LINE} --jwks-grant ${"t".repeat(25)}{a|hash}=m`],
    [/needs --jwks-grant/, `${LINE} --jwks-database t-{a|keys} --jwks-call m`],
    [/appear in a --jwks-grant/, `${LINE} --jwks-grant t-{a}=m --jwks-template t-{b}=base`],
    [/end users cannot call/, `${LINE} --jwks-grant t-{a}=m main=n --jwks-template t-{a}=main`],
    [/already has a template/, `${LINE} --jwks-grant t-{a}=m --jwks-template t-{a}=x t-{a}=y`],
    [/without a template/, `${LINE} --jwks-grant t-{a}=m --jwks-create-max 5`],
  ];
  for (const [message, line] of cases) assertRejected(message, `serve ${line}`);
});

Deno.test("--jwks-grant is the same as a flag, a variable and a config key", () => {
  const grants = ["directory=people", "team-{teams}=desk+chat"];
  const lines: Parameters<typeof parse>[] = [
    [`serve ${LINE} --jwks-grant ${grants[0]} --jwks-grant ${grants[1]}`],
    [`serve ${LINE}`, { WALRAFT_JWKS_GRANT: grants.join() }],
    [`serve ${LINE} --config c`, {}, { c: JSON.stringify({ "jwks-grant": grants }) }],
  ];
  for (const line of lines) {
    assert.deepEqual(options(SERVE, ...line).provider?.rules, [
      { prefix: "directory", claim: undefined, suffix: "", modules: ["people"] },
      { prefix: "team-", claim: "teams", suffix: "", modules: ["desk", "chat"] },
    ]);
  }
});

Deno.test("the last --jwks-database wins, and the node learns of the others", () => {
  const { flags } = options(CLUSTER, `cluster ${LINE} --jwks-database a --jwks-database=b --jwks-call m`);
  const { rules, ignoredDatabases } = options(SERVE, `serve --data d --token t ${flags.join(" ")}`).provider!;
  assert.deepEqual([rules.map(({ prefix }) => prefix), ignoredDatabases], [["b"], ["a"]]);
});

Deno.test("grants that do not convert values can share a name, and a claim's name may contain a bar", () => {
  const line = `serve ${LINE} --jwks-grant t-{a|all}=m t-{b|keys}=m t-{c|all-teams}=m t-{d|keys.id}=m`;
  assert.deepEqual(
    options(SERVE, line).provider!.rules.map(({ claim, filter }) => [claim, filter]),
    [["a", "all"], ["b", "keys"], ["c|all-teams", undefined], ["d|keys.id", undefined]],
  );
});
