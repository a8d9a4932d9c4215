import { createXXHash3 } from "hash-wasm";
import { GrpcError, GrpcStatus } from "./grpc_status.ts";

const hashing = createXXHash3();

/** XXH3-64, as clients send it for what they have, and for what they write. Zero stands for none. */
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
      "Cannot write: bytes have changed on their way; nothing was logged",
    );
  }
}
