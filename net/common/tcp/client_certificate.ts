import type { X509Certificate } from "node:crypto";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { parseAll } from "./certificate_expiry.ts";

export interface VerifiedClient {
  readonly name: string;
  /** When the first certificate of the chain expires. */
  readonly expiresMs: Milliseconds;
}

/** A client certificate and its intermediates. Longer chains are not in use. */
export const CHAIN_LENGTH_MAX = 5;

/**
 * Verifies a client's certificate chain without a handshake, which another node has performed.
 * @param chain PEM text that starts with the client's own certificate
 * @param authorities the PEM text of the trusted CAs
 */
export function verifyClient(
  chain: string,
  authorities: string,
  wallMs: Milliseconds,
): VerifiedClient | undefined {
  const isCurrent = ({ validFromDate, validToDate }: X509Certificate): boolean =>
    validFromDate.getTime() <= wallMs && wallMs < validToDate.getTime();
  const path = parseAll(chain).slice(0, CHAIN_LENGTH_MAX);
  const trusted = parseAll(authorities).filter(isCurrent);
  const name: unknown = path[0]?.toLegacyObject().subject?.CN;
  let expiresMs = Infinity;
  for (const [at, child] of path.entries()) {
    if (typeof name !== "string" || !isCurrent(child)) break;
    expiresMs = Math.min(expiresMs, child.validToDate.getTime());
    const root = trusted.find((each) => hasSigned(each, child));
    if (root !== undefined) return { name, expiresMs: Math.min(expiresMs, root.validToDate.getTime()) };
    const issuer = path[at + 1];
    if (issuer?.ca !== true || !hasSigned(issuer, child)) break;
  }
}

function hasSigned(issuer: X509Certificate, child: X509Certificate): boolean {
  try {
    return issuer.subject === child.issuer && child.verify(issuer.publicKey);
  } catch {
    // Deno cannot verify every algorithm that its TLS library accepts.
    return false;
  }
}
