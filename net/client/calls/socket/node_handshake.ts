/** Opens a call socket through the dispatcher behind Node.js's `fetch`, so that its proxy and certificates apply. */
import {
  CALLS_PATH,
  CALLS_PROTOCOLS,
  DIRECT_HEADER,
  versionIn,
  WITNESS_HEADER,
} from "../../../common/call_messages.ts";
import { ACCEPT_SUFFIX } from "../../../common/websocket_frames.ts";
import type { Runtime } from "../runtime.ts";
import type { Dispatcher } from "../transport/pool_transport.ts";
import { CallSocket, IDLE_MS, type Wire } from "./call_socket.ts";
import type { Opened } from "./socket_opener.ts";

/** The parts of Node.js's `net.Socket` that are used here. */
interface NodeSocket {
  readonly writableLength: number;
  readonly writableEnded: boolean;
  readonly alpnProtocol?: unknown;
  write(bytes: Uint8Array, onWritten: () => void): unknown;
  on(event: "data" | "error" | "end" | "close" | "timeout", listener: (value: never) => void): unknown;
  setTimeout(ms: number): unknown;
  ref(): unknown;
  unref(): unknown;
  end(): unknown;
  destroy(): unknown;
}

interface Channel {
  readonly hasSubscribers: boolean;
  subscribe(listener: (message: never) => void): void;
  unsubscribe(listener: (message: never) => void): void;
}

interface Hash {
  update(text: string): Hash;
  digest(encoding: "base64"): string;
}

export interface NodeModules {
  getBuiltinModule(name: "node:crypto"): { createHash(name: "sha1"): Hash };
  getBuiltinModule(name: "node:diagnostics_channel"): { channel(name: string): Channel };
  getBuiltinModule(name: "node:timers"): { setImmediate(callback: () => void): unknown };
}

export interface Handshake {
  readonly node: NodeModules;
  readonly runtime: Pick<Runtime, "nowMs" | "startTimer">;
  readonly dispatcher: Dispatcher;
  readonly url: string;
  readonly clusterId: string;
  readonly token: string | undefined;
}

interface Upgrade {
  readonly status: number;
  readonly header: (name: string) => string | null;
  readonly socket: NodeSocket;
}

/** A healthy node responds within milliseconds. Until then, the handshake occupies a connection of the pool. */
const HANDSHAKE_MS_MAX = 3_000;

/** Rejects if the node, or anything in between, does not accept the socket. */
export async function openSocket(handshake: Handshake): Promise<Opened> {
  const { node, runtime, token } = handshake;
  const key = crypto.getRandomValues(new Uint8Array(16)).toBase64();
  const { status, header, socket } = await upgrade(handshake, key);
  const accept = node.getBuiltinModule("node:crypto").createHash("sha1").update(key + ACCEPT_SUFFIX);
  const version = versionIn(header("sec-websocket-protocol"));
  const isValid = status === 101 && header("upgrade")?.toLowerCase() === "websocket" &&
    header("sec-websocket-accept") === accept.digest("base64") &&
    version !== undefined && header("sec-websocket-extensions") === null;
  if (!isValid) {
    socket.destroy();
    throw new Error("The handshake's response is invalid");
  }
  const hasWitnesses = header(WITNESS_HEADER.name) === WITNESS_HEADER.value;
  const calls = new CallSocket(wireOf(socket, node), runtime, token, hasWitnesses, version);
  const onEnd = (): void => calls.onClosed(new Error("other side closed"));
  socket.on("data", (chunk: Uint8Array) => calls.onData(chunk));
  socket.on("error", (error: Error) => calls.onClosed(error));
  socket.on("end", onEnd);
  socket.on("close", onEnd);
  // Waiting calls cause pings, so only an idle or half-closed socket times out.
  socket.on("timeout", () => socket.writableEnded ? socket.destroy() : calls.retire());
  socket.setTimeout(IDLE_MS);
  return { socket: calls, isProxied: header(DIRECT_HEADER.name) === null };
}

function upgrade({ node, dispatcher, url, clusterId, token }: Handshake, key: string) {
  const { origin } = new URL(url);
  const path = url.slice(origin.length) + CALLS_PATH;
  const headers = {
    "sec-websocket-key": key,
    "sec-websocket-protocol": `${CALLS_PROTOCOLS[2]}, ${CALLS_PROTOCOLS[1]}`,
    "sec-websocket-version": "13",
    "walraft-cluster": clusterId,
    [DIRECT_HEADER.name]: DIRECT_HEADER.value,
    ...token !== undefined && { authorization: `Bearer ${token}` },
  };
  const sent = node.getBuiltinModule("node:diagnostics_channel").channel("undici:client:sendHeaders");
  // No call waits for the handshake, so it must not keep the process alive. An HTTP/2 connection is shared.
  const unref = ({ request, socket }: { request: { path: string }; socket: NodeSocket }): void => {
    if (request.path === path && socket.alpnProtocol !== "h2") socket.unref();
  };
  sent.subscribe(unref);
  return new Promise<Upgrade>((resolve, reject) => {
    const onUpgrade = (status: number, header: Upgrade["header"], socket: NodeSocket): void => {
      socket.on("error", () => {});
      resolve({ status, header, socket });
    };
    dispatcher.dispatch({
      origin,
      path,
      method: "GET",
      headers,
      body: null,
      upgrade: "websocket",
      headersTimeout: HANDSHAKE_MS_MAX,
      maxRedirections: 0,
    }, handlerOf(onUpgrade, reject));
  }).finally(() => sent.unsubscribe(unref));
}

type OnUpgrade = (status: number, header: Upgrade["header"], socket: NodeSocket) => void;

function handlerOf(onUpgrade: OnUpgrade, onError: (error: unknown) => void): object {
  return {
    onRequestStart: () => {},
    // undici treats any final status as an ordinary response. The abort closes the connection, and reports the error.
    onResponseStart: (controller: Pick<AbortController, "abort">, status: number) => {
      if (status >= 200) controller.abort(new Error(`The handshake got the status ${status}`));
    },
    onRequestUpgrade: (_: unknown, status: number, headers: Record<string, unknown>, socket: NodeSocket) =>
      onUpgrade(status, (name) => headers[name]?.toString() ?? null, socket),
    onResponseError: (_: unknown, error: unknown) => onError(error),
  };
}

function wireOf(socket: NodeSocket, node: NodeModules): Wire {
  const { setImmediate } = node.getBuiltinModule("node:timers");
  // A test framework may have replaced the function with one that waits for its fake clock.
  const isStock = Function.prototype.toString.call(setImmediate).includes("new Immediate(");
  return {
    get isBusy(): boolean {
      return socket.writableLength > 0;
    },
    write: (bytes, onWritten) => void socket.write(bytes, onWritten),
    atEndOfTurn: (callback) => void (isStock ? setImmediate(callback) : Promise.resolve().then(callback)),
    keepProcessAlive: (isNeeded) => void (isNeeded ? socket.ref() : socket.unref()),
    end: () => void socket.end(),
    destroy: () => void socket.destroy(),
  };
}
