import { Buffer } from "node:buffer";
import { createPublicKey, type KeyObject } from "node:crypto";
import { errors, jwtVerify } from "jose";
import { z } from "zod";
import { NodeError } from "../../../core/base/errors.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import type { Grant, Principal, Right } from "../../common/principal.ts";
import { withoutComments } from "../../common/secret_file.ts";
import { claimsOf, userOf } from "./callers.ts";
import { sha256 } from "./tokens.ts";

const Databases = z.object({ ns: z.array(z.string()).nullish() }).nullish();

/** The claims that decide access. Current libSQL tokens use `p`, and older tokens use `id` and `a`. */
const Claims = z.object({
  sub: z.unknown().optional(),
  aud: z.union([z.string(), z.array(z.string())]).optional(),
  exp: z.number().optional(),
  iat: z.number().optional(),
  id: z.string().nullish(),
  a: z.enum(["ro", "rw", "roa"]).nullish(),
  p: z.object({ ro: Databases, rw: Databases, roa: Databases, rwa: Databases }).nullish(),
});

/** The only database that a token without `p`, `id` or `sub` can access. */
const DATABASE_DEFAULT = "main";
/** If a token has an `aud` claim, the claim must include this value (RFC 7519, 4.1.3). */
const AUDIENCE = "walraft";
/** The allowed clock skew between the issuer and this node (RFC 7519, 4.1.4). */
const LEEWAY_S = 60;

/** The size of the cache of verified tokens. Verifying a signature costs ten times as much as a query. */
const KNOWN_MAX = 10_000;

const PEM_KEY = /-----BEGIN PUBLIC KEY-----[^-]+-----END PUBLIC KEY-----/g;
/** Matches 32 bytes in base64. */
const RAW_KEY = /^[\w+/-]{43}=?$/;

/** Verifies externally issued JSON Web Tokens signed with Ed25519, as sent by libSQL clients. */
export class SignedTokens {
  readonly keys: readonly KeyObject[];
  readonly #clock: Clock;
  readonly #known = new RecentMap<string, Principal>(KNOWN_MAX);

  /** @param keys the public keys from `readKeys` */
  constructor(keys: readonly KeyObject[], clock: Clock) {
    this.keys = keys;
    this.#clock = clock;
  }

  /** @throws NodeError unauthorized */
  verify(token: string): Principal | Promise<Principal> {
    const known = this.#known.get(token);
    const isValid = known !== undefined && (known.expiresMs ?? Infinity) > this.#clock.wallMs();
    return isValid ? known : this.#verify(token);
  }

  async #verify(token: string): Promise<Principal> {
    const currentDate = new Date(this.#clock.wallMs());
    const options = { algorithms: ["EdDSA", "Ed25519"], currentDate, clockTolerance: LEEWAY_S };
    for (const key of this.keys) {
      try {
        const { payload } = await jwtVerify(token, key, options);
        const claims = claimsOf(token);
        const user = userOf(payload.sub, claims);
        // Hash the claims rather than the token, because one signature has several valid encodings.
        const claimsDigest = sha256(claims).toHex();
        const principal = { ...toPrincipal(Claims.parse(payload)), user, claimsDigest };
        this.#known.set(token, principal);
        return principal;
      } catch (error) {
        if (error instanceof errors.JWSSignatureVerificationFailed) continue;
        throw new NodeError("unauthorized", `Cannot use the signed token: ${reasonOf(error)}`);
      }
    }
    throw new NodeError(
      "unauthorized",
      "Cannot use the signed token: its signature does not match any key in --jwt-key-file",
    );
  }
}

/**
 * @param content public keys, each in PEM form or as 32 raw bytes in URL-safe base64
 * @throws Error if there is no key, or anything other than Ed25519 keys and comments
 */
export function readKeys(content: string): KeyObject[] {
  const text = withoutComments(content);
  const raw = text.replace(PEM_KEY, "\n").match(/\S+/g) ?? [];
  const keys = [
    ...raw.map(readRawKey),
    ...(text.match(PEM_KEY) ?? []).map((block) => createPublicKey(block)),
  ];
  if (keys.length === 0) throw new Error("it has no key");
  const other = keys.find(({ asymmetricKeyType }) => asymmetricKeyType !== "ed25519");
  if (other === undefined) return keys;
  throw new Error(`the key type is ${other.asymmetricKeyType}, not Ed25519`);
}

function readRawKey(text: string): KeyObject {
  // The message omits the text, which may be part of a private key.
  if (!RAW_KEY.test(text)) {
    throw new Error(
      "it has text that is neither a PEM public key nor a raw key in URL-safe base64; " +
        "remove that text, or start its lines with #",
    );
  }
  const x = Buffer.from(text, "base64url").toString("base64url");
  return createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "Ed25519", x } });
}

/** @throws WrongClaims if the token may be intended for another service */
function toPrincipal({ sub, aud, exp, iat, id, a, p }: z.output<typeof Claims>): Principal {
  if (aud !== undefined && ![aud].flat().includes(AUDIENCE)) {
    throw new WrongClaims(`its "aud" claim names other services and must include "${AUDIENCE}"`);
  }
  // This is the form of an ordinary login token.
  if (isSet(sub) && !isSet(p) && !isSet(id)) {
    throw new WrongClaims('it has a "sub" claim but names no database; add a "p" or "id" claim');
  }
  const grants = isSet(p)
    ? [...grantsOf("schema", p.rw, p.rwa), ...grantsOf("read", p.ro, p.roa)]
    : grantsOf(a === "ro" || a === "roa" ? "read" : "schema", { ns: [id ?? DATABASE_DEFAULT] });
  const expiresMs = exp === undefined ? undefined : (exp + LEEWAY_S) * 1000;
  // `iat` is usually rounded down to a whole second, so use the end of that second as the creation time.
  const createdMs = iat === undefined ? undefined : (Math.floor(iat) + 1) * 1000;
  return { id: undefined, role: "client", grants, expiresMs, createdMs };
}

class WrongClaims extends Error {}

function isSet<T>(claim: T): claim is NonNullable<T> {
  return claim !== undefined && claim !== null;
}

/**
 * Scopes contain literal database names. Names with an asterisk are dropped, because a grant would treat them
 * as patterns.
 */
function grantsOf(right: Right, ...scopes: readonly z.output<typeof Databases>[]): Grant[] {
  return scopes.flatMap((scope) => scope?.ns ?? []).filter((name) => !name.includes("*"))
    .map((database) => ({ database, right }));
}

function reasonOf(error: unknown): string {
  if (error instanceof errors.JWTExpired) return "it has expired";
  if (error instanceof WrongClaims) return error.message;
  return error instanceof errors.JOSEError
    ? error.message
    : "its claims do not match the libSQL token format";
}
