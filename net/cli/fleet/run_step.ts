import { fixedLimits } from "../../client/calls/call_limits.ts";
import { Client } from "../../client/client.ts";
import { toNodeTimeoutMs } from "../../client/values/call_arguments.ts";
import type { CallOptions } from "../../client/values/row_types.ts";
import type { RunStep } from "./move_database.ts";

/**
 * Returns a function that runs steps on a cluster through `POST /v1/fleet/steps`.
 * @param client a result of `Client.pinned`
 * @param options the timeout applies to each step, including its retries
 */
export function stepsOf(client: Client, options: CallOptions = {}): RunStep {
  const { runner, defaults } = Client.depsOf(client);
  return async (step, request) => {
    const fields = "pages" in request
      ? { ...request, pages: (request.pages as Uint8Array).toBase64() }
      : request;
    const response = await runner.run({
      method: "POST",
      path: "/v1/fleet/steps",
      body: (remainingMs) => JSON.stringify({ ...fields, step, timeout_ms: toNodeTimeoutMs(remainingMs) }),
      isWrite: true,
      repeat: "always",
      purpose: "leader",
      ...fixedLimits(options.timeoutMs ?? defaults.timeoutMs, options.signal),
    });
    return withPages(response) as never;
  };
}

/** Decodes a chunk, or the first chunk of a round. */
function withPages(response: { readonly pages?: unknown; readonly first?: unknown }): object {
  const { pages, first } = response;
  if (typeof pages === "string") return { ...response, pages: Uint8Array.fromBase64(pages) };
  return first === undefined ? response : { ...response, first: withPages(first as object) };
}
