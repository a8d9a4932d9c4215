import { useState } from "preact/hooks";
import type { AsOf, Database } from "../../client/mod.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatNumberOf } from "../parts/format.ts";
import { report, showError } from "../parts/messages.ts";
import { useAction } from "../parts/use_action.ts";
import { JobDialog } from "./job_dialog.tsx";
import type { FailedJob } from "./job_list.ts";

interface FailedJobsProps {
  readonly database: Database;
  readonly asOf: AsOf | undefined;
  readonly mayChange: boolean;
  readonly jobs: readonly FailedJob[];
  /** The number of failed jobs, including those not shown. */
  readonly total: number;
  readonly onChanged: () => void;
  /** Loads more failed jobs. Undefined once the limit is reached. */
  readonly onMore: (() => void) | undefined;
}

/** Lists jobs that failed on every allowed attempt. They remain until a user retries or removes them. */
export function FailedJobs(props: FailedJobsProps) {
  const { database, asOf, mayChange, jobs, total, onChanged, onMore } = props;
  const [open, setOpen] = useState<FailedJob | "all">();
  const close = () => setOpen(undefined);
  const { isBusy, start } = useAction("Cannot retry", onChanged);
  const retry = (which: number | { readonly names: string }) =>
    start(() =>
      database.jobs.retry(which).then(
        (count) => report(`${formatNumberOf(count, "job")} will be retried`),
        (error) => showError("Cannot retry", error),
      )
    );
  const remove = async (which: number | { readonly names: string; readonly state: "failed" }) => {
    report(`Removed ${formatNumberOf(await database.jobs.remove(which), "job")}`);
    onChanged();
  };
  return (
    <>
      {total === 0 ? null : (
        <header>
          <h3>{formatNumberOf(total, "failed job")}</h3>
          {mayChange && total > 1
            ? (
              <>
                <button type="button" disabled={isBusy} onClick={() => retry({ names: "*" })}>
                  Retry all
                </button>
                <button type="button" onClick={() => setOpen("all")}>Remove all…</button>
              </>
            )
            : null}
        </header>
      )}
      {total === 0 ? null : (
        <ul>
          {jobs.map((job) => (
            <FailedRow
              key={job.id}
              job={job}
              isBusy={isBusy}
              onOpen={() => setOpen(job)}
              onRetry={mayChange ? () => retry(job.id) : undefined}
            />
          ))}
        </ul>
      )}
      <MoreJobs count={total - jobs.length} onMore={onMore} />
      {open === "all"
        ? <RemoveAll total={total} onRemove={() => remove({ names: "*", state: "failed" })} onClose={close} />
        : null}
      {open === undefined || open === "all" ? null : (
        <JobDialog
          {...{ database, asOf }}
          job={open}
          onRemove={mayChange ? () => remove(open.id) : undefined}
          onClose={close}
        />
      )}
    </>
  );
}

interface FailedRowProps {
  readonly job: FailedJob;
  readonly isBusy: boolean;
  readonly onOpen: () => void;
  /** Retries the job. Undefined if the token lacks permission to do so. */
  readonly onRetry: (() => void) | undefined;
}

function FailedRow({ job: { id, name, attempt, error }, isBusy, onOpen, onRetry }: FailedRowProps) {
  return (
    <li>
      <div>
        <button type="button" class="link" onClick={onOpen}>{name}</button>{" "}
        <span class="quiet">job {id}, after {formatNumberOf(attempt, "attempt")}</span>
        <p class="failure">{error?.split("\n", 1)[0] || "No error message"}</p>
      </div>
      {onRetry === undefined ? null : (
        <div class="actions">
          <button type="button" aria-label={`Retry job ${id}`} disabled={isBusy} onClick={onRetry}>
            Retry
          </button>
          <button type="button" aria-label={`Remove job ${id}…`} onClick={onOpen}>Remove…</button>
        </div>
      )}
    </li>
  );
}

function MoreJobs({ count, onMore }: { readonly count: number } & Pick<FailedJobsProps, "onMore">) {
  if (count <= 0) return null;
  const text = formatNumberOf(count, "more failed job");
  if (onMore === undefined) return <p class="quiet">{text}</p>;
  return <button type="button" class="link" onClick={onMore}>Show {text}</button>;
}

interface RemoveAllProps {
  readonly total: number;
  readonly onRemove: () => Promise<void>;
  readonly onClose: () => void;
}

function RemoveAll({ total, onRemove, onClose }: RemoveAllProps) {
  return (
    <ConfirmDialog
      title="Remove failed jobs"
      action="Remove failed jobs"
      isDangerous
      onConfirm={onRemove}
      onClose={onClose}
    >
      <p>
        {formatNumberOf(total, "job")}{" "}
        will be deleted with their data. Waiting and running jobs are not affected.
      </p>
    </ConfirmDialog>
  );
}
