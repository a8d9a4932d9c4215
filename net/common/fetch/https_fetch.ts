/** Implements `fetch` with `node:https`, for servers with a self-signed certificate. */
import { Buffer } from "node:buffer";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { pipeline, Readable } from "node:stream";
import { Stalled } from "./proxy_bypass.ts";

/** A `Response` with one of these statuses must not have a body. */
const BODILESS_STATUSES: ReadonlySet<number | undefined> = new Set([204, 205, 304]);

/** Returns a `fetch` that trusts only `authority`. It never follows redirects. */
export function httpsFetch(authority: string): (url: string | URL, init: RequestInit) => Promise<Response> {
  const agent = new Agent({ ca: authority, keepAlive: true });
  return (url, { method = "GET", headers, body, signal }) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const outgoing = request(url, { agent, method, headers: Object.fromEntries(new Headers(headers)) });
      let incoming: IncomingMessage | undefined;
      const abort = () => {
        reject(signal?.reason);
        (incoming ?? outgoing).destroy(signal?.reason);
        if (!(signal?.reason instanceof Stalled)) return;
        for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
      };
      signal?.addEventListener("abort", abort);
      outgoing.on("close", () => signal?.removeEventListener("abort", abort));
      outgoing.on("error", (cause) => reject(new TypeError("fetch failed", { cause })));
      outgoing.on("response", (response) => {
        incoming = response;
        Promise.try(toResponse, response).then(resolve, reject);
      });
      if (typeof body === "string" || body instanceof Uint8Array) {
        outgoing.setHeader("content-length", Buffer.byteLength(body));
        outgoing.end(body);
        return;
      }
      const stream = new Response(body).body;
      if (stream === null) outgoing.end();
      else pipeline(Readable.from(stream), outgoing, (error) => error && reject(error));
    });
}

function toResponse(incoming: IncomingMessage): Response {
  const headers = Object.entries(incoming.headers).map((
    [name, value],
  ): [string, string] => [name, `${value}`]);
  const init = { status: incoming.statusCode ?? 0, headers };
  if (!BODILESS_STATUSES.has(incoming.statusCode)) return new Response(ReadableStream.from(incoming), init);
  incoming.resume();
  return new Response(null, init);
}
