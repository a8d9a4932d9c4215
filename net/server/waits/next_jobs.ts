import { toRows } from "../../../core/base/settings.ts";
import { callText } from "../../../core/sql_text/call_statement.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { NodeService } from "../../../core/service/node_service.ts";

/**
 * After each poll of a database, the node pauses for the poll's duration multiplied by this factor. The next
 * two constants are the minimum and maximum pause.
 */
const POLL_PAUSE_FACTOR = 20;
const POLL_PAUSE_MS = 20;
const POLL_PAUSE_MS_MAX = 200;
const POLL_MS_MAX = 10_000;

/** Calls `jobs.next` on this node's copy of the database. */
export async function queryNext(
  node: Pick<NodeService, "query">,
  database: string,
  input: string,
): Promise<{ ready: number; next_ms: number | null }> {
  const response = await node.query({
    database,
    sql: callText("jobs", "next"),
    parameters: [input],
    level: "stale",
    timeoutMs: POLL_MS_MAX,
    format: "json",
    rowShape: "arrays",
  });
  const [result] = toRows<[string]>(response.fields.bytes)[0]!;
  return JSON.parse(result);
}

/** Returns the minimum time between a poll of this duration and the next poll of the same database. */
export function pauseAfterPoll(durationMs: Milliseconds): Milliseconds {
  return Math.max(POLL_PAUSE_MS, Math.min(POLL_PAUSE_FACTOR * durationMs, POLL_PAUSE_MS_MAX));
}
