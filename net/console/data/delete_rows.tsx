import { useState } from "preact/hooks";
import type { Database } from "../../client/mod.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatNumberOf } from "../parts/format.ts";
import { RetryKey } from "../parts/lost_writes.ts";
import { report, showError } from "../parts/messages.ts";
import { toCellText } from "../grid/cell.ts";
import type { Row } from "./row_edit.ts";
import { deleteRows } from "./row_writer.ts";
import type { Table } from "./table_schema.ts";

interface DeleteRowsProps {
  readonly database: Database;
  readonly table: Table;
  readonly rows: readonly Row[];
  readonly onDone: () => void;
  readonly onClose: () => void;
}

/** The number of rows previewed in the confirmation dialog. */
const ROWS_NAMED = 5;

export function DeleteRows({ database, table, rows, onDone, onClose }: DeleteRowsProps) {
  const text = formatNumberOf(rows.length, "row");
  const [retryKey] = useState(() => new RetryKey());
  const confirm = async () => {
    const { deleted, conflicting, ignored } = await deleteRows(database, retryKey, table, rows);
    if (deleted > 0) report(`Deleted ${formatNumberOf(deleted, "row")} from ${table.name}`);
    if (conflicting > 0) {
      showError(
        `Cannot delete ${formatNumberOf(conflicting, "row")}`,
        "another client changed or deleted them",
      );
    }
    if (ignored > 0) {
      showError(`Cannot delete ${formatNumberOf(ignored, "row")}`, `a trigger of ${table.name} prevented it`);
    }
    onDone();
  };
  return (
    <ConfirmDialog
      title={`Delete ${text} from ${table.name}?`}
      action={`Delete ${text}`}
      isDangerous
      onConfirm={confirm}
      onClose={onClose}
    >
      <ul class="rows-named">
        {rows.slice(0, ROWS_NAMED).map(({ cells }, i) => (
          <li key={i}>{cells.slice(0, 4).map((cell) => toCellText(cell).text).join(" · ")}</li>
        ))}
        {rows.length > ROWS_NAMED ? <li>and {rows.length - ROWS_NAMED} more</li> : null}
      </ul>
      <p>
        Foreign keys may cascade the deletion to other rows. If the cluster retains history, you can undo it
        in the Timeline view.
      </p>
    </ConfirmDialog>
  );
}
