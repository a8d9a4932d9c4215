import { CallQueues } from "./queue/call_queue.ts";
import { RequestSockets } from "./request_sockets.ts";
import { type CallSockets, NodeSockets } from "./socket/node_sockets.ts";
import { NodePool } from "./transport/node_pool.ts";
import type { PrivateCa } from "./transport/private_ca.ts";
import { onAbort } from "./signals.ts";

/**
 * The function that sends the client's HTTP requests. It need not use the network; for example, it can call a
 * node in the same process.
 */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** The platform features that the client uses. All are web standards available in servers and browsers. */
export interface Runtime {
  readonly fetch: Fetch;
  /** Replaces `fetch` for buffered requests. It is set only in Node.js, and never with the `fetch` option. */
  readonly pool?: NodePool | undefined;
  /** Carries SQL calls. It is set only in Node.js, and never with the `fetch` option. */
  readonly callSockets?: CallSockets | undefined;
  /** The queues of all clients that use the global `fetch`. Other clients have their own. */
  readonly queues?: CallQueues | undefined;
  /** Replaces `fetch` for requests that wait. It is set only in a browser, and never with a custom `fetch`. */
  readonly sockets?: RequestSockets;
  /**
   * Whether `fetch` is Deno's, which silently resends a request if a reused connection breaks before the
   * response arrives. It does not resend a `Blob`.
   */
  readonly resendsStrings?: boolean;
  /**
   * Whether a timer belongs to the incoming request that started it, as in workerd. Another request cannot cancel
   * it, so calls cannot share a probe.
   */
  readonly isolatesRequests?: boolean;
  /**
   * The page's origin, which is set only in a browser. Browsers do not report why a request failed, so the
   * client then checks whether CORS was the cause.
   */
  readonly pageOrigin?: string | undefined;
  /** Returns monotonic time in milliseconds. */
  nowMs(): number;
  /**
   * Starts a one-shot timer and returns a function that cancels it. A timer never outlives the call that
   * started it, so it does not keep the process from exiting.
   */
  startTimer(ms: number, callback: () => void): () => void;
  /** Waits for `ms`. Resolves early, without an error, if the signal aborts. */
  sleep(ms: number, signal: AbortSignal): Promise<void>;
  random(): number;
  /** Returns a globally unique key. */
  newIdempotencyKey(): string;
}

/**
 * Returns a version 7 UUID: a timestamp and 74 random bits. Concurrent keys are then stored in the same page, which
 * halves the replicated bytes of small writes.
 */
function newKey(): string {
  const time = Date.now().toString(16).padStart(12, "0");
  // This function is faster, but browsers offer it only in secure contexts. Its last 21 characters suit version 7.
  const uuid = crypto.randomUUID?.();
  if (uuid !== undefined) return `${time.slice(0, 8)}-${time.slice(8)}-7${uuid.slice(15)}`;
  const random = crypto.getRandomValues(new Uint8Array(10));
  random[0] = 0x70 | (random[0]! & 0x0f);
  random[2] = 0x80 | (random[2]! & 0x3f);
  const digits = time + random.toHex();
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** Next.js replaces this expression in its bundles, so it must be spelled out. */
declare const process: { readonly env: { readonly __NEXT_CONFIG_OUTPUT?: string } };

/** Whether Next.js is building a static site, from which it omits every page that bypasses the cache. */
function isStaticExport(): boolean {
  return "__nextPatched" in Object(globalThis.fetch) && process.env.__NEXT_CONFIG_OUTPUT === "export";
}

/** Returns the option that keeps a framework's `fetch`, such as the one in Next.js, from caching responses. */
function cacheOption(): RequestInit {
  // Browsers do not cache these requests, and the option would make Chromium repeat every CORS preflight.
  if (isBrowser() || isStaticExport()) return {};
  const option = { cache: "no-store" } as const;
  try {
    new Request("http://localhost/", option);
    return option;
  } catch {
    // workerd rejects the option if the compatibility date is before 2024-11-11.
    return {};
  }
}

let sharedQueues: CallQueues | undefined;

/** @param allowsPrerendering whether to leave caching to the framework */
export function webRuntime(customFetch?: Fetch, allowsPrerendering = false, ca?: PrivateCa): Runtime {
  const isGlobalFetch = customFetch === undefined || customFetch === globalThis.fetch;
  let cache: RequestInit | undefined = allowsPrerendering ? {} : undefined;
  const startTimer = (ms: number, callback: () => void): () => void => {
    // A longer delay would overflow and fire immediately.
    const timer = setTimeout(callback, Math.min(ms, 2 ** 31 - 1));
    return () => clearTimeout(timer);
  };
  const nowMs = (): number => performance.now();
  const runtime: Runtime = {
    // Next.js may replace the global function after the client is created.
    fetch: (url, init) => (customFetch ?? fetch)(url, { ...cache ??= cacheOption(), ...ca?.init, ...init }),
    pool: customFetch === undefined
      ? NodePool.open((url, init) => runtime.fetch(url, init), ca?.dispatcher)
      : undefined,
    callSockets: customFetch === undefined ? NodeSockets.open(nowMs, ca) : undefined,
    queues: isGlobalFetch ? sharedQueues ??= new CallQueues() : undefined,
    resendsStrings: "Deno" in globalThis && isGlobalFetch,
    isolatesRequests: "WebSocketPair" in globalThis,
    pageOrigin: (globalThis as { readonly location?: { readonly origin: string } }).location?.origin,
    nowMs,
    startTimer,
    sleep: (ms, signal) =>
      new Promise((resolve) => {
        if (signal.aborted) return resolve();
        const end = () => {
          stop();
          stopListening();
          resolve();
        };
        const stop = startTimer(ms, end);
        const stopListening = onAbort(signal, end);
      }),
    random: () => Math.random(),
    newIdempotencyKey: newKey,
  };
  return isGlobalFetch && isBrowser() ? { ...runtime, sockets: new RequestSockets(runtime) } : runtime;
}

/** Deno, and Node.js with a simulated DOM, can also have a `location`. */
function isBrowser(): boolean {
  const { process } = globalThis as { readonly process?: { readonly versions?: { readonly node?: string } } };
  return "location" in globalThis && !("Deno" in globalThis) && process?.versions?.node === undefined;
}
