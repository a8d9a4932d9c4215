import type { Consumer } from "../../../../core/service/consumers.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import { AcknowledgeQuery } from "../../api/schemas.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";

/** `GET /v1/databases/{database}/consumers` */
export async function listConsumers(exchange: Exchange): Promise<HttpResponse> {
  const consumers = await exchange.node.listConsumers(exchange.database, exchange.timeoutMs);
  return exchange.respond(200, { consumers: consumers.map(toBody) } satisfies ResponseBody<"ConsumerList">);
}

/** `PUT /v1/databases/{database}/consumers/{consumer}` */
export async function acknowledge(exchange: Exchange): Promise<HttpResponse> {
  const { node, database, consumer } = exchange;
  const { position, timeout_ms: timeoutMs } = exchange.query(AcknowledgeQuery);
  return exchange.respond(200, toBody(await node.acknowledge(database, consumer, position, timeoutMs)));
}

/** `DELETE /v1/databases/{database}/consumers/{consumer}` */
export async function deleteConsumer(exchange: Exchange): Promise<HttpResponse> {
  const deleted = await exchange.node.deleteConsumer(
    exchange.database,
    exchange.consumer,
    exchange.timeoutMs,
  );
  return exchange.respond(200, { deleted } satisfies ResponseBody<"ConsumerDeletion">);
}

function toBody(
  { name, position, updatedMs, lagBytes, lagMs, isExpired }: Consumer,
): ResponseBody<"Consumer"> {
  const updated = new Date(updatedMs).toISOString();
  return { name, position, updated, lag_bytes: lagBytes, lag_ms: lagMs, expired: isExpired };
}
