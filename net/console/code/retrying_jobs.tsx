import { useState } from "preact/hooks";
import type { AsOf, Database } from "../../client/mod.ts";
import { formatCount, formatNumberOf, formatTime } from "../parts/format.ts";
import { JobDialog } from "./job_dialog.tsx";
import { type FailedJob, type JobsShown, WAITING_READ_MAX } from "./job_list.ts";

interface RetryingJobsProps extends Pick<JobsShown, "retrying" | "waitingTotal"> {
  readonly database: Database;
  readonly asOf: AsOf | undefined;
}

const SHOWN = 20;

/** Lists the waiting jobs whose last attempt failed. */
export function RetryingJobs({ database, asOf, retrying, waitingTotal }: RetryingJobsProps) {
  const [open, setOpen] = useState<FailedJob>();
  const [isWhole, setIsWhole] = useState(false);
  const shown = isWhole ? retrying : retrying.slice(0, SHOWN);
  return (
    <>
      {retrying.length === 0 ? null : (
        <>
          <header>
            <h3>{formatNumberOf(retrying.length, "job")} awaiting a retry</h3>
            {waitingTotal > WAITING_READ_MAX
              ? <span class="quiet">among the {formatCount(WAITING_READ_MAX)} oldest waiting jobs</span>
              : null}
          </header>
          <ul>
            {shown.map((job) => (
              <li key={job.id}>
                <div>
                  <button type="button" class="link" onClick={() => setOpen(job)}>{job.name}</button>{" "}
                  <span class="quiet">
                    job {job.id}, attempt {job.attempt + 1} due {formatTime(new Date(job.due_ms))}
                  </span>
                  <p class="failure">{job.error?.split("\n", 1)[0]}</p>
                </div>
              </li>
            ))}
          </ul>
        </>
      )}
      {shown.length === retrying.length
        ? null
        : (
          <button type="button" class="link" onClick={() => setIsWhole(true)}>
            Show {formatNumberOf(retrying.length - shown.length, "more job")}
          </button>
        )}
      {open === undefined ? null : (
        <JobDialog
          {...{ database, asOf }}
          job={open}
          onRemove={undefined}
          onClose={() => setOpen(undefined)}
        />
      )}
    </>
  );
}
