import { type Inputs, useEffect, useLayoutEffect, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Watched } from "../cluster/cluster_watch.ts";
import { useWatched } from "../cluster/use_watched.ts";
import { Grid, type GridColumn } from "../grid/grid.tsx";
import { formatNumberOf } from "../parts/format.ts";
import { DeleteRows } from "./delete_rows.tsx";
import { FilterBar } from "./filter_bar.tsx";
import { NewRow } from "./new_row.tsx";
import { Pager } from "./pager.tsx";
import { RowCellBox } from "./row_cell_box.tsx";
import type { RowSort } from "./table_reader.ts";
import type { Table } from "./table_schema.ts";
import type { TableViewProps } from "./table_view.tsx";
import { PAGE_ROWS, useRows } from "./use_rows.ts";

interface RowsViewProps extends TableViewProps {
  /** Why the rows cannot be edited, or undefined if they are editable. */
  readonly readOnlyReason: string | undefined;
}

/** Shows a table's rows with sorting, filtering, pagination and in-place editing. */
export function RowsView(props: RowsViewProps) {
  const { place, onPlace, readOnlyReason, asOf } = props;
  const [dialog, setDialog] = useState<"new" | "delete">();
  const [isEditing, setIsEditing] = useState(false);
  const isHeld = isEditing || dialog !== undefined;
  const { page, table, rows, keys, count, position, begins, turnTo, keep, reload } = useRows(props, isHeld);
  const { chosen, choose } = useSelection(keys, [...begins, page.initial]);
  const dialogProps = { ...props, table, onDone: reload, onClose: () => setDialog(undefined) };
  return (
    <>
      <FilterBar
        key={JSON.stringify(table.columns.map(({ name }) => name))}
        table={table}
        filters={place.filters}
        onFilters={(filters) => onPlace({ filters })}
      />
      {page.error === undefined ? null : <p role="alert">Cannot read the rows: {messageOf(page.error)}</p>}
      <Grid
        label={`Rows of ${table.name}`}
        begins={begins}
        rowKeys={keys}
        sizedFor={page.initial}
        onBox={setIsEditing}
        columns={toGridColumns(table, place.sort)}
        rows={rows.map(({ cells }) => cells)}
        onSort={(i) => onPlace({ sort: nextSort(place.sort, table.columns[i]?.name ?? "") })}
        {...(readOnlyReason === undefined ? { chosen, onChoose: choose } : {})}
        renderBox={({ row: at, column: i }, anchor, onClose) => {
          const [row, column] = [rows[at], table.columns[i]];
          if (row === undefined || column === undefined) return null;
          const onRow = (now: typeof row) => keep(at, now);
          return (
            <RowCellBox
              key={`${at} ${i}`}
              {...props}
              {...{ table, row, rows, column, anchor, onRow, onClose }}
            />
          );
        }}
      />
      {rows.length > 0 || page.value === undefined
        ? null
        : <p class="nothing">{place.filters.length > 0 ? "No rows match the filters." : "No rows yet."}</p>}
      <Pager
        {...{ page, position, count, pageRows: PAGE_ROWS, onPosition: turnTo, onReload: reload }}
        hasKey={table.kind !== "view"}
      >
        {asOf === undefined && page.error === undefined
          ? <LiveState error={page.liveError} isHeld={isHeld} />
          : null}
        {readOnlyReason !== undefined
          ? null
          : chosen.size > 0
          ? (
            <button type="button" onClick={() => setDialog("delete")}>
              Delete {formatNumberOf(chosen.size, "row")}…
            </button>
          )
          : <button type="button" onClick={() => setDialog("new")}>Add row</button>}
      </Pager>
      {dialog === "delete"
        ? <DeleteRows {...dialogProps} rows={[...chosen].flatMap((at) => rows[at] ?? [])} />
        : null}
      {dialog === "new" ? <NewRow {...dialogProps} rows={rows} /> : null}
    </>
  );
}

function toGridColumns(table: Table, sort: RowSort | undefined): GridColumn[] {
  return table.columns.map(({ name, type, keyPosition }) => ({
    name,
    note: keyPosition > 0 ? `${type} key`.trim() : type,
    sorted: sort?.column !== name ? undefined : sort.isDescending ? "descending" : "ascending",
  }));
}

function LiveState({ error, isHeld }: { readonly error: unknown; readonly isHeld: boolean }) {
  const isAvailable = useWatched(hasWorkingLeader);
  if (!isAvailable) return <span class="live-state">Updates stopped: the cluster is unavailable</span>;
  if (error !== undefined) return <span class="live-state" title={messageOf(error)}>Updates stopped</span>;
  return <span class={isHeld ? "live-state" : "live-state on"}>{isHeld ? "Updates paused" : "Live"}</span>;
}

function hasWorkingLeader({ overview }: Watched): boolean {
  return overview !== undefined && overview.votersWorking >= overview.majority &&
    (overview.leaderId ?? overview.unreachableLeaderId) !== undefined;
}

/**
 * Tracks the selected rows by key, so that the selection follows rows that move. A row that leaves the page
 * is deselected, and a change of `resets` deselects all rows.
 */
function useSelection(keys: readonly string[], resets: Inputs) {
  const [selected, setSelected] = useState<readonly string[]>([]);
  useLayoutEffect(() => setSelected([]), resets);
  useEffect(() => setSelected((before) => before.filter((key) => keys.includes(key))), [keys]);
  const chosen = new Set(keys.flatMap((key, at) => selected.includes(key) ? [at] : []));
  const choose = (row: number | "all") => {
    if (row === "all") return setSelected(chosen.size === keys.length ? [] : keys);
    setSelected(keys.filter((_, at) => chosen.has(at) !== (at === row)));
  };
  return { chosen, choose };
}

/** Cycles through ascending, descending and unsorted. */
function nextSort(sort: RowSort | undefined, column: string): RowSort | undefined {
  if (sort?.column !== column) return { column, isDescending: false };
  return sort.isDescending ? undefined : { column, isDescending: true };
}
