import { NodeError } from "../../../core/base/errors.ts";
import type { Route } from "../api/route.ts";
import { ROUTES } from "../api/routes.ts";

export interface RouteMatch {
  readonly route: Route;
  /** The first variable segment, decoded. Empty if the path has none. */
  readonly variable: string;
  /** Any further variable segments, joined with slashes. */
  readonly inner: string;
}

/** The routes by path pattern and method. In a pattern, `*` replaces each variable segment. */
const TABLE = new Map<string, Map<string, Route>>();
for (const route of ROUTES) {
  const pattern = route.path.replace(/\{[a-z]+\}/g, "*");
  const methods = TABLE.get(pattern) ?? new Map<string, Route>();
  TABLE.set(pattern, methods.set(route.method, route));
}

/** The path prefixes that are followed by a variable segment. */
const VARIABLE_DIRECTORIES = ["/v1/databases/", "/v1/cluster/members/", "/v1/tokens/", "/v1/links/"] as const;

/**
 * Finds the route for a request. HEAD is served as GET, and a trailing slash is ignored except on DELETE.
 * Throws NodeError not_found or method_not_allowed; see `allowedMethods`.
 */
export function matchRoute(method: string, given: string): RouteMatch {
  const match = findRoute(method, given);
  if (match === undefined) throw unknownRoute(method, given);
  return match;
}

export function unknownRoute(method: string, given: string): NodeError {
  const message = `There is no ${
    clip(withoutLastSlash(given, method))
  }; see /v1/openapi.json for the list of routes`;
  return new NodeError("not_found", message, { unrecognized: "route" });
}

/** Like `matchRoute`, but returns undefined for an unknown path. An extension may serve it, and an error is costly. */
export function findRoute(method: string, given: string): RouteMatch | undefined {
  const path = withoutLastSlash(given, method);
  const { methods, variable, inner } = lookUp(path);
  if (methods === undefined) return undefined;
  const route = methods.get(method === "HEAD" ? "GET" : method);
  if (route === undefined) {
    throw new NodeError(
      "method_not_allowed",
      `Cannot ${clip(method)} ${clip(path)}: use ${allowedMethods(path).join(", ")}`,
    );
  }
  return { route, variable: decodeSegment(variable), inner: decodeSegment(inner) };
}

/** Returns a path's methods for the allow header, or an empty list for an unknown path. */
export function allowedMethods(path: string): string[] {
  const names = [...lookUp(withoutLastSlash(path)).methods?.keys() ?? []];
  return names.includes("GET") ? [...names, "HEAD"] : names;
}

interface Found extends Omit<RouteMatch, "route"> {
  readonly methods: Map<string, Route> | undefined;
}

/**
 * Removes a trailing slash, except on DELETE. A client may accidentally send an empty name as the last
 * segment. Removing the slash would then delete the parent resource.
 */
function withoutLastSlash(path: string, method?: string): string {
  return method !== "DELETE" && path.length > 1 && path.endsWith("/") ? path.slice(0, -1) : path;
}

function lookUp(path: string): Found {
  for (const directory of VARIABLE_DIRECTORIES) {
    if (!path.startsWith(directory)) continue;
    const slash = path.indexOf("/", directory.length);
    const end = slash < 0 ? path.length : slash;
    const [variable, rest] = [path.slice(directory.length, end), path.slice(end)];
    if (variable === "") break;
    const innerAt = rest.indexOf("/", 1) + 1;
    const inner = innerAt === 0 ? "" : rest.slice(innerAt);
    if (innerAt > 0 && /^$|^\/|\/$|\/\//.test(inner)) break;
    const pattern = innerAt === 0 ? rest : rest.slice(0, innerAt) + inner.replace(/[^/]+/g, "*");
    return { methods: TABLE.get(`${directory}*${pattern}`), variable, inner };
  }
  return { methods: TABLE.get(path), variable: "", inner: "" };
}

/** @throws NodeError bad_request */
export function decodeSegment(segment: string): string {
  if (!segment.includes("%")) return segment;
  try {
    return decodeURIComponent(segment);
  } catch {
    throw new NodeError("bad_request", `Cannot decode the path segment ${clip(segment)}`, { field: "path" });
  }
}

/** Truncates untrusted input before it goes into an error message. */
function clip(text: string): string {
  return text.length <= 100 ? text : `${text.slice(0, 100)}…`;
}
