/** Builds the request headers that make an S3-compatible store encrypt objects. */
import { createHash } from "node:crypto";
import { isLoopback } from "../../host_port.ts";
import type { ArchiveEncryption } from "../archive_encryption.ts";
import type { AwsSettings } from "./aws_settings.ts";

type HeaderSet = Readonly<Record<string, string>>;

export interface EncryptionHeaders {
  /** For a request that creates an object or starts a multipart upload. */
  readonly create: HeaderSet;
  /** For the later requests of a multipart upload. */
  readonly upload: HeaderSet;
  /**
   * The alternatives for a read, in the order in which to try them. The last one has no key, for objects that
   * were written without a customer key.
   */
  readonly reads: readonly HeaderSet[];
}

/** Throws if the store cannot use this kind of encryption. */
export function encryptionHeaders(
  encryption: ArchiveEncryption | undefined,
  { endpoint, isGoogle }: Pick<AwsSettings, "endpoint" | "isGoogle">,
): EncryptionHeaders {
  if (encryption !== undefined && isGoogle) {
    throw new Error("Google Cloud Storage supports neither SSE-C nor SSE-KMS; set the bucket's default key");
  }
  if (encryption?.kind === "kms") {
    const create = {
      "x-amz-server-side-encryption": "aws:kms",
      "x-amz-server-side-encryption-aws-kms-key-id": encryption.keyId,
    };
    return { create, upload: {}, reads: [{}] };
  }
  const url = URL.parse(endpoint ?? "");
  if (encryption !== undefined && url?.protocol === "http:" && !isLoopback(url.hostname)) {
    throw new Error(`the encryption key would be sent unencrypted to ${endpoint}; use an https:// endpoint`);
  }
  const keys = (encryption?.keys ?? []).map((key) => ({
    "x-amz-server-side-encryption-customer-algorithm": "AES256",
    "x-amz-server-side-encryption-customer-key": key,
    "x-amz-server-side-encryption-customer-key-md5": createHash("md5").update(key, "base64").digest("base64"),
  }));
  const [current = {}] = keys;
  return { create: current, upload: current, reads: [...keys, {}] };
}
