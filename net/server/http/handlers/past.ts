/** Handlers for point-in-time operations: restore, branch, rollback, resume and history. */
import { NodeError } from "../../../../core/base/errors.ts";
import { undoneName } from "../../../../core/base/names/undone_name.ts";
import type { PointInTimeInfo, RestoreAsOfResponse } from "../../../../core/service/databases.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import {
  BranchRequestBody,
  HistoryQuery,
  RestoreAsOfRequestBody,
  ResumeRequestBody,
  RollbackRequestBody,
  toAsOf,
} from "../../api/schemas.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";

/** `POST /v1/databases/{database}/restore` */
export async function restoreAsOf(exchange: Exchange): Promise<HttpResponse> {
  const { as_of: pointInTime, from, replace, keep_as: keepAs, timeout_ms: timeoutMs } = await exchange.body(
    RestoreAsOfRequestBody,
  );
  if (keepAs !== undefined && !replace) {
    throw new NodeError("bad_request", "Cannot use `keep_as` without `replace`", { field: "keep_as" });
  }
  const options = {
    from,
    asOf: toAsOf(pointInTime),
    replace,
    keepAs,
    idempotencyKey: exchange.adminKey,
    timeoutMs,
  };
  return restoredResponse(exchange, 200, await exchange.copyingNode.restoreAsOf(exchange.database, options));
}

/** `POST /v1/databases/{database}/branches` */
export async function branch(exchange: Exchange): Promise<HttpResponse> {
  const { name, as_of: pointInTime, timeout_ms: timeoutMs } = await exchange.body(BranchRequestBody);
  const asOf = pointInTime === undefined ? undefined : toAsOf(pointInTime);
  const options = { name, asOf, idempotencyKey: exchange.adminKey, timeoutMs };
  const made = await exchange.copyingNode.branch(exchange.database, options);
  return restoredResponse(exchange, 201, made);
}

function restoredResponse(
  exchange: Exchange,
  status: 200 | 201,
  made: RestoreAsOfResponse,
): HttpResponse {
  const { index, pages, pageSize, shows, warnings, isPaused } = made;
  const response: ResponseBody<"RestoreAsOfAnswer"> = {
    index,
    pages,
    page_size: pageSize,
    shows: describePointInTime(shows),
    damaged_files: [...shows.damaged],
    ...warnings && { warnings: [...warnings] },
    ...isPaused && { paused: true },
  };
  return exchange.respond(status, response, index);
}

export function describePointInTime(
  { wallMs, index, source }: PointInTimeInfo,
): ResponseBody<"RestoreAsOfAnswer">["shows"] {
  return { time: wallMs === undefined ? null : new Date(wallMs).toISOString(), index: index || null, source };
}

/**
 * A rollback saves the replaced data under a generated name. This is the maximum number of names to try.
 * Names collide if a database is rolled back more than once in the same second.
 */
const SAME_SECOND_MAX = 20;

/** `POST /v1/databases/{database}/rollback` */
export async function rollback(exchange: Exchange): Promise<HttpResponse> {
  const { as_of: pointInTime, to, keep_as: chosen, paused, timeout_ms: timeoutMs } = await exchange.body(
    RollbackRequestBody,
  );
  const { database, adminKey: idempotencyKey, deps: { clock } } = exchange;
  if ((pointInTime === undefined) === (to === undefined)) {
    const message =
      `Cannot roll back ${database}: specify either \`as_of\` (a point in time) or \`to\` (a database)`;
    throw new NodeError("bad_request", message, { field: "as_of" });
  }
  const target = to === undefined ? toAsOf(pointInTime as number | string) : { database: to };
  for (let count = 1;; count++) {
    const keepAs = chosen ?? undoneName(database, clock.wallMs(), count);
    try {
      const options = {
        target,
        keepAs,
        isNameGenerated: chosen === undefined,
        isPaused: paused,
        idempotencyKey,
        timeoutMs,
      };
      const { index, shows, keptAs = keepAs } = await exchange.copyingNode.rollback(database, options);
      // The rollback has committed, so this call must not fail the request.
      const described = await exchange.node.describeDatabase(database).catch(() => undefined);
      const response: ResponseBody<"RollbackAnswer"> = {
        index,
        kept_as: keptAs,
        shows: shows === undefined ? null : describePointInTime(shows),
        damaged_files: [...shows?.damaged ?? []],
        ...described?.isPaused && { paused: true },
      };
      return exchange.respond(200, response, index);
    } catch (error) {
      const isTaken = error instanceof NodeError && error.code === "database_exists";
      if (!isTaken || chosen !== undefined || count === SAME_SECOND_MAX) throw error;
    }
  }
}

/** `POST /v1/databases/{database}/resume` */
export async function resume(exchange: Exchange): Promise<HttpResponse> {
  const { confirm, timeout_ms: timeoutMs } = await exchange.body(ResumeRequestBody);
  const { database, node } = exchange;
  const respond = (wasPaused: boolean): HttpResponse =>
    exchange.respond(200, { was_paused: wasPaused } satisfies ResponseBody<"Resumed">);
  const claim = confirm ? undefined : exchange.deps.access.claimFor(database);
  if (claim === undefined) return respond(await node.resume(database, timeoutMs));
  if (!(await node.describeDatabase(database)).isPaused) return respond(false);
  throw new NodeError(
    "bad_request",
    `Cannot resume ${database} without \`confirm\`: end users whose "${claim}" claim selects it could then call its procedures`,
    { field: "confirm" },
  );
}

/** `GET /v1/databases/{database}/history` */
export async function history(exchange: Exchange): Promise<HttpResponse> {
  const { until, entries: countMax, last_index: lastIndex } = exchange.query(HistoryQuery);
  if (countMax === undefined ? lastIndex !== undefined : until !== undefined) {
    const message = "Cannot list the history: specify until without entries, or last_index with entries";
    throw new NodeError("bad_request", message, { field: "query.entries" });
  }
  const entries = countMax === undefined ? undefined : { countMax, lastIndex };
  const untilMs = until === undefined ? undefined : Date.parse(until);
  const changes = await exchange.node.changes(exchange.database, untilMs, undefined, entries);
  const response: ResponseBody<"History"> = {
    changes: changes.map(({ wallMs, index, bytes, source, transactions }) => ({
      time: new Date(wallMs).toISOString(),
      index: index || null,
      bytes,
      source,
      ...transactions !== undefined && { transactions: transactions || null },
    })),
  };
  return exchange.respond(200, response);
}
