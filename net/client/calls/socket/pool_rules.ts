/** Detects settings of an undici dispatcher that apply to each request, and that a socket's calls would evade. */
import { IDLE_MS } from "./call_socket.ts";

/** `EnvHttpProxyAgent` contains a `ProxyAgent`, which contains an `Agent`, which contains its options. */
const AGENT_DEPTH_MAX = 3;
/** undici's default. An application that raises it wants no timeout, which is what the socket has. */
const RESPONSE_MS = 300_000;

/** Each option is a rule if it is positive and below this value. */
const RULE_BELOW = {
  // A handshake would also make calls wait for its connection.
  connections: Infinity,
  maxRequestsPerClient: Infinity,
  maxResponseSize: Infinity,
  clientTtl: Infinity,
  headersTimeout: RESPONSE_MS,
  bodyTimeout: RESPONSE_MS,
  keepAliveTimeout: IDLE_MS,
  keepAliveMaxTimeout: IDLE_MS,
} as const;

let checkedDispatcher: object | undefined;
let hasCheckedRules = false;

export function hasPoolRules(dispatcher: object): boolean {
  if (dispatcher === checkedDispatcher) return hasCheckedRules;
  checkedDispatcher = dispatcher;
  return hasCheckedRules = hasOwnFactory(dispatcher) || containsRule(dispatcher, AGENT_DEPTH_MAX);
}

/** A factory can give each origin's pool any limit or interceptor. */
function hasOwnFactory(dispatcher: object): boolean {
  const key = Object.getOwnPropertySymbols(dispatcher).find(({ description }) => description === "factory");
  return key !== undefined && Reflect.get(dispatcher, key)?.name !== "defaultFactory";
}

/** undici keeps an agent's options, and the agents inside a proxy agent, under private symbols. */
function containsRule(value: unknown, depth: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (hasRule(value)) return true;
  return depth > 0 &&
    Object.getOwnPropertySymbols(value).some((key) => containsRule(Reflect.get(value, key), depth - 1));
}

function hasRule(options: object): boolean {
  const get = (name: string) => Reflect.get(options, name);
  // Without pipelining, undici closes the connection after each request.
  if (get("pipelining") === 0) return true;
  return Object.entries(RULE_BELOW).some(([name, limit]) => get(name) > 0 && get(name) < limit);
}
