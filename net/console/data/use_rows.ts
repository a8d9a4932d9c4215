import { useEffect, useState } from "preact/hooks";
import { useLoaded } from "../parts/use_loaded.ts";
import type { Row } from "./row_edit.ts";
import { countRows, FIRST_PAGE, type PagePosition, readerOf, readPage } from "./table_reader.ts";
import type { TableViewProps } from "./table_view.tsx";

export const PAGE_ROWS = 100;
/** Counting is abandoned after this long to limit the load on the node. */
const COUNT_MS_MAX = 10_000;

/** Loads the current page of rows and overlays the edits made since it was loaded. */
export function useRows({ database, asOf, table, place }: TableViewProps) {
  const choice = JSON.stringify([place.sort, place.filters]);
  const [turned, setTurned] = useState({ choice, position: FIRST_PAGE });
  // Changing the sort order or filters returns to the first page.
  const position = turned.choice === choice ? turned.position : FIRST_PAGE;
  const [edited, setEdited] = useState<ReadonlyMap<Row, Row>>(new Map());
  const page = useLoaded(
    (signal) => readPage(readerOf(database, asOf, signal), table, place, position, PAGE_ROWS),
    [database, asOf, table, choice, position],
  );
  const filters = JSON.stringify(place.filters);
  const count = useLoaded(
    async (signal) => {
      const read = readerOf(database, asOf, AbortSignal.any([signal, AbortSignal.timeout(COUNT_MS_MAX)]));
      return { filters, found: await countRows(read, table, place.filters) };
    },
    [database, asOf, table, filters],
  );
  useEffect(() => setEdited(new Map()), [page.value]);
  return {
    page,
    count: count.value?.filters === filters ? count.value.found : undefined,
    position,
    /** These values change whenever a different page is shown. The grid then scrolls back to the top. */
    begins: [choice, position],
    rows: (page.value?.rows ?? []).map((row) => edited.get(row) ?? row),
    turnTo: (position: PagePosition) => setTurned({ choice, position }),
    /** Replaces the displayed row at this index with its current version. */
    keep: (at: number, now: Row) => {
      const original = page.value?.rows[at];
      if (original !== undefined) setEdited((before) => new Map(before).set(original, now));
    },
    reload: () => {
      page.reload();
      count.reload();
    },
  };
}
