import { useRef, useState } from "preact/hooks";
import type { AsOf, Database, SqlValue } from "../../client/mod.ts";
import { CutValue, toTypedText } from "../grid/cell.ts";
import { CellBox, type CellEditor, type CellInput } from "../grid/cell_box.tsx";
import { RetryKey } from "../parts/lost_writes.ts";
import { toHash } from "../place.ts";
import { editorOf, storedText } from "./editors/editor_kind.ts";
import { ValuePicker } from "./editors/value_picker.tsx";
import { type Row, selectValue } from "./row_edit.ts";
import type { RowFilter } from "./row_filter.ts";
import { saveCell } from "./row_writer.ts";
import { fromTablePlace } from "./table_place.ts";
import { readerOf } from "./table_reader.ts";
import { type ForeignKey, type Table, type TableColumn } from "./table_schema.ts";
import { checkTypedText, fromTypedText, holdsText } from "./typed_value.ts";

interface RowCellBoxProps {
  readonly database: Database;
  readonly asOf: AsOf | undefined;
  readonly table: Table;
  readonly row: Row;
  /** All displayed rows. */
  readonly rows: readonly Row[];
  readonly column: TableColumn;
  readonly anchor: Element;
  /** Why the rows cannot be edited, or undefined if they are editable. */
  readonly readOnlyReason: string | undefined;
  /** Receives the current row after a save or a conflicting change. */
  readonly onRow: (now: Row) => void;
  readonly onClose: () => void;
}

/** Displays or edits the full value of a table cell. */
export function RowCellBox(props: RowCellBoxProps) {
  const { database, asOf, table, row, column, anchor, onRow, onClose } = props;
  const reason = props.readOnlyReason ??
    (column.isGenerated ? "Read-only: this is a generated column" : undefined);
  const seen = useRef(row);
  const [retryKey] = useState(() => new RetryKey());
  const load = async (): Promise<SqlValue> => {
    const cell = row.cells[table.columns.indexOf(column)] ?? null;
    if (!(cell instanceof CutValue)) return cell;
    const [found] = await readerOf(database, asOf)(selectValue(table, row, column.name));
    if (found === undefined) throw new Error("another client deleted the row");
    return found[0] ?? null;
  };
  const { isStrict } = table;
  const save = async (input: CellInput, before: SqlValue) => {
    const after = "typed" in input ? fromTypedText(input.typed, column, { isStrict, before }) : input.value;
    const isOverwriting = row !== seen.current;
    onRow(await saveCell({ database, retryKey, table, row, column, before, isOverwriting, after }, onRow));
  };
  const editorFor = (value: SqlValue): CellEditor | undefined => {
    const editor = editorOf(table, column, value, props.rows);
    return editor && {
      render: (text, onText) => <ValuePicker {...{ database, editor, text, onText }} name={column.name} />,
      toStored: (text) => storedText(editor, text),
    };
  };
  return (
    <CellBox
      anchor={anchor}
      name={column.name}
      type={column.type}
      load={load}
      editorFor={editorFor}
      onSave={reason === undefined ? save : undefined}
      canBeNull={!column.isNotNull}
      canBeEmpty={holdsText(column, { isStrict, before: "" })}
      check={(text, before) =>
        checkTypedText(text, column, {
          isStrict,
          before,
          editor: editorOf(table, column, before, props.rows),
        })}
      isEmptyNull={(before) => !holdsText(column, { isStrict, before })}
      readOnlyReason={reason}
      onClose={onClose}
    >
      {table.foreignKeys.filter(({ columns }) => columns.includes(column.name)).map((key, i) => {
        const filters = referredRow(table, row, key);
        if (filters === undefined) return null;
        const rest = fromTablePlace({ table: key.table, part: "rows", sort: undefined, filters });
        return (
          <p key={i}>
            <a href={toHash({ view: "data", database: database.name, rest })}>
              Show referenced row in {key.table}
            </a>
          </p>
        );
      })}
    </CellBox>
  );
}

/**
 * Returns filters that select the row referenced by a foreign key, or undefined if a key value is NULL or
 * truncated.
 */
function referredRow(table: Table, row: Row, key: ForeignKey): RowFilter[] | undefined {
  const values = key.columns.map((name) => row.cells[table.columns.findIndex((each) => each.name === name)]);
  if (values.some((value) => value === null || value === undefined || value instanceof CutValue)) {
    return undefined;
  }
  return key.toColumns.map((column, i) => {
    return { column, operator: "equals", text: toTypedText(values[i] as SqlValue) };
  });
}
