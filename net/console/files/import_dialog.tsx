import { useEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Database } from "../../client/mod.ts";
import { EncodingError } from "../../common/file_encoding.ts";
import { importRows } from "../../tabular/import_rows.ts";
import { inspectFile } from "../../tabular/inspect_file.ts";
import type { FileSource, Inspection, ReadOptions } from "../../tabular/tabular_types.ts";
import { readTable } from "../../tabular/target_table.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatNumberOf } from "../parts/format.ts";
import { report } from "../parts/messages.ts";
import { TextField } from "../parts/text_field.tsx";
import { EncodingChoice } from "./encoding_choice.tsx";
import { ImportPlan } from "./import_plan.tsx";
import { tableNameOf } from "./table_name.ts";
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
  const [file, setFile] = useState<File>();
  const [name, setName] = useState(table ?? "");
  const [rows, setRows] = useState<number>();
  const { plan, error, isMisencoded, options, setOptions, setPlan } = useInspection(file, database, table);
  const end = useRef(new AbortController());
  useEffect(() => () => end.current.abort(), []);
  const run = async () => {
    if (file === undefined) return;
    if (error !== undefined) throw new Error(error);
    if (plan === undefined) throw new Error("The file is still being read; wait a moment");
    const { signal } = end.current;
    const done = await importRows(database, name, sourceOf(file), plan, {
      signal,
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
      onConfirm={run}
      onClose={onClose}
    >
      <label class="field">
        <span>File (CSV, JSON or NDJSON, optionally gzipped)</span>
        <input
          type="file"
          required
          onChange={({ currentTarget: { files } }) => {
            setFile(files?.[0]);
            setOptions({});
            if (table === undefined && files?.[0] !== undefined) setName(tableNameOf(files[0].name));
          }}
        />
      </label>
      {table === undefined
        ? <TextField label="Table name" value={name} required spellcheck={false} onChange={setName} />
        : null}
      {error === undefined ? null : <p role="alert">{error}</p>}
      {isMisencoded || options.encoding !== undefined
        ? (
          <EncodingChoice
            encoding={options.encoding}
            onChange={(encoding) => {
              // The plan and the earlier responses describe other text.
              setPlan(undefined);
              setOptions(encoding === undefined ? {} : { encoding });
            }}
          />
        )
        : null}
      {file !== undefined && plan === undefined && error === undefined
        ? <p class="quiet" role="status">Reading the file…</p>
        : null}
      {plan === undefined ? null : (
        <ImportPlan
          plan={plan}
          isNew={table === undefined}
          onResponse={(response) => setOptions({ ...options, ...response })}
          onPlan={setPlan}
        />
      )}
      {rows === undefined ? null : <p class="quiet" role="status">{formatNumberOf(rows, "row")} sent</p>}
    </ConfirmDialog>
  );
}

function sourceOf(file: File): FileSource {
  return { name: file.name, bytes: file.size, open: () => file.stream() };
}

/** Inspects the file, and inspects it again whenever the user changes a read option. */
function useInspection(file: File | undefined, database: Database, table: string | undefined) {
  const [options, setOptions] = useState<ReadOptions>({});
  const [plan, setPlan] = useState<Inspection>();
  const [thrown, setThrown] = useState<unknown>();
  useEffect(() => {
    const end = new AbortController();
    const { signal } = end;
    setThrown(undefined);
    if (Object.keys(options).length === 0) setPlan(undefined);
    if (file !== undefined) {
      const inspect = async () => {
        const target = table === undefined ? undefined : await readTable(database, table, { signal });
        return await inspectFile(sourceOf(file), { ...options, target }, { signal });
      };
      inspect().then(
        (found) => signal.aborted || setPlan(found),
        (error) => signal.aborted || setThrown(error),
      );
    }
    return () => end.abort();
  }, [file, options]);
  const error = thrown === undefined ? undefined : withoutFlags(messageOf(thrown));
  const isMisencoded = thrown instanceof Error && thrown.cause instanceof EncodingError;
  return { plan, error, isMisencoded, options, setOptions, setPlan };
}
