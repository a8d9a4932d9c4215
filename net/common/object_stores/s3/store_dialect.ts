/** Determines how a store differs from Amazon S3. */

/** Matches Google's HMAC access IDs, which identify Google Cloud Storage even behind a proxy. */
const GOOGLE_ACCESS_ID = /^GOOG(?:[0-9A-Z]{16}|[0-9A-Z]{20}|1[0-9A-Z]{56})$/;

/** @param variable returns the value of an environment variable */
export function readDialect(
  variable: (name: string) => string | undefined,
  endpoint: string | undefined,
): { readonly addressing?: "virtual" | "path"; readonly isGoogle?: true } {
  // The profile's `s3.addressing_style` is ignored. It may be meant for another store,
  // and `BUCKET.HOST` may not resolve for this one.
  const style = variable("AWS_S3_ADDRESSING_STYLE") ?? "auto";
  if (style !== "auto" && style !== "virtual" && style !== "path") {
    throw new Error(
      `the addressing style "${style}" is invalid; set AWS_S3_ADDRESSING_STYLE to auto, virtual or path`,
    );
  }
  const isGoogle = endpoint !== undefined &&
    (new URL(endpoint).hostname.endsWith(".googleapis.com") ||
      GOOGLE_ACCESS_ID.test(variable("AWS_ACCESS_KEY_ID") ?? ""));
  return { ...(style === "auto" ? {} : { addressing: style }), ...(isGoogle ? { isGoogle } : {}) };
}
