/** Builds the inputs of `jobs.add` and `cache.set`, for both the client and procedures. */
import type { JobOptions } from "../procedures/procedure_types.ts";
import { knownOptions } from "../values/option_checks.ts";
import { invalidArgument } from "../walraft_error.ts";
import { plainDate } from "../../common/plain_date.ts";

/** @throws WalraftError invalid_argument */
export function toJobInput(name: string, data: unknown, options: JobOptions): object {
  knownOptions("jobs.add", options, ["priority", "delayMs", "runAt", "retries", "unique"]);
  const { priority, delayMs, runAt, retries, unique } = options;
  const date = plainDate(runAt);
  if (Number.isNaN(date?.getTime())) {
    throw invalidArgument(
      'Cannot call jobs.add: runAt is an invalid Date; use, for example, new Date("2027-12-31T10:00:00Z")',
    );
  }
  return { name, data, priority, delay_ms: delayMs, run_at: date ?? runAt, retries, unique };
}

/** @throws WalraftError invalid_argument */
export function toCacheInput(key: string, value: unknown, options: { readonly ttlMs?: number }): object {
  knownOptions("cache.set", options, ["ttlMs"]);
  return { key, value, ttl_ms: options.ttlMs };
}
