import { Component, type ComponentChildren } from "preact";
import { type Inputs, useEffect, useId, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { useFileNames } from "../mounts/file_names.ts";
import { type Cell, CutValue, toCellText, toCopyText } from "./cell.ts";
import { type GridPlace, moveBy, ROW_HEIGHT, type Visible, visibleRows } from "./grid_layout.ts";
import { useWidths } from "./use_widths.ts";
import "./grid.css";

export interface GridColumn {
  readonly name: string;
  /** Secondary text below the name, such as the column's type. */
  readonly note?: string;
  readonly sorted?: "ascending" | "descending" | undefined;
}

interface GridProps {
  readonly label: string;
  readonly columns: readonly GridColumn[];
  readonly rows: readonly (readonly Cell[])[];
  /** The grid scrolls back to the top when any of these inputs changes. */
  readonly begins?: Inputs;
  /** Identifies each row. When rows move, the active cell and the scroll position move with them. */
  readonly rowKeys?: readonly string[];
  /** If set, the columns are sized again only when this value changes, not when the rows change. */
  readonly sizedFor?: unknown;
  /** Called when the popover opens or closes. */
  readonly onBox?: (isOpen: boolean) => void;
  readonly onSort?: (column: number) => void;
  /** The indexes of the selected rows. */
  readonly chosen?: ReadonlySet<number>;
  readonly onChoose?: (row: number | "all") => void;
  /** Renders the popover that opens on Enter or a double-click. `cell` is the element to anchor it to. */
  readonly renderBox: (place: GridPlace, cell: Element, close: () => void) => ComponentChildren;
}

interface Opened {
  readonly place: GridPlace;
  readonly cell: Element;
}

/** A virtualized grid that renders only the visible rows. */
export function Grid(props: GridProps) {
  const toName = useFileNames();
  const names = props.columns.map(({ name }) => name);
  const rows = useMemo(
    () =>
      toName === undefined
        ? props.rows
        : props.rows.map((row) => row.map((cell, at) => toName(cell, names[at]))),
    [toName, props.rows, names.join()],
  );
  return <CellGrid {...props} rows={rows} />;
}

function CellGrid(props: GridProps) {
  const { label, columns, rows, begins = [], onSort, onChoose, renderBox } = props;
  const id = useId();
  const scroller = useRef<HTMLDivElement>(null);
  const [active, setActive] = useState<GridPlace>({ row: 0, column: 0 });
  const [opened, setOpened] = useState<Opened>();
  const visible = useVisibleRows(scroller, rows.length);
  const { widths, resize } = useWidths(columns, rows, props.sizedFor ?? rows);
  const followed = useFollowedRows(scroller, props, active, setActive);
  useScrollTo(scroller, active, widths, onChoose !== undefined, active !== followed.current);
  useEffect(() => {
    setActive(({ row, column }) => ({ row: Math.min(row, 0), column }));
    if (scroller.current !== null) scroller.current.scrollTop = 0;
  }, begins);

  const open = (place: GridPlace) => {
    const cell = document.getElementById(idOf(id, place));
    if (cell === null || focusUnsavedInput(scroller.current)) return;
    setOpened({ place, cell });
    props.onBox?.(true);
  };
  const close = () => {
    setOpened(undefined);
    props.onBox?.(false);
    scroller.current?.focus({ preventScroll: true });
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const element = scroller.current;
    if (element === null || event.target !== element) return;
    const pageRows = Math.floor(element.clientHeight / ROW_HEIGHT) - 2;
    const size = { rows: rows.length, columns: columns.length, pageRows };
    const isControl = event.ctrlKey || event.metaKey;
    const next = moveBy({ key: event.key, isControl }, active, size);
    if (next !== undefined) setActive(next);
    else if (event.key === "Enter" && active.row >= 0) open(active);
    else if (event.key === "Enter") onSort?.(active.column);
    else if (event.key === " " && active.row >= 0 && onChoose !== undefined) onChoose(active.row);
    else if (event.key === "a" && isControl && onChoose !== undefined) onChoose("all");
    else return;
    event.preventDefault();
  };
  return (
    <div
      class="grid"
      ref={scroller}
      tabIndex={0}
      role="grid"
      aria-label={label}
      aria-rowcount={rows.length + 1}
      aria-colcount={columns.length}
      aria-activedescendant={idOf(id, active)}
      onScroll={visible.onScroll}
      onKeyDown={onKeyDown}
      onCopy={(event) => copyCell(event, rows[active.row]?.[active.column])}
      onClick={(event) => {
        const place = placeOf(event);
        if (place !== undefined) setActive(place);
        if (place?.row === -1) onSort?.(place.column);
      }}
      onDblClick={(event) => {
        const place = placeOf(event);
        if (place !== undefined && place.row >= 0) open(place);
      }}
    >
      <GridTable {...props} {...{ id, active, visible, widths, resize }} />
      {opened === undefined ? null : renderBox(opened.place, opened.cell, close)}
    </div>
  );
}

const idOf = (id: string, { row, column }: GridPlace): string => `${id}-${row}-${column}`;

/** Returns whether the open popover has unsaved input, which opening another cell would discard. */
function focusUnsavedInput(grid: Element | null): boolean {
  const field = grid?.querySelector<HTMLElement>("[data-changed]:not([aria-busy=true]) textarea");
  field?.focus();
  return Boolean(field);
}

function placeOf(event: Event): GridPlace | undefined {
  const cell = (event.target as Element).closest("[data-at]");
  const [row, column] = (cell?.getAttribute("data-at") ?? "").split(" ").map(Number);
  return row === undefined || column === undefined ? undefined : { row, column };
}

/** Copies the active cell, unless the user has selected text. */
function copyCell(event: ClipboardEvent, cell: Cell | undefined): void {
  const isMarked = !(document.getSelection()?.isCollapsed ?? true);
  if (cell === undefined || cell instanceof CutValue || isMarked || event.target !== event.currentTarget) {
    return;
  }
  event.clipboardData?.setData("text/plain", toCopyText(cell));
  event.preventDefault();
}

interface GridTableProps extends GridProps {
  readonly id: string;
  readonly active: GridPlace;
  readonly visible: Visible;
  readonly widths: readonly number[];
  readonly resize: (column: number, event: PointerEvent) => void;
}

const CHOICE_WIDTH = 34;

function GridTable(props: GridTableProps) {
  const { id, columns, rows, onSort, chosen, onChoose, active, visible: { first, end }, widths } = props;
  const hasChoice = onChoose !== undefined;
  const width = widths.reduce((sum, each) => sum + each, hasChoice ? CHOICE_WIDTH : 0);
  const gap = (count: number) =>
    count === 0 ? null : <tr class="gap" style={{ height: `${count * ROW_HEIGHT}px` }} />;
  return (
    <table role="presentation" style={{ minWidth: `${width}px` }}>
      <colgroup>
        {hasChoice ? <col style={{ width: `${CHOICE_WIDTH}px` }} /> : null}
        {widths.map((each, i) => <col key={i} style={{ width: `${each}px` }} />)}
        <col />
      </colgroup>
      <thead role="rowgroup">
        <tr role="row">
          {hasChoice
            ? (
              <th class="choice">
                <input
                  type="checkbox"
                  tabIndex={-1}
                  aria-label="Select all rows"
                  disabled={rows.length === 0}
                  checked={rows.length > 0 && chosen?.size === rows.length}
                  onChange={() => onChoose("all")}
                />
              </th>
            )
            : null}
          {columns.map((column, i) => (
            <HeadCell
              key={i}
              id={idOf(id, { row: -1, column: i })}
              column={column}
              place={{ row: -1, column: i }}
              isActive={active.row === -1 && active.column === i}
              canSort={onSort !== undefined}
              onResize={(event) => props.resize(i, event)}
            />
          ))}
          <th class="rest" />
        </tr>
      </thead>
      <tbody role="rowgroup">
        {gap(first)}
        {rows.slice(first, end).map((cells, i) => (
          <GridRow
            key={first + i}
            id={id}
            row={first + i}
            cells={cells}
            columnCount={columns.length}
            activeColumn={active.row === first + i ? active.column : undefined}
            isChosen={chosen?.has(first + i) ?? false}
            onChoose={onChoose}
          />
        ))}
        {gap(rows.length - end)}
      </tbody>
    </table>
  );
}

interface HeadCellProps {
  readonly id: string;
  readonly column: GridColumn;
  readonly place: GridPlace;
  readonly isActive: boolean;
  readonly canSort: boolean;
  readonly onResize: (event: PointerEvent) => void;
}

function HeadCell({ id, column, place, isActive, canSort, onResize }: HeadCellProps) {
  const { name, note, sorted } = column;
  const names = [isActive ? "active" : "", canSort ? "sortable" : ""];
  return (
    <th
      id={id}
      role="columnheader"
      class={names.join(" ")}
      aria-sort={sorted}
      data-at={`${place.row} ${place.column}`}
      title={note === undefined || note === "" ? name : `${name} ${note}`}
    >
      <span class="head">
        <span>{name}</span>
        {sorted === undefined ? null : <span class="sign">{sorted === "ascending" ? "↑" : "↓"}</span>}
      </span>
      {note === undefined ? null : <small>{note || "any"}</small>}
      <span class="grip" onPointerDown={onResize} onClick={(event) => event.stopPropagation()} />
    </th>
  );
}

interface GridRowProps {
  readonly id: string;
  readonly row: number;
  readonly cells: readonly Cell[];
  readonly columnCount: number;
  readonly activeColumn: number | undefined;
  readonly isChosen: boolean;
  readonly onChoose: ((row: number) => void) | undefined;
}

/**
 * A row that rerenders only when its props change. Without this optimization, each arrow key would rerender
 * thousands of cells.
 */
class GridRow extends Component<GridRowProps> {
  override shouldComponentUpdate(next: GridRowProps): boolean {
    const names = Object.keys(next) as (keyof GridRowProps)[];
    return names.some((name) => next[name] !== this.props[name]);
  }

  override render({ id, row, cells, columnCount, activeColumn, isChosen, onChoose }: GridRowProps) {
    return (
      <tr role="row" aria-rowindex={row + 2} aria-selected={onChoose === undefined ? undefined : isChosen}>
        {onChoose === undefined ? null : (
          <td class="choice">
            <input
              type="checkbox"
              tabIndex={-1}
              aria-label={`Select row ${row + 1}`}
              checked={isChosen}
              onChange={() => onChoose(row)}
            />
          </td>
        )}
        {Array.from({ length: columnCount }, (_, column) => {
          const { text, kind } = toCellText(cells[column] ?? null);
          return (
            <td
              key={column}
              id={`${id}-${row}-${column}`}
              role="gridcell"
              class={activeColumn === column ? `${kind} active` : kind}
              data-at={`${row} ${column}`}
            >
              {text}
            </td>
          );
        })}
        <td class="rest" />
      </tr>
    );
  }
}

function useVisibleRows(scroller: { readonly current: HTMLDivElement | null }, count: number) {
  const [range, setRange] = useState({ top: 0, height: 1_200 });
  const measure = () => {
    const element = scroller.current;
    if (element === null) return;
    const { scrollTop: top, clientHeight: height } = element;
    setRange((before) =>
      Math.abs(before.top - top) < 4 * ROW_HEIGHT && before.height === height ? before : { top, height }
    );
  };
  useEffect(() => {
    const observer = new ResizeObserver(measure);
    if (scroller.current !== null) observer.observe(scroller.current);
    return () => observer.disconnect();
  }, []);
  return { ...visibleRows(range.top, range.height, count), onScroll: measure };
}

/**
 * Keeps the same rows active and in view after a live update. A grid that is scrolled to the top stays there,
 * so that new first rows are visible.
 * @returns the place to which an update last moved the active cell
 */
function useFollowedRows(
  scroller: { readonly current: HTMLDivElement | null },
  { rowKeys = [], sizedFor }: GridProps,
  active: GridPlace,
  setActive: (place: GridPlace) => void,
) {
  const last = useRef({ rowKeys, sizedFor });
  const followed = useRef<GridPlace>(undefined);
  useLayoutEffect(() => {
    const [element, before] = [scroller.current, last.current];
    last.current = { rowKeys, sizedFor };
    if (element === null || before.sizedFor !== sizedFor || rowKeys.length === 0) return;
    if (element.scrollTop > 0) {
      element.scrollTop += ROW_HEIGHT *
        shiftOf(before.rowKeys, rowKeys, Math.floor(element.scrollTop / ROW_HEIGHT));
    }
    if (active.row < 0) return;
    const row = Math.min(active.row + shiftOf(before.rowKeys, rowKeys, active.row), rowKeys.length - 1);
    if (row !== active.row) setActive(followed.current = { ...active, row: Math.max(0, row) });
  }, [rowKeys.join("\n"), sizedFor]);
  return followed;
}

/** Returns how far a row has moved. If the row is gone, the next remaining row is used. */
function shiftOf(before: readonly string[], after: readonly string[], row: number): number {
  const at = before.findIndex((key, i) => i >= row && after.includes(key));
  return at === -1 ? 0 : after.indexOf(before[at]!) - at;
}

/** Scrolls the active cell into view, allowing for the sticky header and checkbox column. */
function useScrollTo(
  scroller: { readonly current: HTMLDivElement | null },
  { row, column }: GridPlace,
  widths: readonly number[],
  hasChoice: boolean,
  isMovedByUser: boolean,
): void {
  useLayoutEffect(() => {
    const element = scroller.current;
    if (element === null || document.activeElement !== element || !isMovedByUser) return;
    const head = element.querySelector("thead")?.clientHeight ?? 0;
    const covered = hasChoice ? CHOICE_WIDTH : 0;
    const left = widths.slice(0, column).reduce((sum, width) => sum + width, 0);
    const right = covered + left + (widths[column] ?? 0);
    if (left < element.scrollLeft) element.scrollLeft = left;
    else if (right > element.scrollLeft + element.clientWidth) {
      element.scrollLeft = right - element.clientWidth;
    }
    if (row < 0) return;
    const top = row * ROW_HEIGHT;
    const bottom = head + top + ROW_HEIGHT;
    if (top < element.scrollTop) element.scrollTop = top;
    else if (bottom > element.scrollTop + element.clientHeight) {
      element.scrollTop = bottom - element.clientHeight;
    }
  }, [row, column]);
}
