import type { QueryRequest, QueryResponse } from "../../../../core/service/sql.ts";
import { QueryRequestBody, toLevel } from "../../api/schemas.ts";
import { acceptsCsv, acceptsEvents } from "../response_encoding.ts";
import { SHORT_BYTES_MAX } from "../call_socket/response_queue.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";
import { withPlace } from "../../../common/error_position.ts";
import { streamQuery } from "./live.ts";
import { andThen, attempt, type MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { Output } from "../../api/validate.ts";

const CSV_HEADER = "content-type: text/csv; charset=utf-8; header=present";

/** `POST /v1/databases/{database}/query`. The query stops when the client disconnects. */
export function query(exchange: Exchange): MaybePromise<HttpResponse> {
  const { database } = exchange;
  return andThen(exchange.body(QueryRequestBody), (body) => queryWith(exchange, database, body));
}

function queryWith(
  exchange: Exchange,
  database: string,
  body: Output<typeof QueryRequestBody>,
): MaybePromise<HttpResponse> {
  const accept = exchange.request.headers.get("accept");
  const request = toQueryRequest(exchange, database, body, acceptsCsv(accept) ? "csv" : exchange.format);
  if (acceptsEvents(accept)) return streamQuery(exchange, { ...request, format: "json", signal: undefined });
  return handleQuery(exchange, request);
}

export function toQueryRequest(
  exchange: Exchange,
  database: string,
  body: Output<typeof QueryRequestBody>,
  format: QueryRequest["format"],
): QueryRequest {
  const { level, asOf } = toLevel(body);
  return {
    database,
    sql: body.sql,
    parameters: body.params,
    level,
    index: body.index,
    maxAgeMs: body.max_age_ms,
    asOf,
    timeoutMs: body.timeout_ms,
    format,
    rowShape: body.rows,
    signal: exchange.request.signal,
  };
}

export function handleQuery(exchange: Exchange, request: QueryRequest): MaybePromise<HttpResponse> {
  return attempt(
    () => exchange.node.query(request),
    (response) => respond(exchange, request, response),
    (error) => {
      throw withPlace(error, [request]);
    },
  );
}

function respond(exchange: Exchange, request: QueryRequest, response: QueryResponse): HttpResponse {
  const rejection = exchange.deps.metrics.responses.queryRejection(
    request.database,
    response.fields.bytes.length,
  );
  if (rejection !== undefined) throw rejection;
  const { fields: { bytes }, index } = response;
  const { repeated } = exchange.request;
  // In version 1 of the call socket, a result has no parts.
  if (repeated?.format === request.format && (request.format !== "json" || bytes.length <= SHORT_BYTES_MAX)) {
    const facts = { index, ageMs: response.ageMs, timeMs: exchange.elapsedMs };
    return { status: 200, headers: [], body: [bytes], facts };
  }
  if (request.format === "csv") {
    const [, ...headers] = exchange.headers(response.index);
    return { status: 200, headers: [CSV_HEADER, ...headers], body: [response.fields.bytes] };
  }
  const ageMs = response.ageMs === Infinity ? undefined : response.ageMs;
  const facts = { index: response.index, level: request.level, age_ms: ageMs, time_ms: exchange.elapsedMs };
  return exchange.spliced(response.fields, facts, response.index);
}
