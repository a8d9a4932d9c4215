import { scopeOf } from "../../../../core/sql/procedures/built_in/job_table.ts";
import type { ResponseBody } from "../../api/response_schemas.ts";
import { ReadyJobsRequestBody } from "../../api/schemas.ts";
import type { Exchange } from "../exchange.ts";
import type { HttpResponse } from "../http_message.ts";

/** `POST /v1/jobs/ready` */
export async function readyJobs(exchange: Exchange): Promise<HttpResponse> {
  const { names, databases, limit, wait_ms: waitMs } = await exchange.body(ReadyJobsRequestBody);
  const { node, principal, deps: { jobWaits }, request: { signal } } = exchange;
  // Reject an invalid job pattern even if no database matches yet.
  for (const name of names) scopeOf(name);
  await exchange.requireClusterScope("wait for jobs in several databases", "stale");
  const ready = await jobWaits.patterns.wait({ node, principal, names, databases }, limit, waitMs, signal);
  return exchange.respond(200, { databases: ready } satisfies ResponseBody<"ReadyJobsAnswer">);
}
