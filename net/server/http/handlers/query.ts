import type { QueryRequest, QueryResponse } from "../../../../core/service/sql.ts";
import { QueryRequestBody } from "../../api/schemas.ts";
import { acceptsCsv, acceptsEvents } from "../response_encoding.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";
import { withPlace } from "../../../common/error_position.ts";
import { streamQuery } from "./live.ts";

const CSV_HEADER = "content-type: text/csv; charset=utf-8; header=present";

/** `POST /v1/databases/{database}/query`. The query stops when the client disconnects. */
export async function query(exchange: Exchange): Promise<HttpResponse> {
  const database = exchange.database;
  const body = await exchange.body(QueryRequestBody);
  const accept = exchange.request.headers.get("accept");
  const request: QueryRequest = {
    database,
    sql: body.sql,
    parameters: body.params,
    level: body.level,
    index: body.index,
    maxAgeMs: body.max_age_ms,
    asOf: body.asOf,
    timeoutMs: body.timeout_ms,
    format: acceptsCsv(accept) ? "csv" : exchange.format,
    rowShape: body.rows,
  };
  if (acceptsEvents(accept)) return await streamQuery(exchange, { ...request, format: "json" });
  return await handleQuery(exchange, request);
}

export async function handleQuery(exchange: Exchange, request: QueryRequest): Promise<HttpResponse> {
  let response: QueryResponse;
  try {
    response = await exchange.node.query({ ...request, signal: exchange.request.signal });
  } catch (error) {
    throw withPlace(error, [request]);
  }
  const rejection = exchange.deps.metrics.responses.queryRejection(response.fields.bytes.length);
  if (rejection !== undefined) throw rejection;
  if (request.format === "csv") {
    const [, ...headers] = exchange.headers(response.index);
    return { status: 200, headers: [CSV_HEADER, ...headers], body: [response.fields.bytes] };
  }
  const ageMs = response.ageMs === Infinity ? undefined : response.ageMs;
  const facts = { index: response.index, level: request.level, age_ms: ageMs, time_ms: exchange.elapsedMs };
  return exchange.spliced(response.fields, facts, response.index);
}
