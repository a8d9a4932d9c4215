import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { SqlValue } from "../../client/mod.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { useAction } from "../parts/use_action.ts";
import { saveFile } from "../files/save_file.ts";
import { useFileNames } from "../mounts/file_names.ts";
import { type InputWarning, toCopyText, toTypedText } from "./cell.ts";
import { imageType } from "./image_type.ts";
import "./cell_box.css";

const HEX_DUMP_BYTES_MAX = 4_096;
const HEX_LINE_BYTES = 16;

/**
 * The new value for a cell. `typed` is text from the user, which is converted according to the column's type.
 * `value` is an exact value from a button or a file.
 */
export type CellInput = { readonly typed: string } | { readonly value: string | Uint8Array | null };

export interface CellEditor {
  /** Renders a control below the text field. */
  readonly render: (text: string, onText: (text: string) => void) => ComponentChildren;
  /** Converts the field's text to the text to check and save. */
  readonly toStored: (text: string) => string;
}

interface CellBoxProps {
  /** The cell that the box belongs to. */
  readonly anchor: Element;
  readonly name: string;
  readonly type: string;
  /** Loads the full value. */
  readonly load: () => Promise<SqlValue>;
  /** Saves the value. The box displays any error. Undefined if the value is read-only. */
  readonly onSave: ((input: CellInput, before: SqlValue) => Promise<void>) | undefined;
  /**
   * Checks the user's input. If this function returns a warning, the input is saved only after the user
   * confirms it.
   */
  readonly check?: (text: string, before: SqlValue) => InputWarning | undefined;
  /** Returns the typed editor for a value, if its column has one. */
  readonly editorFor?: (value: SqlValue) => CellEditor | undefined;
  /** Whether clearing the field stores NULL. */
  readonly isEmptyNull?: (before: SqlValue) => boolean;
  readonly canBeNull?: boolean;
  /** Whether the column can hold an empty string, as distinct from NULL. */
  readonly canBeEmpty?: boolean;
  /** Explains why the value cannot be edited. */
  readonly readOnlyReason?: string | undefined;
  readonly onClose: () => void;
  /** Extra content shown below the value. */
  readonly children?: ComponentChildren;
}

/** Longer text makes a textarea slow, so it is offered as a download instead. */
const FIELD_CHARACTERS_MAX = 500_000;
const HEX_BYTES_TYPED_MAX = 256;

/** A popover that displays and edits one full value. */
export function CellBox(props: CellBoxProps) {
  const { anchor, name, type, load, readOnlyReason, onClose } = props;
  const [value, setValue] = useState<SqlValue>();
  const [error, setError] = useState<string>();
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    load().then(setValue, (thrown) => setError(`Cannot read the value: ${messageOf(thrown)}`));
  }, []);
  useEffect(() => {
    const leave = (event: Event) => {
      const isUnchanged = box.current?.querySelector("[data-changed]") === null;
      if (isUnchanged && !box.current?.contains(event.target as Node)) onClose();
    };
    document.addEventListener("pointerdown", leave);
    document.addEventListener("focusin", leave);
    return () => {
      document.removeEventListener("pointerdown", leave);
      document.removeEventListener("focusin", leave);
    };
  }, []);
  usePosition(box, anchor);
  const toName = useFileNames();
  return (
    <div
      class="cell-box"
      ref={box}
      popover="manual"
      tabIndex={-1}
      role="dialog"
      aria-label={`Value of ${name}`}
      onKeyDown={(event) => {
        if (event.key !== "Escape") return;
        event.preventDefault();
        onClose();
      }}
    >
      <header>
        <strong>{name}</strong> <span class="quiet">{type}</span>
        <button type="button" class="bare" aria-label="Close" onClick={onClose}>×</button>
      </header>
      {value === undefined
        ? <p class="quiet">{error === undefined ? "Loading…" : ""}</p>
        : <ValueForm {...props} value={toName?.(value, name) as SqlValue | undefined ?? value} />}
      {error === undefined ? null : <p role="alert">{error}</p>}
      {readOnlyReason === undefined ? null : <p class="quiet">{readOnlyReason}</p>}
      {props.children}
    </div>
  );
}

