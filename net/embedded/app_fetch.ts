import type { Fetch } from "../client/calls/runtime.ts";
import {
  type BodyReader,
  type HttpHandler,
  type HttpResponse,
  isStream,
} from "../server/http/http_message.ts";

const UTF8 = new TextEncoder();

/** Returns a `fetch` that calls an in-process HTTP handler and ignores the host in the URL. */
export function fetchFrom(app: HttpHandler): Fetch {
  return async (url, init) => {
    const { pathname: path, search } = new URL(url);
    const signal = init.signal ?? new AbortController().signal;
    signal.throwIfAborted();
    const aborted = Promise.withResolvers<never>();
    const onAbort = () => aborted.reject(signal.reason);
    signal.addEventListener("abort", onAbort);
    const headers = new Map([["host", "localhost"], ...new Headers(init.headers)]);
    const request = {
      version: "1.1" as const,
      method: init.method ?? "GET",
      path,
      query: search.slice(1),
      headers,
      signal,
    };
    try {
      return toResponse(await Promise.race([app({ ...request, body: toBody(init.body) }), aborted.promise]));
    } finally {
      signal.removeEventListener("abort", onAbort);
    }
  };
}

/** Converts the body types that the client uses: bytes, strings and streams. */
function toBody(body: RequestInit["body"]): Uint8Array | BodyReader {
  if (body instanceof Uint8Array) return body;
  if (!(body instanceof ReadableStream)) return UTF8.encode((body ?? "") as string);
  const reader = (body as ReadableStream<Uint8Array>).getReader();
  return { length: undefined, read: async () => (await reader.read()).value ?? null };
}

function toResponse({ status, headers, body }: HttpResponse): Response {
  const pairs = headers.map((line): [string, string] => {
    const colon = line.indexOf(":");
    return [line.slice(0, colon), line.slice(colon + 1).trim()];
  });
  const chunks = isStream(body)
    ? { [Symbol.asyncIterator]: () => body.chunks }
    : body.map((part) => typeof part === "string" ? UTF8.encode(part) : part);
  return new Response(ReadableStream.from(chunks), { status, headers: pairs });
}
