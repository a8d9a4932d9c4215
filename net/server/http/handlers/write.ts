import { fromErrorRecord, NodeError } from "../../../../core/base/errors.ts";
import type { WriteRequest, WriteResponse } from "../../../../core/service/sql.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import { toErrorBody } from "../../../common/error_body.ts";
import { ExecuteRequestBody } from "../../api/schemas.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";
import { requireWhere } from "../../../common/change_guard.ts";
import { requireOutcomes } from "../../../common/principal.ts";
import { withPlace } from "../../../common/error_position.ts";
import { andThen, type MaybePromise } from "../../../../core/base/async/maybe_promise.ts";

/** `POST /v1/databases/{database}/execute` */
export function execute(exchange: Exchange): MaybePromise<HttpResponse> {
  const database = exchange.database;
  return andThen(exchange.body(ExecuteRequestBody), (body) => {
    if (body.guard) requireWhere([body]);
    return write(exchange, {
      database,
      kind: "execute",
      statements: [{ sql: body.sql, parameters: body.params }],
      ...optionsOf(exchange, body),
      timeoutMs: body.timeout_ms,
      format: exchange.format,
      rowShape: body.rows,
    });
  });
}

/** `POST /v1/databases/{database}/batch` */
export async function batch(exchange: Exchange): Promise<HttpResponse> {
  const database = exchange.database;
  const body = await exchange.batch();
  if (body.guard) requireWhere(body.statements);
  return await write(exchange, {
    database,
    kind: "batch",
    statements: body.statements.map(({ sql, params }) => ({ sql, parameters: params })),
    ...(body.foreign_keys === "on" ? {} : {
      client: { foreignKeys: false, checksForeignKeys: body.foreign_keys === "off" },
    }),
    ...optionsOf(exchange, body),
    timeoutMs: body.timeout_ms,
    format: exchange.format,
    rowShape: body.rows,
  });
}

/** @throws NodeError bad_request */
function optionsOf(
  exchange: Exchange,
  { dry_run: isDry, queued: isQueued, must_exist: mustExist }: {
    readonly must_exist?: boolean | undefined;
    readonly dry_run?: boolean | undefined;
    readonly queued?: boolean | undefined;
  },
): Pick<WriteRequest, "isDry" | "isQueued" | "mustExist"> {
  const problem = isQueued !== true
    ? undefined
    : isDry === true || mustExist === true
    ? `cannot be combined with ${isDry ? "dry_run" : "must_exist"}`
    : exchange.idempotencyKey === undefined
    ? "requires the Idempotency-Key header, which GET …/outcome uses to look up the result"
    : undefined;
  if (problem !== undefined) {
    throw new NodeError("bad_request", `Field "queued" ${problem}`, { field: "queued" });
  }
  return {
    ...(isDry ? { isDry } : {}),
    ...(isQueued ? { isQueued } : {}),
    ...(mustExist ? { mustExist } : {}),
  };
}

/** A write continues if the client disconnects, because it may already be in the Raft log. */
export async function write(exchange: Exchange, request: WriteRequest): Promise<HttpResponse> {
  const idempotencyKey = exchange.idempotencyKey;
  const parseMs = exchange.elapsedMs;
  let response: WriteResponse;
  try {
    response = await exchange.node.write(
      idempotencyKey === undefined ? request : { ...request, idempotencyKey },
    );
  } catch (error) {
    throw withPlace(error, request.statements);
  }
  if (request.isQueued && idempotencyKey !== undefined) {
    const body: ResponseBody<"QueuedAnswer"> = {
      queued: true,
      idempotency_key: idempotencyKey,
      time_ms: exchange.elapsedMs,
    };
    return exchange.respond(202, body);
  }
  if (response.committedMs !== undefined) exchange.deps.metrics.writeParseMs += parseMs;
  const facts = {
    index: response.index,
    time_ms: exchange.elapsedMs,
    replayed: response.replayed ? true : undefined,
    dry_run: request.isDry,
  };
  return exchange.spliced(response.fields, facts, response.index, response.committedMs);
}

/** `GET /v1/databases/{database}/outcome` */
export async function outcome(exchange: Exchange): Promise<HttpResponse> {
  const { database, idempotencyKey, timeoutMs, format } = exchange;
  requireOutcomes(exchange.principal, database);
  if (idempotencyKey === undefined) {
    const message = "Cannot look up the write: send its key in the Idempotency-Key header";
    throw new NodeError("bad_request", message, { field: "idempotency-key" });
  }
  const found = await exchange.node.writeOutcome({
    database,
    idempotencyKey,
    timeoutMs,
    format,
    rowShape: "arrays",
  });
  const { state } = found;
  if (state === "committed") {
    const { fields, index } = found;
    return exchange.spliced(fields, { outcome: state, index, time_ms: exchange.elapsedMs }, index);
  }
  const error = state === "failed" ? toErrorBody(fromErrorRecord(found.error)) : {};
  return exchange.respond(200, { outcome: state, ...error, time_ms: exchange.elapsedMs });
}
