import { createXXHash3 } from "hash-wasm";
import { GrpcError, GrpcStatus } from "./grpc_status.ts";

const hashing = createXXHash3();

/** Verifies an XXH3-64 checksum, which clients send for cached and written pages. Zero means no checksum. */
export async function isChecksumOf(checksum: bigint, bytes: Uint8Array): Promise<boolean> {
  if (checksum === 0n) return false;
  const hash = await hashing;
  return BigInt(`0x${hash.init().update(bytes).digest()}`) === checksum;
}

/** @throws GrpcError */
export async function requireIntact(
  writes: readonly { readonly data: Uint8Array; readonly checksum: bigint }[],
): Promise<void> {
  for (const { data, checksum } of writes) {
    if (checksum === 0n || await isChecksumOf(checksum, data)) continue;
    throw new GrpcError(
      GrpcStatus.invalidArgument,
      "Cannot write: checksum mismatch, the data was corrupted in transit; nothing was committed",
    );
  }
}
