import type { X509Certificate } from "node:crypto";
import { connect, createSecureContext, type PeerCertificate, type TLSSocket } from "node:tls";
import type { Milliseconds, NodeId } from "../../core/base/ids.ts";
import type { Clock } from "../../core/base/ports.ts";
import { BegunStream, type ByteStream } from "../common/tcp/byte_stream.ts";
import type { AuthorityNames } from "../common/tcp/authority_names.ts";
import { CredentialFiles, type TlsOptions } from "../common/tcp/credentials.ts";
import { rejectionOf, shakeHands } from "../common/tcp/server_handshake.ts";
import { EncryptedSocket, TlsStream } from "../common/tcp/tls_stream.ts";
import { PEER_TLS } from "../common/tcp/trial_handshake.ts";
import { HandshakeRejected, type ListenerOptions, type ShownCertificate } from "./wire/handshake.ts";
import { CertificateOwners } from "./certificate_owners.ts";
import { allowsServerAuth } from "./server_usage.ts";
import { BEGIN_BYTES, beginsTls } from "./socket.ts";

const DAY_MS = 86_400_000;
/**
 * A valid name must be printable, because it is stored and logged. It must also fit in an X.509 common name
 * (RFC 5280, A.1).
 */
const NAME = /^[\x20-\x7e]{1,64}$/;
const NO_CERTIFICATE = "one side presented no certificate; start all nodes with --raft-tls";

export interface SecuredSocket {
  readonly socket: ByteStream;
  readonly certificate: ShownCertificate;
}

/** An accepted socket, with the credentials that its handshake must check. */
export interface AcceptedSocket extends Pick<ListenerOptions, "secrets" | "certificate"> {
  readonly socket: ByteStream;
}

/**
 * Mutual TLS between nodes, as an alternative to the cluster secret. Presents this node's certificate and
 * verifies the peer's.
 */
export class MemberTls {
  /** The common name (CN) of this node's certificate, which identifies the node to the cluster. */
  readonly name: string;
  readonly owners = new CertificateOwners();
  readonly #credentials: CredentialFiles;
  #endWatch = () => {};

  /** @throws NodeError bad_request if the files are unusable */
  constructor(options: TlsOptions) {
    const problem = (certificate: X509Certificate): string | undefined => {
      const { subject, raw } = certificate.toLegacyObject();
      return problemWith(nameOf(subject), raw);
    };
    const files = { ...options.files, peerAuthority: options.files.authority };
    this.#credentials = new CredentialFiles({ ...options, files, problem });
    this.name = nameOf(this.#credentials.current.certificate.toLegacyObject().subject);
    this.#watch(options.clock);
  }

  /** Checks the certificate daily, because it may expire during a connection that lasts for months. */
  #watch(clock: Clock): void {
    this.#endWatch = clock.after(DAY_MS, () => {
      void this.#credentials.current;
      this.#watch(clock);
    });
  }

  close(): void {
    this.#endWatch();
  }

  /**
   * Returns the time until this node's certificate expires. After a reload, this is the new certificate,
   * which new connections use.
   */
  leftMs(): Milliseconds {
    return this.#credentials.leftMs();
  }

  /** Returns why a restarted node could not use the certificate files. */
  problem(): Promise<string | undefined> {
    return this.#credentials.problem();
  }

  get authorityNames(): AuthorityNames {
    return this.#credentials.current.authorityNames;
  }

  /** Starts TLS on an outgoing socket. Rejects with HandshakeRejected if the peer does not use TLS. */
  async connect(tcp: ByteStream): Promise<SecuredSocket> {
    const { pem, authority } = await this.#credentials.latest();
    const encrypted = new EncryptedSocket(tcp);
    const stream = await new Promise<TLSSocket>((resolve, reject) => {
      const stream = connect({ socket: encrypted, ...pem, ...PEER_TLS }, () => resolve(stream));
      stream.on("error", reject);
    }).catch((error) => {
      if (error.code !== "ERR_SSL_WRONG_VERSION_NUMBER") throw error;
      const text = "Cannot connect with TLS: the peer does not use it; start all nodes with --raft-tls";
      throw new HandshakeRejected("secret", text, true);
    });
    return this.#secured(encrypted, stream, stream.authorized, authority);
  }

  /** Starts TLS on an incoming socket. A peer that connects without TLS must know one of the secrets. */
  async accept(tcp: ByteStream, secrets: readonly string[]): Promise<AcceptedSocket> {
    const begun = await readBegin(tcp);
    const begunStream = new BegunStream(begun, tcp);
    if (!beginsTls(begun)) {
      const certificate = { problem: () => NO_CERTIFICATE };
      return { socket: begunStream, secrets, ...(secrets.length > 0 ? {} : { certificate }) };
    }
    const { pem, authority } = await this.#credentials.latest();
    const secureContext = createSecureContext({ ...pem, minVersion: PEER_TLS.minVersion });
    const encrypted = new EncryptedSocket(begunStream);
    const stream = await shakeHands(encrypted, { ...PEER_TLS, secureContext });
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

  /**
   * Explains why a certificate is untrusted, because `node:tls` reports the same error code for every cause.
   * The explanation is also sent to the peer.
   */
  #distrust(name: string, shown: PeerCertificate, authority: X509Certificate | undefined): string {
    if (shown.raw === undefined) return NO_CERTIFICATE;
    const [theirs, ours] = [nameOf(shown.issuer), nameOf(authority?.toLegacyObject().subject)];
    return theirs === ours
      ? `${name} lacks the serverAuth or clientAuth usage, has an invalid signature, or is outside its ` +
        `validity period (${shown.valid_from} to ${shown.valid_to}); create a new one with \`walraft certs\``
      : `${name} is signed by "${theirs}", but ${this.name} trusts "${ours}"; use the same CA for all nodes`;
  }
}

/** Reads the first BEGIN_BYTES from the peer, or fewer if it closes the connection early. */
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

/** Returns why a correctly signed certificate is unsuitable for a node, or undefined if it is suitable. */
function problemWith(name: string, der: Uint8Array): string | undefined {
  if (name === "") {
    return "its common name must have 1 to 64 printable ASCII characters; create one with `walraft certs`";
  }
  return allowsServerAuth(der) ? undefined : `${name} is a client certificate, not a node certificate`;
}

function nameOf(subject: PeerCertificate["subject"] | undefined): string {
  const name: unknown = subject?.CN;
  return typeof name === "string" && NAME.test(name) ? name : "";
}
