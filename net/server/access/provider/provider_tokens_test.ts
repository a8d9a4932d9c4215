import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import { LIMITS } from "../../../../core/base/limits.ts";
import { AUDIENCE, ISSUER, keySetText, SigningKey } from "../../../../tests/support/identity_provider.ts";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import type { ProviderOptions } from "../../../common/identity_provider.ts";
import { ProviderKeys } from "./provider_keys.ts";
import { ProviderTokens } from "./provider_tokens.ts";

const UNAUTHORIZED = { code: "unauthorized" };
const FAR = { exp: 2 ** 40 };

function provider(options: Partial<ProviderOptions> = {}) {
  const clock = new ManualClock();
  const key = new SigningKey(clock, "first");
  const server = { text: keySetText(key) as string | undefined, fetches: 0 };
  const source = () => {
    server.fetches++;
    return server.text === undefined ? Promise.reject(new Error("down")) : Promise.resolve(server.text);
  };
  const events: string[] = [];
  const keys = new ProviderKeys(source, clock, { event: (name) => void events.push(name) });
  const defaults = {
    issuer: ISSUER,
    audiences: ["other", AUDIENCE],
    audienceClaim: "aud",
  };
  const tokens = new ProviderTokens({ ...defaults, rules: [], ...options }, keys, clock);
  const verify = async (token: string | Promise<string>) => await tokens.verify(await token);
  return { clock, key, server, events, keys, tokens, verify };
}

Deno.test("a provider's token identifies a user and grants nothing by default", async () => {
  const { clock, server, verify } = provider();
  const keys = (["RS256", "ES256", "EdDSA"] as const).map((alg) => new SigningKey(clock, alg, alg));
  server.text = keySetText(...keys);
  for (const key of keys) {
    // libSQL's claims mean nothing here.
    const { user, ...principal } = await verify(key.sign({ ...FAR, aud: ["x", AUDIENCE], id: "main" }));
    const expiresMs = (FAR.exp + 10) * 1000;
    assert.deepEqual(principal, { id: undefined, role: "client", grants: [], expiresMs, isEndUser: true });
    const claims = JSON.stringify({ iss: ISSUER, aud: ["x", AUDIENCE], sub: "ann", ...FAR, id: "main" });
    assert.deepEqual(user, { subject: "ann", claims });
  }
});

Deno.test("a provider's token needs the right issuer, audience, subject, lifetime and signature", async () => {
  const { clock, key, verify } = provider();
  const now = Math.floor(clock.wallMs() / 1000);
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ iss: "https://login.example" }, /--jwks-issuer/],
    [{ iss: undefined }, /--jwks-issuer/],
    [{ aud: "shop" }, /--jwks-audience/],
    [{ aud: undefined, client_id: AUDIENCE }, /--jwks-audience/],
    [{ sub: undefined }, /"sub"/],
    [{ sub: "" }, /"sub"/],
    [{ exp: undefined }, /"exp"/],
    [{ exp: now - 11 }, /expired/],
    [{ nbf: now + 11 }, /not valid yet/],
    [{ more: "x".repeat(LIMITS.claimsLengthMax) }, /exceed 8192 .*\|all/],
  ];
  for (const [claims, message] of cases) {
    await assert.rejects(verify(key.sign(claims)), { ...UNAUTHORIZED, message });
  }
  await assert.rejects(verify(new SigningKey(clock, "first").sign()), /signature/);
  const shared = new SignJWT({ iss: ISSUER, aud: AUDIENCE, sub: "ann", ...FAR }).setProtectedHeader({
    alg: "HS256",
  });
  await assert.rejects(
    verify(shared.sign(new TextEncoder().encode(keySetText(key)))),
    /not signed with an RSA/,
  );
  await assert.rejects(
    verify(`${btoa('{"alg":"none"}')}.${(await key.sign()).split(".")[1]}.`),
    UNAUTHORIZED,
  );
  await assert.rejects(verify("eyJ"), UNAUTHORIZED);
  const short = await key.sign({ exp: now + 1 });
  await verify(short);
  clock.advance(12_000);
  await assert.rejects(verify(short), /expired/);
});

