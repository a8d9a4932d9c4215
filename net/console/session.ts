import { type Client, type ClusterInfo, connect, type Fetch, type Me } from "../client/mod.ts";
import { may, mayCall, type Principal, type Right } from "../common/principal.ts";
import { ClusterWatch } from "./cluster/cluster_watch.ts";

const TOKEN_KEY = "walraft-token";
/** The timeout for status requests. A healthy node responds within milliseconds. */
const ASK_MS_MAX = 1_500;

/** The props passed to every view. */
export interface ViewProps {
  /** The client, which fails over to another node when one dies. */
  readonly client: Client;
  /** The selected database, or undefined if there is none. */
  readonly database: string | undefined;
  /** The point in time being viewed, as a time or a log index. It is undefined when viewing the current state. */
  readonly asOf: string | number | undefined;
  /** The token's permissions. Use `hasPermission` to decide which actions to offer. */
  readonly me: Me;
  /** Reloads the database list. Call it after creating, dropping or replacing a database. */
  readonly onDatabasesChanged: () => void;
  /** Sets `asOf` for all views. */
  readonly onPointInTimeChanged: (pointInTime: ViewProps["asOf"]) => void;
}

export function hasPermission(me: Me, right: Right, database: string): boolean {
  return may(toPrincipal(me), right, database);
}

/** Whether the token can call a module's write procedures. */
export function hasCallPermission(me: Me, module: string, database: string): boolean {
  return mayCall(toPrincipal(me), module, database);
}

function toPrincipal({ tokenId, role, grants }: Me): Principal {
  return { id: tokenId, role, grants };
}

/** Returns the token, which is stored until the tab closes and is sent only to cluster nodes. */
export function storedToken(): string | undefined {
  return sessionStorage.getItem(TOKEN_KEY) ?? undefined;
}

export function storeToken(token: string | undefined): void {
  if (token === undefined) sessionStorage.removeItem(TOKEN_KEY);
  else sessionStorage.setItem(TOKEN_KEY, token);
}

/**
 * Creates the console's client.
 * @param watch redirects requests away from unreachable nodes, because a write sent to such a node would have
 * an unknown outcome
 * @param send a replacement for `fetch`
 */
export function clientFor(
  token: string | undefined,
  watch: ClusterWatch,
  send: Fetch = (url, init) => fetch(url, init),
): Client {
  const detour: Fetch = (url, init) => send(watch.detour(url), init);
  return connect(location.origin, { fetch: detour, ...(token === undefined ? {} : { token }) });
}

export function watchFor(token: string | undefined): ClusterWatch {
  const clients = new Map<string, Client>();
  const ask = (url: string): Promise<ClusterInfo> => {
    const once = { discover: false, attemptsMax: 1, timeoutMs: ASK_MS_MAX };
    const client = clients.get(url) ?? connect(url, token === undefined ? once : { ...once, token });
    clients.set(url, client);
    return client.cluster();
  };
  // Any response proves that the node is alive, so an opaque cross-origin response is enough.
  const isAlive = (url: string): Promise<boolean> => {
    const signal = AbortSignal.timeout(ASK_MS_MAX);
    return fetch(`${url}/livez`, { mode: "no-cors", cache: "no-store", signal }).then(() => true);
  };
  return new ClusterWatch({ origin: location.origin, ask, isAlive, nowMs: Date.now });
}
