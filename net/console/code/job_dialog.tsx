import { messageOf } from "../../../core/base/thrown.ts";
import type { AsOf, Database } from "../../client/mod.ts";
import { Dialog } from "../parts/dialog.tsx";
import { formatTime } from "../parts/format.ts";
import { useAction } from "../parts/use_action.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import { listReader } from "./built_in_reader.ts";
import { showValue } from "./call_text.ts";
import type { FailedJob } from "./job_list.ts";

interface JobDialogProps {
  readonly database: Database;
  readonly asOf: AsOf | undefined;
  readonly job: FailedJob;
  /** Removes the job. Undefined if the token lacks permission to do so. */
  readonly onRemove: (() => Promise<void>) | undefined;
  readonly onClose: () => void;
}

/** Shows a failed job's data and full error message. */
export function JobDialog({ database, asOf, job, onRemove, onClose }: JobDialogProps) {
  const { id, name, error, added_ms: addedMs } = job;
  const found = useLoaded(
    (signal) => listReader(database, asOf, signal)<{ readonly data: unknown }>("jobs.list", { id }),
    [database, asOf, id],
  );
  const { isBusy, error: problem, start } = useAction(`Cannot remove job ${id}`, onClose);
  return (
    <Dialog title={name} isLocked={isBusy} onClose={onClose}>
      <div class="job">
        <p class="quiet">Job {id}, added {formatTime(new Date(addedMs))}</p>
        <h3>Error</h3>
        <pre>{error ?? "No error message"}</pre>
        <h3>Data</h3>
        <pre>
          {found.value === undefined
            ? found.error === undefined ? "Loading…" : messageOf(found.error)
            : found.value.length === 0
            ? "This job no longer exists."
            : showValue(found.value[0]?.data)}
        </pre>
        {problem === undefined ? null : <p role="alert">{messageOf(problem)}</p>}
        <div class="buttons">
          <button type="button" disabled={isBusy} onClick={onClose}>Close</button>
          {onRemove === undefined
            ? null
            : (
              <button type="button" class="dangerous" disabled={isBusy} onClick={() => start(onRemove)}>
                Remove job
              </button>
            )}
        </div>
      </div>
    </Dialog>
  );
}
