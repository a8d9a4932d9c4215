import { messageOf } from "../../../core/base/thrown.ts";
import type { Database, DatabaseInfo } from "../../client/mod.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import { AUTOMATIC_BYTES_MAX, formatSummary, summarize } from "./change_summary.ts";
import { type PointInTime, toAsOf } from "./selected_time.ts";

interface RollbackEffectsProps {
  readonly database: Database;
  readonly info: DatabaseInfo;
  readonly pointInTime: PointInTime;
}

/**
 * Shows the later changes that a rollback would undo. It compares the target state with the current state,
 * because the timeline's list of changes may be out of date.
 */
export function RollbackEffects({ database, info, pointInTime }: RollbackEffectsProps) {
  const { value: later, error, isLoading } = useLoaded(
    async (signal) =>
      info.bytes > AUTOMATIC_BYTES_MAX
        ? null
        : summarize(await database.diff({ fromAsOf: toAsOf(pointInTime), limit: 0, signal })),
    [database],
  );
  const undoes = "This undoes all later changes";
  const text = isLoading
    ? `${undoes}. Counting them…`
    : error !== undefined
    ? `${undoes}. They could not be counted: ${messageOf(error)}`
    : later === null || later === undefined
    ? `${undoes}. To see them, cancel and select “Later changes”.`
    : later.length === 0
    ? "No rows have changed since then."
    : `${undoes}: ${formatSummary(later)}.`;
  return (
    <>
      <p role="status" class={later?.length === 0 ? undefined : "warning"}>{text}</p>
      <p class="quiet">
        Jobs, modules and the cache are stored in the database, so they are rolled back too.
      </p>
    </>
  );
}
