import { NodeError } from "../../../core/base/errors.ts";
import { isLoopback } from "../../common/host_port.ts";
import type { HttpRequest } from "./http_message.ts";

const SCHEME = /^bearer +(\S+)$/i;

/**
 * Returns the bearer token, or undefined if there is none. Some clients send a bare "Bearer" when they have
 * no token.
 */
export function bearerToken({ headers }: Pick<HttpRequest, "headers">): string | undefined {
  return SCHEME.exec(headers.get("authorization") ?? "")?.[1];
}

const IP_ADDRESS = /^([0-9.]+|\[[0-9a-f:.]+\])$/i;

/**
 * Whether this host name is accepted when authentication is off. Only names that are immune to DNS rebinding
 * are accepted.
 */
export function isLocalName(hostname: string, allowsProxies: boolean): boolean {
  return isLoopback(hostname) || (allowsProxies && IP_ADDRESS.test(hostname));
}

/** Headers that indicate a proxied request. */
const PROXY_HEADERS = [
  "forwarded",
  "via",
  "x-forwarded-for",
  "x-forwarded-host",
  "x-forwarded-proto",
  "x-forwarded-server",
  "x-real-ip",
];

/** Returns what shows that a proxy forwarded the request, or undefined. */
export function proxySign({ version, headers }: HttpRequest): string | undefined {
  // By default, nginx uses HTTP/1.0 and adds no proxy header. Other clients no longer use that version.
  return version === "1.0" ? "HTTP/1.0" : PROXY_HEADERS.find((name) => headers.has(name));
}

/**
 * Throws NodeError if a request came from a proxy or a third-party web page. A node without a token listens
 * on loopback and grants full access. Only local programs should be able to use such a node.
 * @param allowsProxies if true, proxied requests are accepted and the host header may contain any IP address.
 * Domain names are still rejected.
 */
export function requireLocalClient(request: HttpRequest, allowsProxies: boolean): void {
  const sign = proxySign(request);
  if (sign !== undefined && !allowsProxies) {
    throw new NodeError(
      "unauthorized",
      `Cannot serve a request that a proxy forwarded (${sign}): this node has no token, so anyone who can reach the ` +
        "proxy could read and change all data; start the node with --token",
    );
  }
  // Check the host header for two reasons. First, a web page can make its own domain resolve to 127.0.0.1 and
  // so appear to be same-origin (DNS rebinding). Second, a proxy may pass on the host header that it received
  // from its client.
  const hostname = (request.headers.get("host") ?? "").replace(/:[0-9]*$/, "");
  if (isLocalName(hostname, allowsProxies)) return;
  throw new NodeError(
    "bad_request",
    `Cannot serve host ${hostname.slice(0, 100)} without a token: set --token, or use 127.0.0.1 or localhost`,
    { field: "host" },
  );
}
