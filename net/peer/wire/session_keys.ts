/** Keys of one connection between members with a cluster secret. */
import { createPublicKey, diffieHellman, generateKeyPairSync, hkdfSync } from "node:crypto";
import { Buffer } from "node:buffer";

/** Of ChaCha20-Poly1305. */
const KEY_BYTES = 32;
const PURPOSE = "walraft peer keys 1";

/** Each direction has its own key, so that nothing can be thrown back at who said it. */
export interface SessionKeys {
  readonly dialler: Uint8Array;
  readonly listener: Uint8Array;
}

/**
 * One side's part in an exchange of keys by X25519, made for one connection and forgotten with it: who learns the
 * secret later can open no recording.
 */
export class KeyExchange {
  readonly #pair = generateKeyPairSync("x25519");
  /** 32 bytes that nobody else has: also the nonce of the opening. */
  readonly publicKey: Uint8Array;

  constructor() {
    const { x } = this.#pair.publicKey.export({ format: "jwk" });
    this.publicKey = new Uint8Array(Buffer.from(String(x), "base64url"));
  }

  /** What both sides know and nobody between them. */
  sharedWith(publicKey: Uint8Array): Uint8Array {
    const x = Buffer.from(publicKey).toString("base64url");
    const other = createPublicKey({ key: { kty: "OKP", crv: "X25519", x }, format: "jwk" });
    return diffieHellman({ privateKey: this.#pair.privateKey, publicKey: other });
  }
}

/** @param proof of the dialler: ties the keys to everything that was said in the opening */
export function deriveKeys(shared: Uint8Array, secret: string, proof: Uint8Array): SessionKeys {
  const info = Buffer.concat([Buffer.from(PURPOSE), proof]);
  const keys = new Uint8Array(hkdfSync("sha256", shared, secret, info, 2 * KEY_BYTES));
  return { dialler: keys.subarray(0, KEY_BYTES), listener: keys.subarray(KEY_BYTES) };
}
