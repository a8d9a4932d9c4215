import { NodeError } from "../../../../core/base/errors.ts";
import type { Erasure } from "../../../../core/service/erasure.ts";
import { ErasureRequestBody, TimeoutQuery } from "../../api/schemas.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";

/** `POST /v1/databases/{database}/erasure` */
export async function erase(exchange: Exchange): Promise<HttpResponse> {
  const { timeout_ms: timeoutMs } = await exchange.body(ErasureRequestBody);
  return exchange.respond(
    200,
    toBody(await exchange.node.erase(exchange.database, timeoutMs, exchange.adminKey)),
  );
}

/** `GET /v1/databases/{database}/erasure` */
export async function erasure(exchange: Exchange): Promise<HttpResponse> {
  const { database, node } = exchange;
  const found = await node.erasure(database, exchange.query(TimeoutQuery).timeout_ms);
  if (found !== null) return exchange.respond(200, toBody(found));
  throw new NodeError("not_found", `No erasure of ${database} is on record; begin one with walraft erase`);
}

function toBody(erasure: Erasure): ResponseBody<"Erasure"> {
  const { beganMs, isDropped, isDone, database, archive, members, copies = [], logExpiresMs } = erasure;
  return {
    began: new Date(beganMs).toISOString(),
    dropped: isDropped,
    done: isDone,
    database,
    archive: archive ?? null,
    members: [...members],
    copies: copies.map(({ isDropped, isCertain, isForeign, ...copy }) => ({
      ...copy,
      dropped: isDropped,
      certain: isCertain,
      foreign: isForeign,
    })),
    log_expires: logExpiresMs === undefined ? null : new Date(logExpiresMs).toISOString(),
  };
}
