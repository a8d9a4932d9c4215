/** Opens the connection for a link: TCP, TLS if the URL has it, and an authenticated upgrade of the HTTP port. */
import { Buffer } from "node:buffer";
import { decodeFile } from "../../common/file_encoding.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { isClusterUrl } from "../../common/fleet_names.ts";
import { isLoopback } from "../../common/host_port.ts";
import { withoutByteOrderMarks } from "../../common/secret_file.ts";
import { type ByteStream, closeSocket, writeAll } from "../../common/tcp/byte_stream.ts";
import { LOCAL_HEADER, RELAY_PATH, RELAY_PROTOCOL } from "./relay_protocol.ts";
import type { RelayStream } from "./relay_socket.ts";

export interface DialDeps {
  readonly clock: Clock;
  /** Returns this node's admin tokens. During a rotation, the other cluster may accept only one of them. */
  readonly tokens: () => readonly string[];
  /** A file of CA certificates to trust in addition to the public ones. */
  readonly authorityFile?: string | undefined;
}

const READ_BYTES = 64 * 1024;
const HEAD_END = "\r\n\r\n";
const ADVICE: Readonly<Record<string, string>> = {
  401: "; all clusters need the same admin token",
  404: "; upgrade that cluster, and let any proxy in front of it pass the upgrade header",
};

/** @param clusterId the ID in the roster. Any other cluster at that URL rejects the link. */
export async function dialCluster(url: string, clusterId: string, deps: DialDeps): Promise<RelayStream> {
  if (!isClusterUrl(url)) throw new Error("its URL is invalid");
  const [target, tokens] = [new URL(url), deps.tokens()];
  let status = "";
  for (const token of tokens.length > 0 ? tokens : [undefined]) {
    const head = [
      `GET ${RELAY_PATH} HTTP/1.1`,
      `host: ${target.host}`,
      "connection: upgrade",
      `upgrade: ${RELAY_PROTOCOL}`,
      `walraft-cluster: ${clusterId}`,
      ...isLoopback(target.hostname) ? [`${LOCAL_HEADER}: 1`] : [],
      ...token === undefined ? [] : [`authorization: Bearer ${token}`],
    ];
    const result = await upgrade(target, head.join("\r\n") + HEAD_END, deps);
    if (typeof result !== "string") return result;
    status = result;
    if (status !== "401") break;
  }
  throw new Error(`it responded with HTTP status ${status}${ADVICE[status] ?? ""}`);
}

/** Returns the HTTP status if the server does not upgrade the connection. */
async function upgrade(
  url: URL,
  head: string,
  { clock, authorityFile }: DialDeps,
): Promise<RelayStream | string> {
  const isSecure = url.protocol === "https:";
  const [hostname, port] = [url.hostname.replace(/^\[|\]$/g, ""), Number(url.port || (isSecure ? 443 : 80))];
  const caCerts = isSecure && authorityFile !== undefined
    ? [withoutByteOrderMarks(decodeFile(await Deno.readFile(authorityFile)))]
    : [];
  const late = new AbortController();
  let socket: ByteStream | undefined;
  const stopTimer = clock.after(LIMITS.relaySilenceMsMax, () => {
    late.abort(new Error(`it did not respond within ${LIMITS.relaySilenceMsMax} ms`));
    if (socket !== undefined) closeSocket(socket);
  });
  try {
    const tcp = socket = await Deno.connect({ hostname, port, signal: late.signal });
    tcp.setNoDelay(true);
    if (isSecure) socket = await Deno.startTls(tcp, { hostname, caCerts });
    late.signal.throwIfAborted();
    await writeAll(socket, Buffer.from(head));
    const stream = streamOf(socket);
    const { status, rest } = await readHead(stream);
    if (status !== "101") return status;
    socket = undefined;
    const early = [rest];
    return { ...stream, read: () => early.length > 0 ? Promise.resolve(early.pop()!) : stream.read() };
  } catch (error) {
    throw late.signal.reason ?? error;
  } finally {
    stopTimer();
    if (socket !== undefined) closeSocket(socket);
  }
}

async function readHead(stream: RelayStream): Promise<{ status: string; rest: Uint8Array }> {
  let received = Buffer.alloc(0);
  while (!received.includes(HEAD_END)) {
    const chunk = received.length < LIMITS.requestHeadBytesMax ? await stream.read() : null;
    if (chunk === null) throw new Error("it sent no HTTP response");
    received = Buffer.concat([received, chunk]);
  }
  const status = /^HTTP\/1\.[01] (\d{3})/.exec(received.toString("latin1", 0, 12))?.[1];
  if (status === undefined) throw new Error("it sent no HTTP response");
  return { status, rest: new Uint8Array(received.subarray(received.indexOf(HEAD_END) + HEAD_END.length)) };
}

function streamOf(socket: ByteStream): RelayStream {
  const buffer = new Uint8Array(READ_BYTES);
  return {
    read: () => socket.read(buffer).then((count) => count === null ? null : buffer.slice(0, count)),
    write: (bytes) => writeAll(socket, bytes),
    close: () => closeSocket(socket),
  };
}
