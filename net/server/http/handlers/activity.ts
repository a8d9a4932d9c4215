import type { ResponseBody } from "../../api/response_schemas.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";

/** `GET /v1/databases/{database}/activity` */
export async function activity(exchange: Exchange): Promise<HttpResponse> {
  const { activities, unreachable } = await exchange.node.activity(exchange.database);
  const body = activities.map(({ id, kind, state, waitsFor, tokenId, ms, stateMs, sql, ...optional }) => ({
    id,
    kind,
    state,
    waits_for: waitsFor ?? null,
    token_id: tokenId ?? null,
    ms: Math.round(ms),
    state_ms: Math.round(stateMs),
    sql,
    ...optional.writtenBytes !== undefined && { written_bytes: optional.writtenBytes },
    ...optional.replicatedBytes !== undefined && { replicated_bytes: optional.replicatedBytes },
    ...optional.isConcurrent && { concurrent: true },
    ...optional.lockReason && { lock_reason: optional.lockReason },
  }));
  return exchange.respond(
    200,
    { activity: body, silent_members: [...unreachable] } satisfies ResponseBody<"Activity">,
  );
}

/** `DELETE /v1/databases/{database}/activity/{id}` */
export async function cancel(exchange: Exchange): Promise<HttpResponse> {
  const outcome = await exchange.node.cancel(exchange.database, exchange.statement);
  return exchange.respond(200, { outcome } satisfies ResponseBody<"CancelAnswer">);
}
