import { NO_DATABASE } from "../../../core/base/resources/shared_budget.ts";
import type { HttpRequest } from "./http_message.ts";

const PREFIX = "/v1/databases/";
/** libSQL's endpoints at the root URL, which select their database with a header. */
const ROOT_ENDPOINT = /^\/(?:$|\/?(?:v1\/(?:execute|batch)$|v[23]))/;

/** Returns the database whose share of the memory budgets a request and its response use. The name is not validated. */
export function chargedDatabase({ path, headers }: Pick<HttpRequest, "path" | "headers">): string {
  if (!path.startsWith(PREFIX)) {
    return ROOT_ENDPOINT.test(path) ? headers.get("x-namespace") ?? "main" : NO_DATABASE;
  }
  const end = path.indexOf("/", PREFIX.length);
  return path.slice(PREFIX.length, end < 0 ? undefined : end);
}
