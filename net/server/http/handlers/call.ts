import { callText, parseCall } from "../../../../core/sql_text/call_statement.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import { mayCall } from "../../../common/principal.ts";
import { CallQuery, toLevel } from "../../api/schemas.ts";
import { remainingMs } from "../../sessions/timeout_setting.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";
import { acceptsEvents } from "../response_encoding.ts";
import { streamQuery } from "./live.ts";
import { handleQuery } from "./query.ts";
import { write } from "./write.ts";

/**
 * `POST /v1/databases/{database}/call/{module}/{procedure}`. If the caller specifies a read level, only
 * read-only procedures may run.
 */
export async function call(exchange: Exchange): Promise<HttpResponse> {
  const { database, procedure: [module = "", procedure = ""] } = exchange;
  const { timeout_ms: timeoutMs, wait_ms: waitMs, dry_run, level, index, max_age_ms: maxAgeMs, as_of, json } =
    exchange.query(CallQuery);
  const sql = callText(module, procedure, json);
  if (json === "plain") requireJson(exchange);
  if (parseCall(sql) === undefined) {
    const message =
      `Cannot call ${module}.${procedure}: names may contain only letters, digits and _, and must not start with a digit`;
    throw new NodeError("not_found", message);
  }
  const request = {
    database,
    timeoutMs,
    format: `procedure_${exchange.format}`,
    rowShape: "arrays",
  } as const;
  const input = await exchange.input();
  const parameters = [input];
  const asQuery = () => ({ ...request, sql, parameters, index, maxAgeMs, ...toLevel({ level, as_of }) });
  if (acceptsEvents(exchange.request.headers.get("accept"))) {
    if (waitMs !== undefined || dry_run === "true") {
      throw notStreamed(waitMs === undefined ? "dry_run" : "wait_ms");
    }
    return await streamQuery(exchange, { ...asQuery(), format: "procedure_json" });
  }
  if (waitMs !== undefined) await waitForJobs(exchange, callText(module, procedure), input, waitMs);
  const query = async () => await handleQuery(exchange, { ...asQuery(), signal: exchange.request.signal });
  const asWrite = { ...request, kind: "execute", statements: [{ sql, parameters }] } as const;
  if (dry_run === "true") return await write(exchange, { ...asWrite, isDry: true });
  if (level !== undefined || as_of !== undefined) return await query();
  return await exchange.deps.metrics.memory.calls.run(
    database,
    sql,
    query,
    (spentMs) => write(exchange, { ...asWrite, timeoutMs: remainingMs(timeoutMs, spentMs) }),
  );
}

function notStreamed(field: string): NodeError {
  const message = `Cannot combine ${field} with accept: text/event-stream; remove one of them`;
  return new NodeError("bad_request", message, { field });
}

/**
 * Rejects `json=plain` if the request or response uses MessagePack. MessagePack has native types for bytes
 * and integers, so the option does not apply.
 */
function requireJson({ format, request }: Exchange): void {
  if (format === "json" && !/msgpack/i.test(request.headers.get("content-type") ?? "")) return;
  const message =
    "Cannot combine json=plain with MessagePack; use JSON for both the request and the response, or remove json=plain";
  throw new NodeError("bad_request", message, { field: "json" });
}

/**
 * Waits until a job may be available, but does not claim the job. If the client disconnects, the wait ends
 * early.
 */
async function waitForJobs(exchange: Exchange, sql: string, input: string, waitMs: number): Promise<void> {
  if (sql !== callText("jobs", "take") && sql !== callText("jobs", "next")) {
    throw new NodeError("bad_request", "Cannot wait: only jobs.take and jobs.next support wait_ms", {
      field: "wait_ms",
    });
  }
  const { node, principal, database, deps, request: { signal } } = exchange;
  // The call itself is about to fail with `forbidden`.
  if (!mayCall(principal, "jobs", database)) return;
  await deps.jobWaits.wait(node, database, input, waitMs, signal);
}
