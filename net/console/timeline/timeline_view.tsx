import { useMemo, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import { type DatabaseInfo, isWalraftError } from "../../client/mod.ts";
import { useLive } from "../parts/use_live.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import { go, usePlace } from "../place.ts";
import { hasPermission, type ViewProps } from "../session.ts";
import { ChangeList, UntilForm } from "./change_list.tsx";
import { isPending, openingChange, toEntries } from "./change_summary.ts";
import { changeBefore, fromRest, type PointInTime, toRest } from "./selected_time.ts";
import { PointInTimePanel } from "./point_in_time_panel.tsx";
import { useSummaries } from "./use_summaries.ts";
import "./timeline.css";

/** Shows a database's change history next to the details of the selected change. */
export function TimelineView(props: ViewProps) {
  const { database, me } = props;
  if (database === undefined) return <p class="quiet">No databases yet.</p>;
  if (hasPermission(me, "read", database)) return <Timeline {...props} name={database} />;
  return <p class="quiet">This token is not allowed to view the history of {database}.</p>;
}

function Timeline(props: ViewProps & { readonly name: string }) {
  const { client, name } = props;
  const database = useMemo(() => client.database(name), [client, name]);
  const [until, setUntil] = useState<string>();
  // Resolves to null if the database was dropped and exists only in the archive.
  const describe = (signal: AbortSignal): Promise<DatabaseInfo | null> =>
    client.describeDatabase(name, { signal })
      .catch((error) => isWalraftError(error, "database_not_found") ? null : Promise.reject(error));
  const info = useLive(describe, [database]);
  const history = useLoaded(async (signal) => {
    const seen = await describe(signal);
    return { seen, changes: await database.history({ signal, ...(until === undefined ? {} : { until }) }) };
  }, [database, until]);
  const { changes = [], seen } = history.value ?? {};
  const entries = useMemo(() => toEntries(changes), [history.value]);
  const progress = useSummaries(database, entries, seen?.bytes);
  const { rest } = usePlace();
  // A dropped database has no current state, so select its last change initially.
  const opening = openingChange(entries, progress.summaries) ?? (seen === null ? changes.at(-1) : undefined);
  const pointInTime = fromRest(rest, opening);
  const isFound = entries.some((entry) => entry.change === opening && !isPending(entry, progress.summaries));
  const isSearching = rest.length === 0 && (history.isLoading || (progress.isComparing && !isFound));
  const show = (rest: readonly string[]) => go({ view: "timeline", database: name, rest });
  const choose = (next: PointInTime | undefined) => show(toRest(next));
  const lookBefore = (time: string | undefined) => {
    setUntil(time);
    history.reload();
    show([]);
  };
  const isOutdated = until !== undefined || seen?.index !== info.value?.index;
  const isKnown = history.value !== undefined && info.value !== undefined;
  return (
    <div class="timeline">
      <aside aria-label="Changes">
        <UntilForm onChoose={lookBefore} />
        {history.error === undefined ? null : <p role="alert">{messageOf(history.error)}</p>}
        {!isKnown ? null : (
          <ChangeList
            {...{ database, entries, progress, pointInTime, isSearching }}
            exists={info.value !== null}
            onChoose={choose}
            onNewest={isOutdated && !history.isLoading ? () => lookBefore(undefined) : undefined}
          />
        )}
      </aside>
      {!isKnown ? null : (
        <PointInTimePanel
          {...props}
          {...{ database, pointInTime, isSearching }}
          info={info.value ?? undefined}
          before={pointInTime && changeBefore(changes, pointInTime, info.value?.historyIndex)}
          onReplaced={() => {
            props.onDatabasesChanged();
            props.onPointInTimeChanged(undefined);
            lookBefore(undefined);
          }}
        />
      )}
    </div>
  );
}
