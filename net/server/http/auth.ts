import { NodeError } from "../../../core/base/errors.ts";
import { isLoopback } from "../../common/host_port.ts";
import type { HttpRequest } from "./http_message.ts";

const SCHEME = /^bearer +(\S+)$/i;

/** Undefined also for a header that holds none: some clients send "Bearer" alone when they were given no token. */
export function bearerToken({ headers }: Pick<HttpRequest, "headers">): string | undefined {
  return SCHEME.exec(headers.get("authorization") ?? "")?.[1];
}

const IP_ADDRESS = /^([0-9.]+|\[[0-9a-f:.]+\])$/i;

/** Names by which a node without a token may be called: a web page can make no other meaning of them. */
export function isLocalName(hostname: string, allowsProxies: boolean): boolean {
  return isLoopback(hostname) || (allowsProxies && IP_ADDRESS.test(hostname));
}

/** What proxies add to a request. */
const PROXY_HEADERS = [
  "forwarded",
  "via",
  "x-forwarded-for",
  "x-forwarded-host",
  "x-forwarded-proto",
  "x-forwarded-server",
  "x-real-ip",
];

/**
 * Without a token the listener is on loopback, and whoever reaches it may do everything. That is meant for the programs of
 * this machine. Throws NodeError for a request that a proxy or a foreign web page sent.
 *
 * @param allowsProxies a proxy may forward requests and use any address; names of web pages are refused all the same
 */
export function requireLocalClient({ version, headers }: HttpRequest, allowsProxies: boolean): void {
  // nginx adds no header unless it is told to, but speaks HTTP/1.0, which other clients gave up long ago.
  const sign = version === "1.0" ? "HTTP/1.0" : PROXY_HEADERS.find((name) => headers.has(name));
  if (sign !== undefined && !allowsProxies) {
    throw new NodeError(
      "unauthorized",
      `Cannot serve a request that a proxy forwarded (${sign}): this node has no token, so whoever reaches the ` +
        "proxy could read and change all data; start the node with --token",
    );
  }
  // A page can make its own name resolve to 127.0.0.1 (DNS rebinding) and would pass as the same origin. A proxy may pass
  // on the name or address that it was called by.
  const hostname = (headers.get("host") ?? "").replace(/:[0-9]*$/, "");
  if (isLocalName(hostname, allowsProxies)) return;
  throw new NodeError(
    "bad_request",
    `Cannot serve host ${hostname.slice(0, 100)} without a token: set --token, or use 127.0.0.1 or localhost`,
    { field: "host" },
  );
}
