import { Abort } from "../../../../core/base/async/abort.ts";
import { sleep } from "../../../../core/base/async/sleep.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import type { QueryRequest, QueryResponse } from "../../../../core/service/sql.ts";
import { toErrorBody } from "../../../common/error_body.ts";
import { withPlace } from "../../../common/error_position.ts";
import { StreamRequestBody } from "../../api/schemas.ts";
import { ROW_LINES } from "../../sessions/row_lines.ts";
import { spooledParts } from "../../sessions/spooled_parts.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse, ResponseBody } from "../http_message.ts";
import { toQueryRequest } from "./query.ts";

/** `x-accel-buffering` keeps nginx from storing the result a second time. */
const HEADERS = ["content-type: application/x-ndjson", "x-accel-buffering: no"];
/** `fetch` discards unread data when its connection breaks, so a client gets this long to read an error. */
const ERROR_MS = 1_000;
const UTF8 = new TextEncoder();

/** `POST /v1/databases/{database}/stream`. A query whose result exceeds one part runs again, and is spooled. */
export async function stream(exchange: Exchange): Promise<HttpResponse> {
  const request = toQueryRequest(
    exchange,
    exchange.database,
    await exchange.body(StreamRequestBody),
    ROW_LINES,
  );
  let body: ResponseBody;
  try {
    const response = await exchange.node.query(request);
    const rejection = exchange.deps.metrics.responses.queryRejection(
      request.database,
      response.fields.bytes.length,
    );
    if (rejection !== undefined) throw rejection;
    body = [response.fields.bytes, lastLine(response)];
  } catch (error) {
    if (!(error instanceof NodeError) || error.code !== "result_too_large") throw withPlace(error, [request]);
    body = {
      length: undefined,
      chunks: spooledLines(exchange, request),
      pauseMsMax: LIMITS.rowStreamPauseMsMax,
    };
  }
  const [, ...headers] = exchange.headers();
  return { status: 200, headers: [...HEADERS, ...headers], body };
}

async function* spooledLines({ node, deps }: Exchange, request: QueryRequest): AsyncGenerator<Uint8Array> {
  const { clock, metrics: { responses } } = deps;
  const { database } = request;
  const signal = new Abort();
  const abort = (): void => signal.abort();
  request.signal?.addEventListener("abort", abort);
  const spooling = { stallMs: request.timeoutMs, totalMs: Math.max(request.timeoutMs, LIMITS.spoolMsMax) };
  const running = Promise.try(() => node.query({ ...request, spooling, signal }));
  try {
    // Empty lines keep proxies and clients from timing out.
    while (!await endsWithin(clock, running, LIMITS.streamKeepaliveMs)) yield UTF8.encode("\n");
    const response = await running;
    const { bytes, spooled } = response.fields;
    yield bytes;
    if (spooled !== undefined) yield* spooledParts(spooled, { node, responses, database, signal, clock });
    yield lastLine(response);
  } catch (error) {
    if (!(error instanceof NodeError) || signal.aborted) throw error;
    yield lineOf(toErrorBody(error));
    await sleep(clock, ERROR_MS);
    // This cuts the response, so that even a client that parses no line fails.
    throw error;
  } finally {
    request.signal?.removeEventListener("abort", abort);
    abort();
    running.then(({ fields }) => fields.spooled && node.closeSpooled(fields.spooled)).catch(() => {});
  }
}

function endsWithin(clock: Clock, work: Promise<unknown>, ms: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const stopTimer = clock.after(ms, () => resolve(false));
    work.finally(stopTimer).then(() => resolve(true), reject);
  });
}

function lastLine({ index, fields }: QueryResponse): Uint8Array {
  return lineOf({ row_count: fields.outcome?.rowCount, index });
}

function lineOf(value: object): Uint8Array {
  return UTF8.encode(`${JSON.stringify(value)}\n`);
}