Deno.test("the audience can come from another claim", async () => {
  const { key, verify } = provider({ audienceClaim: "client_id" });
  await verify(key.sign({ aud: undefined, client_id: AUDIENCE }));
  await assert.rejects(verify(key.sign()), /"client_id" claim/);
  await verify(key.sign({ aud: ["shop", "other"], client_id: AUDIENCE }));
  for (const aud of ["shop", ["shop", "blog"], [], ""]) {
    await assert.rejects(verify(key.sign({ aud, client_id: AUDIENCE })), /"aud" claim/);
  }
});

Deno.test("a claim can select the database, but never a pattern", async () => {
  const databasesOf = async (claim: string, claims: object) => {
    const { key, verify } = provider({
      rules: [{ prefix: "team-", claim, suffix: "", modules: ["board"], isSingle: true }],
    });
    return (await verify(key.sign(claims))).grants.map(({ database }) => database);
  };
  assert.deepEqual(await databasesOf("org", { org: "a_1" }), ["team-a_1"]);
  assert.deepEqual(await databasesOf("app.org", { app: { org: 7 } }), ["team-7"]);
  assert.deepEqual(await databasesOf("https://a.example/org", { "https://a.example/org": "b" }), ["team-b"]);
  assert.deepEqual(await databasesOf("org.length", { org: "abc" }), []);
  for (const org of [undefined, null, "", "*", "a/b", "x".repeat(64), ["a"], 1.5, true]) {
    assert.deepEqual(await databasesOf("org", { org }), [], String(org));
  }
});

Deno.test("a new key is fetched on first use, and forged tokens cause a bounded number of fetches", async () => {
  const { clock, key, server, verify } = provider();
  await Promise.all([verify(key.sign()), verify(key.sign())]);
  const [second, forger] = [new SigningKey(clock, "second"), new SigningKey(clock, "third")];
  for (let i = 0; i < 5; i++) await assert.rejects(verify(forger.sign()), UNAUTHORIZED);
  assert.equal(server.fetches, 1);
  server.text = keySetText(key, second);
  clock.advance(LIMITS.jwksPauseMs);
  await verify(second.sign());
  assert.equal(server.fetches, 2);
  // Keys need no IDs.
  const unnamed = [new SigningKey(clock, undefined), new SigningKey(clock, undefined)];
  server.text = keySetText(...unnamed);
  clock.advance(LIMITS.jwksPauseMs);
  for (const each of unnamed) await verify(each.sign());
});

Deno.test("a withdrawn key stops working, even for a cached token on an idle node", async () => {
  const { clock, key, server, verify } = provider();
  const token = await key.sign();
  await verify(token);
  server.text = keySetText();
  clock.advance(LIMITS.jwksFreshMs);
  await assert.rejects(verify(token), UNAUTHORIZED);
});

Deno.test("a withdrawn key stops working on a node that was idle since a failed reload", async () => {
  const { clock, key, server, verify } = provider();
  const token = await key.sign(FAR);
  await verify(token);
  server.text = undefined;
  clock.advance(LIMITS.jwksFreshMs);
  await verify(token);
  server.text = keySetText();
  clock.advance(LIMITS.jwksFreshMs);
  await assert.rejects(verify(token), UNAUTHORIZED);
});

Deno.test("while the provider is down, known keys work for a day and other tokens can be retried", async () => {
  const { clock, key, server, events, keys, verify } = provider();
  const { text } = server;
  const token = await key.sign(FAR);
  server.text = undefined;
  await assert.rejects(verify(token), { code: "timeout" });
  server.text = text;
  clock.advance(LIMITS.jwksPauseMs);
  await verify(token);
  for (const broken of [undefined, "<html>", '{"keys":1}']) {
    server.text = broken;
    clock.advance(LIMITS.jwksFreshMs);
    await verify(key.sign());
    await assert.rejects(verify(new SigningKey(clock, "new").sign()), { code: "timeout" });
  }
  assert.notEqual(keys.cached(), undefined, "requests do not wait for a provider that is down");
  clock.advance(LIMITS.jwksOutageMsMax);
  await assert.rejects(verify(token), { code: "timeout" });
  assert.deepEqual(events, ["jwks_unavailable", "jwks_loaded", "jwks_unavailable"]);
});

Deno.test("a bound token can be accepted, because a proxy may verify the binding", async () => {
  const claims = { cnf: { jkt: "thumbprint" } };
  const [lenient, strict] = [provider(), provider({ rejectsBoundTokens: true })];
  assert.equal((await lenient.verify(lenient.key.sign(claims))).isEndUser, true);
  await assert.rejects(strict.verify(strict.key.sign(claims)), /bound to a key/);
});

