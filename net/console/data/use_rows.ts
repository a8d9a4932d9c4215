import { useMemo, useRef, useState } from "preact/hooks";
import { useLoaded } from "../parts/use_loaded.ts";
import { textOf } from "./live_reads.ts";
import type { Row } from "./row_edit.ts";
import {
  countRows,
  countUpTo,
  FIRST_PAGE,
  FITTING_MAX,
  type PagePosition,
  readerOf,
  readPage,
  type RowCount,
  type RowPage,
} from "./table_reader.ts";
import type { TableViewProps } from "./table_view.tsx";
import { useLiveReads } from "./use_live_reads.ts";

export const PAGE_ROWS = 100;
/** Counting is abandoned after this long to limit the load on the node. */
const COUNT_MS_MAX = 10_000;

/** The saved rows that the page in `of` may not contain yet, by their former key. */
interface Edits {
  readonly of: RowPage | undefined;
  readonly rows: ReadonlyMap<string, Row>;
}

/**
 * Loads the current page of rows and keeps it updated.
 * @param isHeld whether to keep showing the same rows, because the user is editing or deleting them
 */
export function useRows(props: TableViewProps, isHeld: boolean) {
  const { table, place } = props;
  const choice = JSON.stringify([place.sort, place.filters]);
  const [turned, setTurned] = useState({ choice, position: FIRST_PAGE });
  // Changing the sort order or filters returns to the first page.
  const position = turned.choice === choice ? turned.position : FIRST_PAGE;
  const page = useLiveReads(
    props,
    async (read) => ({ table, ...await readPage(read, table, place, position, PAGE_ROWS) }),
    [table, choice, position],
  );
  const held = useRef(page);
  if (!isHeld) held.current = page;
  const { value: shown, initial } = held.current;
  const [edits, setEdits] = useState<Edits>();
  const applied = isHeld || edits?.of === shown ? edits : undefined;
  if (applied !== edits) setEdits(undefined);
  const rows = useMemo(
    () => (shown?.rows ?? []).map((row) => applied?.rows.get(textOf(row.key)) ?? row),
    [shown, applied],
  );
  const count = useCount(props);
  return {
    page: { ...page, value: shown, initial },
    /** The schema that the displayed rows were read with. */
    table: shown?.table ?? table,
    count: count.value,
    position,
    /** These values change whenever a different page is shown. The grid then scrolls back to the top. */
    begins: [choice, position],
    rows,
    /** Identifies each row across updates. Rows without a key are identified by their position. */
    keys: useMemo(() => rows.map(({ key }, at) => key.length === 0 ? String(at) : textOf(key)), [rows]),
    turnTo: (position: PagePosition) => setTurned({ choice, position }),
    /**
     * Replaces the displayed row at this index with a newer version. Any page that arrived after the save
     * began takes precedence, because the row that an UPDATE returns lacks the changes of its triggers.
     */
    keep: (at: number, now: Row) => {
      const original = shown?.rows[at];
      if (original === undefined) return;
      setEdits((before) => ({ of: page.value, rows: new Map(before?.rows).set(textOf(original.key), now) }));
    },
    reload: () => {
      page.reload();
      count.reload();
    },
  };
}

/** Counts the rows. Only a small count is kept updated, because each update reads all the counted rows. */
function useCount(props: TableViewProps): { value: RowCount | undefined; reload: () => void } {
  const { database, asOf, table, place } = props;
  const filters = JSON.stringify(place.filters);
  const first = useLoaded(
    async (signal) => {
      const read = readerOf(database, asOf, AbortSignal.any([signal, AbortSignal.timeout(COUNT_MS_MAX)]));
      return { filters, found: await countRows(read, table, place.filters) };
    },
    [database, asOf, table, filters],
  );
  const found = first.value?.filters === filters ? first.value.found : undefined;
  const isSmall = asOf === undefined && found?.precision === "exact" && found.count <= FITTING_MAX;
  const live = useLiveReads(
    props,
    async (read) => isSmall ? await countUpTo(read, table, place.filters, FITTING_MAX) : undefined,
    [found],
  );
  return {
    value: (!live.isLoading && live.error === undefined && live.value) || found,
    reload: first.reload,
  };
}
