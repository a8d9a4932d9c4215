/** Implements `jobs.count`. */
import { LIMITS } from "../../../base/limits.ts";
import type { SystemTables } from "./built_in.ts";
import { fieldsOf } from "./job_input.ts";
import { COUNT_JOBS, COUNT_RUNNING, prioritiesOf, scopeOf } from "./job_table.ts";

/** Limits the scan for running jobs, which would otherwise be slow when there are many delayed jobs. */
const RUNNING_SCAN_MAX = 10_000;

/** Counts jobs by name. A job whose lease has expired counts as waiting. */
export function countJobs(tables: SystemTables, input: unknown): readonly JobsOfName[] {
  fieldsOf(input, []);
  const running = new Map<string, number>();
  for (const priority of prioritiesOf(tables, scopeOf("*"))) {
    for (const row of tables.all(COUNT_RUNNING, priority, tables.nowMs, RUNNING_SCAN_MAX)) {
      const name = row.name as string;
      running.set(name, (running.get(name) ?? 0) + Number(row.running));
    }
  }
  return tables.all(COUNT_JOBS, LIMITS.jobsPerCallMax).map(({ name, total, failed }) => {
    const ofName = { running: running.get(name as string) ?? 0, failed: Number(failed) };
    return { name: name as string, waiting: Number(total) - ofName.running - ofName.failed, ...ofName };
  });
}

/** The counts for one job name. */
interface JobsOfName {
  readonly name: string;
  readonly waiting: number;
  readonly running: number;
  readonly failed: number;
}
