import { useEffect, useRef, useState } from "preact/hooks";
import type { AsOf, Database } from "../../client/mod.ts";
import { exportRows, type ExportSubject } from "../../tabular/export_rows.ts";
import type { ExportFormat } from "../../tabular/row_writer.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatNumberOf } from "../parts/format.ts";
import { report } from "../parts/messages.ts";
import { TextField } from "../parts/text_field.tsx";
import { saveFile } from "./save_file.ts";

interface ExportDialogProps {
  readonly database: Database;
  readonly asOf: AsOf | undefined;
  /** The file name without its extension. */
  readonly name: string;
  /** The sets of rows that the user can choose to export. The first is the default. */
  readonly subjects: readonly { readonly label: string; readonly subject: ExportSubject }[];
  readonly onClose: () => void;
}

interface FileKind {
  readonly label: string;
  readonly format: ExportFormat;
  /** Whether to add a leading `'` to text that a spreadsheet would run as a formula. */
  readonly guardsFormulas?: boolean;
}

/** The timeout is generous because the user can cancel the export. */
const EXPORT_MS_MAX = 600_000;

const KINDS: readonly FileKind[] = [
  { label: "CSV", format: "csv" },
  { label: "CSV for spreadsheets (formulas escaped)", format: "csv", guardsFormulas: true },
  { label: "JSON", format: "json" },
  { label: "NDJSON (one object per line)", format: "ndjson" },
  { label: "SQL (INSERT statements)", format: "sql" },
];

export function ExportDialog({ database, asOf, name, subjects, onClose }: ExportDialogProps) {
  const [kind, setKind] = useState(0);
  const [chosen, setChosen] = useState(0);
  const [rows, setRows] = useState<number>();
  const end = useRef(new AbortController());
  useEffect(() => () => end.current.abort(), []);
  const [table, setTable] = useState("");
  const subject = subjects[chosen]?.subject;
  const { format, guardsFormulas = false } = KINDS[kind] ?? { format: "csv" };
  const needsTable = format === "sql" && subject !== undefined && !("table" in subject || "from" in subject);
  const save = async () => {
    if (subject === undefined) return;
    const parts: Blob[] = [];
    const options = {
      signal: end.current.signal,
      timeoutMs: EXPORT_MS_MAX,
      onRows: setRows,
      guardsFormulas,
      ...(needsTable ? { table } : {}),
      ...(asOf === undefined ? {} : { asOf }),
    };
    const take = (text: string) => void parts.push(new Blob([text]));
    const done = await exportRows(database, subject, format, take, options).catch((error) => {
      if (!end.current.signal.aborted) throw error;
    });
    if (done === undefined) return;
    saveFile(`${name}.${format}`, new Blob(parts));
    report(`Saved ${formatNumberOf(done.rows, "row")} as ${name}.${format}`);
    for (const note of done.notes) report(note);
  };
  return (
    <ConfirmDialog title="Export rows" action="Export" isAbortable onConfirm={save} onClose={onClose}>
      {subjects.length < 2 ? null : (
        <label class="field">
          <span>Rows</span>
          <select value={chosen} onChange={(event) => setChosen(Number(event.currentTarget.value))}>
            {subjects.map(({ label }, i) => <option key={i} value={i}>{label}</option>)}
          </select>
        </label>
      )}
      <label class="field">
        <span>Format</span>
        <select value={kind} onChange={(event) => setKind(Number(event.currentTarget.value))}>
          {KINDS.map(({ label }, i) => <option key={i} value={i}>{label}</option>)}
        </select>
      </label>
      {needsTable
        ? (
          <TextField
            label="Table to insert into"
            value={table}
            required
            spellcheck={false}
            onChange={setTable}
          />
        )
        : null}
      {rows === undefined ? null : <p class="quiet" role="status">{formatNumberOf(rows, "row")} read</p>}
    </ConfirmDialog>
  );
}
