import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import { deepEqual, equal, match, notEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { authorityNames } from "./authority_names.ts";
import { CredentialFiles } from "./credentials.ts";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;

interface Issued {
  readonly name: string;
  readonly cert: string;
  readonly key: string;
  readonly signingKey: CryptoKey;
}

/** Issues a certificate. Names that start with `ca` are CAs. */
async function issue(
  name: string,
  issuer?: Issued,
  { usages = [serverAuth, clientAuth], fromDay = -1, toDay = 90 } = {},
): Promise<Issued> {
  const { publicKey, privateKey } = await crypto.subtle.generateKey(ALGORITHM, true, [
    "sign",
    "verify",
  ]);
  const certificate = await x509.X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: `CN=${issuer?.name ?? name}`,
    notBefore: new Date(Date.now() + fromDay * 86_400_000),
    notAfter: new Date(Date.now() + toDay * 86_400_000),
    publicKey,
    signingKey: issuer?.signingKey ?? privateKey,
    signingAlgorithm: ALGORITHM,
    extensions: [
      name.startsWith("ca")
        ? new x509.BasicConstraintsExtension(true)
        : new x509.ExtendedKeyUsageExtension(usages),
    ],
  });
  const key = x509.PemConverter.encode(await crypto.subtle.exportKey("pkcs8", privateKey), "PRIVATE KEY");
  return { name, cert: `${certificate.toString("pem")}\n`, key, signingKey: privateKey };
}

class TestFiles implements Disposable {
  readonly directory = Deno.makeTempDirSync();
  readonly clock = new ManualClock();
  readonly events: string[] = [];
  readonly credentials: CredentialFiles;

  /** @param ca the CA of the other nodes; omit it for a certificate that only clients see */
  constructor(node: Issued, ca?: string) {
    this.write(node, ca);
    const { directory, clock } = this;
    const files = {
      certificate: `${directory}/cert`,
      key: `${directory}/key`,
      peerAuthority: ca === undefined ? undefined : `${directory}/ca`,
    };
    this.credentials = new CredentialFiles({
      files,
      clock,
      events: { event: (name) => void this.events.push(name) },
    });
  }

  write({ cert, key }: Issued, ca = ""): void {
    for (const [name, text] of Object.entries({ cert, key, ca })) {
      Deno.writeTextFileSync(`${this.directory}/${name}`, text);
    }
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.directory, { recursive: true });
  }
}

Deno.test("CredentialFiles reports a renewal that peers would reject, and keeps the working credentials", async () => {
  const ca = await issue("ca");
  const other = await issue("ca-other");
  const node = await issue("one", ca);
  const cases: [Issued, string, RegExp][] = [
    [await issue("one", other), ca.cert, /no valid chain .* "CN=ca-other"/],
    [await issue("one", await issue("ca")), ca.cert, /no valid chain/],
    [await issue("one", await issue("ca-missing", ca)), ca.cert, /no valid chain/],
    [await issue("one", ca, { usages: [serverAuth] }), ca.cert, /lacks the clientAuth usage/],
    [await issue("one", ca, { usages: [clientAuth] }), ca.cert, /lacks the serverAuth usage/],
    [await issue("one", ca, { fromDay: -2, toDay: -1 }), ca.cert, /it expired at/],
    [await issue("one", ca, { fromDay: 1 }), ca.cert, /not valid until/],
    [await issue("two", ca), ca.cert, /it belongs to two/],
    [{ ...node, key: other.key }, ca.cert, /does not match/],
    [node, other.cert, /no valid chain/],
    [node, "", /Cannot use/],
  ];
  for (const [renewed, trusted, reason] of cases) {
    using files = new TestFiles(node, ca.cert);
    const { credentials, clock, events } = files;
    const working = await credentials.latest();
    files.write(renewed, trusted);
    match(await credentials.problem() ?? "accepted", reason);
    clock.advance(60_000);
    equal(await credentials.latest(), working);
    files.write(node, ca.cert);
    equal(await credentials.problem(), undefined);
    deepEqual(events, ["certificate_unusable", "certificate_changed"]);
  }
});

Deno.test("CredentialFiles adopts each step of a rotation to a CA with an intermediate", async () => {
  const ca = await issue("ca");
  const next = await issue("ca-next");
  const intermediate = await issue("ca-intermediate", next);
  const node = await issue("one", ca);
  const leaf = await issue("one", intermediate);
  const renewed = { ...leaf, cert: leaf.cert + intermediate.cert };
  using files = new TestFiles(node, ca.cert);
  const both = ca.cert + next.cert;
  for (const [own, trusted] of [[node, both], [renewed, both], [renewed, next.cert]] as const) {
    const before = files.credentials.current;
    files.write(own, trusted);
    files.clock.advance(1_000);
    notEqual(await files.credentials.latest(), before);
  }
  const { issuers } = authorityNames(renewed.cert, next.cert);
  const trusts = ({ cert }: Issued) =>
    authorityNames("", cert).trusted.some((name) => issuers.includes(name));
  deepEqual([intermediate, next, ca, await issue("ca-next")].map(trusts), [true, true, false, false]);
});

Deno.test("CredentialFiles renews the certificate of a node that has never trusted its own issuer", async () => {
  const ca = await issue("ca");
  const other = await issue("ca-other");
  using files = new TestFiles(await issue("one", ca), other.cert);
  for (const [trusted, isAdopted] of [[other, true], [ca, true], [other, false]] as const) {
    files.write(await issue("one", ca), trusted.cert);
    equal(await files.credentials.problem() === undefined, isAdopted);
  }
});

Deno.test("CredentialFiles keeps a working certificate if clients would reject its renewal", async () => {
  const ca = await issue("ca");
  const node = await issue("one", ca);
  const expired = await issue("ca-expired", ca, { fromDay: -2, toDay: -1 });
  const leaf = await issue("one", expired);
  const cases: [Issued, RegExp][] = [
    [await issue("one", ca, { fromDay: -2, toDay: -1 }), /expired at/],
    [{ ...leaf, cert: leaf.cert + expired.cert }, /expired at/],
    [await issue("one", ca, { fromDay: 1 }), /not valid until/],
    [await issue("one", ca, { usages: [clientAuth] }), /lacks the serverAuth usage/],
  ];
  for (const [renewed, reason] of cases) {
    using files = new TestFiles(node);
    const working = await files.credentials.latest();
    files.write(renewed);
    match(await files.credentials.problem() ?? "accepted", reason);
    equal(await files.credentials.latest(), working);
  }
});

Deno.test("CredentialFiles adopts a certificate for clients from any issuer, also from one file with its key", async () => {
  using files = new TestFiles(await issue("one", await issue("ca")));
  const other = await issue("two", await issue("ca-other"), { usages: [serverAuth] });
  const [keyFirst, keyLast] = [`${other.key}\n${other.cert}`, other.cert + other.key];
  const combined = [keyFirst, keyLast].map((text) => ({ ...other, cert: text, key: text }));
  for (const renewed of [other, await issue("self-signed"), await issue("ca-self"), ...combined]) {
    files.write(renewed);
    equal(await files.credentials.problem(), undefined);
    equal(files.credentials.current.certificate.subject, `CN=${renewed.name}`);
  }
});
