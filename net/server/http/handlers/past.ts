/** Databases as they were. */
import { NodeError } from "../../../../core/base/errors.ts";
import { undoneName } from "../../../../core/base/undone_name.ts";
import type { PastMoment, RestoreAsOfAnswer } from "../../../../core/service/databases.ts";
import type { AnswerBody } from "../../api/answer_schemas.ts";
import {
  BranchRequestBody,
  HistoryQuery,
  RestoreAsOfRequestBody,
  RollbackRequestBody,
  toAsOf,
} from "../../api/schemas.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";

/** `POST /v1/databases/{database}/restore` */
export async function restoreAsOf(exchange: Exchange): Promise<HttpResponse> {
  const { as_of: moment, from, replace, timeout_ms: timeoutMs } = await exchange.body(RestoreAsOfRequestBody);
  const options = { from, asOf: toAsOf(moment), replace, idempotencyKey: exchange.idempotencyKey, timeoutMs };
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

/** Rollbacks of one database within a second that get a name without asking for one. */
const SAME_SECOND_MAX = 20;

/** `POST /v1/databases/{database}/rollback` */
export async function rollback(exchange: Exchange): Promise<HttpResponse> {
  const { as_of: moment, to, keep_as: chosen, timeout_ms: timeoutMs } = await exchange.body(
    RollbackRequestBody,
  );
  const { node, database, idempotencyKey, deps: { clock } } = exchange;
  if ((moment === undefined) === (to === undefined)) {
    const message =
      `Cannot roll back ${database}: the body needs either \`as_of\`, a moment, or \`to\`, a database`;
    throw new NodeError("bad_request", message, { field: "as_of" });
  }
  const target = to === undefined ? toAsOf(moment as number | string) : { database: to };
  for (let count = 1;; count++) {
    const keepAs = chosen ?? undoneName(database, clock.wallMs(), count);
    try {
      const options = { target, keepAs, isNameGenerated: chosen === undefined, idempotencyKey, timeoutMs };
      const { index, shows, keptAs = keepAs } = await node.rollback(database, options);
      const answer: AnswerBody<"RollbackAnswer"> = {
        index,
        kept_as: keptAs,
        shows: shows === undefined ? null : describeMoment(shows),
        damaged_files: [...shows?.damaged ?? []],
      };
      return exchange.answer(200, answer, index);
    } catch (error) {
      const isTaken = error instanceof NodeError && error.code === "database_exists";
      if (!isTaken || chosen !== undefined || count === SAME_SECOND_MAX) throw error;
    }
  }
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
