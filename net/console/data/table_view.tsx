import { useEffect, useState } from "preact/hooks";
import type { AsOf, Database } from "../../client/mod.ts";
import { ExportDialog } from "../files/export_dialog.tsx";
import { ImportDialog } from "../files/import_dialog.tsx";
import { useMount } from "../mounts/use_mount.ts";
import { formatNumberOf } from "../parts/format.ts";
import { showError } from "../parts/messages.ts";
import { redirect } from "../place.ts";
import { RowsView } from "./rows_view.tsx";
import { SchemaView } from "./schema_view.tsx";
import { fromTablePlace, type TablePlace, withinColumns } from "./table_place.ts";
import { toStatement } from "./table_reader.ts";
import { readOnlyReason, type Table } from "./table_schema.ts";

export interface TableViewProps {
  readonly database: Database;
  readonly asOf: AsOf | undefined;
  /** Whether the token has write permission. */
  readonly mayWrite: boolean;
  readonly mayCreate: boolean;
  readonly table: Table;
  readonly place: TablePlace;
  readonly onPlace: (next: Partial<TablePlace>) => void;
}

export function TableView(given: TableViewProps) {
  const props = { ...given, place: useExistingColumns(given) };
  const { table, place, onPlace } = props;
  const reason = useMount().rejectsWrites
    ? "Read-only: only a mount can write to this database"
    : reasonOf(props);
  const [imports, setImports] = useState(0);
  return (
    <section class="table-view" aria-label={table.name}>
      <header>
        <h1 title={table.name}>{table.name}</h1>
        <div class="parts" role="group" aria-label="Table sections">
          {(["rows", "schema"] as const).map((part) => (
            <button
              key={part}
              type="button"
              aria-pressed={part === place.part}
              onClick={() => onPlace({ part })}
            >
              {part === "rows" ? "Rows" : "Schema"}
            </button>
          ))}
        </div>
        {reason === undefined ? null : <span class="reason">{reason}</span>}
        {/* The key closes an export dialog whose filter was removed. */}
        <FileButtons
          key={place.filters.length}
          {...props}
          mayImport={reason === undefined && props.mayCreate}
          onImported={() => setImports(imports + 1)}
        />
      </header>
      {place.part === "schema"
        ? <SchemaView {...props} />
        : <RowsView key={imports} {...props} readOnlyReason={reason} />}
    </section>
  );
}

/** Removes the filters and the sort order whose column was renamed or dropped, and reports each removed filter. */
function useExistingColumns({ database, table, place }: TableViewProps): TablePlace {
  const existing = withinColumns(place, table);
  const removed = place.filters.length - existing.filters.length;
  const isChanged = removed > 0 || (place.sort !== undefined && existing.sort === undefined);
  useEffect(() => {
    if (!isChanged) return;
    if (removed > 0) {
      showError(
        `Removed ${formatNumberOf(removed, "filter")}`,
        `${table.name} no longer has the filtered column`,
      );
    }
    redirect({ view: "data", database: database.name, rest: fromTablePlace(existing) });
  }, [isChanged]);
  return existing;
}

interface FileButtonsProps extends TableViewProps {
  /** Importing needs schema permission, because rows are staged in a separate table. */
  readonly mayImport: boolean;
  readonly onImported: () => void;
}

/** The Import and Export buttons with their dialogs. */
function FileButtons(
  { database, asOf, table, place, mayImport, onImported }: FileButtonsProps,
) {
  const [dialog, setDialog] = useState<"export" | "import">();
  const onClose = () => setDialog(undefined);
  const isFiltered = place.filters.length > 0;
  const shown = {
    label: isFiltered ? "Filtered rows" : "All rows, sorted",
    subject: { ...toStatement(table, place), from: table.name },
  };
  const all = {
    label: place.sort === undefined ? "All rows" : "All rows, unsorted",
    subject: { table: table.name },
  };
  return (
    <span class="files">
      {mayImport ? <button type="button" onClick={() => setDialog("import")}>Import…</button> : null}
      <button type="button" onClick={() => setDialog("export")}>Export…</button>
      {dialog !== "export" ? null : (
        <ExportDialog
          database={database}
          asOf={asOf}
          name={table.name}
          subjects={isFiltered || place.sort !== undefined ? [shown, all] : [all]}
          onClose={onClose}
        />
      )}
      {dialog !== "import"
        ? null
        : <ImportDialog database={database} table={table.name} onDone={onImported} onClose={onClose} />}
    </span>
  );
}

/** Explains why rows cannot be edited. Returns undefined if they can. */
function reasonOf({ asOf, mayWrite, table }: TableViewProps): string | undefined {
  if (asOf !== undefined) return "Historical data is read-only";
  return mayWrite ? readOnlyReason(table) : "Read-only: this token lacks write permission";
}
