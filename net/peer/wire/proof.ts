/** Lets both ends of a connection prove that they know the cluster secret without sending the secret itself. */
import { createHmac, timingSafeEqual } from "node:crypto";
import { ByteWriter } from "../../../core/codec/byte_writer.ts";
import { PROOF_BYTES } from "./hello.ts";

/** Separates these proofs from any other use of the same secret. */
const PURPOSE = "walraft peer proof 1";

const NO_PROOF = new Uint8Array(0);

/**
 * Computes an HMAC-SHA256 (RFC 2104) of the purpose, the role and the transcript, using the secret as the
 * key.
 *
 * `transcript` holds the control parts of the frames exchanged so far. These parts include both nonces, the
 * IDs, the channel and the versions, so a proof is valid for only one handshake, direction and pair of nodes.
 * Returns an empty proof if there is no secret.
 */
export function makeProof(
  secret: string | undefined,
  role: "dialler" | "listener",
  transcript: readonly Uint8Array[],
): Uint8Array {
  if (secret === undefined) return NO_PROOF;
  const writer = new ByteWriter(512).text(PURPOSE).text(role);
  for (const part of transcript) writer.bytesWithLength(part);
  return new Uint8Array(createHmac("sha256", secret).update(writer.finish()).digest());
}

/** Compares in constant time, so that timing does not reveal where the proofs differ. */
export function proofsEqual(left: Uint8Array, right: Uint8Array): boolean {
  if (left.byteLength !== right.byteLength) return false;
  if (left.byteLength === 0) return true;
  return left.byteLength === PROOF_BYTES && timingSafeEqual(left, right);
}
