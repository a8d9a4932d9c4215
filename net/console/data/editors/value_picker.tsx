import { useState } from "preact/hooks";
import { messageOf } from "../../../../core/base/thrown.ts";
import type { Database } from "../../../client/mod.ts";
import { toTypedText } from "../../grid/cell.ts";
import { useLoaded } from "../../parts/use_loaded.ts";
import { readerOf } from "../table_reader.ts";
import type { ForeignKey } from "../table_schema.ts";
import type { Editor } from "./editor_kind.ts";
import { indentJson, jsonError } from "./json_text.ts";
import { findReferences, REFERENCES_MAX } from "./references.ts";
import type { TimeFormat } from "./time_format.ts";
import "./editors.css";

interface FieldProps {
  /** The column's name. */
  readonly name: string;
  readonly text: string;
  readonly onText: (text: string) => void;
}

interface ValuePickerProps extends FieldProps {
  readonly database: Database;
  readonly editor: Editor;
}

/** A typed control next to a text field. It only changes the field's text, so the user sees what is stored. */
export function ValuePicker({ database, editor, ...field }: ValuePickerProps) {
  return (
    <div class={`value-picker ${editor.kind}-picker`}>
      {editor.kind === "boolean" && <Switch pair={editor.pair} {...field} />}
      {editor.kind === "choice" && <Choice options={editor.choices.map((each) => [each, each])} {...field} />}
      {editor.kind === "time" && <TimePicker format={editor.format} {...field} />}
      {editor.kind === "json" && <JsonTools isCompact={editor.isCompact} {...field} />}
      {editor.kind === "reference" && <ReferenceChoice database={database} to={editor.key} {...field} />}
    </div>
  );
}

function Switch(
  { name, text, onText, pair: [no, yes] }: FieldProps & { readonly pair: readonly [string, string] },
) {
  return (
    <label>
      <input
        type="checkbox"
        role="switch"
        aria-label={`Toggle ${name}`}
        checked={text === yes}
        onChange={() => onText(text === yes ? no : yes)}
      />
      {text === yes ? "True" : text === no ? "False" : "Not set"}
    </label>
  );
}

interface ChoiceProps extends FieldProps {
  readonly options: readonly (readonly [text: string, label: string])[];
}

function Choice({ name, text, onText, options }: ChoiceProps) {
  return (
    <select
      aria-label={`Choose ${name}`}
      value={text}
      onChange={(event) => onText(event.currentTarget.value)}
    >
      {options.some(([each]) => each === text) ? null : <option value={text} disabled>Choose…</option>}
      {options.map(([each, label]) => <option key={each} value={each}>{label}</option>)}
    </select>
  );
}

function TimePicker({ name, text, onText, format }: FieldProps & { readonly format: TimeFormat }) {
  // A picker's value is empty while one of its parts is being typed. Rewriting it then would reset that part.
  const [partialAt, setPartialAt] = useState<string>();
  return (
    <>
      <input
        type={format.input}
        aria-label={`Pick ${name}`}
        step={format.hasSeconds ? 1 : undefined}
        max={{
          "date": "9999-12-31",
          "datetime-local": "9999-12-31T23:59:59",
          "time": undefined,
        }[format.input]}
        value={partialAt === text ? "" : format.toPicker(text)}
        onInput={({ currentTarget: { value } }) => {
          setPartialAt(value === "" ? text : undefined);
          if (value !== "") onText(format.fromPicker(value, text));
        }}
      />
      <span class="quiet">{format.note}</span>
    </>
  );
}

function JsonTools({ text, onText, isCompact }: FieldProps & { readonly isCompact: boolean }) {
  const error = jsonError(text);
  const status = error ?? (isCompact ? "Valid JSON, stored without indentation" : "Valid JSON");
  return (
    <>
      <button type="button" disabled={error !== undefined} onClick={() => onText(indentJson(text))}>
        Indent
      </button>
      <span class={error === undefined ? "quiet" : "invalid"}>{text === "" ? "" : status}</span>
    </>
  );
}

function ReferenceChoice(
  { database, to, ...field }: FieldProps & { readonly database: Database; readonly to: ForeignKey },
) {
  const [search, setSearch] = useState("");
  const { value = [], error } = useLoaded(
    (signal) => findReferences(readerOf(database, undefined, signal), to, { current: field.text, search }),
    [database, to, field.text, search],
  );
  const options = value.map(({ value, label }) => {
    const text = toTypedText(value);
    return [text, label === "" ? text : `${text} – ${label}`] as const;
  }).sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }));
  return (
    <>
      <Choice options={options} {...field} />
      {search === "" && options.length < REFERENCES_MAX ? null : (
        <input
          type="search"
          aria-label={`Search ${to.table}`}
          placeholder={`Search ${to.table}`}
          value={search}
          onInput={(event) => setSearch(event.currentTarget.value)}
          onKeyDown={(event) => event.key === "Enter" && event.preventDefault()}
        />
      )}
      {error === undefined ? null : <span class="invalid">Cannot read {to.table}: {messageOf(error)}</span>}
    </>
  );
}
