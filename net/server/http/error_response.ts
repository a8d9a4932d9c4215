import type { NodeError } from "../../../core/base/errors.ts";
import { HTTP_STATUS, toErrorBody } from "../../common/error_body.ts";
import { type BodyFormat, encodeBody, mediaHeader } from "./response_encoding.ts";
import type { HttpResponse } from "./http_message.ts";
import { withTimeoutAdvice } from "../sessions/timeout_setting.ts";

/** The retry delay, in seconds, for errors caused by load, leadership changes or rate limits. */
const RETRY_AFTER = "retry-after: 1";

/**
 * Builds the standard error response: `{error: {code, message, retry, may_have_committed, …}}` with the
 * code's HTTP status.
 */
export function errorResponse(error: NodeError, format: BodyFormat): HttpResponse {
  const status = HTTP_STATUS[error.code];
  const headers = [mediaHeader(format)];
  if (status === 503 || status === 429) headers.push(RETRY_AFTER);
  if (status === 401) headers.push("www-authenticate: Bearer");
  const body = toErrorBody(withTimeoutAdvice(error, "timeout_ms"));
  return { status, headers, body: [encodeBody(body, format)] };
}
