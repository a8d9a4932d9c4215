/**
 * Probes a node whose connection pool is full. In Node.js, an application can limit the pool behind `fetch`, and a
 * probe then waits for the calls that it should check. undici's diagnostics channels show that for any pool, even one
 * inside a custom `fetch`. They also provide the pool's connector, which has its certificates and its proxy.
 */

interface Socket {
  on(event: "close" | "data" | "error", listener: (value: unknown) => void): unknown;
  write(text: string): void;
  destroy(): void;
}

interface PoolRequest {
  readonly origin: unknown;
  readonly path: string;
  readonly completed: boolean;
}

interface Connection {
  readonly socket: Socket;
  readonly connectParams: object;
  connector(params: object, done: (error: unknown, socket?: Socket) => void): Partial<Socket> | undefined;
  /** The latest request that was sent. */
  request?: PoolRequest | undefined;
}

interface Channels {
  subscribe(name: string, listener: (message: unknown) => void): void;
}

interface NodeProcess {
  readonly versions?: { readonly undici?: string };
  getBuiltinModule?(name: "node:diagnostics_channel"): Channels;
}

/** The open connections of this process. */
const connections = new Map<Socket, Connection>();

export function watchConnections(channels: Channels | undefined): void {
  channels?.subscribe("undici:client:connected", (message) => {
    const { socket, connector, connectParams } = message as Connection;
    connections.set(socket, { socket, connector, connectParams });
    socket.on("close", () => connections.delete(socket));
  });
  channels?.subscribe("undici:client:sendHeaders", (message) => {
    const { socket, request } = message as Connection;
    const connection = connections.get(socket);
    if (connection !== undefined) connection.request = request;
  });
}

const { process: node } = globalThis as { readonly process?: NodeProcess };
/** Undefined in other runtimes. */
export const UNDICI_CHANNELS: Channels | undefined = node?.versions?.undici
  ? node.getBuiltinModule?.("node:diagnostics_channel")
  : undefined;
// This cannot wait for the first client, which may reuse a connection that the application opened.
watchConnections(UNDICI_CHANNELS);

/**
 * Requests `/livez` on a new connection, if the node's connections are busy and none of them carries a probe. A probe
 * that was sent is not repeated, because its loss shows that the pool's connections are dead.
 * @returns whether it did so
 */
export function probeBesidePool(url: string, signal: AbortSignal, onResponse: () => void): boolean {
  const { origin, host, pathname } = new URL(`${url}/livez`);
  const busy = [...connections.values()].filter(({ request }) =>
    request?.completed === false && String(request.origin).replace(/\/$/, "") === origin
  );
  if (busy.length === 0 || busy.some(({ request }) => request!.path === pathname)) return false;
  const request = `GET ${pathname} HTTP/1.1\r\nhost: ${host}\r\nconnection: close\r\n\r\n`;
  // If this fails, the probe in the pool decides.
  send(busy[0]!, request, signal).then(onResponse, () => {});
  return true;
}

/** Resolves when an HTTP response begins. The signal closes the connection. */
function send({ connector, connectParams }: Connection, request: string, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const connecting = connector(connectParams, (error, socket) => {
      if (!socket) return reject(error);
      socket.on("error", reject);
      if (signal.aborted) return socket.destroy();
      signal.addEventListener("abort", () => socket.destroy());
      // An HTTP/2 proxy sends its settings even if the node is dead.
      socket.on("data", (bytes) => String(bytes).startsWith("HTTP/") && resolve());
      socket.write(request);
    });
    signal.addEventListener("abort", () => connecting?.destroy?.());
  });
}
