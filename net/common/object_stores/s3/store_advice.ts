/** Advice for errors that show a mismatch between a store and its configuration. */

const VIRTUAL_HOST_CODES: ReadonlySet<string> = new Set([
  "SecondLevelDomainForbidden",
  "VirtualHostDomainRequired",
  "PathStyleDomainForbidden",
]);

/** Returns text to append to the store's error, or undefined if there is no advice. */
export function storeAdvice(
  { method, headers = {} }: { readonly method: string; readonly headers?: Readonly<Record<string, string>> },
  status: number,
  { code, message }: { readonly code: string; readonly message: string } = { code: "", message: "" },
): string | undefined {
  const hasKey = "x-amz-server-side-encryption-customer-key" in headers;
  const hasKms = "x-amz-server-side-encryption" in headers;
  const isUnsupported = status === 501 || code === "NotImplemented";
  if (VIRTUAL_HOST_CODES.has(code) || /virtual.host/i.test(message)) {
    return "; set AWS_S3_ADDRESSING_STYLE=virtual";
  }
  if (hasKms && /kms/i.test(code + message)) {
    return "; check --archive-kms-key, and that the credentials may use that key";
  }
  if (isUnsupported && "if-none-match" in headers) {
    const encryption = hasKey ? " and SSE-C" : hasKms ? " and SSE-KMS" : "";
    return `; the archive needs a store that supports conditional writes (If-None-Match: *)${encryption}, ` +
      "such as Amazon S3 or SeaweedFS";
  }
  if (isUnsupported) {
    return "; the store lacks a required S3 feature, so use another store, such as SeaweedFS";
  }
  if (method !== "GET") return undefined;
  if (!hasKey) {
    const isEncrypted = status === 400 && /server.side.encryption/i.test(message);
    return isEncrypted ? "; pass the archive's key with --archive-key-file" : undefined;
  }
  // Stores report a wrong key in the same way as a missing permission.
  return code === "AccessDenied" || status === 400 && /encrypt|key/i.test(message)
    ? "; check that --archive-key-file contains this object's key, and that the credentials may read the object"
    : undefined;
}

/** Returns text to append to a connection error. The text is empty unless the certificate was rejected. */
export function certificateAdvice(reason: string): string {
  return /certificate/i.test(reason)
    ? "; the store's certificate must be current, name this host in subjectAltName, and be trusted through " +
      "AWS_CA_BUNDLE or a public CA"
    : "";
}
