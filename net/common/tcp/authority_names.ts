import { createHash, type X509Certificate } from "node:crypto";
import { mayHaveSigned, parseAll } from "./certificate_expiry.ts";

/**
 * A node can accept another only if it trusts one of that node's issuers. A regenerated CA may have the old one's
 * name, so a name includes the key's fingerprint wherever the key is known.
 */
export interface AuthorityNames {
  /** The issuers of the certificate and of its intermediates. */
  readonly issuers: string[];
  /** Each CA appears with and without its key. */
  readonly trusted: string[];
}

/** Both arguments are PEM text. */
export function authorityNames(chain: string, authorities: string): AuthorityNames {
  const own = parseAll(chain);
  const trusted = parseAll(authorities);
  const issuersOf = (child: X509Certificate): string[] => {
    const signers = [...own, ...trusted].filter((each) =>
      each.subject === child.issuer && mayHaveSigned(each, child)
    );
    return signers.length === 0 ? [child.issuer ?? ""] : signers.map(nameWithKey);
  };
  return {
    issuers: own.flatMap(issuersOf),
    trusted: trusted.flatMap((each) => [each.subject ?? "", nameWithKey(each)]),
  };
}

function nameWithKey(authority: X509Certificate): string {
  try {
    const key = authority.publicKey.export({ type: "spki", format: "der" });
    return `${authority.subject} (key ${createHash("sha256").update(key).digest("hex").slice(0, 16)})`;
  } catch {
    // Deno cannot export every key that its TLS library accepts.
    return authority.subject ?? "";
  }
}
