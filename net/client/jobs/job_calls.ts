import { fixedLimits } from "../calls/call_limits.ts";
import type { CallRunner } from "../calls/call_runner.ts";
import type { Database } from "../database.ts";
import { toNodeTimeoutMs } from "../values/call_arguments.ts";
import { WalraftError } from "../walraft_error.ts";
import { callStatement, readResult } from "./built_in_call.ts";
import type { HeldJob, JobCalls, TakenJob } from "./job.ts";

const TIMEOUT_MS = 30_000;

/**
 * Implements the calls that workers make. These calls use no idempotency keys, because the job's lease is
 * enough to recognize a retry. Keys would double the number of writes per job.
 * @param mustExist whether the calls fail if the database was dropped, instead of creating it again
 */
export function jobCallsOf(
  runner: CallRunner,
  db: Pick<Database, "name" | "transaction">,
  mustExist = false,
): JobCalls {
  /** Runs the calls as one batch and returns the result of the last one. */
  const batch = async (
    statementsOf: () => object[],
    timeoutMs: number,
    skipsQueue = false,
  ): Promise<unknown> => {
    const response = await runner.run({
      method: "POST",
      path: `/v1/databases/${encodeURIComponent(db.name)}/batch`,
      body: (remainingMs) =>
        JSON.stringify({
          statements: statementsOf(),
          rows: "arrays",
          ...mustExist && { must_exist: true },
          timeout_ms: toNodeTimeoutMs(remainingMs),
        }),
      isWrite: true,
      repeat: "always",
      skipsQueue,
      purpose: "leader",
      ...fixedLimits(timeoutMs),
    });
    const { rows } = (response.results as { rows: [[string]] }[]).at(-1)!;
    return readResult(rows[0][0]);
  };
  return {
    database: db.name,
    call: (procedure, input, timeoutMs = TIMEOUT_MS) =>
      // A late renewal would give the job to another worker.
      batch(() => [callStatement(procedure, input)], timeoutMs, procedure === "jobs.extend"),
    async take(input, timeoutMs, done) {
      const lease = 1 + Math.floor(runner.runtime.random() * Number.MAX_SAFE_INTEGER);
      let again = false;
      const result = await batch(() => {
        const take = callStatement("jobs.take", { ...input, lease, again });
        again = true;
        return done === undefined ? [take] : [callStatement("jobs.done", done), take];
      }, timeoutMs);
      return (result as { jobs: TakenJob[] }).jobs;
    },
    doneWith: (work, job: HeldJob) =>
      db.transaction(async (tx) => {
        await work(tx);
        // `jobs.done` does not always detect a lost lease: it succeeds if the job is gone, because the call
        // may be a retry. Call `jobs.extend` first, which reports a lost lease on every node version.
        const calls = [callStatement("jobs.extend", job), callStatement("jobs.done", job)];
        const { results: [extended] } = await tx.batch<{ result: string }>(calls);
        const { lost } = readResult(extended!.rows[0]!.result) as { lost: number[] };
        if (lost.length > 0) throw lostLease(job);
      }),
  };
}

function lostLease({ id }: HeldJob): WalraftError {
  const message = `Cannot complete job ${id}: its lease expired, and another worker may have run it; ` +
    "the transaction was rolled back";
  return new WalraftError({ code: "not_found", message, retry: "never", mayHaveCommitted: false });
}
