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

/**
 * The claims that libSQL's server reads. Current tokens use `p`, and older tokens use `id` and `a`. A token
 * with none of these claims can access all databases.
 */
const Claims = z.object({
  aud: z.union([z.string(), z.array(z.string())]).optional(),
  exp: z.number().optional(),
  iat: z.number().optional(),
  id: z.string().nullish(),
  a: z.enum(["ro", "rw", "roa"]).nullish(),
  p: z.object({ ro: Databases, rw: Databases, roa: Databases, rwa: Databases }).nullish(),
});

/** If a token has an `aud` claim, the claim must include this value (RFC 7519, 4.1.3). */
const AUDIENCE = "walraft";
/** The allowed clock skew between the issuer and this node (RFC 7519, 4.1.4). */
const LEEWAY_S = 60;

/** The size of the cache of verified tokens. Verifying a signature costs ten times as much as a query. */
const KNOWN_MAX = 10_000;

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
    const options = { algorithms: ["EdDSA"], currentDate, clockTolerance: LEEWAY_S };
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
 * @param content one or more PEM public keys, or one raw 32-byte key in URL-safe base64
 * @throws Error if there is no key or a key is not Ed25519
 */
export function readKeys(content: string): KeyObject[] {
  const text = withoutComments(content);
  const blocks = text.match(/-----BEGIN PUBLIC KEY-----[^-]+-----END PUBLIC KEY-----/g);
  const keys = blocks?.map((block) => createPublicKey(block)) ??
    [createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "Ed25519", x: text } })];
  const other = keys.find(({ asymmetricKeyType }) => asymmetricKeyType !== "ed25519");
  if (other === undefined) return keys;
  throw new Error(`the key type is ${other.asymmetricKeyType}, not Ed25519`);
}

/** @throws Error if the token is intended for another service */
function toPrincipal({ aud, exp, iat, id, a, p }: z.output<typeof Claims>): Principal {
  if (aud !== undefined && ![aud].flat().includes(AUDIENCE)) throw new OtherAudience();
  const right = a === "ro" || a === "roa" ? "read" : "schema";
  const grants = p !== undefined && p !== null
    ? [...grantsOf("schema", p.rw, p.rwa), ...grantsOf("read", p.ro, p.roa)]
    : id !== undefined && id !== null
    ? grantsOf(right, { ns: [id] })
    : [{ database: "*", right } as const];
  const expiresMs = exp === undefined ? undefined : (exp + LEEWAY_S) * 1000;
  // `iat` is usually rounded down to a whole second, so use the end of that second as the creation time.
  const createdMs = iat === undefined ? undefined : (Math.floor(iat) + 1) * 1000;
  return { id: undefined, role: "client", grants, expiresMs, createdMs };
}

class OtherAudience extends Error {
  override message = `its "aud" claim names other services and must include "${AUDIENCE}"`;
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
  if (error instanceof OtherAudience) return error.message;
  return error instanceof errors.JOSEError
    ? error.message
    : "its claims do not match the libSQL token format";
}
