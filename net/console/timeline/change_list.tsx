import { useState } from "preact/hooks";
import type { Database } from "../../client/mod.ts";
import { readPointInTime, toLocalInput } from "../frame/point_in_time.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { formatClock, formatDay } from "../parts/format.ts";
import { formatSummary, isIdle, isPending, type Summary, type TimelineEntry } from "./change_summary.ts";
import { GroupedChanges, useIsGrouped } from "./grouped_changes.tsx";
import { isSamePointInTime, type PointInTime } from "./selected_time.ts";
import type { SummaryProgress } from "./use_summaries.ts";

interface ChangeListProps {
  readonly database: Database;
  /** The entries, newest first. */
  readonly entries: readonly TimelineEntry[];
  readonly progress: SummaryProgress;
  /** The selected change, or undefined for the present. */
  readonly pointInTime: PointInTime | undefined;
  /** True while nothing is selected yet. */
  readonly isSearching: boolean;
  readonly exists: boolean;
  readonly onChoose: (pointInTime: PointInTime | undefined) => void;
  /** Reloads the list. Undefined if the list already has the newest changes. */
  readonly onNewest: (() => void) | undefined;
}

/** Lists changes, newest first. Entries that did not modify any rows are hidden. */
export function ChangeList(
  { database, entries, progress, pointInTime, isSearching, exists, onChoose, onNewest }: ChangeListProps,
) {
  const { summaries, isComparing } = progress;
  const [showsAll, setShowsAll] = useState(false);
  const isSelected = ({ change }: TimelineEntry) => !isSearching && isSamePointInTime(change, pointInTime);
  // While summaries are being computed, show only the entries before the first one that lacks a summary. New
  // entries are then added only at the end of the list, so existing entries do not move under the pointer.
  const firstPending = isComparing ? entries.findIndex((entry) => isPending(entry, summaries)) : -1;
  const shown = showsAll ? entries : entries.slice(0, firstPending < 0 ? undefined : firstPending)
    .filter((entry) => !isIdle(entry, summaries) || isSelected(entry));
  const bytesMax = entries.reduce((largest, { change }) => Math.max(largest, change.bytes), 1);
  const days = Map.groupBy(shown, ({ change }) => formatDay(change.time));
  return (
    <>
      <div class="change-list">
        {!exists ? null : (
          <button
            type="button"
            class="stop"
            aria-pressed={pointInTime === undefined && !isSearching}
            onClick={() => onChoose(undefined)}
          >
            Now
          </button>
        )}
        {/* This button is hidden rather than removed, so that a new write does not shift the list under the pointer. */}
        <button type="button" class="link newest" disabled={onNewest === undefined} onClick={onNewest}>
          Show the newest changes
        </button>
        {[...days].map(([day, ofDay]) => (
          <section key={day} aria-label={day}>
            <h2>{day === formatDay(new Date()) ? "Today" : day}</h2>
            {ofDay.map((entry) => (
              <Entry
                key={entry.key}
                {...{ database, entry, bytesMax, pointInTime, onChoose }}
                isSelected={isSelected(entry)}
                summary={summaries.get(entry.key) ?? null}
              />
            ))}
          </section>
        ))}
      </div>
      <SummaryControls {...{ entries, progress, showsAll, setShowsAll }} />
      <p class="hint">
        {entries.length === 0
          ? "No changes recorded."
          : "Older changes are grouped; expand a group, or enter a time above."}
        {entries.some(({ change }) => change.source === "archive") ? " Gray entries are in the archive." : (
          <>
            {" "}Nodes keep history with <code>--retain</code> and <code>--archive</code>.
          </>
        )}
      </p>
    </>
  );
}

interface EntryProps extends EntryLabelProps, Pick<ChangeListProps, "database" | "pointInTime" | "onChoose"> {
  readonly isSelected: boolean;
}

function Entry({ database, entry, summary, bytesMax, pointInTime, isSelected, onChoose }: EntryProps) {
  const { change } = entry;
  const isGrouped = useIsGrouped(database, entry);
  return (
    <>
      <button
        type="button"
        class={`stop ${change.source}`}
        title={`${formatBytes(change.bytes)} in the ${change.source}`}
        aria-pressed={isSelected}
        onClick={() => onChoose(change)}
      >
        {formatClock(change.time)}
        {isGrouped && summary !== null ? <span class="quiet">net effect:</span> : null}
        <EntryLabel {...{ entry, summary, bytesMax }} />
      </button>
      {isGrouped ? <GroupedChanges {...{ database, entry, pointInTime, onChoose }} /> : null}
    </>
  );
}

interface EntryLabelProps {
  readonly entry: TimelineEntry;
  readonly summary: Summary;
  readonly bytesMax: number;
}

/** Shows a summary of the changed rows, or the amount of data written if the entry has no summary. */
function EntryLabel({ entry: { change, before }, summary, bytesMax }: EntryLabelProps) {
  if (before === undefined) return <span class="summary quiet">oldest known state</span>;
  if (summary?.length === 0) return <span class="summary quiet">no row changes</span>;
  if (summary !== null) {
    return <span class="summary" title={formatSummary(summary)}>{formatSummary(summary)}</span>;
  }
  return (
    <>
      <span class="written">
        {/* A square root scale keeps a small change visible next to an import. */}
        <span style={{ width: `${100 * Math.sqrt(change.bytes / bytesMax)}%` }} />
      </span>
      <span class="quiet number">{formatBytes(change.bytes)}</span>
    </>
  );
}

interface SummaryControlsProps extends Pick<ChangeListProps, "entries" | "progress"> {
  readonly showsAll: boolean;
  readonly setShowsAll: (showsAll: boolean) => void;
}

function SummaryControls({ entries, progress, showsAll, setShowsAll }: SummaryControlsProps) {
  const { summaries, isComparing, compareMore } = progress;
  const idleCount = entries.filter((entry) => isIdle(entry, summaries)).length;
  return (
    <>
      {idleCount === 0 && !isComparing
        ? null
        : (
          <label class="quiet" title="Such as idle timer runs, jobs and deployments">
            <input type="checkbox" checked={showsAll} onChange={() => setShowsAll(!showsAll)} />{" "}
            Show entries without row changes ({idleCount})
          </label>
        )}
      {isComparing
        ? <p class="quiet" role="status">Counting changed rows…</p>
        : entries.some((entry) => isPending(entry, summaries))
        ? <button type="button" onClick={compareMore}>Summarize more entries</button>
        : null}
    </>
  );
}

export function UntilForm({ onChoose }: { readonly onChoose: (time: string) => void }) {
  const [input, setInput] = useState(() => toLocalInput(new Date()));
  const [problem, setProblem] = useState<string>();
  const submit = (event: Event) => {
    event.preventDefault();
    const read = readPointInTime(input, new Date());
    setProblem("problem" in read ? read.problem : undefined);
    if ("asOf" in read) onChoose(read.asOf);
  };
  return (
    <form class="until" onSubmit={submit}>
      <label class="field">
        <span>Changes before</span>
        <input
          type="datetime-local"
          step="1"
          required
          value={input}
          onInput={(event) => setInput(event.currentTarget.value)}
        />
      </label>
      <button type="submit">Search</button>
      {problem === undefined ? null : <p role="alert">{problem}</p>}
    </form>
  );
}
