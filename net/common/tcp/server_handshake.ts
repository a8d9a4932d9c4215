import type { Duplex } from "node:stream";
import { TLSSocket, type TLSSocketOptions } from "node:tls";

/** Performs the server side of a TLS handshake. Rejects if it fails or the client disconnects. */
export async function shakeHands(encrypted: Duplex, options: TLSSocketOptions): Promise<TLSSocket> {
  const socket = new TLSSocket(encrypted, { ...options, isServer: true });
  try {
    await new Promise<void>((resolve, reject) => {
      socket.once("secure", resolve);
      socket.on("error", reject);
      for (const event of ["end", "close"]) {
        socket.once(event, () => reject(new Error("The client disconnected during the TLS handshake")));
      }
    });
  } catch (error) {
    socket.destroy();
    throw error;
  }
  return socket;
}

/**
 * Returns the verification error for the client's certificate, or undefined if the certificate is trusted. A
 * successful handshake is not enough. It proves that the client has the private key, but not that a trusted
 * CA signed the certificate.
 */
export function rejectionOf(socket: TLSSocket): unknown {
  // Only `tls.Server` sets `authorized`, so call its internal verification function directly. `tls.Server`
  // itself is unsuitable, because it does not report which connection finished its handshake.
  const { _handle: handle } = socket as unknown as { readonly _handle: { verifyError(): unknown } };
  return handle.verifyError() || undefined;
}
