import assert from "node:assert/strict";
import { assertRejected, options } from "../../../tests/support/parsed_line.ts";
import { CLUSTER } from "../cluster/cluster.ts";
import { SERVE } from "./serve.ts";

const CLAIMS = "--jwks-issuer https://login.example/ --jwks-audience board";
const LINE = `--data d --token t --jwks-url https://login.example/keys ${CLAIMS}`;

Deno.test("serve and cluster accept an identity provider", () => {
  const line = `${LINE} --jwks-database team-{https://app.example/org}.v1 --jwks-call board,chat`;
  assert.deepEqual(options(SERVE, `serve ${line}`).provider, {
    keys: new URL("https://login.example/keys"),
    issuer: "https://login.example/",
    audiences: ["board"],
    audienceClaim: "aud",
    database: { prefix: "team-", claim: "https://app.example/org", suffix: ".v1" },
    modules: ["board", "chat"],
  });
  const { flags } = options(CLUSTER, `cluster ${line}`);
  const { provider } = options(SERVE, `serve --data d --token t ${flags.join(" ")}`);
  assert.deepEqual(provider, options(SERVE, `serve ${line}`).provider);
  assert.equal(
    options(SERVE, `serve --data d --token t --jwks-file keys.json ${CLAIMS}`).provider?.keys,
    "keys.json",
  );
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
  ];
  for (const [message, line] of cases) assertRejected(message, `serve ${line}`);
});
