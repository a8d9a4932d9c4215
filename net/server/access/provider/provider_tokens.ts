import {
  decodeJwt,
  decodeProtectedHeader,
  errors,
  type JWTPayload,
  jwtVerify,
  type JWTVerifyOptions,
} from "jose";
import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import { RecentMap } from "../../../../core/base/collections/recent_map.ts";
import { messageOf } from "../../../../core/base/thrown.ts";
import type { Principal } from "../../../common/principal.ts";
import type { ProviderOptions } from "../../../common/identity_provider.ts";
import { claimsOf, userOf } from "../callers.ts";
import { GrantRules } from "./grant_rules.ts";
import type { KeySet, ProviderKeys } from "./provider_keys.ts";

/** Only public-key algorithms, because a key set is not secret. */
const ALGORITHMS = "RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA Ed25519".split(" ");
/** The allowed clock skew. It is small because some providers issue tokens that last only a minute. */
const LEEWAY_S = 10;
/** The memory budget for verified tokens. A typical entry takes 3 KiB, and one with 100 teams 30 KiB. */
const KNOWN_BYTES_MAX = 24 * 1024 * 1024;
/** The estimated memory for an entry's objects, and for each of its grants. */
const ENTRY_BYTES = 512;
const GRANT_BYTES = 200;
const LOGOUT_TYPE = /^(?:application\/)?logout\+jwt$/i;
const LOGOUT_EVENT = "http://schemas.openid.net/event/backchannel-logout";

/** Verifies the JSON Web Tokens that an identity provider issues to end users. */
export class ProviderTokens {
  readonly rules: GrantRules;
  readonly #options: Omit<ProviderOptions, "keys">;
  readonly #keys: ProviderKeys;
  readonly #clock: Clock;
  /** An entry is valid only as long as the key set that verified it. */
  readonly #known = new RecentMap<string, { readonly keys: KeySet; readonly principal: Principal }>(
    KNOWN_BYTES_MAX,
  );

  constructor(options: Omit<ProviderOptions, "keys">, keys: ProviderKeys, clock: Clock) {
    this.rules = new GrantRules(options.rules);
    this.#options = options;
    this.#keys = keys;
    this.#clock = clock;
  }

  /** Whether the token names this provider as its issuer. The token is not verified. */
  isIssuerOf(token: string): boolean {
    if (this.#known.get(token) !== undefined) return true;
    try {
      return decodeJwt(token).iss === this.#options.issuer;
    } catch {
      return false;
    }
  }

  /** @throws NodeError unauthorized, or timeout if the provider's keys are unavailable */
  verify(token: string): Principal | Promise<Principal> {
    const keys = this.#keys.cached();
    const known = this.#known.get(token);
    const isValid = known !== undefined && known.keys === keys &&
      known.principal.expiresMs! > this.#clock.wallMs();
    return isValid ? known.principal : this.#verify(token, keys);
  }

  async #verify(token: string, cached: KeySet | undefined): Promise<Principal> {
    let keys = cached;
    let payload = keys && await this.#payloadOf(token, keys);
    if (payload === undefined) {
      // The provider may have added a key.
      keys = await this.#keys.reload();
      if (keys !== undefined && keys !== cached) payload = await this.#payloadOf(token, keys);
    }
    if (keys === undefined || payload === undefined) {
      if (this.#keys.failure === undefined) {
        throw rejected("its signature does not match any of the provider's keys");
      }
      // The token may be valid, and `unauthorized` would make an application sign its user out.
      throw new NodeError(
        "timeout",
        "Cannot verify the token: the identity provider's keys are unavailable; try again later",
      );
    }
    if (isLogoutToken(token, payload)) throw rejected("it is a logout token; send an access token");
    const principal = this.#toPrincipal(payload, claimsOf(token));
    // The claims are stored twice: in the token, and decoded.
    const bytes = ENTRY_BYTES + 2 * token.length + GRANT_BYTES * principal.grants.length;
    this.#known.set(token, { keys, principal }, bytes);
    return principal;
  }

  /** Returns the verified claims, or undefined if none of the keys signed the token. */
  async #payloadOf(token: string, keys: KeySet): Promise<JWTPayload | undefined> {
    const options = {
      algorithms: ALGORITHMS,
      issuer: this.#options.issuer,
      requiredClaims: ["exp"],
      currentDate: new Date(this.#clock.wallMs()),
      clockTolerance: LEEWAY_S,
    };
    try {
      return await verifyWithAny(token, keys, options);
    } catch (error) {
      if (error instanceof errors.JWKSNoMatchingKey) return undefined;
      if (error instanceof errors.JWSSignatureVerificationFailed) return undefined;
      throw rejected(reasonOf(error));
    }
  }

  #toPrincipal(payload: JWTPayload, claims: string): Principal {
    const { audiences, audienceClaim, rules } = this.#options;
    // A token with `aud` is only for those services, whichever client requested it (RFC 7519, 4.1.3).
    for (const claim of payload.aud === undefined ? [audienceClaim] : [audienceClaim, "aud"]) {
      if ([payload[claim]].flat().some((each) => audiences.includes(each as string))) continue;
      throw rejected(`its "${claim}" claim does not match --jwks-audience`);
    }
    // Clerk issues such a token before the user has completed a required task, such as a password reset.
    if (payload.sts === "pending") throw rejected("its session is pending; complete the sign-in first");
    if (typeof payload.cnf === "object" && payload.cnf !== null && this.#options.rejectsBoundTokens) {
      throw rejected(
        'it is bound to a key ("cnf" claim); use a bearer token, or set --jwks-reject-bound=false if a proxy verifies the key',
      );
    }
    const hasFilter = rules.some(({ filter }) => filter !== undefined);
    const lengthMax = hasFilter ? LIMITS.filteredClaimsLengthMax : LIMITS.claimsLengthMax;
    const user = userOf(payload.sub, claims, lengthMax);
    if (user === null) throw rejected('its "sub" claim is missing or is not a string');
    if (user === "unknown") {
      const fix =
        `; to allow ${LIMITS.filteredClaimsLengthMax}, use a filter in --jwks-grant, as in team-{groups|all}`;
      throw rejected(`its claims exceed ${lengthMax} characters${hasFilter ? "" : fix}`);
    }
    const expiresMs = (payload.exp! + LEEWAY_S) * 1000;
    return {
      id: undefined,
      role: "client",
      grants: this.rules.grantsOf(payload),
      expiresMs,
      user,
      isEndUser: true,
    };
  }
}

