/** Sends the requests of `Database.execute`, `Database.batch` and `Database.queue`. */
import type { Json } from "./calls/attempt.ts";
import { runLongCall } from "./calls/long_call.ts";
import type { QueryTarget } from "./query_calls.ts";
import { vacuums } from "./values/call_arguments.ts";
import { checkOptions } from "./values/method_options.ts";
import type { WriteOptions } from "./values/row_types.ts";

export function write(
  { runner, defaults, path }: QueryTarget,
  call: "execute" | "batch",
  fields: Json,
  options: WriteOptions,
): Promise<Json> {
  checkOptions(call, options);
  const { idempotencyKey: chosen, guard, dryRun = false } = options;
  const mayHaveKey = !dryRun && (typeof fields.sql !== "string" || !vacuums(fields.sql));
  const makesKey = chosen === undefined && defaults.idempotencyKeys && mayHaveKey;
  const key = makesKey ? runner.runtime.newIdempotencyKey() : chosen === false ? undefined : chosen;
  const timeoutMs = options.timeoutMs ?? defaults.timeoutMs;
  // Serialize once, because every attempt with the same idempotency key must have the same body.
  const text = JSON.stringify({
    ...fields,
    // Send these only when set, because older nodes reject them.
    ...(guard === true ? { guard } : {}),
    ...(dryRun ? { dry_run: true } : {}),
    rows: "arrays",
  });
  return runLongCall(runner, (toNodeMs) => ({
    method: "POST",
    path: `${path}/${call}`,
    body: () => `${text.slice(0, -1)},"timeout_ms":${toNodeMs(timeoutMs)}}`,
    marksReals: options.integers === "bigint",
    isWrite: !dryRun,
    idempotencyKey: key,
    repeat: key === undefined && !dryRun ? "if_refused" : "always",
    purpose: "leader",
    timeoutMs,
    signal: options.signal,
  }));
}
