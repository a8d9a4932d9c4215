/** Deno's `fetch` sends even loopback requests to `HTTP_PROXY`, which would see their tokens. */
import { isLoopback, isWildcard } from "./host_port.ts";

type Fetch = (url: string | URL, init: RequestInit) => Promise<Response>;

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

/** Returns a `fetch` that uses the environment's proxy only for other machines. */
export function createFetch(options?: Deno.CreateHttpClientOptions): Fetch {
  const remote = options && Deno.createHttpClient({ ...options });
  let local: Deno.HttpClient | undefined;
  return (url, init) => {
    const client = hasProxy() && isLocal(new URL(url)) ? local ??= directClient({ ...options }) : remote;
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
