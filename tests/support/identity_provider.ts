import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { SignJWT } from "jose";
import type { Clock } from "../../core/base/ports.ts";

export const ISSUER = "https://login.example/";
export const AUDIENCE = "board";

/** One signing key of a mock identity provider. */
export class SigningKey {
  readonly jwk: object;
  readonly #privateKey: KeyObject;
  readonly #header: { readonly alg: string; readonly kid?: string };
  readonly #clock: Pick<Clock, "wallMs">;

  constructor(
    clock: Pick<Clock, "wallMs">,
    kid: string | undefined,
    alg: "ES256" | "RS256" | "EdDSA" = "ES256",
  ) {
    const { publicKey, privateKey } = alg === "RS256"
      ? generateKeyPairSync("rsa", { modulusLength: 2048 })
      : alg === "ES256"
      ? generateKeyPairSync("ec", { namedCurve: "P-256" })
      : generateKeyPairSync("ed25519");
    this.jwk = { ...publicKey.export({ format: "jwk" }), kid };
    this.#privateKey = privateKey;
    this.#header = kid === undefined ? { alg } : { alg, kid };
    this.#clock = clock;
  }

  /** Returns a token that is valid for an hour, unless `claims` override that. */
  sign(claims: object = {}, header: object = {}): Promise<string> {
    const exp = Math.floor(this.#clock.wallMs() / 1000) + 3_600;
    return new SignJWT({ iss: ISSUER, aud: AUDIENCE, sub: "ann", exp, ...claims }).setProtectedHeader(
      { ...this.#header, ...header },
    )
      .sign(this.#privateKey);
  }
}

/** Returns the JSON Web Key Set that publishes these keys. */
export function keySetText(...keys: readonly SigningKey[]): string {
  return JSON.stringify({ keys: keys.map(({ jwk }) => jwk) });
}
