/** Deno's `fetch` sends even loopback requests to `HTTP_PROXY`, which would see their tokens. */
import { isLoopback, isWildcard } from "../host_port.ts";

export type Fetch = (url: string | URL, init: RequestInit) => Promise<Response>;

/** The reason for aborting a request whose server sends nothing. Other connections to it may be dead too. */
export class Stalled extends Error {}

const PROXY_VARIABLES = ["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"].flatMap((
  name,
) => [name, name.toLowerCase()]);

/** Creates a client that uses no proxy. Deno has no option for that, but reads `NO_PROXY` for each new client. */
export function directClient(options: Deno.CreateHttpClientOptions = {}): Deno.HttpClient {
  if (!hasProxy()) return Deno.createHttpClient(options);
  const before = Deno.env.get("NO_PROXY");
  Deno.env.set("NO_PROXY", "*,0.0.0.0/0,::/0");
  try {
    return Deno.createHttpClient(options);
  } finally {
    if (before === undefined) Deno.env.delete("NO_PROXY");
    else Deno.env.set("NO_PROXY", before);
  }
}

/**
 * Returns a `fetch` that uses the environment's proxy only for other machines. After a request is aborted with
 * `Stalled`, it opens new connections. Deno would keep using a dead HTTP/2 connection, and never pings it.
 */
export function createFetch(options?: Deno.CreateHttpClientOptions): Fetch {
  let remote = options && Deno.createHttpClient({ ...options });
  let local: Deno.HttpClient | undefined;
  const discard = (client: Deno.HttpClient | undefined): void => {
    if (client === remote) remote = Deno.createHttpClient({ ...options });
    else if (client === local) local = undefined;
    else return;
    // Requests in flight keep their connections.
    client?.close();
  };
  return (url, init) => {
    const client = hasProxy() && isLocal(new URL(url)) ? local ??= directClient({ ...options }) : remote;
    const { signal } = init;
    signal?.addEventListener("abort", () => signal.reason instanceof Stalled && discard(client));
    return fetch(url, client === undefined ? init : { ...init, client });
  };
}

/** The node and the CLI use this instead of the global `fetch`. */
export const outgoingFetch: Fetch = createFetch();

function hasProxy(): boolean {
  return PROXY_VARIABLES.some((name) => Deno.env.has(name));
}

function isLocal({ hostname }: URL): boolean {
  const host = hostname.replace(/^\[|[\].]$/g, "");
  return isLoopback(host) || isWildcard(host) || host.endsWith(".localhost");
}
