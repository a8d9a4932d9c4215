import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { ByteStream } from "./byte_stream.ts";
import { type VerifiedClient, verifyClient } from "./client_certificate.ts";
import { CredentialFiles, type Credentials, type TlsOptions } from "./credentials.ts";
import { rejectionOf, shakeHands } from "./server_handshake.ts";
import { EncryptedSocket, TlsStream } from "./tls_stream.ts";

/** A protocol's requirements for the TLS handshake. */
export interface TlsDemands {
  /**
   * Whether to require a client certificate. Applies only if a client CA is configured. Protocols without
   * tokens use this option.
   */
  readonly asksClient?: boolean;
  /** The ALPN protocol name, such as `h2`, for clients that require one. */
  readonly alpn?: string;
}

/** Verifying a chain costs far more than a query. Each entry takes a few kilobytes. */
const VERIFIED_MAX = 1_000;

/** Server-side TLS for all client protocols. */
export class ServerTls {
  readonly #credentials: CredentialFiles;
  readonly #clock: TlsOptions["clock"];
  /** The chains that each version of the files has verified. */
  readonly #verified = new WeakMap<Credentials, RecentMap<string, VerifiedClient>>();

  /** @throws NodeError bad_request when the files cannot be used */
  constructor(options: TlsOptions) {
    this.#credentials = new CredentialFiles(options);
    this.#clock = options.clock;
  }

  /**
   * Performs the handshake and resolves with the decrypted stream. The caller may close `stream` to cancel
   * the handshake. Rejects if the client disconnects or fails verification.
   *
   * @param stream a socket or a `BegunStream`
   */
  async accept(stream: ByteStream, { asksClient = false, alpn }: TlsDemands = {}): Promise<ByteStream> {
    const { context: secureContext, authority } = await this.#credentials.latest();
    const requestCert = asksClient && authority !== undefined;
    const encrypted = new EncryptedSocket(stream);
    const socket = await shakeHands(encrypted, {
      secureContext,
      requestCert,
      rejectUnauthorized: requestCert,
      ...(alpn === undefined ? {} : { ALPNProtocols: [alpn] }),
    });
    const rejection = requestCert ? rejectionOf(socket) : undefined;
    if (rejection === undefined) return new TlsStream(encrypted, socket);
    socket.destroy();
    throw new Error(`The client certificate was rejected: ${rejection}`);
  }

  /** Returns the name in a client certificate that another node received, if the CA here trusts its chain too. */
  clientNameOf(chain: string): string | undefined {
    const [credentials, wallMs] = [this.#credentials.current, this.#clock.wallMs()];
    const known = this.#verified.getOrInsertComputed(credentials, () => new RecentMap(VERIFIED_MAX));
    const client = known.get(chain) ?? verifyClient(chain, String(credentials.pem.ca ?? ""), wallMs);
    if (client === undefined || client.expiresMs <= wallMs) return undefined;
    known.set(chain, client);
    return client.name;
  }

  /** Returns the time left before the current certificate expires. New connections use this certificate. */
  leftMs(): Milliseconds {
    return this.#credentials.leftMs();
  }

  /** Returns why a restarted node could not use the certificate files. */
  problem(): Promise<string | undefined> {
    return this.#credentials.problem();
  }
}
