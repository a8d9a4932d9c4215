import {
  REQUESTS_PROTOCOL,
  SOCKET_REQUEST_BYTES_MAX,
  type SocketRequest,
  type SocketResponse,
} from "../../common/socket_requests.ts";
import type { Runtime } from "./runtime.ts";

/** This is longer than a failed probe takes, so that a stalled node is not mistaken for a blocked WebSocket. */
const HANDSHAKE_MS_MAX = 5_000;
/** How long a socket is kept for the next long poll. */
const IDLE_MS = 2_000;
/** How long a node is used without WebSockets after one failed. Browsers log every failed attempt. */
const FALLBACK_MS = 60_000;

type Platform = Pick<Runtime, "fetch" | "nowMs" | "startTimer" | "sleep">;

/**
 * Sends event streams and long polls over WebSockets. All tabs of a browser share six HTTP/1.1 connections per
 * host, so six waiting requests would block every other request. WebSockets do not count toward that limit.
 */
export class RequestSockets {
  readonly #platform: Platform;
  readonly #idle = new Map<WebSocket, { readonly stopTimer: () => void }>();
  /** Keyed by the node's origin. */
  readonly #fallbackEndsMs = new Map<string, number>();

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  /** Falls back to HTTP if a proxy or a Content Security Policy prevents the WebSocket. */
  async fetch(url: string, init: RequestInit, timeoutMs: number): Promise<Response> {
    const platform = this.#platform;
    const { origin, pathname, search } = new URL(url);
    const { method, headers, body = "", signal } = init as SocketRequest & { signal: AbortSignal };
    const message = JSON.stringify({ method, query: search.slice(1), headers, body } satisfies SocketRequest);
    const isTooLarge = new TextEncoder().encode(message).length > SOCKET_REQUEST_BYTES_MAX;
    if (isTooLarge || platform.nowMs() < (this.#fallbackEndsMs.get(origin) ?? 0)) {
      return await platform.fetch(url, init);
    }
    const address = origin.replace(/^http/, "ws") + pathname;
    const socket = this.#takeIdle(address) ??
      await this.#open(address, signal, Math.min(HANDSHAKE_MS_MAX, timeoutMs / 2)).catch(() => undefined);
    if (socket === undefined || socket.readyState !== socket.OPEN) {
      return await this.#fallBack(url, init, signal, socket);
    }
    const response = await this.#send(socket, message, signal);
    // A service worker may add the token, but only to HTTP requests.
    return response.status === 401 && !("authorization" in headers)
      ? await this.#fallBack(url, init, signal)
      : response;
  }

  /** Whether a node accepts a WebSocket, which shows that it is alive even if all HTTP connections are busy. */
  async isAccepted(url: string, signal: AbortSignal): Promise<boolean> {
    const address = `${url.replace(/^http/, "ws")}/v1/live`;
    const socket = await this.#open(address, signal, HANDSHAKE_MS_MAX).catch(() => undefined);
    const isOpen = socket !== undefined && socket.readyState === socket.OPEN;
    socket?.close();
    return isOpen;
  }

  /**
   * @param late a socket that is still connecting, because browsers delay handshakes after an outage. If it opens,
   * the HTTP request is aborted, so that the caller's retry uses a socket.
   */
  async #fallBack(url: string, init: RequestInit, signal: AbortSignal, late?: WebSocket): Promise<Response> {
    const { origin } = new URL(url);
    const end = new AbortController();
    if (signal.aborted) end.abort();
    signal.addEventListener("abort", () => end.abort());
    late?.addEventListener("open", () => {
      this.#fallbackEndsMs.delete(origin);
      this.#keepIdle(late);
      end.abort();
    });
    let response: Response | undefined;
    try {
      return response = await this.#platform.fetch(url, { ...init, signal: end.signal });
    } finally {
      // If HTTP fails too, the node is probably down, and WebSockets may work when it returns.
      if (response?.ok) this.#fallbackEndsMs.set(origin, this.#platform.nowMs() + FALLBACK_MS);
      else if (late?.readyState === late?.CONNECTING) late?.close();
    }
  }

  #takeIdle(address: string): WebSocket | undefined {
    for (const [socket, { stopTimer }] of this.#idle) {
      if (socket.url !== address || socket.readyState !== socket.OPEN) continue;
      stopTimer();
      this.#idle.delete(socket);
      return socket;
    }
    return undefined;
  }

  #keepIdle(socket: WebSocket): void {
    const stopTimer = this.#platform.startTimer(IDLE_MS, () => {
      this.#idle.delete(socket);
      socket.close();
    });
    this.#idle.set(socket, { stopTimer });
  }

  /** Resolves when the handshake ends or times out, or when the signal aborts. */
  async #open(address: string, signal: AbortSignal, timeoutMs: number): Promise<WebSocket> {
    const socket = new WebSocket(address, REQUESTS_PROTOCOL);
    socket.binaryType = "arraybuffer";
    const end = new AbortController();
    socket.onopen = socket.onerror = socket.onclose = () => end.abort();
    signal.addEventListener("abort", () => end.abort());
    if (!signal.aborted) await this.#platform.sleep(timeoutMs, end.signal);
    return socket;
  }

  #send(socket: WebSocket, message: string, signal: AbortSignal): Promise<Response> {
    return new Promise((resolve, reject) => {
      let chunks: ReadableStreamDefaultController<Uint8Array>;
      const detach = (): void => {
        socket.onmessage = socket.onclose = null;
        signal.removeEventListener("abort", fail);
      };
      const fail = (): void => {
        const error = new Error("the WebSocket was closed");
        detach();
        socket.close();
        chunks.error(error);
        reject(error);
      };
      let isComplete = false;
      const body = new ReadableStream<Uint8Array>({
        start: (controller) => void (chunks = controller),
        // After a complete response, the socket may already belong to another request.
        cancel: () => isComplete ? undefined : fail(),
      });
      if (signal.aborted) return fail();
      signal.addEventListener("abort", fail);
      socket.onclose = fail;
      socket.onmessage = ({ data }) => {
        if (typeof data !== "string") return chunks.enqueue(new Uint8Array(data));
        if (data !== "") return resolve(toResponse(JSON.parse(data), body));
        isComplete = true;
        detach();
        chunks.close();
        this.#keepIdle(socket);
      };
      socket.send(message);
    });
  }
}

function toResponse({ status, headers }: SocketResponse, body: ReadableStream<Uint8Array>): Response {
  const pairs = headers.map((line) => line.split(/: (.*)/, 2) as [string, string]);
  return new Response(body, { status, headers: pairs });
}
