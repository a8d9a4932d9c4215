/** Live queries as server-sent events. */
import { callText } from "../../../../core/sql_text/call_statement.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import type { LiveRequest } from "../../../../core/service/live.ts";
import type { QueryRequest } from "../../../../core/service/sql.ts";
import { toErrorBody } from "../../../common/error_body.ts";
import { LiveRequestBody } from "../../api/schemas.ts";
import { LatestResults, type Outcome } from "../../waits/latest_results.ts";
import type { ServerEvent } from "../event_streams.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";
import { spliceFields } from "../response_encoding.ts";

/**
 * `POST /v1/live`. Each event names its subscription by its position in the request. An error ends only that
 * subscription.
 */
export async function subscribe(exchange: Exchange): Promise<HttpResponse> {
  const { subscriptions, index, timeout_ms: timeoutMs } = await exchange.body(LiveRequestBody);
  const requests = subscriptions.map((each): LiveRequest => ({
    database: each.database,
    hash: each.hash,
    minIndex: each.index,
    timeoutMs,
    // A resumed subscription only has to continue where it left off, which needs no quorum round trip.
    ...(each.hash === undefined && each.index === undefined
      ? { level: "linearizable" }
      : { level: "index", index: Math.max(index, each.index ?? 0), isResumed: true }),
    ...("call" in each
      ? {
        sql: callText(...each.call.split(".") as [string, string]),
        parameters: [each.input],
        format: "procedure_json",
        rowShape: "arrays",
      }
      : { sql: each.sql, parameters: each.params, format: "json", rowShape: each.rows }),
  }));
  const results = new LatestResults(exchange.node, requests, exchange.deps.metrics.memory);
  return exchange.deps.streams.respond(exchange, {
    next: async () =>
      (await results.take())?.map((taken) => ({
        ...toEvent(taken),
        database: requests[taken[0]]!.database,
      })),
    close: results.close,
  });
}

function toEvent([subscription, outcome]: readonly [number, Outcome]): ServerEvent {
  if (outcome instanceof NodeError) {
    return { data: [JSON.stringify({ subscription, ...toErrorBody(outcome) })] };
  }
  const { result, index, hash } = outcome;
  return { data: spliceFields(result, { subscription, index, hash }) };
}

/**
 * Streams the results of one query or call. The response begins with the first result, so that an invalid
 * request fails with the usual HTTP status.
 */
export async function streamQuery(exchange: Exchange, request: QueryRequest): Promise<HttpResponse> {
  const { node, deps, request: { signal } } = exchange;
  const results = new LatestResults(node, [resumed(exchange, request)], deps.metrics.memory);
  const take = async (): Promise<ServerEvent[] | undefined> =>
    (await results.take())?.map(([, outcome]) => {
      if (outcome instanceof NodeError) throw outcome;
      return { id: outcome.index, data: spliceFields(outcome.result, { index: outcome.index }) };
    });
  signal.addEventListener("abort", results.close);
  if (signal.aborted) results.close();
  let first = await take().catch((error) => {
    results.close();
    throw error;
  }).finally(() => signal.removeEventListener("abort", results.close));
  if (first === undefined) throw new NodeError("cancelled", "The client disconnected");
  const next = (): Promise<ServerEvent[] | undefined> => {
    const events = first;
    first = undefined;
    return events === undefined ? take() : Promise.resolve(events);
  };
  return deps.streams.respond(exchange, { next, close: results.close });
}

/** Raises the read level so that the first result is not older than `Last-Event-ID`. */
function resumed({ request: { headers } }: Exchange, request: QueryRequest): LiveRequest {
  const id = headers.get("last-event-id") ?? "";
  if (!/^[0-9]{0,15}$/.test(id)) {
    const message = "The header last-event-id must be the id of an event, which is a log index";
    throw new NodeError("bad_request", message, { field: "last-event-id" });
  }
  const { level, index = 0, maxAgeMs } = request;
  if (id === "" || level === "linearizable" || level === "as_of") return request;
  // Only this level guarantees both a minimum index and a maximum age.
  if (maxAgeMs !== undefined) return { ...request, level: "linearizable", maxAgeMs: undefined };
  return { ...request, level: "index", index: Math.max(index, Number(id)), isResumed: Number(id) >= index };
}
