/** Sends a request through an undici dispatcher. See `node_pool.ts`. */
import { type BodyReceiver, decoding, type Zlib } from "./content_decoding.ts";
import type { ChunkSink, Exchange, NodeRequest, OnHead, ResponseHead, Transport } from "./transport.ts";

interface DispatchOptions extends Pick<NodeRequest, "method" | "headers"> {
  readonly origin: string;
  readonly path: string;
  readonly body: unknown;
  readonly maxRedirections: 0;
  readonly upgrade?: string;
  readonly headersTimeout?: number;
}

export interface Dispatcher {
  dispatch(options: DispatchOptions, handler: object): void;
}

/** How `fetch` sends a request to one node. */
export type FetchHabits = Pick<DispatchOptions, "origin" | "headers">;

/** The transport applies no backpressure, so its sinks must be synchronous. */
export function poolTransport(dispatcher: Dispatcher, habits: FetchHabits, zlib: Zlib): Transport {
  return (url, path, { method, headers, body }, onHead) => {
    const exchange = new PoolExchange(onHead, zlib);
    dispatcher.dispatch({
      origin: habits.origin,
      path: url.slice(habits.origin.length) + path,
      method,
      headers: Object.assign({}, habits.headers, headers),
      body,
      maxRedirections: 0,
    }, handlerOf(exchange));
    return exchange;
  };
}

class PoolExchange implements Exchange, BodyReceiver {
  readonly response: Promise<ResponseHead>;
  readonly #onHead: OnHead;
  readonly #zlib: Zlib;
  #resolve!: (head: ResponseHead) => void;
  #reject!: (error: unknown) => void;
  #cancel: (() => void) | undefined;
  #head: ResponseHead | undefined;
  #sink: ChunkSink | undefined;
  /** Receives the bytes from the network, and passes them to this object after any decompression. */
  body: BodyReceiver = this;
  hasFailed = false;

  constructor(onHead: OnHead, zlib: Zlib) {
    this.#onHead = onHead;
    this.#zlib = zlib;
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  abort(reason: unknown): void {
    if (this.hasFailed) return;
    this.hasFailed = true;
    this.#reject(reason);
    // The pool may be calling this method from inside its parser.
    queueMicrotask(() => this.#cancel?.());
  }

  /** A request that was aborted while it waited for a connection must not be sent. */
  onStart(cancel: () => void): void {
    if (this.hasFailed) cancel();
    else this.#cancel = cancel;
  }

  onHeaders(status: number, get: Headers["get"]): void {
    if (status < 200 || this.hasFailed) return;
    this.#head = { status, ok: status < 300, headers: { get } };
    try {
      this.#sink = this.#onHead(this.#head);
      this.body = decoding(this.#zlib, get("content-encoding"), this);
    } catch (error) {
      this.abort(error);
    }
  }

  write(chunk: Uint8Array): void {
    try {
      if (!this.hasFailed) this.#sink?.(chunk);
    } catch (error) {
      this.abort(error);
    }
  }

  end(): void {
    this.#resolve(this.#head!);
  }

  fail(cause: unknown): void {
    this.abort(new TypeError("fetch failed", { cause }));
  }
}

function handlerOf(exchange: PoolExchange): object {
  return {
    onRequestStart: (controller: Pick<AbortController, "abort">) =>
      exchange.onStart(() => controller.abort(new Error("The request was aborted"))),
    onResponseStart: (_: unknown, status: number, headers: { readonly [name: string]: string | string[] }) =>
      exchange.onHeaders(status, (name) => headers[name]?.toString() ?? null),
    onResponseData: (_: unknown, chunk: Uint8Array) => exchange.body.write(chunk),
    onResponseEnd: () => exchange.body.end(),
    onResponseError: (_: unknown, error: unknown) => exchange.fail(error),
  };
}
