/**
 * HTTP requests over a WebSocket, one at a time. The socket's URL has the path of the requests.
 *
 * The client sends a `SocketRequest` as JSON text. The node responds with a `SocketResponse` as JSON text, the
 * body as binary messages, and an empty text message. Closing the socket cancels the request.
 */

/** The WebSocket subprotocol, which is also the format's version. */
export const REQUESTS_PROTOCOL = "walraft1";

/** A request carries its own token, so it must fit the node's 256 KiB limit for unauthenticated sockets. */
export const SOCKET_REQUEST_BYTES_MAX = 250 * 1024;

export interface SocketRequest {
  readonly method: string;
  /** The query string without the `?`. */
  readonly query: string;
  /** Names are lowercase. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface SocketResponse {
  readonly status: number;
  /** Header lines, such as `content-type: application/json`. */
  readonly headers: readonly string[];
}
