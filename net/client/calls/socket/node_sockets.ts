/** Provides call sockets in Node.js, unless something in the process expects to see HTTP requests. */
import type { HttpReason } from "../call_trace.ts";
import type { Runtime } from "../runtime.ts";
import { globalDispatcher, hasKnownUndici, hasStockFetch, PLAIN_VALUE } from "../transport/node_pool.ts";
import type { Dispatcher } from "../transport/pool_transport.ts";
import type { PrivateCa } from "../transport/private_ca.ts";
import type { CallSocket } from "./call_socket.ts";
import { type NodeModules, openSocket } from "./node_handshake.ts";
import { hasPoolRules } from "./pool_rules.ts";
import { SocketOpener } from "./socket_opener.ts";

/** One client's access to call sockets. */
export interface CallSockets {
  /**
   * Returns an open socket to the node, or why the call must use HTTP.
   * @param isForced whether the application asked for the socket, despite tracing, a wrapped `fetch` or a proxy
   */
  socketFor(
    url: string,
    clusterId: string | undefined,
    token: string | undefined,
    isForced: boolean,
  ): CallSocket | HttpReason;
  /** Closes the sockets that no other client has used, after their calls have ended. */
  close(): void;
}

/** More than the nodes of a large fleet. Beyond this, the oldest opener is no longer shared. */
const OPENERS_MAX = 1_024;

/** undici publishes these events of each request to diagnostics channels. */
const REQUEST_EVENTS = ["create", "bodySent", "headers", "trailers", "error"];

/** By node URL, cluster ID and CA. All clients of a process share the sockets, because some programs make one per request. */
const shared = new Map<string, SocketOpener<Dispatcher>>();

let checkedTimeout: unknown;
let isStockTimeout = false;
/** Set before the first socket opens. */
let stockTimers: Pick<typeof globalThis, "setTimeout" | "clearTimeout"> | undefined;

export class NodeSockets implements CallSockets {
  readonly #node: NodeModules;
  readonly #runtime: Pick<Runtime, "nowMs" | "startTimer">;
  readonly #ca: PrivateCa | undefined;
  /** Tracing libraries subscribe to these channels. */
  readonly #channels: readonly { readonly hasSubscribers: boolean }[];
  /** The openers that this client has used, by node URL. */
  readonly #used = new Map<
    string,
    { readonly clusterId: string; readonly opener: SocketOpener<Dispatcher> }
  >();
  #plainToken: string | undefined;

  /** Returns undefined in other runtimes, and for an unknown version of undici. */
  static open(nowMs: Runtime["nowMs"], ca?: PrivateCa): NodeSockets | undefined {
    if (!hasKnownUndici()) return undefined;
    const runtime = { nowMs, startTimer: startStockTimer };
    return new NodeSockets(Reflect.get(globalThis, "process") as NodeModules, runtime, ca);
  }

  constructor(node: NodeModules, runtime: Pick<Runtime, "nowMs" | "startTimer">, ca?: PrivateCa) {
    this.#node = node;
    this.#runtime = runtime;
    this.#ca = ca;
    const diagnostics = node.getBuiltinModule("node:diagnostics_channel");
    this.#channels = REQUEST_EVENTS.map((event) => diagnostics.channel(`undici:request:${event}`));
  }

  socketFor(
    url: string,
    clusterId: string | undefined,
    token: string | undefined,
    isForced: boolean,
  ): CallSocket | HttpReason {
    if (!isForced && !hasStockFetch()) return "fetch";
    if (!isForced && this.#channels.some((channel) => channel.hasSubscribers)) return "tracing";
    if (!hasStockTimeout()) return "timers";
    if (clusterId === undefined) return "connecting";
    const dispatcher = this.#ca?.dispatcher ?? globalDispatcher();
    if (dispatcher === undefined) return "fetch";
    if (!isForced && hasPoolRules(dispatcher)) return "pool";
    if (!this.#isPlain(token)) return "call";
    const opener = this.#openerOf(url, clusterId);
    const nowMs = this.#runtime.nowMs();
    const socket = opener.current(dispatcher, isForced);
    if (typeof socket !== "string" && !opener.isAging(nowMs)) return socket;
    const [node, runtime] = [this.#node, this.#runtime];
    const open = () => openSocket({ node, runtime, dispatcher, url, clusterId, token });
    opener.onMissed(nowMs, isForced, open);
    return socket;
  }

  close(): void {
    for (const { opener } of this.#used.values()) if (--opener.userCount === 0) opener.close();
    this.#used.clear();
  }

  /** `fetch` trims or rejects other tokens. */
  #isPlain(token: string | undefined): boolean {
    if (token === undefined || token === this.#plainToken) return true;
    if (typeof token !== "string" || !PLAIN_VALUE.test(token)) return false;
    this.#plainToken = token;
    return true;
  }

  #openerOf(url: string, clusterId: string): SocketOpener<Dispatcher> {
    const used = this.#used.get(url);
    if (used?.clusterId === clusterId) return used.opener;
    const key = `${url} ${clusterId} ${this.#ca?.pem}`;
    const opener = shared.get(key) ?? new SocketOpener();
    const [oldest] = shared.set(key, opener).keys();
    if (shared.size > OPENERS_MAX) shared.delete(oldest!);
    opener.userCount++;
    this.#used.set(url, { clusterId, opener });
    return opener;
  }
}

/** Calls on a socket share a real timer, so a test that advances a fake clock would not see them time out. */
function hasStockTimeout(): boolean {
  if (setTimeout === checkedTimeout) return isStockTimeout;
  checkedTimeout = setTimeout;
  isStockTimeout = Function.prototype.toString.call(setTimeout).includes("new Timeout(");
  if (isStockTimeout) stockTimers ??= { setTimeout, clearTimeout };
  return isStockTimeout;
}

/** A test can install fake timers during a call. They would neither stop the socket's timer nor keep it running. */
function startStockTimer(ms: number, callback: () => void): () => void {
  const timer = stockTimers!.setTimeout(callback, ms);
  return () => stockTimers!.clearTimeout(timer);
}
