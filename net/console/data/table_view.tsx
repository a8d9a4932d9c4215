import { useState } from "preact/hooks";
import type { AsOf, Database } from "../../client/mod.ts";
import { ExportDialog } from "../files/export_dialog.tsx";
import { ImportDialog } from "../files/import_dialog.tsx";
import { useMount } from "../mounts/use_mount.ts";
import { RowsView } from "./rows_view.tsx";
import { SchemaView } from "./schema_view.tsx";
import type { TablePlace } from "./table_place.ts";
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

export function TableView(props: TableViewProps) {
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
        <FileButtons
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
  const all = { label: "All rows", subject: { table: table.name } };
  const fitting = { label: "Filtered rows", subject: toStatement(table, place) };
  return (
    <span class="files">
      {mayImport ? <button type="button" onClick={() => setDialog("import")}>Import…</button> : null}
      <button type="button" onClick={() => setDialog("export")}>Export…</button>
      {dialog !== "export" ? null : (
        <ExportDialog
          database={database}
          asOf={asOf}
          name={table.name}
          subjects={place.filters.length === 0 ? [all] : [fitting, all]}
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
