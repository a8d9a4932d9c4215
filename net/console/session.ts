import { type Client, type ClusterInfo, connect, type Fetch, type Me } from "../client/mod.ts";
import { may, mayCall, type Principal, type Right } from "../common/principal.ts";
import { ClusterWatch } from "./cluster/cluster_watch.ts";

const TOKEN_KEY = "walraft-token";
/** A healthy node says how it is within milliseconds. */
const ASK_MS_MAX = 1_500;

/** What every view gets. */
export interface ViewProps {
  /** Goes on at the next member when a node dies. */
  readonly client: Client;
  /** The one chosen; undefined while there is none. */
  readonly database: string | undefined;
  /** A time or a log index: views show the databases as they were then. Undefined: now. */
  readonly moment: string | number | undefined;
  /** What the token may do. `hasRight(me, "write", database)` decides what is offered. */
  readonly me: Me;
  /** Asks again which databases there are: call it after one was created, dropped or replaced. */
  readonly onDatabasesChanged: () => void;
  /** Chooses `moment` for all views. */
  readonly onPointInTimeChanged: (pointInTime: ViewProps["moment"]) => void;
}

export function hasRight(me: Me, right: Right, database: string): boolean {
  return may(toPrincipal(me), right, database);
}

/** Whether the token may call the procedures of a module that write. */
export function hasCallRight(me: Me, module: string, database: string): boolean {
  return mayCall(toPrincipal(me), module, database);
}

function toPrincipal({ tokenId, role, grants }: Me): Principal {
  return { id: tokenId, role, grants };
}

/** Kept as long as the tab lives, and sent to nobody but the nodes. */
export function keptToken(): string | undefined {
  return sessionStorage.getItem(TOKEN_KEY) ?? undefined;
}

export function keepToken(token: string | undefined): void {
  if (token === undefined) sessionStorage.removeItem(TOKEN_KEY);
  else sessionStorage.setItem(TOKEN_KEY, token);
}

/**
 * @param watch knows who is silent: nothing is sent there, because nobody could say what became of it
 * @param send instead of `fetch`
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
  // The answer is of no interest, only that there is one.
  const isAlive = (url: string): Promise<boolean> => {
    const signal = AbortSignal.timeout(ASK_MS_MAX);
    return fetch(`${url}/livez`, { mode: "no-cors", cache: "no-store", signal }).then(() => true);
  };
  return new ClusterWatch({ origin: location.origin, ask, isAlive, nowMs: Date.now });
}
