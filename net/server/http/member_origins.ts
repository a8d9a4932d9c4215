import { isLocalName } from "./auth.ts";
import { isLoopback } from "../../common/host_port.ts";

export type Scheme = "http" | "https";

export interface MemberOriginsOptions {
  /** `HOST:PORT` of the members. */
  readonly addresses: readonly string[];
  /** By which members speak HTTP. */
  readonly schemes: readonly Scheme[];
  /** Nobody needs a token: names whose meaning others decide are left out, as in `requireLocalClient`. */
  readonly isOpen: boolean;
  readonly allowsProxies: boolean;
}

/** All names of the same machine. */
const LOOPBACK = ["127.0.0.1", "localhost", "[::1]"];

/**
 * Origins of the pages that members serve, as browsers name them. A page opened at `localhost:4001` has another origin than one
 * at `127.0.0.1:4001`, so a member on loopback has several. Other ports of the machine have none.
 */
export function memberOrigins(options: MemberOriginsOptions): readonly string[] {
  const { addresses, schemes, isOpen, allowsProxies } = options;
  return addresses.flatMap((address) => {
    const colon = address.lastIndexOf(":");
    const [host, port] = [address.slice(0, colon), address.slice(colon)];
    if (isOpen && !isLocalName(host, allowsProxies)) return [];
    const names = isLoopback(host) ? LOOPBACK : [host];
    return schemes.flatMap((scheme) => names.flatMap((name) => originOf(`${scheme}://${name}${port}`)));
  });
}

/** Without the usual port and in lower case. None for what is no address. */
function originOf(url: string): readonly string[] {
  return URL.canParse(url) ? [new URL(url).origin] : [];
}
