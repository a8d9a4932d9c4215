/** Tests a node's credentials with a handshake in memory, so that the TLS library applies all of its rules. */
import { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { Duplex } from "node:stream";
import {
  connect,
  type ConnectionOptions,
  createSecureContext,
  type TLSSocket,
  type TLSSocketOptions,
} from "node:tls";
import { messageOf } from "../../../core/base/thrown.ts";
import { expiryMs } from "./certificate_expiry.ts";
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
/** The DER encodings of two OIDs. Deno's `X509Certificate` does not report extended key usages. */
const EXTENDED_KEY_USAGE = Buffer.from("0603551d25", "hex");
const SERVER_AUTH = Buffer.from("06082b06010505070301", "hex");

interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/**
 * Returns why two nodes with these credentials could not connect, or undefined if they could.
 * @param authorityFile the path of `pem.ca`, for the explanation
 */
export function trialHandshake(
  pem: KeyPair & { readonly ca: string },
  authorityFile: string,
): Promise<string | undefined> {
  return tryHandshake({ ...pem, ...PEER_TLS }, { ...pem, ...PEER_TLS }, (server, client) => {
    const worksAsClient = rejectionOf(server) === undefined;
    if (client.authorized && worksAsClient) return undefined;
    if (client.authorized || worksAsClient) {
      return `it lacks the ${worksAsClient ? "serverAuth" : "clientAuth"} usage, which nodes require`;
    }
    const certificate = new X509Certificate(pem.cert);
    const issuer = JSON.stringify(certificate.issuer);
    return explainDates(certificate) ??
      `it has no valid chain to a CA in ${authorityFile} (its issuer is ${issuer})`;
  });
}

/**
 * Returns why no client could connect to a server with these credentials, or undefined if one could. The
 * issuer and the host names are not checked, because a node does not know what its clients trust or expect.
 */
export function trialClientHandshake(pem: KeyPair): Promise<string | undefined> {
  const client = { rejectUnauthorized: false, checkServerIdentity: () => undefined };
  return tryHandshake(pem, client, () => {
    const certificate = new X509Certificate(pem.cert);
    const { raw } = certificate;
    if (raw.includes(EXTENDED_KEY_USAGE) && !raw.includes(SERVER_AUTH)) {
      return "it lacks the serverAuth usage, which clients require";
    }
    const chainEnd = new Date(expiryMs(certificate, pem.cert, ""));
    return explainDates(certificate) ??
      (new Date() > chainEnd ? `its issuer's certificate expired at ${chainEnd.toISOString()}` : undefined);
  });
}

/** Returns why the handshake failed, or else the result of `check`. */
async function tryHandshake(
  server: TLSSocketOptions,
  client: ConnectionOptions,
  check: (server: TLSSocket, client: TLSSocket) => string | undefined,
): Promise<string | undefined> {
  const near: Duplex = pipeTo(() => far);
  const far: Duplex = pipeTo(() => near);
  const deadline = Promise.withResolvers<never>();
  const timer = setTimeout(() => deadline.reject(new Error("it timed out")), TRIAL_MS_MAX);
  try {
    const ends = Promise.all([
      shakeHands(far, { ...server, secureContext: createSecureContext(server) }),
      new Promise<TLSSocket>((resolve, reject) => {
        const socket = connect({ socket: near, ...client }, () => resolve(socket));
        socket.on("error", reject);
      }),
    ]);
    return check(...await Promise.race([ends, deadline.promise]));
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

function explainDates({ validFromDate, validToDate }: X509Certificate): string | undefined {
  // The TLS library uses the system's clock too.
  const now = new Date();
  if (now < validFromDate) return `it is not valid until ${validFromDate.toISOString()}`;
  if (now > validToDate) return `it expired at ${validToDate.toISOString()}`;
  return undefined;
}
