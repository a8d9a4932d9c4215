import { useEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Database } from "../../client/mod.ts";
import { EncodingError } from "../../common/file_encoding.ts";
import { importRows } from "../../tabular/import_rows.ts";
import type { FileSource } from "../../tabular/tabular_types.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatNumberOf } from "../parts/format.ts";
import { report } from "../parts/messages.ts";
import { TextField } from "../parts/text_field.tsx";
import { EncodingChoice } from "./encoding_choice.tsx";
import { ImportPlan } from "./import_plan.tsx";
import { tableNameOf } from "./table_name.ts";
import { useImportPlan } from "./use_import_plan.ts";
import { withoutFlags } from "./without_flags.ts";
import "./files.css";

interface ImportDialogProps {
  readonly database: Database;
  /** The table to append to, or undefined to create one. */
  readonly table: string | undefined;
  readonly onDone: (table: string) => void;
  readonly onClose: () => void;
}

/** Asks for a file, previews its contents and imports its rows. */
export function ImportDialog({ database, table, onDone, onClose }: ImportDialogProps) {
  const [file, setFile] = useState<FileSource>();
  const [name, setName] = useState(table ?? "");
  const [rows, setRows] = useState<number>();
  const choices = useImportPlan(file, database, table);
  const { plan, error, isReading, encoding } = choices;
  const isMisencoded = error instanceof Error && error.cause instanceof EncodingError;
  const end = useRef(new AbortController());
  useEffect(
    () => () => end.current.abort(new Error("the import was canceled, and nothing was imported")),
    [],
  );
  const run = async () => {
    if (file === undefined || plan === undefined) return;
    const done = await importRows(database, name, file, plan, {
      signal: end.current.signal,
      mustBeNew: table === undefined,
      onProgress: (progress) => setRows(progress.rows),
    });
    report(`Added ${formatNumberOf(done.rows, "row")} to ${name}`);
    for (const note of done.notes) report(withoutFlags(note));
    onDone(name);
  };
  return (
    <ConfirmDialog
      title={table === undefined ? "New table from a file" : `Import rows into ${table}`}
      action={plan === undefined ? "Import" : `Import ${formatNumberOf(plan.rows, "row")}`}
      isReady={!isReading && error === undefined && plan?.questions.length === 0}
      isAbortable
      database={database}
      onConfirm={run}
      onClose={onClose}
    >
      <label class="field">
        <span>File (CSV, JSON or NDJSON, optionally gzipped)</span>
        <input
          type="file"
          required
          onChange={({ currentTarget: { files } }) => {
            setFile(files?.[0] && sourceOf(files[0]));
            choices.reset();
            if (table === undefined && files?.[0] !== undefined) setName(tableNameOf(files[0].name));
          }}
        />
      </label>
      {table === undefined
        ? <TextField label="Table name" value={name} required spellcheck={false} onChange={setName} />
        : null}
      {error === undefined ? null : <p role="alert">{withoutFlags(messageOf(error))}</p>}
      {isMisencoded || encoding !== undefined
        ? <EncodingChoice encoding={encoding} onChange={choices.setEncoding} />
        : null}
      {isReading && plan === undefined ? <p class="quiet" role="status">Reading the file…</p> : null}
      {plan === undefined || isMisencoded
        ? null
        : <ImportPlan {...choices} plan={plan} isNew={table === undefined} />}
      {rows === undefined ? null : <p class="quiet" role="status">{formatNumberOf(rows, "row")} sent</p>}
    </ConfirmDialog>
  );
}

function sourceOf(file: File): FileSource {
  return { name: file.name, bytes: file.size, open: () => file.stream() };
}
