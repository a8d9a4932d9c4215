/** Creates X.509 certificates. This module and the X.509 library are loaded only by `certs` and `init`. */
import "reflect-metadata";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const DAY_MS = 86_400_000;
const CA_VALIDITY_DAYS = 3_650;
/** Certificates are backdated by this much to allow for clock skew. */
const CLOCK_SKEW_MS = DAY_MS;
/**
 * These host names come first in every certificate, including client certificates. A go-dqlite client expects
 * the node's certificate to match the first name in the client's own certificate.
 */
const OWN_HOSTS = ["localhost", "127.0.0.1", "::1"];

interface SignedCertificate {
  readonly certificate: string;
  readonly key: string;
}

/** A certificate authority (CA). Certificates and keys are in PEM format. */
export class CertificateAuthority implements SignedCertificate {
  readonly certificate: string;
  readonly key: string;
  readonly #parsed: x509.X509Certificate;
  readonly #signingKey: CryptoKey;

  /** Do not call this directly. Use `create` or `open`. */
  constructor(parsed: x509.X509Certificate, signingKey: CryptoKey, key: string) {
    this.#parsed = parsed;
    this.#signingKey = signingKey;
    this.certificate = toText(parsed);
    this.key = key;
  }

  static async create(): Promise<CertificateAuthority> {
    const keys = await newKeys();
    const parsed = await x509.X509CertificateGenerator.createSelfSigned({
      // The random suffix makes it easy to tell two CAs apart.
      name: [{ CN: [`walraft authority ${crypto.randomUUID().slice(0, 8)}`] }],
      ...validFor(CA_VALIDITY_DAYS),
      keys,
      signingAlgorithm: ALGORITHM,
      extensions: [
        new x509.BasicConstraintsExtension(true, 0, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
        await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      ],
    });
    return new CertificateAuthority(parsed, keys.privateKey, await keyText(keys.privateKey));
  }

  /** Loads a CA from the certificate and key that `create` produced. Throws if either is invalid. */
  static async open(certificate: string, key: string): Promise<CertificateAuthority> {
    const pkcs8 = x509.PemConverter.decodeFirst(key);
    const signingKey = await crypto.subtle.importKey("pkcs8", pkcs8, ALGORITHM, true, ["sign"]);
    return new CertificateAuthority(new x509.X509Certificate(certificate), signingKey, key);
  }

  /**
   * Issues a certificate. With one or more `hosts`, the result is a node certificate, which is valid for both
   * incoming and outgoing connections. With no hosts, the result is a client certificate, which a node cannot
   * use.
   */
  async sign(name: string, hosts: readonly string[], days: number): Promise<SignedCertificate> {
    const keys = await newKeys();
    const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
    const isNode = hosts.length > 0;
    const names = [...new Set([...OWN_HOSTS, ...hosts])].map((value) =>
      new x509.GeneralName(isIP(value) === 0 ? "dns" : "ip", value)
    );
    const parsed = await x509.X509CertificateGenerator.create({
      subject: [{ CN: [name] }],
      issuer: this.#parsed.subjectName,
      ...validFor(days),
      publicKey: keys.publicKey,
      signingKey: this.#signingKey,
      signingAlgorithm: ALGORITHM,
      extensions: [
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
        new x509.ExtendedKeyUsageExtension(isNode ? [serverAuth, clientAuth] : [clientAuth]),
        await x509.AuthorityKeyIdentifierExtension.create(this.#parsed),
        await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
        new x509.SubjectAlternativeNameExtension(names),
      ],
    });
    return { certificate: toText(parsed), key: await keyText(keys.privateKey) };
  }
}

/**
 * Returns the hosts in a node certificate, including the loopback names. Returns an empty list for a client
 * certificate.
 */
export function hostsOf(certificate: string): readonly string[] {
  const parsed = new x509.X509Certificate(certificate);
  const usages = parsed.getExtension(x509.ExtendedKeyUsageExtension)?.usages ?? [];
  if (!usages.includes(x509.ExtendedKeyUsage.serverAuth)) return [];
  const names = parsed.getExtension(x509.SubjectAlternativeNameExtension)?.names.items ?? [];
  return names.map(({ value }) => value);
}

function newKeys(): Promise<CryptoKeyPair> {
  return crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]) as Promise<CryptoKeyPair>;
}

function validFor(days: number): { notBefore: Date; notAfter: Date } {
  const nowMs = Date.now();
  return { notBefore: new Date(nowMs - CLOCK_SKEW_MS), notAfter: new Date(nowMs + days * DAY_MS) };
}

async function keyText(key: CryptoKey): Promise<string> {
  return `${x509.PemConverter.encode(await crypto.subtle.exportKey("pkcs8", key), "PRIVATE KEY")}\n`;
}

function toText(certificate: x509.X509Certificate): string {
  return `${certificate.toString("pem")}\n`;
}
