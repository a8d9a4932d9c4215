import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import { type Database, isWalraftError } from "../../client/mod.ts";
import type { InputWarning } from "../grid/cell.ts";
import { Dialog } from "../parts/dialog.tsx";
import { RetryKey } from "../parts/lost_writes.ts";
import { report } from "../parts/messages.ts";
import { useAction } from "../parts/use_action.ts";
import { type Editor, editorOf } from "./editors/editor_kind.ts";
import { ValuePicker } from "./editors/value_picker.tsx";
import type { Row } from "./row_edit.ts";
import { addRow } from "./row_writer.ts";
import { isRowidAlias, type Table, type TableColumn } from "./table_schema.ts";
import { checkTypedText, fromTypedText, holdsText } from "./typed_value.ts";

interface NewRowProps {
  readonly database: Database;
  readonly table: Table;
  /** The displayed rows, whose formats the editors follow. */
  readonly rows: readonly Row[];
  readonly onDone: () => void;
  readonly onClose: () => void;
}

/** A form with one field per column. Untouched fields get the column's default. */
export function NewRow({ database, table, rows, onDone, onClose }: NewRowProps) {
  const editors = useMemo(
    () => new Map(table.columns.map((each) => [each, editorOf(table, each, null, rows)])),
    [table],
  );
  const { columns, context, typed, given, found, warnings, setWarnings, change } = useFields(table, editors);
  const { isBusy: isSaving, error, start } = useAction(`Cannot add a row to ${table.name}`, onClose);
  const [retryKey] = useState(() => new RetryKey());
  const pickerOf = (column: TableColumn) => {
    const [editor, text = ""] = [editors.get(column), typed.get(column.name)];
    const onText = (next: string) => change(column, next);
    return editor && <ValuePicker {...{ database, editor, text, onText }} name={column.name} />;
  };
  const add = () => {
    const values = given.map(({ column, text }) =>
      [column.name, fromTypedText(text, column, context)] as const
    );
    start(async () => {
      await addRow(database, retryKey, table, new Map(values));
      report(`Added a row to ${table.name}`);
      onDone();
    });
  };
  const submit = (event: Event) => {
    event.preventDefault();
    setWarnings(found);
    const [first] = found.keys();
    if (first === undefined) return add();
    // Focus the first field that has a warning, because in a long form it may be scrolled out of view.
    const fields = (event.currentTarget as HTMLFormElement).querySelectorAll("textarea");
    fields[columns.findIndex(({ name }) => name === first)]?.focus();
  };
  // The user can override warnings only after they have been displayed.
  const canOverride = found.size > 0 && [...found.keys()].every((name) => warnings.get(name)?.canOverride);
  const wrong = wrongColumns(error);
  return (
    <Dialog title={`New row in ${table.name}`} isLocked={isSaving} onClose={onClose}>
      <form class="new-row" aria-busy={isSaving} noValidate onSubmit={submit}>
        {columns.map((column) => (
          <RowField
            key={column.name}
            column={column}
            text={typed.get(column.name)}
            placeholder={!typed.has(column.name)
              ? placeholderOf(table, column)
              : holdsText(column, context)
              ? "empty text"
              : "NULL"}
            warning={warnings.get(column.name)}
            isWrong={wrong.includes(column.name)}
            onText={(text) => change(column, text)}
            picker={pickerOf(column)}
          />
        ))}
        {error === undefined ? null : <p role="alert">{messageOf(error)}</p>}
        <div class="buttons">
          <button type="button" disabled={isSaving} onClick={onClose}>Cancel</button>
          {canOverride ? <button type="button" disabled={isSaving} onClick={add}>Add anyway</button> : null}
          <button type="submit" class="primary" disabled={isSaving}>
            {isSaving ? "Adding…" : "Add row"}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

/**
 * Holds the text of each field. `found` contains all current warnings, and `warnings` contains only the
 * displayed ones.
 */
function useFields(table: Table, editors: ReadonlyMap<TableColumn, Editor | undefined>) {
  const [typed, setTyped] = useState<ReadonlyMap<string, string>>(new Map());
  const [warnings, setWarnings] = useState<ReadonlyMap<string, InputWarning>>(new Map());
  const columns = table.columns.filter(({ isGenerated }) => !isGenerated);
  const context = { isStrict: table.isStrict, before: null };
  const given = columns.flatMap((column) => {
    const text = typed.get(column.name);
    return text === undefined ? [] : [{ column, text }];
  });
  const change = (column: TableColumn, text: string | undefined) => {
    setWarnings((before) => new Map([...before].filter(([name]) => name !== column.name)));
    setTyped((before) => {
      const next = new Map(before);
      // A cleared field means NULL. If the column is NOT NULL, treat the field as untouched, so that the
      // default applies.
      const isForbiddenNull = text === "" && column.isNotNull && !holdsText(column, context);
      if (text === undefined || isForbiddenNull) next.delete(column.name);
      else next.set(column.name, text);
      return next;
    });
  };
  const found = new Map(given.flatMap(({ column, text }) => {
    const warning = checkTypedText(text, column, { ...context, editor: editors.get(column) });
    return warning === undefined ? [] : [[column.name, warning] as const];
  }));
  return { columns, context, typed, given, found, warnings, setWarnings, change };
}

interface RowFieldProps {
  readonly column: TableColumn;
  readonly text: string | undefined;
  readonly placeholder: string;
  readonly warning: InputWarning | undefined;
  readonly isWrong: boolean;
  readonly picker: ComponentChildren;
  readonly onText: (text: string | undefined) => void;
}

function RowField(props: RowFieldProps) {
  const { column: { name, type }, text, placeholder, warning, isWrong, onText, picker } = props;
  return (
    <div class="field">
      <span>
        {name} <small>{type}</small>
        {text === undefined ? null : (
          <button
            type="button"
            class="bare"
            title={`Use the default for ${name}`}
            onClick={() => onText(undefined)}
          >
            reset
          </button>
        )}
      </span>
      <textarea
        rows={1}
        aria-label={name}
        aria-invalid={isWrong || warning !== undefined}
        spellcheck={false}
        placeholder={placeholder}
        value={text ?? ""}
        onInput={(event) => onText(event.currentTarget.value)}
        onKeyDown={(event) => {
          if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
          event.preventDefault();
          event.currentTarget.form?.requestSubmit();
        }}
      />
      {picker}
      {warning === undefined ? null : <p role="alert" class="warning">{warning.text}</p>}
    </div>
  );
}

/** Describes the value that the column gets if its field is untouched. */
function placeholderOf(table: Table, column: TableColumn): string {
  if (isRowidAlias(table, column)) return "automatic";
  return column.defaultValue ?? (column.isNotNull ? "required" : "NULL");
}

/** Returns the columns named in a constraint error, without their `table.` prefix. */
function wrongColumns(error: unknown): string[] {
  if (!isWalraftError(error, "constraint_failed")) return [];
  const { columns = [] } = (error.details.constraint ?? {}) as { readonly columns?: readonly string[] };
  return columns.map((name) => name.slice(name.indexOf(".") + 1));
}
