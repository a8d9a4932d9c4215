import { TLSSocket, type TLSSocketOptions } from "node:tls";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { ByteStream } from "./byte_stream.ts";
import { CredentialFiles, type TlsOptions } from "./credentials.ts";
import { EncryptedSocket, TlsStream } from "./tls_stream.ts";

/** What a protocol asks of its clients in the handshake. */
export interface TlsDemands {
  /** A certificate, where there is an authority for clients: the protocol knows no tokens. */
  readonly asksClient?: boolean;
  /** The name of the protocol inside TLS (ALPN), for clients that insist on it: `h2`. */
  readonly alpn?: string;
}

/** The server's side of TLS, for every protocol of clients. */
export class ServerTls {
  readonly #credentials: CredentialFiles;

  /** @throws NodeError bad_request when the files cannot be used */
  constructor(options: TlsOptions) {
    this.#credentials = new CredentialFiles(options);
  }

  /**
   * Resolves after the handshake with what the client says in clear; until then the caller may close the stream. Rejects
   * when the client leaves or is not let in.
   *
   * @param stream a socket, or a `BegunStream`
   */
  async accept(stream: ByteStream, { asksClient = false, alpn }: TlsDemands = {}): Promise<ByteStream> {
    const { context: secureContext, authority } = this.#credentials.current;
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
    throw new Error(`The certificate of the client is refused: ${rejection}`);
  }

  /** Time until the certificate for new connections expires. */
  leftMs(): Milliseconds {
    return this.#credentials.leftMs();
  }
}

/** The server's side of a handshake. Rejects when the client leaves, or breaks it. */
export async function shakeHands(encrypted: EncryptedSocket, options: TLSSocketOptions): Promise<TLSSocket> {
  const socket = new TLSSocket(encrypted, { ...options, isServer: true });
  try {
    await new Promise<void>((resolve, reject) => {
      socket.once("secure", resolve);
      socket.on("error", reject);
      for (const event of ["end", "close"]) {
        socket.once(event, () => reject(new Error("The client has left during the TLS handshake")));
      }
    });
  } catch (error) {
    socket.destroy();
    throw error;
  }
  return socket;
}

/**
 * Why the certificate of the client is not to be trusted; undefined: it is. The handshake has proved that the client has a
 * certificate and its key, and not yet whose.
 */
export function rejectionOf(socket: TLSSocket): unknown {
  // As `tls.Server` does, which alone sets `authorized`. It has no way to say which of its connections has become secure.
  const { _handle: handle } = socket as unknown as { readonly _handle: { verifyError(): unknown } };
  return handle.verifyError() || undefined;
}
