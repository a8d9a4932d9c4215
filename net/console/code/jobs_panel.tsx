import { useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { AsOf, Database } from "../../client/mod.ts";
import { formatCount, formatNumberOf } from "../parts/format.ts";
import { useLive } from "../parts/use_live.ts";
import { listReader } from "./built_in_reader.ts";
import { FailedJobs } from "./failed_jobs.tsx";
import { type JobCount, readJobs } from "./job_list.ts";
import { RetryingJobs } from "./retrying_jobs.tsx";

interface JobsPanelProps {
  readonly database: Database;
  readonly asOf: AsOf | undefined;
  readonly mayChange: boolean;
}

/** The initial list length. The user can expand the list. */
const NAMES_SHOWN = 10;
const FAILED_SHOWN = 20;
/** The most jobs that one call to `jobs.list` returns. */
const FAILED_SHOWN_MAX = 1_000;

export function JobsPanel({ database, asOf, mayChange }: JobsPanelProps) {
  const [failedMax, setFailedMax] = useState(FAILED_SHOWN);
  const { value: jobs, error, reload } = useLive(
    (signal) => readJobs(listReader(database, asOf, signal), failedMax),
    [database, asOf, failedMax],
    asOf === undefined,
  );
  return (
    <section class="jobs">
      <h2>Jobs</h2>
      {error === undefined ? null : <p role="alert">Cannot list the jobs: {messageOf(error)}</p>}
      {jobs === undefined ? null : jobs.counts.length === 0 ? <NoJobs /> : (
        <>
          <JobCounts counts={jobs.counts} />
          <RetryingJobs {...{ database, asOf }} retrying={jobs.retrying} waitingTotal={jobs.waitingTotal} />
          <FailedJobs
            {...{ database, asOf, mayChange }}
            jobs={jobs.failed}
            total={jobs.failedTotal}
            onChanged={reload}
            onMore={failedMax < FAILED_SHOWN_MAX ? () => setFailedMax(FAILED_SHOWN_MAX) : undefined}
          />
        </>
      )}
    </section>
  );
}

function NoJobs() {
  return (
    <>
      <p class="quiet">
        No jobs yet. A job is a background task that a procedure or client enqueues and a worker processes.
      </p>
      <pre>{`await db.jobs.add("mail.receipt", { item: 7 });
for await (const job of db.jobs("mail.*")) await job.done();`}</pre>
    </>
  );
}

function JobCounts({ counts }: { readonly counts: readonly JobCount[] }) {
  const [isWhole, setIsWhole] = useState(false);
  const shown = isWhole ? counts : counts.slice(0, NAMES_SHOWN);
  return (
    <>
      <table>
        <thead>
          <tr>
            <th scope="col">Name</th>
            <th scope="col" class="number">Waiting</th>
            <th scope="col" class="number">Running</th>
            <th scope="col" class="number">Failed</th>
          </tr>
        </thead>
        <tbody>
          {shown.map(({ name, waiting, running, failed }) => (
            <tr key={name}>
              <td class="name">{name}</td>
              <td class="number">{formatCount(waiting)}</td>
              <td class="number">{formatCount(running)}</td>
              <td class={failed === 0 ? "number" : "number bad"}>{formatCount(failed)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {shown.length === counts.length
        ? null
        : (
          <button type="button" class="link" onClick={() => setIsWhole(true)}>
            Show {formatNumberOf(counts.length - shown.length, "more name")}
          </button>
        )}
    </>
  );
}
