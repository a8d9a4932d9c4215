import type { X509Certificate } from "node:crypto";
import { connect, createSecureContext, type PeerCertificate, type TLSSocket } from "node:tls";
import type { Milliseconds, NodeId } from "../../core/base/ids.ts";
import type { Clock } from "../../core/base/ports.ts";
import { BegunStream, type ByteStream } from "../common/tcp/byte_stream.ts";
import { CredentialFiles, type TlsOptions } from "../common/tcp/credentials.ts";
import { rejectionOf, shakeHands } from "../common/tcp/server_tls.ts";
import { EncryptedSocket, TlsStream } from "../common/tcp/tls_stream.ts";
import { HandshakeRejected, type ListenerOptions, type ShownCertificate } from "./wire/handshake.ts";
import { CertificateOwners } from "./certificate_owners.ts";
import { isOfServer } from "./server_usage.ts";
import { BEGIN_BYTES, beginsTls } from "./socket.ts";

const DAY_MS = 86_400_000;
/** Up to the longest common name of X.509 (RFC 5280, A.1). Clusters remember these names, and logs show them. */
const NAME = /^[\x20-\x7e]{1,64}$/;
const NO_CERTIFICATE = "one side shows none; start all members with --raft-tls";
const OPTIONS = {
  minVersion: "TLSv1.3",
  requestCert: true,
  // The opening looks at what was shown, so that both sides learn why one of them is refused.
  rejectUnauthorized: false,
  // A member is known by its name, wherever it is.
  checkServerIdentity: () => undefined,
} as const;

export interface SecuredSocket {
  readonly socket: ByteStream;
  readonly certificate: ShownCertificate;
}

/** What the opening of an accepted connection asks for. */
export interface AcceptedSocket extends Pick<ListenerOptions, "secrets" | "certificate"> {
  readonly socket: ByteStream;
}

/** Mutual TLS between members, in place of the cluster secret: shows the certificate of this node and checks those of others. */
export class MemberTls {
  /** Common name (CN) on the certificate of this node. The cluster identifies the member by it. */
  readonly name: string;
  readonly owners = new CertificateOwners();
  readonly #credentials: CredentialFiles;
  #endWatch = () => {};

  /** @throws NodeError bad_request when the files cannot be used */
  constructor(options: TlsOptions) {
    let known: string | undefined;
    const problem = (certificate: X509Certificate): string | undefined => {
      const { subject, raw } = certificate.toLegacyObject();
      const name = nameOf(subject);
      // Others would refuse this node as soon as a connection is lost.
      if (known !== undefined && name !== known) return `it is that of ${name}, and this node is ${known}`;
      return problemWith(name, raw);
    };
    this.#credentials = new CredentialFiles({ ...options, problem });
    this.name = known = nameOf(this.#credentials.current.certificate.toLegacyObject().subject);
    this.#watch(options.clock);
  }

  /** Looks at the certificate once a day. Connections between members last for months, and it may expire meanwhile. */
  #watch(clock: Clock): void {
    this.#endWatch = clock.after(DAY_MS, () => {
      void this.#credentials.current;
      this.#watch(clock);
    });
  }

  close(): void {
    this.#endWatch();
  }

  /** Time until the certificate for new connections expires. */
  leftMs(): Milliseconds {
    return this.#credentials.leftMs();
  }

  /** TLS over a socket that was dialled. Rejects with HandshakeRefused when the other side does not speak it. */
  async connect(tcp: ByteStream): Promise<SecuredSocket> {
    const { pem, authority } = this.#credentials.current;
    const encrypted = new EncryptedSocket(tcp);
    const stream = await new Promise<TLSSocket>((resolve, reject) => {
      const stream = connect({ socket: encrypted, ...pem, ...OPTIONS }, () => resolve(stream));
      stream.on("error", reject);
    }).catch((error) => {
      if (error.code !== "ERR_SSL_WRONG_VERSION_NUMBER") throw error;
      const text = "Cannot speak TLS with the other side: it does not; start all members with --raft-tls";
      throw new HandshakeRejected("secret", text, true);
    });
    return this.#secured(encrypted, stream, stream.authorized, authority);
  }

  /** TLS with a node that has connected here. A node that does not begin with TLS must know one of the secrets. */
  async accept(tcp: ByteStream, secrets: readonly string[]): Promise<AcceptedSocket> {
    const begun = await readBegin(tcp);
    const begunStream = new BegunStream(begun, tcp);
    if (!beginsTls(begun)) {
      const certificate = { problem: () => NO_CERTIFICATE };
      return { socket: begunStream, secrets, ...(secrets.length > 0 ? {} : { certificate }) };
    }
    const { pem, authority } = this.#credentials.current;
    const secureContext = createSecureContext({ ...pem, minVersion: OPTIONS.minVersion });
    const encrypted = new EncryptedSocket(begunStream);
    const stream = await shakeHands(encrypted, { ...OPTIONS, secureContext });
    const isTrusted = rejectionOf(stream) === undefined;
    return { ...this.#secured(encrypted, stream, isTrusted, authority), secrets: [] };
  }

  #secured(
    encrypted: EncryptedSocket,
    stream: TLSSocket,
    isTrusted: boolean,
    authority: X509Certificate | undefined,
  ): SecuredSocket {
    const shown = stream.getPeerCertificate();
    const name = nameOf(shown.subject);
    const invalid = isTrusted ? problemWith(name, shown.raw) : this.#distrust(name, shown, authority);
    const problem = (peer?: NodeId): string | undefined =>
      invalid ?? (peer === undefined ? undefined : this.owners.problem(name, peer));
    return { socket: new TlsStream(encrypted, stream), certificate: { problem } };
  }

  /** `node:tls` has one code for all of this. The other side reads it, too. */
  #distrust(name: string, shown: PeerCertificate, authority: X509Certificate | undefined): string {
    if (shown.raw === undefined) return NO_CERTIFICATE;
    const [theirs, ours] = [nameOf(shown.issuer), nameOf(authority?.toLegacyObject().subject)];
    return theirs === ours
      ? `${name} is that of a client, or not valid now (but from ${shown.valid_from} to ${shown.valid_to}); ` +
        "`walraft certs` makes a new one"
      : `${name} is signed by "${theirs}", and ${this.name} trusts "${ours}"; one authority must sign for all members`;
  }
}

/** The first bytes of the other side; fewer when it closes before. */
async function readBegin(tcp: ByteStream): Promise<Uint8Array> {
  const begun = new Uint8Array(BEGIN_BYTES);
  let count = 0;
  while (count < BEGIN_BYTES) {
    const more = await tcp.read(begun.subarray(count));
    if (more === null) break;
    count += more;
  }
  return begun.subarray(0, count);
}

/** Of one that is signed as it should be. */
function problemWith(name: string, der: Uint8Array): string | undefined {
  if (name === "") return "its common name must have 1 to 64 letters, as `walraft certs` makes it";
  return isOfServer(der) ? undefined : `${name} is the certificate of a client, not of a node`;
}

function nameOf(subject: PeerCertificate["subject"] | undefined): string {
  const name: unknown = subject?.CN;
  return typeof name === "string" && NAME.test(name) ? name : "";
}
