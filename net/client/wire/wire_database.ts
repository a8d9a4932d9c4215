/**
 * `walraft/wire`, the client from version 0.1, which uses walraft's extensions to the dqlite protocol. It is
 * the HTTP client with a different transport, so retries and errors work the same way. New programs should
 * use `walraft`.
 *
 * @module
 */
import { clientDeps, type SqlClientOptions } from "../client.ts";
import { Database, type SqlDatabase } from "../database.ts";
import type { Fetch } from "../calls/runtime.ts";
import { invalidArgument, isWalraftError } from "../walraft_error.ts";
import { asResponseToCall, CallAnswer, errorResponse, toCallRequest } from "./call_of_http.ts";
import { type WireDial, type WireSocket, WireSockets } from "./wire_sockets.ts";

export type { SqlDatabase, WireDial, WireSocket };

export interface WireOptions extends SqlClientOptions {
  readonly database: string;
  /** The maximum number of concurrent calls. Additional calls wait. Default: 32. */
  readonly connectionsMax?: number;
  /** Opens a socket. Default: `Deno.connect`. */
  readonly dial?: WireDial;
}

const MIB = 1024 * 1024;
const CONNECTIONS_MAX = 32;
/**
 * The maximum size of a response. A node never sends a response this large, even though this protocol uses at
 * least eight bytes per value.
 */
const RESPONSE_BYTES_MAX = 640 * MIB;

/** A database in a cluster, accessed over the dqlite protocol. */
export class WireDatabase extends Database {
  readonly #sockets: WireSockets;
  readonly #sawIndex: (index: number) => void;

  /**
   * @param addresses the `HOST:PORT` of one or more nodes, as an array or a comma-separated string.
   * Connections are opened on first use.
   */
  constructor(addresses: string | readonly string[], options: WireOptions) {
    const { database, dial = dialDeno, connectionsMax = CONNECTIONS_MAX, ...others } = options;
    const sockets = new WireSockets(dial, connectionsMax);
    const list = typeof addresses === "string" ? addresses.split(",") : addresses;
    const own = { answerBytesMax: RESPONSE_BYTES_MAX, ...others, fetch: fetchOver(sockets) };
    // A fleet lists only HTTP URLs, so this client cannot follow a move.
    const { runner, defaults } = clientDeps(list.map(toUrl), own, undefined, { clusterId: undefined });
    super(database, runner, defaults);
    this.#sockets = sockets;
    this.#sawIndex = (index) => runner.sawIndex(index);
  }

  /** Makes later queries at level `index` see at least this log index. */
  sawIndex(index: number): void {
    this.#sawIndex(index);
  }

  /** Closes the sockets. Calls in flight fail. */
  override close(): void {
    super.close();
    this.#sockets.close();
  }
}

/** Returns a `fetch` function that serves the HTTP client's requests over the dqlite protocol. */
function fetchOver(sockets: WireSockets): Fetch {
  return async (url, init) => {
    const whole = new URL(url);
    const { host, pathname } = whole;
    const signal = init.signal ?? new AbortController().signal;
    try {
      if (pathname === "/v1/cluster") return await members(sockets, host, signal);
      if (pathname === "/livez") {
        return await sockets.call(
          host,
          { kind: "leader" },
          () => new Response(),
          signal,
          true,
        );
      }
      const request = toCallRequest(whole, init);
      const response = new CallAnswer(request);
      return await asResponseToCall(
        whole,
        await sockets.call(host, request, (message) => response.add(message), signal),
      );
    } catch (error) {
      // Socket errors are rethrown for the client to classify.
      if (isWalraftError(error)) return errorResponse(error);
      throw error;
    }
  };
}

/** Returns the leader and the other nodes, identified by their dqlite addresses. */
async function members(sockets: WireSockets, host: string, signal: AbortSignal): Promise<Response> {
  const leader = await sockets.call(
    host,
    { kind: "leader" },
    (response) => response.kind === "node" ? response : undefined,
    signal,
  );
  const nodes = await sockets.call(
    host,
    { kind: "cluster", format: 1 },
    (response) => response.kind === "nodes" ? response.nodes : undefined,
    signal,
  );
  return Response.json({
    leader_id: Number(leader.nodeId) || null,
    leader_http_address: leader.address,
    members: nodes.map(({ nodeId, address }) => ({ id: Number(nodeId), http_address: address })),
  });
}

async function dialDeno(hostname: string, port: number): Promise<WireSocket> {
  const socket = await Deno.connect({ hostname, port });
  socket.setNoDelay(true);
  return socket;
}

function toUrl(address: string): string {
  const trimmed = address.trim();
  if (/^(\[[^\]]+\]|[^:/@[\]]+):\d{1,5}$/.test(trimmed)) return `http://${trimmed}`;
  throw invalidArgument(`Cannot use "${trimmed}" as an address: it must be HOST:PORT`);
}
