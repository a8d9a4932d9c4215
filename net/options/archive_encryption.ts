/** Options that encrypt an archive. */
import type { ArchiveEncryption } from "../common/object_stores/archive_encryption.ts";
import { withoutComments } from "../common/secret_file.ts";
import { UsageError } from "../common/usage_error.ts";
import type { OptionReader } from "./option_reader.ts";
import type { OptionSpec } from "./option_spec.ts";

export const ARCHIVE_KEY_FILE = {
  kind: "text",
  name: "archive-key-file",
  value: "FILE",
  help:
    "file of base64 keys for an archive encrypted with SSE-C; the first key encrypts, and all keys decrypt",
} as const satisfies OptionSpec;

export const ARCHIVE_KMS_KEY = {
  kind: "text",
  name: "archive-kms-key",
  value: "ID",
  help: "ID, alias or ARN of the KMS key that encrypts the archive with SSE-KMS",
} as const satisfies OptionSpec;

/** Matches 32 bytes in base64. */
const KEY = /^[A-Za-z0-9+/]{43}=$/;

export function readArchiveEncryption(reader: OptionReader): ArchiveEncryption | undefined {
  const { archiveKeyFile: path, archiveKmsKey: keyId } = reader.valuesOf([ARCHIVE_KEY_FILE, ARCHIVE_KMS_KEY]);
  const [fileOrigin, kmsOrigin] = [ARCHIVE_KEY_FILE, ARCHIVE_KMS_KEY].map(({ name }) => reader.origin(name));
  if (keyId !== undefined) {
    if (path !== undefined) {
      throw new UsageError(`Cannot use ${fileOrigin} with ${kmsOrigin}: specify only one of them`);
    }
    if (/^[\x21-\x7e]+$/.test(keyId)) return { kind: "kms", keyId };
    throw new UsageError(`Cannot use "${keyId}" for ${kmsOrigin}: it must be a key ID, an alias or an ARN`);
  }
  const text = reader.fileText(ARCHIVE_KEY_FILE.name);
  if (text === undefined) return undefined;
  const keys = withoutComments(text).split(/\s+/);
  const invalid = keys.findIndex((key) => !KEY.test(key));
  if (invalid < 0) return { kind: "customer", keys };
  throw new UsageError(
    `Cannot use ${path} for ${fileOrigin}: key ${invalid + 1} is not 32 bytes in base64; ` +
      'create a key with "openssl rand -base64 32"',
  );
}
