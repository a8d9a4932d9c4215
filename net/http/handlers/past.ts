/** Databases as they were. */
import type { PastMoment, RestoreAsOfAnswer } from "../../../core/service/databases.ts";
import type { AnswerBody } from "../../api/answer_schemas.ts";
import { BranchRequestBody, HistoryQuery, RestoreAsOfRequestBody, toAsOf } from "../../api/schemas.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";

/** `POST /v1/databases/{database}/restore` */
export async function restoreAsOf(exchange: Exchange): Promise<HttpResponse> {
  const { as_of: moment, from, replace, timeout_ms: timeoutMs } = await exchange.body(RestoreAsOfRequestBody);
  const options = { from, asOf: toAsOf(moment), replace, timeoutMs };
  return answerMade(exchange, 200, await exchange.node.restoreAsOf(exchange.database, options));
}

/** `POST /v1/databases/{database}/branches` */
export async function branch(exchange: Exchange): Promise<HttpResponse> {
  const { name, as_of: moment, timeout_ms: timeoutMs } = await exchange.body(BranchRequestBody);
  const asOf = moment === undefined ? undefined : toAsOf(moment);
  const options = { name, asOf, idempotencyKey: exchange.idempotencyKey, timeoutMs };
  return answerMade(exchange, 201, await exchange.node.branch(exchange.database, options));
}

function answerMade(exchange: Exchange, status: 200 | 201, made: RestoreAsOfAnswer): HttpResponse {
  const { index, pages, pageSize, shows } = made;
  const answer: AnswerBody<"RestoreAsOfAnswer"> = {
    index,
    pages,
    page_size: pageSize,
    shows: describeMoment(shows),
    damaged_files: [...shows.damaged],
  };
  return exchange.answer(status, answer, index);
}

export function describeMoment(
  { wallMs, index, source }: PastMoment,
): AnswerBody<"RestoreAsOfAnswer">["shows"] {
  return { time: wallMs === undefined ? null : new Date(wallMs).toISOString(), index: index || null, source };
}

/** `GET /v1/databases/{database}/history` */
export async function history(exchange: Exchange): Promise<HttpResponse> {
  const { until } = exchange.query(HistoryQuery);
  const untilMs = until === undefined ? undefined : Date.parse(until);
  const changes = await exchange.node.changes(exchange.database, untilMs);
  const answer: AnswerBody<"History"> = {
    changes: changes.map(({ wallMs, index, bytes, source }) => ({
      time: new Date(wallMs).toISOString(),
      index: index || null,
      bytes,
      source,
    })),
  };
  return exchange.answer(200, answer);
}
