import { LIMITS } from "../../../core/base/limits.ts";
import type { HttpRequest } from "../http/http_message.ts";
import { acceptsEvents } from "../http/response_encoding.ts";

const OWN_PATH = /^\/v1\/databases\/[^/]+\/(?:query|execute|batch)$/;

/**
 * Whether a serving process handles the request itself. It relays those that need state in the main process: a
 * budget for a large or compressed body, a live query, or the cluster's origins for a web page.
 */
export function isOwn(request: HttpRequest): boolean {
  const { method, path, headers, repeated, question } = request;
  if (question !== undefined) return true;
  if (repeated !== undefined) return !headers.has("origin");
  return method === "POST" && OWN_PATH.test(path) &&
    (request.body.length ?? Infinity) <= LIMITS.connectionBufferBytes &&
    !headers.has("content-encoding") && !headers.has("origin") && !acceptsEvents(headers.get("accept"));
}
