import { useMemo } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import { useMount } from "../mounts/use_mount.ts";
import { go, usePlace } from "../place.ts";
import { hasPermission, type ViewProps } from "../session.ts";
import { DatabaseOverview } from "./database_overview.tsx";
import { TableList } from "./table_list.tsx";
import { fromTablePlace, type TablePlace, toTablePlace } from "./table_place.ts";
import { readTable, readTableNames } from "./table_reader.ts";
import { TableView } from "./table_view.tsx";
import { useLiveReads } from "./use_live_reads.ts";
import "./data.css";

export function DataView({ client, database: name, asOf, me }: ViewProps) {
  const place = toTablePlace(usePlace().rest);
  const { rejectsWrites } = useMount();
  const database = useMemo(() => client.database(name ?? "main"), [client, name]);
  const names = useLiveReads(
    { database, asOf },
    (read) => name === undefined ? Promise.resolve([]) : readTableNames(read),
    // Also reload when another table is selected, in case the subscription has failed.
    [name, place.table],
  );
  const table = useLiveReads(
    { database, asOf },
    async (read) => place.table === undefined ? undefined : await readTable(read, place.table),
    [place.table],
  );
  const show = (next: Partial<TablePlace>) =>
    go({ view: "data", database: name, rest: fromTablePlace({ ...place, ...next }) });

  if (place.table === undefined) {
    return (
      <DatabaseOverview
        client={client}
        database={name}
        asOf={asOf}
        tables={names}
        mayCreate={asOf === undefined && !rejectsWrites && hasPermission(me, "schema", database.name)}
      />
    );
  }
  const isShown = table.value?.name.toLowerCase() === place.table.toLowerCase();
  return (
    <div class="data fills">
      <TableList database={name} tables={names.value ?? []} current={place.table} />
      {table.value !== undefined && isShown
        ? (
          <TableView
            key={table.value.name}
            database={database}
            asOf={asOf}
            mayWrite={hasPermission(me, "write", database.name)}
            mayCreate={hasPermission(me, "schema", database.name)}
            table={table.value}
            place={place}
            onPlace={show}
          />
        )
        : (
          <section class="table-view">
            {table.error !== undefined
              ? <p role="alert">Cannot read the table: {messageOf(table.error)}</p>
              : <p class="quiet">{table.isLoading ? "Loading…" : `Table ${place.table} does not exist.`}</p>}
          </section>
        )}
    </div>
  );
}
