import { X509Certificate } from "node:crypto";
import type { Milliseconds } from "../../../core/base/ids.ts";

/**
 * Returns the Unix time at which handshakes begin to fail: when the certificate, one of its issuers, or the
 * last trusted CA expires. An old CA that remains in a file after a rotation does not count.
 * @param chain the PEM text that contains the certificate and any intermediates
 * @param authorities the PEM text of the trusted CAs, which may be empty
 */
export function expiryMs(certificate: X509Certificate, chain: string, authorities: string): Milliseconds {
  const trusted = parseAll(authorities);
  const candidates = [...parseAll(chain), ...trusted].sort((a, b) => validToMs(b) - validToMs(a));
  const path = new Set([certificate]);
  for (const child of path) {
    const issuer = candidates.find((each) => each.subject === child.issuer && mayHaveSigned(each, child));
    if (issuer !== undefined) path.add(issuer);
  }
  const trustEndMs = trusted.map(validToMs).sort((a, b) => b - a)[0] ?? Infinity;
  return path.values().reduce((least, each) => Math.min(least, validToMs(each)), trustEndMs);
}

function validToMs({ validToDate }: X509Certificate): Milliseconds {
  return validToDate.getTime();
}

export function mayHaveSigned(issuer: X509Certificate, child: X509Certificate): boolean {
  try {
    return child.verify(issuer.publicKey);
  } catch {
    // Deno cannot verify every algorithm that its TLS library accepts.
    return true;
  }
}

export function parseAll(pem: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      // A certificate that cannot be parsed is not part of any valid chain.
      return [];
    }
  });
}
