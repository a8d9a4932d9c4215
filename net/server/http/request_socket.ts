/** Serves a browser's event streams and long polls over a WebSocket. See `net/common/socket_requests.ts`. */
import { Buffer } from "node:buffer";
import { z } from "zod";
import { Abort } from "../../../core/base/async/abort.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import {
  REQUESTS_PROTOCOL,
  SOCKET_REQUEST_BYTES_MAX,
  type SocketResponse,
} from "../../common/socket_requests.ts";
import { bearerToken } from "./auth.ts";
import { errorResponse } from "./error_response.ts";
import {
  bodyLength,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  isStream,
} from "./http_message.ts";
import type { HttpMetrics } from "./metrics.ts";
import { ReceivedMessages } from "./received_messages.ts";
import type { WebSocket } from "./websocket.ts";
import { drainSocket } from "./drain_socket.ts";
import type { AppDeps } from "./exchange.ts";
import { chargedDatabase } from "./charged_database.ts";

const WAITING_PATH = /^\/v1\/(live|jobs\/ready|databases\/[^/]+\/(changes|call\/jobs\/next))$/;
/** All other headers come from the handshake, so that a page cannot choose its `origin` or `host`. */
const MESSAGE_HEADERS = ["accept", "authorization", "content-type", "walraft-cluster", "walraft-scope"];
const Message = z.object({
  method: z.enum(["GET", "POST"]),
  query: z.string(),
  headers: z.record(z.string(), z.string()),
  body: z.string(),
});

/**
 * Returns undefined if the handshake is for another protocol or path. The caller must have checked its origin.
 * @param handler authenticates and serves each request
 */
export function upgradeToRequests(
  handshake: HttpRequest,
  handler: HttpHandler,
  { metrics, clock, requests }: Pick<AppDeps, "metrics" | "clock" | "requests">,
): HttpResponse | undefined {
  const offered = handshake.headers.get("sec-websocket-protocol")?.split(",").map((name) => name.trim());
  if (!offered?.includes(REQUESTS_PROTOCOL) || !WAITING_PATH.test(handshake.path)) return undefined;
  const database = chargedDatabase(handshake);
  const received = new ReceivedMessages(metrics.memory, database);
  const serve = (socket: WebSocket, onKnown: () => void): void => {
    let running: Abort | undefined;
    /** Only an authenticated request stops this timer, so an expired token cannot keep the socket open. */
    let stopIdleTimer: (() => void) | undefined;
    const admit = (): void => {
      stopIdleTimer?.();
      stopIdleTimer = undefined;
      handshake.admit?.();
      received.admit();
      onKnown();
    };
    drainSocket(requests, socket, () => running === undefined);
    socket.on("error", () => socket.terminate());
    socket.on("close", () => {
      stopIdleTimer?.();
      running?.abort();
    });
    socket.on("message", async (data: Buffer) => {
      if (socket.readyState !== socket.OPEN || requests.isStarted) return;
      if (running !== undefined) return socket.close(1008, "Wait for the previous response to end");
      if (data.length > SOCKET_REQUEST_BYTES_MAX) return socket.close(1009, "Request too large; use HTTP");
      const signal = running = new Abort();
      received.begin(data.length);
      try {
        const rejection = metrics.responses.refusal();
        const response = rejection === undefined
          ? await handler({ ...toRequest(handshake, data), signal, admit })
          : errorResponse(rejection, "json");
        received.end(data.length);
        await sendResponse(socket, response, metrics, database);
        if (signal.aborted) return;
        running = undefined;
        socket.send("");
        stopIdleTimer ??= clock.after(LIMITS.connectionIdleMsMax, () => socket.close(1000, "Idle timeout"));
      } catch {
        // The handler never fails, so either the message is invalid or the socket is already closed.
        signal.abort();
        socket.close(1007, "Send a JSON object with method, query, headers and body");
      }
    });
  };
  return {
    status: 101,
    headers: [],
    body: [],
    async upgrade(connection) {
      const { acceptWebSocket } = await import("./websocket.ts");
      await acceptWebSocket(handshake, connection, received, serve, [REQUESTS_PROTOCOL]);
    },
  };
}

function toRequest(handshake: HttpRequest, data: Buffer): Omit<HttpRequest, "signal"> {
  const { method, query, headers: given, body } = Message.parse(JSON.parse(data.toString()));
  const headers = new Map(handshake.headers);
  headers.delete("upgrade");
  for (const name of MESSAGE_HEADERS) if (given[name] !== undefined) headers.set(name, given[name]);
  // Browsers cannot put a token in a handshake, so this one is from a proxy that replaces the page's token.
  const proxyToken = bearerToken(handshake);
  if (proxyToken !== undefined) headers.set("authorization", `Bearer ${proxyToken}`);
  return {
    version: handshake.version,
    path: handshake.path,
    method,
    query,
    headers,
    body: Buffer.from(body),
  };
}

/** Waits for each write, so that a slow client slows down a stream as it does over HTTP. */
async function sendResponse(
  socket: WebSocket,
  { status, headers, body }: HttpResponse,
  { responses }: HttpMetrics,
  database: string,
): Promise<void> {
  const bytes = isStream(body) ? 0 : bodyLength(body);
  responses.add(database, bytes);
  try {
    socket.send(JSON.stringify({ status, headers } satisfies SocketResponse));
    for await (const part of isStream(body) ? { [Symbol.asyncIterator]: () => body.chunks } : body) {
      await new Promise<void>((resolve, reject) =>
        socket.send(part, { binary: true }, (error) => error ? reject(error) : resolve())
      );
    }
  } finally {
    responses.add(database, -bytes);
  }
}
