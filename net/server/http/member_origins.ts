import { isLocalName } from "./auth.ts";
import { isLoopback } from "../../common/host_port.ts";

export type Scheme = "http" | "https";

interface MemberOriginsOptions {
  /** The `HOST:PORT` HTTP address of each node. */
  readonly addresses: readonly string[];
  /** The schemes that the nodes serve. */
  readonly schemes: readonly Scheme[];
  /**
   * Whether authentication is off. If so, domain names are excluded to prevent DNS rebinding, as in
   * `requireLocalClient`.
   */
  readonly isOpen: boolean;
  readonly allowsProxies: boolean;
}

/** Equivalent names for the local machine. */
const LOOPBACK = ["127.0.0.1", "localhost", "[::1]"];

/**
 * Returns the browser origins of the pages that the nodes serve. A node on loopback has several origins,
 * because browsers distinguish `localhost:4001` from `127.0.0.1:4001`. Other ports on the same machine are
 * not included.
 */
export function memberOrigins(options: MemberOriginsOptions): readonly string[] {
  const { addresses, schemes, isOpen, allowsProxies } = options;
  return addresses.flatMap((address) => {
    const colon = address.lastIndexOf(":");
    const [host, port] = [address.slice(0, colon), address.slice(colon)];
    if (isOpen && !isLocalName(host, allowsProxies)) return [];
    const names = isLoopback(host) ? [...new Set([...LOOPBACK, host])] : [host];
    return schemes.flatMap((scheme) => names.flatMap((name) => originOf(`${scheme}://${name}${port}`)));
  });
}

/** Returns the normalized origin (lowercase, without a default port), or an empty list if the URL is invalid. */
function originOf(url: string): readonly string[] {
  return URL.canParse(url) ? [new URL(url).origin] : [];
}