/** Verifies a token. If it has no key ID, several keys may match, and each is tried. */
async function verifyWithAny(token: string, keys: KeySet, options: JWTVerifyOptions): Promise<JWTPayload> {
  try {
    return (await jwtVerify(token, keys, options)).payload;
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    for await (const key of error) {
      try {
        return (await jwtVerify(token, key, options)).payload;
      } catch (failure) {
        // `jose` throws a TypeError for a key that is too weak.
        const isOtherKey = failure instanceof errors.JWSSignatureVerificationFailed ||
          failure instanceof TypeError;
        if (!isOtherKey) throw failure;
      }
    }
    throw new errors.JWSSignatureVerificationFailed();
  }
}

/** Whether a token only reports the end of a session (OpenID Connect Back-Channel Logout). */
function isLogoutToken(token: string, { events }: JWTPayload): boolean {
  return LOGOUT_TYPE.test(String(decodeProtectedHeader(token).typ)) ||
    Object.hasOwn(events ?? {}, LOGOUT_EVENT);
}

function reasonOf(error: unknown): string {
  if (error instanceof errors.JWTExpired) return "it has expired";
  if (error instanceof errors.JWTClaimValidationFailed) {
    if (error.claim === "iss") return 'its "iss" claim does not match --jwks-issuer';
    if (error.claim === "nbf") return "it is not valid yet; check the node's clock";
  }
  if (error instanceof errors.JOSEAlgNotAllowed) return "it is not signed with an RSA, ECDSA or Ed25519 key";
  return messageOf(error);
}

function rejected(reason: string): NodeError {
  return new NodeError("unauthorized", `Cannot use the identity provider's token: ${reason}`);
}
