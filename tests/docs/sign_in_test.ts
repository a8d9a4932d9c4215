/** Tries the sign-in recipes in docs/browser.md with tokens in each provider's format. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { SERVE } from "../../net/cli/node/serve.ts";
import { ProviderKeys } from "../../net/server/access/provider/provider_keys.ts";
import { ProviderTokens } from "../../net/server/access/provider/provider_tokens.ts";
import { keySetText, SigningKey } from "../support/identity_provider.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { options } from "../support/parsed_line.ts";

const PAGE = await Deno.readTextFile(new URL("../../docs/browser.md", import.meta.url));
const CLOCK = new ManualClock();
const [RSA, ECDSA] = [new SigningKey(CLOCK, "rsa", "RS256"), new SigningKey(CLOCK, "ec")];
const uuid = (n: number): string => `6f1c2a9e-41d7-4b0a-9c55-${String(n).padStart(12, "0")}`;

/** Returns a function that lists a token's databases under a section's options, or under another grant in its text. */
function recipe(heading: string, common: object, key = RSA) {
  const section = PAGE.split(`### ${heading}\n`)[1]!.split("\n#")[0]!;
  const files = { config: /```json\n(.*?)```/s.exec(section)![1]! };
  return async (claims: object, grant?: string): Promise<string[]> => {
    assert.ok(grant === undefined || section.includes(`\`${grant}\``), `the page lacks ${grant}`);
    const line = `serve --data d --token t --config config ${grant ? `--jwks-grant ${grant}=board` : ""}`;
    const keys = new ProviderKeys(() => Promise.resolve(keySetText(key)), CLOCK, { event() {} });
    const tokens = new ProviderTokens(options(SERVE, line, {}, files).provider!, keys, CLOCK);
    const { grants } = await tokens.verify(
      await key.sign({ aud: undefined, sub: uuid(0), ...common, ...claims }),
    );
    return grants.map(({ database }) => database);
  };
}

Deno.test("the Auth0 recipe", async () => {
  const iss = "https://TENANT.us.auth0.com/";
  const granted = recipe("Auth0", {
    iss,
    aud: ["https://api.app.example", `${iss}userinfo`],
    sub: "auth0|123",
  });
  assert.deepEqual(await granted({ org_id: "org_W3kq8Zr1" }), ["team-org_W3kq8Zr1"]);
  assert.deepEqual(await granted({}), []);
  const metadata = { "https://app.example/app_metadata": { teams: ["red"] } };
  assert.deepEqual(await granted(metadata, "team-{https://app.example/app_metadata.teams|all}"), [
    "team-red",
  ]);
  const digest = createHash("sha256").update("auth0|123").digest("hex");
  assert.deepEqual(await granted({}, "user-{sub|hash}"), [`user-${digest.slice(0, 40)}`]);
  await assert.rejects(granted({ aud: "CLIENT_ID" }), /--jwks-audience/);
  await assert.rejects(granted({ cnf: { jkt: "thumbprint" } }), /bound to a key/);
});

Deno.test("the Clerk recipe", async () => {
  const session = { sub: "user_2x", sid: "sess_2x", v: 2, sts: "active", fva: [3, -1] };
  const granted = recipe("Clerk", {
    iss: "https://clerk.app.example",
    azp: "https://app.example",
    ...session,
  });
  assert.deepEqual(await granted({ o: { id: "org_2x", slg: "red", rol: "admin" } }), ["team-org_2x"]);
  assert.deepEqual(await granted({}), []);
  await assert.rejects(granted({ sts: "pending" }), { code: "unauthorized", message: /pending/ });
  await assert.rejects(granted({ azp: "https://other.example" }), /--jwks-audience/);
  await assert.rejects(granted({ aud: "https://other.example" }), /"aud" claim/);
});

Deno.test("the Amazon Cognito recipe", async () => {
  const iss = "https://cognito-idp.REGION.amazonaws.com/POOL_ID";
  const granted = recipe("Amazon Cognito", { iss, client_id: "CLIENT_ID", token_use: "access" });
  const groups = ["us-east-1_Ab12Cd34E_Google", "us-east-1_Ab12Cd34E_Okta", "admins", "team-red"];
  assert.deepEqual(await granted({ "cognito:groups": groups }), ["team-red"]);
  await assert.rejects(granted({ aud: "https://other.example" }), /"aud" claim/);
  await assert.rejects(
    granted({ token_use: "id", client_id: undefined, aud: "CLIENT_ID" }),
    /--jwks-audience/,
  );
});

Deno.test("the Microsoft Entra ID recipe", async () => {
  const iss = "https://login.microsoftonline.com/TENANT_ID/v2.0";
  const granted = recipe("Microsoft Entra ID", {
    iss,
    aud: "API_CLIENT_ID",
    ver: "2.0",
    aio: "x".repeat(900),
  });
  const groups = Array.from({ length: 200 }, (_, n) => uuid(n));
  assert.deepEqual(await granted({ groups }), groups.map((id) => `team-${id}`));
  assert.deepEqual(await granted({ _claim_names: { groups: "src1" } }), []);
  await assert.rejects(granted({ iss: "https://sts.windows.net/TENANT_ID/" }), /--jwks-issuer/);
});

Deno.test("the Keycloak recipe", async () => {
  const granted = recipe("Keycloak", {
    iss: "https://login.example/realms/REALM",
    aud: ["board", "account"],
  });
  assert.deepEqual(await granted({ groups: ["/teams/red", "/teams/blue/guests", "/staff"] }), ["team-red"]);
  assert.deepEqual(await granted({ groups: ["/red", "blue"] }, "team-{groups|prefix:/}"), ["team-red"]);
  assert.deepEqual(await granted({ organization: ["red"] }, "team-{organization}"), ["team-red"]);
  const organization = { red: { id: uuid(1) } };
  assert.deepEqual(await granted({ organization }, "team-{organization|keys}"), ["team-red"]);
  await assert.rejects(granted({ aud: "account" }), /--jwks-audience/);
  const events = { "http://schemas.openid.net/event/backchannel-logout": {} };
  await assert.rejects(granted({ typ: "Logout", events }), /logout token/);
});

Deno.test("the Supabase recipe", async () => {
  const common = { iss: "https://PROJECT.supabase.co/auth/v1", aud: "authenticated", aal: "aal1" };
  const granted = recipe("Supabase", { ...common, user_metadata: { teams: ["blue"] } }, ECDSA);
  assert.deepEqual(await granted({ app_metadata: { provider: "email", teams: ["red"] } }), ["team-red"]);
  assert.deepEqual(await granted({ app_metadata: {}, is_anonymous: true }), []);
});