Deno.test("a grant with a filter admits larger tokens, also to a shared database", async () => {
  const shared = { prefix: "main", claim: undefined, suffix: "", modules: ["board"] };
  const teams = { ...shared, prefix: "team-", claim: "org" };
  const claims = { org: "red", more: "x".repeat(8_192) };
  const plain = provider({ rules: [shared, teams] });
  await assert.rejects(plain.verify(plain.key.sign(claims)), UNAUTHORIZED);
  const { key, verify } = provider({ rules: [shared, { ...teams, filter: "all" }] });
  assert.deepEqual((await verify(key.sign(claims))).grants.map(({ database }) => database), [
    "main",
    "team-red",
  ]);
  await assert.rejects(verify(key.sign({ more: "x".repeat(16_384) })), /exceed 16384 characters$/);
});

Deno.test("a provider's token is cached until ten seconds after its expiry, and only for the same keys", async () => {
  const { clock, key, server, keys, tokens, verify } = provider();
  const [short, lasting] = [await key.sign({ exp: clock.wallMs() / 1000 }), await key.sign(FAR)];
  const principal = await verify(short);
  await verify(lasting);
  clock.advance(9_999);
  assert.equal(tokens.verify(short), principal);
  clock.advance(1);
  await assert.rejects(verify(short), /it has expired/);
  server.text = keySetText();
  await keys.reload();
  await assert.rejects(verify(lasting), UNAUTHORIZED);
});

Deno.test("a provider's token is rejected while its session is pending, and keys without IDs give the real reason", async () => {
  const { clock, server, verify } = provider({ rejectsBoundTokens: true });
  const keys = [new SigningKey(clock, undefined), new SigningKey(clock, undefined)] as const;
  server.text = keySetText(...keys);
  const { user, role } = await verify(keys[1].sign());
  assert.deepEqual([role, (user as { subject: string }).subject], ["client", "ann"]);
  assert.equal((await verify(keys[1].sign({ sts: "active", cnf: null }))).isEndUser, true);
  await assert.rejects(verify(keys[1].sign({ sts: "pending" })), { ...UNAUTHORIZED, message: /pending/ });
  await assert.rejects(verify(keys[1].sign({ exp: 1 })), /it has expired/);
  await assert.rejects(verify(new SigningKey(clock, undefined).sign()), /does not match any/);
});

Deno.test("ProviderTokens recognizes its issuer's tokens without verifying them", async () => {
  const { key, tokens } = provider();
  const candidates = [await key.sign(), await key.sign({ exp: 1 }), await key.sign({ iss: "other" }), "eyJ"];
  await tokens.verify(candidates[0]!);
  assert.deepEqual(candidates.map((token) => tokens.isIssuerOf(token)), [true, true, false, false]);
});

Deno.test("a logout token is rejected, but no particular type is required", async () => {
  const { key, verify } = provider();
  const events = { "http://schemas.openid.net/event/backchannel-logout": {} };
  const logouts = [
    key.sign({}, { typ: "logout+jwt" }),
    key.sign({}, { typ: "application/Logout+JWT" }),
    key.sign({ events }, { typ: "JWT" }),
  ];
  for (const token of logouts) {
    await assert.rejects(verify(token), { ...UNAUTHORIZED, message: /logout token/ });
  }
  for (const typ of [undefined, "JWT", "at+jwt"]) await verify(key.sign({ events: ["concert"] }, { typ }));
  await verify(key.sign({ events: null }));
});

Deno.test("a key may list other operations, and a weak key does not disable the others", async () => {
  const { clock, server, verify } = provider();
  const [key, encrypting] = [new SigningKey(clock, undefined, "RS256"), new SigningKey(clock, "other")];
  const weak = generateKeyPairSync("rsa", { modulusLength: 1024 }).publicKey.export({ format: "jwk" });
  server.text = JSON.stringify({
    keys: [weak, { ...key.jwk, key_ops: ["sign", "verify"] }, { ...encrypting.jwk, key_ops: ["encrypt"] }],
  });
  await verify(key.sign());
  await assert.rejects(verify(key.sign({ exp: 1 })), /it has expired/);
  await assert.rejects(verify(encrypting.sign()), /does not match any/);
});
