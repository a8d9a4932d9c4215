import { Buffer } from "node:buffer";
import { Duplex } from "node:stream";
// @ts-types="npm:@types/ws@8.18.2"
import { type WebSocket, WebSocketServer } from "ws";
import { LIMITS } from "../../../core/base/limits.ts";
import type { HttpRequest, UpgradedConnection } from "./http_message.ts";
import type { CloseReason, ReceivedMessages } from "./received_messages.ts";

export type { WebSocket };

/** The ping interval. A client that has not responded by the next ping is disconnected. */
const PING_MS = 30_000;

/** Adapts a connection to the Node.js stream that the `ws` library needs for the handshake and frames. */
class SocketStream extends Duplex {
  readonly #connection: UpgradedConnection;
  readonly #received: ReceivedMessages;
  #isRejected = false;
  /** Called to send a Close frame with the given reason. */
  onRejected: (reason: CloseReason) => void = () => {};

  constructor(connection: UpgradedConnection, received: ReceivedMessages) {
    super();
    this.#connection = connection;
    this.#received = received;
  }

  override _read(): void {
    this.#connection.read().then((bytes) => {
      const rejection = bytes === null ? undefined : this.#received.arrive(bytes.length);
      if (rejection === undefined) this.push(bytes);
      else this.#reject(rejection);
    }, (error) => this.destroy(error));
  }

  /**
   * Rejects the incoming message and stops reading. If reading continued, the rest of the message would be
   * parsed as a new message.
   */
  #reject(reason: CloseReason): void {
    this.#isRejected = true;
    this.onRejected(reason);
    this.end();
  }

  override _write(bytes: Buffer, _encoding: string, done: (error?: Error) => void): void {
    this.#connection.write(bytes).then(() => done(), done);
  }

  /**
   * Runs after the close handshake or a rejected upgrade. Clients wait for the server to close the socket
   * (RFC 6455, 7.1.1).
   */
  override _final(done: (error?: Error) => void): void {
    if (this.#isRejected) {
      this.#connection.linger().finally(() => this.destroy());
      return;
    }
    this.#connection.close();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#received.close();
    this.#connection.close();
    done(error);
  }
}

/**
 * Completes the WebSocket handshake and passes the socket to `serve`. Resolves when the socket closes.
 * `serve` must call `onKnown` once the client has authenticated.
 * @param protocols the supported subprotocols, in order of preference
 */
export function acceptWebSocket(
  request: HttpRequest,
  connection: UpgradedConnection,
  received: ReceivedMessages,
  serve: (socket: WebSocket, onKnown: () => void) => void,
  protocols: readonly string[] = [],
): Promise<void> {
  const server = new WebSocketServer({
    noServer: true,
    maxPayload: LIMITS.requestBodyBytesMax,
    perMessageDeflate: false,
    handleProtocols: (offered) => protocols.find((name) => offered.has(name)) ?? false,
  });
  const stream = new SocketStream(connection, received);
  const closed = new Promise<void>((resolve) => stream.once("close", resolve));
  stream.on("error", () => {});
  const head = { method: request.method, url: request.path, headers: Object.fromEntries(request.headers) };
  server.handleUpgrade(head as never, stream as never, Buffer.alloc(0), (socket) => {
    stream.onRejected = ([code, reason]) => socket.close(code, reason);
    const cancel = keepAlive(socket);
    const helloTimer = setTimeout(() => socket.terminate(), LIMITS.hranaHelloMsMax);
    socket.once("close", () => {
      cancel();
      clearTimeout(helloTimer);
    });
    serve(socket, () => clearTimeout(helloTimer));
  });
  return closed;
}

function keepAlive(socket: WebSocket): () => void {
  let isAlive = true;
  socket.on("pong", () => (isAlive = true));
  const timer = setInterval(() => {
    // Skip the liveness check while the socket is paused, because a paused socket cannot receive the pong.
    if (socket.isPaused) return;
    if (!isAlive) return socket.terminate();
    isAlive = false;
    socket.ping();
  }, PING_MS);
  return () => clearInterval(timer);
}