interface ValueFormProps extends CellBoxProps {
  readonly value: SqlValue;
}

function ValueForm(props: ValueFormProps) {
  const { name, value, onSave, canBeNull = false, canBeEmpty = false, onClose } = props;
  const isBlob = value instanceof Uint8Array;
  const isLarge = isTooLargeToEdit(value);
  const initial = isLarge ? "" : toTypedText(value);
  const [text, setText] = useState(initial);
  const [warning, setWarning] = useState<InputWarning>();
  const editor = useMemo(() => isLarge || onSave === undefined ? undefined : props.editorFor?.(value), []);
  const stored = editor?.toStored(text) ?? text;
  const { isBusy: isSaving, error, start } = useAction(`Cannot save ${name}`, onClose);
  const save = (input: CellInput) => {
    if (onSave === undefined) return;
    setWarning(undefined);
    start(() => onSave(input, value));
  };
  const saveText = () => {
    if (isSaving) return;
    if (stored === initial) return onClose();
    const found = props.check?.(stored, value);
    if (found === undefined) save({ typed: stored });
    else setWarning(found);
  };
  const edit = (next: string) => {
    setText(next);
    setWarning(undefined);
  };
  const placeholder = value === null || props.isEmptyNull?.(value) ? "NULL" : "empty text";
  const isReadOnly = onSave === undefined || isSaving;
  return (
    <form
      data-changed={stored === initial ? undefined : ""}
      aria-busy={isSaving}
      noValidate
      onSubmit={(event) => {
        event.preventDefault();
        saveText();
      }}
    >
      {isLarge
        ? <Beginning value={value} name={name} />
        : <ValueField {...{ name, placeholder, text, saveText, isReadOnly }} setText={edit} />}
      {editor?.render(text, (next) => isSaving || edit(next))}
      {warning === undefined ? null : <p role="alert" class="warning">{warning.text}</p>}
      <div class="box-actions">
        {onSave === undefined || (isLarge && !isSaving)
          ? null
          : (
            <button type="submit" class="primary" aria-disabled={isSaving || warning !== undefined}>
              {isSaving ? "Saving…" : "Save"}
            </button>
          )}
        {warning?.canOverride
          ? <button type="button" onClick={() => save({ typed: stored })}>Save anyway</button>
          : null}
        {isReadOnly || value === null || !canBeNull
          ? null
          : <button type="button" onClick={() => save({ value: null })}>Set to NULL</button>}
        {!isReadOnly && value === null && canBeEmpty
          ? <button type="button" onClick={() => save({ value: "" })}>Set to empty text</button>
          : null}
        {isReadOnly || !takesFile(props) ? null : <FileButton onFile={(bytes) => save({ value: bytes })} />}
        <span class="quiet">{sizeOf(value)}</span>
        {isBlob || isLarge
          ? <DownloadButton {...{ name, value }} />
          : <CopyButton text={toCopyText(value)} />}
      </div>
      {error === undefined ? null : <p role="alert">{messageOf(error)}</p>}
    </form>
  );
}

function takesFile({ value, type }: ValueFormProps): boolean {
  return value instanceof Uint8Array || /blob/i.test(type) || (value === null && type === "");
}

function isTooLargeToEdit(value: SqlValue): boolean {
  if (value instanceof Uint8Array) return value.length > HEX_BYTES_TYPED_MAX;
  return typeof value === "string" && value.length > FIELD_CHARACTERS_MAX;
}

function DownloadButton({ name, value }: { readonly name: string; readonly value: SqlValue }) {
  const file = `${name}.${value instanceof Uint8Array ? "bin" : "txt"}`;
  return (
    <button type="button" onClick={() => saveFile(file, new Blob([value as BlobPart]))}>
      Download
    </button>
  );
}

interface ValueFieldProps {
  readonly name: string;
  readonly placeholder: string;
  readonly text: string;
  readonly setText: (text: string) => void;
  readonly saveText: () => void;
  readonly isReadOnly: boolean;
}

