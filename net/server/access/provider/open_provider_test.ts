import assert from "node:assert/strict";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { openProvider } from "./open_provider.ts";

Deno.test("openProvider() warns if an unsafe claim selects the database", async () => {
  const keys = await Deno.makeTempFile();
  const logged: string[] = [];
  try {
    await Deno.writeTextFile(keys, '\ufeff{"keys":[]}');
    for (const claim of ["org_id", "custom:tenant", "https://app.example/nickname", "cognito:groups"]) {
      const rules = [{ prefix: "team-", claim, suffix: "", modules: ["m"] }];
      const options = { keys, issuer: "i", audiences: ["a"], audienceClaim: "aud", rules };
      await openProvider(options, new ManualClock(), { event: (name) => logged.push(name) });
    }
  } finally {
    await Deno.remove(keys);
  }
  assert.deepEqual(logged.filter((name) => name !== "jwks_loaded"), [
    "jwks_claim_editable",
    "jwks_claim_editable",
    "jwks_groups_unfiltered",
  ]);
});

Deno.test("openProvider() fails for an unusable file, and warns about ignored options but not filtered groups", async () => {
  const keys = await Deno.makeTempFile();
  const logged: string[] = [];
  const rules = [{
    prefix: "team-",
    claim: "cognito:groups",
    filter: "prefix:team-",
    suffix: "",
    modules: [],
  }] as const;
  const options = {
    keys,
    issuer: "i",
    audiences: ["a"],
    audienceClaim: "aud",
    rules,
    ignoredDatabases: ["old"],
  };
  try {
    await assert.rejects(
      openProvider(options, new ManualClock(), { event: (name) => logged.push(name) }),
      /for --jwks-file: the content is not a JSON Web Key Set/,
    );
  } finally {
    await Deno.remove(keys);
  }
  assert.deepEqual(logged, ["jwks_database_repeated", "jwks_unavailable"]);
});
