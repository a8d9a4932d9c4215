/** A transport only moves bytes. `sendAttempt` decides on deadlines, limits and the outcome of a failed write. */

/** Receives one chunk of a response body. The next chunk is read after it resolves. */
export type ChunkSink = (chunk: Uint8Array) => Promise<void> | void;

export interface NodeRequest extends RequestInit {
  readonly method: string;
  readonly headers: { readonly [name: string]: string };
}

export interface ResponseHead {
  readonly status: number;
  readonly ok: boolean;
  readonly type?: string;
  readonly headers: Pick<Headers, "get">;
}

/**
 * Returns the sink for the body, or undefined if the caller will read it, which only `fetchTransport` allows. If this
 * function or the sink throws, the exchange fails with that error and the rest of the response is discarded.
 */
export type OnHead = (head: ResponseHead) => ChunkSink | undefined;

export interface Exchange {
  /** Resolves when the sink has the whole body. A network failure rejects as it does in `fetch`. */
  readonly response: Promise<ResponseHead>;
  abort(reason: unknown): void;
}

/** Sends one request to a node's URL, which may end in a path prefix. */
export type Transport = (url: string, path: string, request: NodeRequest, onHead: OnHead) => Exchange;

/** Returns the transport that works everywhere. Its `ResponseHead` is the `Response`. */
export function fetchTransport(fetch: (url: string, init: RequestInit) => Promise<Response>): Transport {
  return (url, path, request, onHead) => {
    const controller = new AbortController();
    const send = async (): Promise<Response> =>
      await receive(await fetch(url + path, { ...request, signal: controller.signal }), onHead);
    return { response: send(), abort: (reason) => controller.abort(reason) };
  };
}

async function receive(response: Response, onHead: OnHead): Promise<Response> {
  let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
  try {
    const sink = onHead(response);
    if (sink === undefined || response.body === null) return response;
    reader = response.body.getReader();
    for (let part = await reader.read(); !part.done; part = await reader.read()) await sink(part.value);
    return response;
  } catch (error) {
    (reader ?? response.body)?.cancel().catch(() => {});
    throw error;
  }
}
