/** Tests a node's credentials with a handshake in memory, so that the TLS library applies all of its rules. */
import { X509Certificate } from "node:crypto";
import { Duplex } from "node:stream";
import { connect, createSecureContext, type TLSSocket } from "node:tls";
import { messageOf } from "../../../core/base/thrown.ts";
import { rejectionOf, shakeHands } from "./server_handshake.ts";

/** The options for both ends of a connection between nodes. */
export const PEER_TLS = {
  minVersion: "TLSv1.3",
  requestCert: true,
  // The certificate is checked in the walraft handshake rather than by TLS, so that both sides learn the
  // reason for a rejection.
  rejectUnauthorized: false,
  // A node is identified by its certificate name, regardless of its address.
  checkServerIdentity: () => undefined,
} as const;

/** A handshake takes milliseconds. New connections wait for it, so it must end even if the TLS library stalls. */
const TRIAL_MS_MAX = 10_000;

/**
 * Returns why two nodes with these credentials could not connect, or undefined if they could.
 * @param authorityFile the path of `pem.ca`, for the explanation
 */
export async function trialHandshake(
  pem: { readonly cert: string; readonly key: string; readonly ca: string },
  authorityFile: string,
): Promise<string | undefined> {
  const near: Duplex = pipeTo(() => far);
  const far: Duplex = pipeTo(() => near);
  const deadline = Promise.withResolvers<never>();
  const timer = setTimeout(() => deadline.reject(new Error("it timed out")), TRIAL_MS_MAX);
  try {
    const secureContext = createSecureContext({ ...pem, minVersion: PEER_TLS.minVersion });
    const ends = Promise.all([
      shakeHands(far, { ...PEER_TLS, secureContext }),
      new Promise<TLSSocket>((resolve, reject) => {
        const socket = connect({ socket: near, ...pem, ...PEER_TLS }, () => resolve(socket));
        socket.on("error", reject);
      }),
    ]);
    const [server, client] = await Promise.race([ends, deadline.promise]);
    const worksAsClient = rejectionOf(server) === undefined;
    if (client.authorized && worksAsClient) return undefined;
    if (client.authorized || worksAsClient) {
      return `it lacks the ${worksAsClient ? "serverAuth" : "clientAuth"} usage, which nodes require`;
    }
    return explainDistrust(new X509Certificate(pem.cert), authorityFile);
  } catch (error) {
    return `a TLS handshake with it fails (${messageOf(error)})`;
  } finally {
    clearTimeout(timer);
    near.destroy();
    far.destroy();
  }
}

function pipeTo(other: () => Duplex): Duplex {
  return new Duplex({
    read(): void {},
    write(bytes: Uint8Array, _encoding: string, done: () => void): void {
      // A real socket never delivers data during the write.
      queueMicrotask(() => {
        other().push(bytes);
        done();
      });
    },
  });
}

function explainDistrust({ validFromDate, validToDate, issuer }: X509Certificate, file: string): string {
  // The TLS library uses the system's clock too.
  const now = new Date();
  if (now < validFromDate) return `it is not valid until ${validFromDate.toISOString()}`;
  if (now > validToDate) return `it expired at ${validToDate.toISOString()}`;
  return `it has no valid chain to a CA in ${file} (its issuer is ${JSON.stringify(issuer)})`;
}
