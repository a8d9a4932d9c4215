import type { EditorView } from "@codemirror/view";
import { useMemo, useRef } from "preact/hooks";
import { readerOf } from "../data/table_reader.ts";
import { formatNumberOf } from "../parts/format.ts";
import { Popover } from "../parts/popover.tsx";
import { useLoaded } from "../parts/use_loaded.ts";
import type { ViewProps } from "../session.ts";
import { DestructiveDialog } from "./destructive_dialog.tsx";
import { HistoryList } from "./history_list.tsx";
import { readNames } from "./read_names.ts";
import { ResultView } from "./result_view.tsx";
import { RunBar, type RunWhat } from "./run_bar.tsx";
import { hasSeveral, selectedStatements, statementsIn } from "./script.ts";
import { SqlEditor } from "./sql_editor.tsx";
import { TableNames } from "./table_names.tsx";
import { useSavedScripts } from "./use_saved_scripts.ts";
import { useScriptRun } from "./use_script_run.ts";
import "./sql.css";

/** Loads the cluster ID first, because drafts and history are stored per cluster and database. */
export function SqlView(props: ViewProps) {
  const cluster = useLoaded((signal) => props.client.cluster({ signal }), [props.client]);
  if (cluster.value === undefined && cluster.error === undefined) return <p class="quiet">Loading…</p>;
  const id = cluster.value?.clusterId ?? location.host;
  return <SqlWorkspace {...props} place={`${id}/${props.database ?? "main"}`} />;
}

function SqlWorkspace(
  { client, database: name, asOf, place, onDatabasesChanged }: ViewProps & { readonly place: string },
) {
  const database = useMemo(() => client.database(name ?? "main"), [client, name ?? "main"]);
  const { text, setText, history, remember, clearHistory } = useSavedScripts(place);
  const names = useLoaded((signal) => readNames(readerOf(database, asOf, signal)), [database, asOf]);
  const run = useScriptRun(database, asOf, () => {
    names.reload();
    if (name === undefined) onDatabasesChanged();
  });
  const editor = useRef<EditorView>(null);

  const start = (what: RunWhat) => {
    const selection = editor.current?.state.selection.main ?? { from: 0, to: 0 };
    const statements = what === "all" ? statementsIn(text) : selectedStatements(text, selection);
    const [first, last] = [statements[0], statements.at(-1)];
    if (first === undefined || last === undefined || run.isRunning) return;
    remember(text.slice(first.start, last.start + last.text.length));
    run.start(text, statements, what === "plan");
  };
  const replaceText = (next: string) => {
    const view = editor.current;
    view?.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: next } });
    view?.focus();
  };
  return (
    <div class="sql">
      <SqlEditor {...{ text, names: names.value, mark: run.mark, editor, onChange: setText, onRun: start }} />
      <RunBar
        hasSeveral={hasSeveral(text)}
        onRun={start}
        isRunning={run.isRunning}
        elapsedMs={run.isRunning && run.pending === undefined ? run.elapsedMs : undefined}
        onCancel={run.cancel}
      >
        <TableNames names={names.value ?? {}} editor={editor} />
        <Popover label="History" name="Query history" class="history">
          {(close) => (
            <HistoryList
              history={history}
              onChoose={(sql) => {
                close();
                replaceText(sql);
              }}
              onClear={clearHistory}
            />
          )}
        </Popover>
      </RunBar>
      {run.error === undefined ? null : <p role="alert">{run.error}</p>}
      {run.pending === undefined
        ? null
        : <DestructiveDialog key={run.pending.statements[0]?.start} {...run.pending} />}
      <div class="results">
        {run.others === 0
          ? null
          : <p class="quiet">{formatNumberOf(run.others, "earlier result")} not shown</p>}
        {run.outcomes.map((outcome) => (
          <ResultView key={`${run.id} ${outcome.number}`} {...{ outcome, database, asOf }} />
        ))}
      </div>
    </div>
  );
}
