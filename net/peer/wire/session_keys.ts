/** Derives the session keys for a connection between nodes that share a cluster secret. */
import { createPublicKey, diffieHellman, generateKeyPairSync, hkdfSync } from "node:crypto";
import { Buffer } from "node:buffer";

/** The key size of ChaCha20-Poly1305. */
const KEY_BYTES = 32;
const PURPOSE = "walraft peer keys 1";

/** Each direction has its own key, which prevents reflection attacks. */
export interface SessionKeys {
  readonly dialler: Uint8Array;
  readonly listener: Uint8Array;
}

/**
 * One side of an ephemeral X25519 key exchange. It provides forward secrecy: an attacker who later learns the
 * cluster secret cannot decrypt recorded traffic.
 */
export class KeyExchange {
  readonly #pair = generateKeyPairSync("x25519");
  /** The 32-byte public key. It is unique, so it also serves as the handshake nonce. */
  readonly publicKey: Uint8Array;

  constructor() {
    const { x } = this.#pair.publicKey.export({ format: "jwk" });
    this.publicKey = new Uint8Array(Buffer.from(String(x), "base64url"));
  }

  /** Computes the Diffie-Hellman shared secret. */
  sharedWith(publicKey: Uint8Array): Uint8Array {
    const x = Buffer.from(publicKey).toString("base64url");
    const other = createPublicKey({ key: { kty: "OKP", crv: "X25519", x }, format: "jwk" });
    return diffieHellman({ privateKey: this.#pair.privateKey, publicKey: other });
  }
}

/** @param proof the dialer's proof. Including it makes the keys depend on the handshake transcript. */
export function deriveKeys(shared: Uint8Array, secret: string, proof: Uint8Array): SessionKeys {
  const info = Buffer.concat([Buffer.from(PURPOSE), proof]);
  const keys = new Uint8Array(hkdfSync("sha256", shared, secret, info, 2 * KEY_BYTES));
  return { dialler: keys.subarray(0, KEY_BYTES), listener: keys.subarray(KEY_BYTES) };
}
