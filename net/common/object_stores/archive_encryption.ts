/** How an object store encrypts the archive. The archive's file format is the same in all cases. */
export type ArchiveEncryption =
  | {
    /** SSE-C: every request carries the key, and the store does not keep the key. */
    readonly kind: "customer";
    /** 256-bit keys in base64. The first key encrypts new objects, and all keys can decrypt. */
    readonly keys: readonly string[];
  }
  | {
    /** SSE-KMS: the store gets the key from its key management service. */
    readonly kind: "kms";
    readonly keyId: string;
  };
