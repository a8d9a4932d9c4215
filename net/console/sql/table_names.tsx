import type { EditorView } from "@codemirror/view";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { Popover } from "../parts/popover.tsx";
import type { SqlNames } from "./editor_extensions.ts";

interface TableNamesProps {
  readonly names: SqlNames;
  readonly editor: { readonly current: EditorView | null };
}

/** Lists the tables and views with their columns. Choosing one appends a query to the editor. */
export function TableNames({ names, editor }: TableNamesProps) {
  const tables = Object.keys(names).sort();
  return (
    <Popover label="Tables" name="Tables and columns" class="history">
      {(close) =>
        tables.length === 0 ? <p class="quiet">No tables yet.</p> : (
          <ul class="history-list table-names">
            {tables.map((table) => (
              <li key={table}>
                <button
                  type="button"
                  class="bare"
                  title={names[table]?.join(", ")}
                  onClick={() => {
                    close();
                    if (editor.current !== null) appendQuery(editor.current, table);
                  }}
                >
                  <code>{table}</code>
                  <small>{names[table]?.join(", ")}</small>
                </button>
              </li>
            ))}
          </ul>
        )}
    </Popover>
  );
}

function appendQuery(view: EditorView, table: string): void {
  const from = view.state.doc.length;
  const insert = `${from === 0 ? "" : "\n"}SELECT * FROM ${quoteName(table)};`;
  view.dispatch({
    changes: { from, insert },
    selection: { anchor: from + insert.length },
    scrollIntoView: true,
  });
  view.focus();
}
