import { useEffect, useState } from "preact/hooks";
import { Grid, type GridColumn } from "../grid/grid.tsx";
import { formatNumberOf } from "../parts/format.ts";
import { messageOf } from "../parts/messages.ts";
import { DeleteRows } from "./delete_rows.tsx";
import { FilterBar } from "./filter_bar.tsx";
import { NewRow } from "./new_row.tsx";
import { Pager } from "./pager.tsx";
import { RowCellBox } from "./row_cell_box.tsx";
import type { RowSort } from "./table_reader.ts";
import type { Table } from "./table_schema.ts";
import type { TableViewProps } from "./table_view.tsx";
import { PAGE_ROWS, useRows } from "./use_rows.ts";

export interface RowsViewProps extends TableViewProps {
  /** Why the rows cannot be edited, or undefined if they are editable. */
  readonly readOnlyReason: string | undefined;
}

/** Shows a table's rows with sorting, filtering, pagination and in-place editing. */
export function RowsView(props: RowsViewProps) {
  const { table, place, onPlace, readOnlyReason } = props;
  const { page, rows, count, position, begins, turnTo, keep, reload } = useRows(props);
  const [chosen, setChosen] = useState<ReadonlySet<number>>(new Set());
  const [dialog, setDialog] = useState<"new" | "delete">();
  useEffect(() => setChosen(new Set()), [page.value]);
  const choose = (row: number | "all") => setChosen(withChoice(chosen, row, rows.length));
  const dialogProps = { ...props, onDone: reload, onClose: () => setDialog(undefined) };
  return (
    <>
      <FilterBar table={table} filters={place.filters} onFilters={(filters) => onPlace({ filters })} />
      {page.error === undefined ? null : <p role="alert">Cannot read the rows: {messageOf(page.error)}</p>}
      <Grid
        label={`Rows of ${table.name}`}
        begins={begins}
        columns={toGridColumns(table, place.sort)}
        rows={rows.map(({ cells }) => cells)}
        onSort={(i) => onPlace({ sort: nextSort(place.sort, table.columns[i]?.name ?? "") })}
        {...(readOnlyReason === undefined ? { chosen, onChoose: choose } : {})}
        renderBox={({ row: at, column: i }, anchor, onClose) => {
          const [row, column] = [rows[at], table.columns[i]];
          if (row === undefined || column === undefined) return null;
          const onRow = (now: typeof row) => keep(at, now);
          return <RowCellBox key={`${at} ${i}`} {...props} {...{ row, column, anchor, onRow, onClose }} />;
        }}
      />
      {rows.length > 0 || page.value === undefined
        ? null
        : <p class="nothing">{place.filters.length > 0 ? "No rows match the filters." : "No rows yet."}</p>}
      <Pager
        {...{ page, position, count, pageRows: PAGE_ROWS, onPosition: turnTo, onReload: reload }}
        hasKey={table.kind !== "view"}
      >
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
      {dialog === "new" ? <NewRow {...dialogProps} /> : null}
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

/** Toggles the selection of one row or all rows. */
function withChoice(chosen: ReadonlySet<number>, row: number | "all", count: number): ReadonlySet<number> {
  if (row === "all") return new Set(chosen.size === count ? [] : Array.from({ length: count }, (_, i) => i));
  return new Set(chosen.has(row) ? [...chosen].filter((each) => each !== row) : [...chosen, row]);
}

/** Cycles through ascending, descending and unsorted. */
function nextSort(sort: RowSort | undefined, column: string): RowSort | undefined {
  if (sort?.column !== column) return { column, isDescending: false };
  return sort.isDescending ? undefined : { column, isDescending: true };
}
