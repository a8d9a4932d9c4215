import { deepStrictEqual, notStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { SignJWT } from "jose";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { readKeys, SignedTokens } from "./signed_tokens.ts";
import { sha256 } from "./tokens.ts";

const [FIRST, SECOND] = [generateKeyPairSync("ed25519"), generateKeyPairSync("ed25519")];
const pem = (key: KeyObject) => key.export({ type: "spki", format: "pem" }) as string;
const sign = (claims: object, { privateKey } = SECOND) =>
  new SignJWT({ ...claims }).setProtectedHeader({ alg: "EdDSA" }).sign(privateKey);

function open(text = `# old\n${pem(FIRST.publicKey)}# new\n${pem(SECOND.publicKey)}`) {
  const clock = new ManualClock(1_000_000);
  const tokens = new SignedTokens(readKeys(text), clock);
  return { clock, tokens, verify: async (claims: object) => await tokens.verify(await sign(claims)) };
}

Deno.test("SignedTokens accepts a token from any of its keys, and derives the principal from its claims", async () => {
  const claims = { sub: "ann", iat: 900.5, exp: 2_000, aud: "walraft", id: "shop", a: "roa" };
  const text = JSON.stringify(claims);
  for (const key of [FIRST, SECOND]) {
    deepStrictEqual(await open().tokens.verify(await sign(claims, key)), {
      id: undefined,
      role: "client",
      grants: [{ database: "shop", right: "read" }],
      expiresMs: 2_060_000,
      createdMs: 901_000,
      user: { subject: "ann", claims: text },
      claimsDigest: sha256(text).toHex(),
    });
  }
  const { expiresMs, createdMs, user } = await open().verify({});
  deepStrictEqual([expiresMs, createdMs, user], [undefined, undefined, null]);
  await rejects(open(pem(FIRST.publicKey)).verify({}), {
    code: "unauthorized",
    message: /does not match any key/,
  });
});

Deno.test("SignedTokens grants exactly the scopes of a token", async () => {
  const { verify } = open();
  const grantsOf = async (claims: object) =>
    (await verify(claims)).grants.map(({ database, right }) => `${database}=${right}`);
  const p = Object.fromEntries(["ro", "roa", "rw", "rwa"].map((scope) => [scope, { ns: [scope, "a*"] }]));
  deepStrictEqual(await grantsOf({ p }), ["rw=schema", "rwa=schema", "ro=read", "roa=read"]);
  deepStrictEqual([await grantsOf({ p: {} }), await grantsOf({ id: "" })], [[], ["=schema"]]);
  deepStrictEqual(await grantsOf({ p: null, id: null, a: "ro" }), ["main=read"]);
  deepStrictEqual(
    [await grantsOf({}), await grantsOf({ sub: "ann", id: "a" })],
    [["main=schema"], ["a=schema"]],
  );
  for (
    const claims of [{ sub: "ann" }, { sub: 7 }, { sub: "" }, { sub: "ann", p: null, id: null, a: "ro" }]
  ) {
    await rejects(verify(claims), { code: "unauthorized", message: /names no database; add a "p" or "id"/ });
  }
  await rejects(verify({ aud: ["other"] }), { code: "unauthorized", message: /names other services/ });
  for (const claims of [{ a: "all" }, { id: 7 }, { p: { ro: { ns: "shop" } } }]) {
    await rejects(verify(claims), { code: "unauthorized", message: /libSQL token format/ });
  }
});

Deno.test("SignedTokens caches a token until one minute after its expiry", async () => {
  const { clock, tokens } = open();
  const [token, lasting] = [await sign({ exp: 1_000 }), await sign({})];
  const principal = await tokens.verify(token);
  notStrictEqual(await tokens.verify(lasting), principal);
  clock.advance(59_999);
  strictEqual(tokens.verify(token), principal);
  clock.advance(1);
  await rejects(async () => await tokens.verify(token), { code: "unauthorized", message: /it has expired/ });
  strictEqual(tokens.verify(lasting) instanceof Promise, false);
});

Deno.test("readKeys() ignores comments, and accepts only Ed25519 keys", () => {
  const commented = pem(FIRST.publicKey).replaceAll(/^(?=.)/gm, "# ");
  deepStrictEqual(readKeys(commented + pem(SECOND.publicKey)).map(pem), [pem(SECOND.publicKey)]);
  deepStrictEqual(readKeys(FIRST.publicKey.export({ format: "jwk" }).x!).map(pem), [pem(FIRST.publicKey)]);
  const other = generateKeyPairSync("ec", { namedCurve: "P-256" }).publicKey;
  throws(() => readKeys(pem(FIRST.publicKey) + pem(other)), /key type is ec/);
});

Deno.test("readKeys() keeps a raw key when another key is appended, and rejects any other text", () => {
  const [first, second] = [FIRST, SECOND].map(({ publicKey }) => publicKey.export({ format: "jwk" }).x!);
  const both = [pem(FIRST.publicKey), pem(SECOND.publicKey)];
  for (
    const text of [`${first}\n${both[1]}`, first + both[1]!, both[1]! + first, `${first}=\r\n${second} # new`]
  ) {
    deepStrictEqual(readKeys(text).map(pem).sort(), both.toSorted());
  }
  const secret = FIRST.privateKey.export({ type: "pkcs8", format: "pem" });
  for (const other of [first!.slice(1), both[0]!.slice(0, -10), secret, "old key:"]) {
    throws(() => readKeys(`${other}\n${both[1]}`), /neither a PEM public key nor a raw key/);
  }
  throws(() => readKeys("# no keys"), /has no key/);
});

Deno.test("SignedTokens accepts both names of the signature algorithm", async () => {
  const token = await new SignJWT({ id: "shop" }).setProtectedHeader({ alg: "Ed25519" }).sign(
    FIRST.privateKey,
  );
  deepStrictEqual((await open().tokens.verify(token)).grants, [{ database: "shop", right: "schema" }]);
});
