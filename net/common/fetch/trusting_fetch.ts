/** Provides a `fetch` that trusts a private CA or a self-signed certificate. */
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { createFetch } from "./proxy_bypass.ts";
import { withoutByteOrderMarks } from "../secret_file.ts";

export type TrustingFetch = (url: string | URL, init: RequestInit) => Promise<Response>;

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * Returns a `fetch` that trusts the certificates in `pem` in addition to the public CAs.
 *
 * Deno's `fetch` rejects a server certificate that is marked as a CA, which `openssl req -x509` does by
 * default. `node:https` accepts such a certificate, so it is the fallback for hosts that a CA certificate in
 * `pem` names.
 */
export function trustingFetch(pem: string): TrustingFetch {
  const authority = withoutByteOrderMarks(pem);
  const send = createFetch({ caCerts: [authority] });
  const authorities = (authority.match(PEM_CERTIFICATE) ?? []).flatMap(parseAuthority);
  let fallback: Promise<TrustingFetch> | undefined;
  /** The origins whose last request succeeded through the fallback. */
  const selfSigned = new Set<string>();
  return async (url, init) => {
    const { protocol, hostname, origin } = new URL(url);
    const host = hostname.replace(/^\[|\]$/g, "");
    const namesHost = (each: X509Certificate) => isIP(host) === 0 ? each.checkHost(host) : each.checkIP(host);
    if (protocol !== "https:" || !authorities.some(namesHost)) return await send(url, init);
    // A stream can be sent only once, so it goes directly to the fallback.
    if (!selfSigned.has(origin) && !(init.body instanceof ReadableStream)) {
      try {
        return await send(url, init);
      } catch (error) {
        if (!`${error} ${(error as Error).cause}`.includes("CaUsedAsEndEntity")) throw error;
      }
    }
    fallback ??= import("./https_fetch.ts").then(({ httpsFetch }) => httpsFetch(authority));
    try {
      const response = await (await fallback)(url, init);
      selfSigned.add(origin);
      return response;
    } catch (error) {
      // The server may have switched to a certificate from a public CA.
      selfSigned.delete(origin);
      throw error;
    }
  };
}

/** Returns the certificate if it is marked as a CA, and otherwise an empty list. */
function parseAuthority(text: string): X509Certificate[] {
  try {
    return [new X509Certificate(text)].filter(({ ca }) => ca);
  } catch {
    // A bundle can contain a malformed certificate, which must not disable the other certificates.
    return [];
  }
}
