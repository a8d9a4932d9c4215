/**
 * Finds the connection pool behind Node.js's `fetch`. Using it directly saves a `Request`, a `Response`, two streams
 * and two signals per call, which cost more than the query. Proxies, certificates and tracing belong to the pool.
 */
import type { Zlib } from "./content_decoding.ts";
import { type Dispatcher, type FetchHabits, poolTransport } from "./pool_transport.ts";
import type { NodeRequest, Transport } from "./transport.ts";

interface NodeProcess {
  readonly versions?: { readonly undici?: string };
  getBuiltinModule?(name: "node:zlib"): Zlib;
}

/** The major versions of undici, the library behind `fetch`, whose dispatchers have been checked. */
const KNOWN_VERSIONS = /^8\./;
const DISPATCHER_KEY = Symbol.for("undici.globalDispatcher.2");
/** Other dispatchers may mock a request or resend it, and treat a string differently from the stream of `fetch`. */
const PLAIN_DISPATCHERS: ReadonlySet<string> = new Set(["Agent", "ProxyAgent", "EnvHttpProxyAgent"]);
/** `fetch` trims, encodes, normalizes or rejects other values and paths. */
export const PLAIN_VALUE = /^[!-~](?:[ -~]*[!-~])?$/;
const PLAIN_PATH = /^(?:\/\w[\w.-]*)+(?:\?[\w=&%.-]+)?$/;
/** More than the nodes of a large fleet. Further URLs use `fetch`. */
const URLS_MAX = 1_024;

let checkedFetch: unknown;
let isStockFetch = false;

export class NodePool {
  readonly #zlib: Zlib;
  readonly #fetch: (url: string, init: RequestInit) => Promise<Response>;
  readonly #dispatcher: Dispatcher | undefined;
  /** By node URL. The value is undefined until `fetch` has shown how it would send a request there. */
  readonly #habits = new Map<string, FetchHabits | undefined>();

  /** Returns undefined in other runtimes, and for an unknown version of undici. */
  static open(
    fetch: (url: string, init: RequestInit) => Promise<Response>,
    dispatcher?: Dispatcher,
  ): NodePool | undefined {
    if (!hasKnownUndici()) return undefined;
    // An import would make bundlers look for this module in browsers too.
    return new NodePool(nodeProcess()!.getBuiltinModule!("node:zlib"), fetch, dispatcher);
  }

  /** @param dispatcher replaces the global one */
  constructor(
    zlib: Zlib,
    fetch: (url: string, init: RequestInit) => Promise<Response>,
    dispatcher?: Dispatcher,
  ) {
    this.#dispatcher = dispatcher;
    this.#zlib = zlib;
    this.#fetch = fetch;
  }

  /** Returns undefined unless the pool would certainly send this request as `fetch` does. */
  transportFor(url: string, path: string, { headers, body = "" }: NodeRequest): Transport | undefined {
    const isPlain = typeof body === "string" && PLAIN_PATH.test(path) &&
      Object.values(headers).every((value) => PLAIN_VALUE.test(value));
    if (!isPlain || !hasStockFetch()) return undefined;
    const habits = this.#habits.get(url);
    if (habits === undefined) return void this.#observeFetch(url);
    const dispatcher = this.#dispatcher ?? globalDispatcher();
    return dispatcher && poolTransport(dispatcher, habits, this.#zlib);
  }

  /** undici frees a connection only after the turn in which its response ended. An earlier request would open another. */
  whenReusable(callback: () => void): void {
    const { setImmediate } = globalThis as { readonly setImmediate?: (callback: () => void) => void };
    // A test framework may have replaced the function with one that waits for its fake clock.
    if (String(setImmediate).includes("new Immediate(")) setImmediate!(callback);
    else callback();
  }

  /** The headers of `fetch` vary by version and scheme, so this copies them from a request that is never sent. */
  #observeFetch(url: string): void {
    if (this.#habits.has(url) || this.#habits.size >= URLS_MAX) return;
    this.#habits.set(url, undefined);
    const dispatcher: Dispatcher = {
      dispatch: ({ origin, headers }) => {
        this.#habits.set(url, { origin, headers: { ...headers } });
        throw new Error("This request only shows the headers");
      },
    };
    this.#fetch(`${url}/livez`, { dispatcher } as RequestInit).catch(() => {});
  }
}

function nodeProcess(): NodeProcess | undefined {
  return "Deno" in globalThis ? undefined : (globalThis as { readonly process?: NodeProcess }).process;
}

/** Whether this is a Node.js whose pool can be used. */
export function hasKnownUndici(): boolean {
  const node = nodeProcess();
  return KNOWN_VERSIONS.test(node?.versions?.undici ?? "") && node?.getBuiltinModule !== undefined;
}

/** A mock or a framework can replace `fetch` at any time, and can disguise it with its own `toString`. */
export function hasStockFetch(): boolean {
  const { fetch } = globalThis;
  if (fetch === checkedFetch) return isStockFetch;
  checkedFetch = fetch;
  return isStockFetch = typeof fetch === "function" &&
    Function.prototype.toString.call(fetch).includes("internal/deps/undici");
}

/** Returns the dispatcher behind `fetch`, unless it may mock or resend a request. */
export function globalDispatcher(): Dispatcher | undefined {
  const dispatcher: Dispatcher | undefined = Reflect.get(globalThis, DISPATCHER_KEY);
  // `compose()` keeps the class, but replaces the method.
  const isPlain = dispatcher !== undefined && PLAIN_DISPATCHERS.has(dispatcher.constructor?.name) &&
    dispatcher.dispatch === Object.getPrototypeOf(dispatcher).dispatch;
  return isPlain ? dispatcher : undefined;
}
