/**
 * Signs requests with GOOG4-HMAC-SHA256. Google Cloud Storage rejects a request that has both `x-goog-` and
 * `x-amz-` headers, so a request with Google's precondition header cannot use Amazon's signature.
 */
import { createHash, createHmac } from "node:crypto";

const ALGORITHM = "GOOG4-HMAC-SHA256";

interface UnsignedRequest {
  readonly method: string;
  readonly url: string;
  /** Header names must be lowercase. */
  readonly headers: Readonly<Record<string, string>>;
  /** The SHA-256 hash of the body, in hexadecimal. */
  readonly bodyHash: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly region: string;
  /** The signing time, as in `20260304T050607Z`. */
  readonly datetime: string;
}

export function signForGoogle(request: UnsignedRequest): { readonly url: URL; readonly headers: Headers } {
  const { method, bodyHash, datetime } = request;
  const url = new URL(request.url);
  url.pathname = escapeReserved(url.pathname);
  const headers = { ...request.headers, "x-goog-content-sha256": bodyHash, "x-goog-date": datetime };
  const signed = Object.entries({ ...headers, host: url.host }).sort(([a], [b]) => a < b ? -1 : 1);
  const names = signed.map(([name]) => name).join(";");
  const canonical = [
    method,
    url.pathname,
    escapeReserved(url.search.slice(1)).split("&").sort().join("&"),
    signed.map(([name, value]) => `${name}:${value}\n`).join(""),
    names,
    bodyHash,
  ].join("\n");
  const scope = [datetime.slice(0, 8), request.region, "storage", "goog4_request"];
  const text = [ALGORITHM, datetime, scope.join("/"), createHash("sha256").update(canonical).digest("hex")];
  let digest: Uint8Array = new TextEncoder().encode(`GOOG4${request.secretAccessKey}`);
  for (const part of [...scope, text.join("\n")]) digest = createHmac("sha256", digest).update(part).digest();
  const authorization = `${ALGORITHM} Credential=${request.accessKeyId}/${scope.join("/")}, ` +
    `SignedHeaders=${names}, Signature=${digest.toHex()}`;
  return { url, headers: new Headers({ ...headers, authorization }) };
}

/** Escapes the characters that `encodeURIComponent` keeps but a signature requires to be escaped. */
function escapeReserved(text: string): string {
  return text.replace(/[!'()*]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);
}
