import { useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Database } from "../../client/mod.ts";
import { History } from "../../client/undo/log_entries.ts";
import { describeChange, findChanges } from "../../client/undo/recent_changes.ts";
import { formatClock, formatCount } from "../parts/format.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import type { TimelineEntry } from "./change_summary.ts";
import { isSamePointInTime, type PointInTime } from "./selected_time.ts";

/** Each examined log entry costs a request, so a timeline entry with more of them counts as a group. */
const EXAMINED_MAX = 8;
/** An expanded group lists this many changes. */
const LISTED_MAX = 100;

/** Returns whether a timeline entry combines several changes that the nodes' history still has separately. */
export function useIsGrouped(database: Database, { change, before, key }: TimelineEntry): boolean {
  return useLoaded(async (signal) => {
    if (change.source !== "log" || change.index === undefined) return false;
    const history = new History(database, { signal });
    const entries = await history.entries((before?.index ?? 0) + 1, change.index, EXAMINED_MAX + 1);
    if (entries.length < 2 || entries.length > EXAMINED_MAX) return entries.length > 1;
    // Idle timer runs and jobs do not count.
    const summaries = await Promise.all(entries.map(({ index }) => history.summary(index)));
    return summaries.filter((summary) =>
      summary === undefined || summary.changesTables || summary.tables.length > 0 ||
      summary.omitted.every((table) => !table.startsWith("sqlite_"))
    ).length > 1;
  }, [database, key]).value ?? false;
}

interface GroupedChangesProps {
  readonly database: Database;
  readonly entry: TimelineEntry;
  readonly pointInTime: PointInTime | undefined;
  readonly onChoose: (pointInTime: PointInTime) => void;
}

/** Expands a timeline entry into its log entries. */
export function GroupedChanges(props: GroupedChangesProps) {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <div class="group">
      <button type="button" class="link" aria-expanded={isOpen} onClick={() => setIsOpen(!isOpen)}>
        {isOpen ? "Hide grouped changes" : "Show grouped changes"}
      </button>
      {isOpen ? <Changes {...props} /> : null}
    </div>
  );
}

function Changes({ database, entry: { change, before, key }, pointInTime, onChoose }: GroupedChangesProps) {
  const range = { firstIndex: (before?.index ?? 0) + 1, lastIndex: change.index };
  const { value, error } = useLoaded((signal) => findChanges(database, range, { signal }), [database, key]);
  if (error !== undefined) return <p role="alert">{messageOf(error)}</p>;
  if (value === undefined) return <p class="quiet" role="status">Loading changes…</p>;
  const listed = value.changes.slice(0, LISTED_MAX).sort((a, b) => b.index - a.index);
  return (
    <>
      {listed.map((each) => {
        const point = { time: each.time, index: each.index, isSingle: true };
        return (
          <button
            key={each.index}
            type="button"
            class="stop"
            aria-pressed={isSamePointInTime(point, pointInTime)}
            onClick={() => onChoose(point)}
          >
            {formatClock(each.time)}
            <span class="summary" title={describeChange(each)}>{describeChange(each)}</span>
          </button>
        );
      })}
      {value.isComplete && listed.length === value.changes.length ? null : (
        <p class="quiet">
          Only the schema changes and the largest changes of {formatCount(value.entryCount)}{" "}
          log entries are listed.
        </p>
      )}
    </>
  );
}
