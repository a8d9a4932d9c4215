import { type RequestParts, RequestTemplate } from "../../net/cli/bench/request_template.ts";

/** Encodes a request that has no slots, for a node on this machine. */
export function prepareRequest(
  path: string,
  body: unknown,
  headers: RequestParts["headers"] = {},
): Uint8Array {
  return new RequestTemplate({ path, headers, body: [JSON.stringify(body)] }).next();
}