function ValueField({ name, placeholder, text, setText, saveText, isReadOnly }: ValueFieldProps) {
  const field = useRef<HTMLTextAreaElement>(null);
  // A later effect could select what the user has begun to type, and the next key would replace it.
  useLayoutEffect(() => {
    field.current?.focus({ preventScroll: true });
    field.current?.select();
  }, []);
  return (
    <textarea
      ref={field}
      aria-label={name}
      spellcheck={false}
      rows={Math.min(16, Math.max(1, text.split("\n").length, Math.ceil(text.length / 48)))}
      readOnly={isReadOnly}
      placeholder={placeholder}
      value={text}
      onInput={(event) => setText(event.currentTarget.value)}
      onKeyDown={(event) => {
        if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
        event.preventDefault();
        saveText();
      }}
    />
  );
}

/** Previewing a larger image would freeze the page. */
const IMAGE_BYTES_MAX = 4 * 1024 * 1024;

/** Previews a value that is too large to edit. */
function Beginning({ value, name }: { readonly value: SqlValue; readonly name: string }) {
  if (!(value instanceof Uint8Array)) {
    return <pre tabIndex={0}>{String(value).slice(0, FIELD_CHARACTERS_MAX)}</pre>;
  }
  const type = value.length > IMAGE_BYTES_MAX ? undefined : imageType(value);
  if (type === undefined) return <pre tabIndex={0} class="hex">{hexDump(value)}</pre>;
  return <img src={`data:${type};base64,${value.toBase64()}`} alt={name} />;
}

function FileButton({ onFile }: { readonly onFile: (bytes: Uint8Array) => void }) {
  return (
    <label class="button">
      Replace with a file…
      <input
        type="file"
        class="unseen"
        onChange={async (event) => {
          const file = event.currentTarget.files?.[0];
          if (file !== undefined) onFile(new Uint8Array(await file.arrayBuffer()));
        }}
      />
    </label>
  );
}

function CopyButton({ text }: { readonly text: string }) {
  const [isCopied, setIsCopied] = useState(false);
  const copy = () => {
    // Use a copy event, because `navigator.clipboard` is unavailable on pages served without TLS.
    const give = (event: ClipboardEvent) => {
      event.clipboardData?.setData("text/plain", text);
      event.preventDefault();
    };
    document.addEventListener("copy", give, { once: true, capture: true });
    setIsCopied(document.execCommand("copy"));
    document.removeEventListener("copy", give, { capture: true });
  };
  return <button type="button" onClick={copy}>{isCopied ? "Copied" : "Copy"}</button>;
}

function sizeOf(value: SqlValue): string {
  if (value instanceof Uint8Array) return formatBytes(value.length);
  return typeof value === "string" && value.length > 60 ? `${value.length} characters` : "";
}

/** Positions the box over its cell. If the box grows, it is moved to stay inside the window. */
function usePosition(box: { readonly current: HTMLDivElement | null }, anchor: Element): void {
  useLayoutEffect(() => {
    const element = box.current;
    if (element === null) return;
    element.showPopover();
    // Take the focus now, so that keystrokes do not reach the grid while the value loads.
    element.focus({ preventScroll: true });
    const place = () => {
      const { left, top } = anchor.getBoundingClientRect();
      const fit = (at: number, size: number, space: number) => Math.max(8, Math.min(at, space - size - 8));
      element.style.left = `${fit(left - 1, element.offsetWidth, innerWidth)}px`;
      element.style.top = `${fit(top - 1, element.offsetHeight, innerHeight)}px`;
    };
    place();
    const observer = new ResizeObserver(place);
    observer.observe(element);
    return () => observer.disconnect();
  }, [anchor]);
}

/** Formats the start of a blob as lines of offset, hexadecimal bytes and ASCII. */
function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  const shown = Math.min(bytes.length, HEX_DUMP_BYTES_MAX);
  for (let at = 0; at < shown; at += HEX_LINE_BYTES) {
    const part = bytes.subarray(at, Math.min(shown, at + HEX_LINE_BYTES));
    const hex = part.toHex().replace(/.{8}/g, "$& ").padEnd(2 * HEX_LINE_BYTES + 4);
    const text = Array.from(part, (byte) => byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : "·");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${hex} ${text.join("")}`);
  }
  return lines.join("\n") + (bytes.length > shown ? "\n…" : "");
}
