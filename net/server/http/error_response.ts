import type { NodeError } from "../../../core/base/errors.ts";
import { HTTP_STATUS, toErrorBody } from "../../common/error_body.ts";
import { type BodyFormat, encodeBody, mediaHeader } from "./response_encoding.ts";
import type { HttpResponse } from "./http_message.ts";

/** Seconds after which a client may try again where the refusal is about load, leadership or a rate. */
const RETRY_AFTER = "retry-after: 1";

/** The one form of an error: `{error: {code, message, retry, may_have_committed, …}}` with its status. */
export function errorResponse(error: NodeError, format: BodyFormat): HttpResponse {
  const status = HTTP_STATUS[error.code];
  const headers = [mediaHeader(format)];
  if (status === 503 || status === 429) headers.push(RETRY_AFTER);
  if (status === 401) headers.push("www-authenticate: Bearer");
  return { status, headers, body: [encodeBody(toErrorBody(error), format)] };
}
