import { useEffect, useRef, useState } from "preact/hooks";
import { useWatch } from "../cluster/use_watched.ts";
import { PartWarning } from "../mounts/mount_notes.tsx";
import { useMountOf } from "../mounts/use_mount.ts";
import { requireDatabaseName } from "../parts/database_name.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatBytes } from "../../common/format_bytes.ts";
import { report, showError } from "../parts/messages.ts";
import { reportPaused } from "../parts/report_paused.ts";
import { TextField } from "../parts/text_field.tsx";
import { go } from "../place.ts";
import { clientFor, storedToken, type ViewProps } from "../session.ts";
import { proposeName } from "../timeline/new_name.ts";
import { uploadFetch } from "./upload_fetch.ts";
import { nameOfFile, unusedName } from "./upload_name.ts";

interface UploadDialogProps extends ViewProps {
  readonly onClose: () => void;
}

/** Creates a database from a SQLite file. To replace an existing database, the user must type its name. */
export function UploadDialog({ client, database, me, onDatabasesChanged, onClose }: UploadDialogProps) {
  const [file, setFile] = useState<File>();
  const [typed, setTyped] = useState<string>();
  const [keepsCopy, setKeepsCopy] = useState(true);
  const [share, setShare] = useState<number>();
  const names = useDatabaseNames(client);
  const name = typed ?? unusedName(nameOfFile(file?.name ?? ""), names);
  const exists = names.has(name);
  const mount = useMountOf(client, exists ? name : undefined);
  const watch = useWatch();
  const end = useRef(new AbortController());
  useEffect(() => () => end.current.abort(), []);
  const upload = async () => {
    if (file === undefined) return;
    requireDatabaseName(name);
    const keeping = exists && keepsCopy ? { keepAs: nameOfCopy(me, name) } : undefined;
    setShare(0);
    try {
      const uploader = clientFor(storedToken(), watch, uploadFetch(setShare));
      const options = { signal: end.current.signal, ...exists ? keeping : creating(name, file) };
      const { paused, warnings = [] } = await uploader.database(name).restore(file, options);
      if (paused) reportPaused(name);
      if (warnings.length > 0) showError(`Warning about database ${name}`, warnings.join(". Also, "));
    } finally {
      setShare(undefined);
    }
    report(`${exists ? "Replaced" : "Created"} database ${name} from ${file.name}`);
    if (keeping !== undefined) report(`The previous contents were kept as database ${keeping.keepAs}`);
    onDatabasesChanged();
    go({ view: "data", database: name, rest: [] });
  };
  return (
    <ConfirmDialog
      title="Upload a SQLite file"
      action={exists ? "Replace database" : "Upload"}
      isDangerous={exists}
      {...(exists ? { nameToType: name } : {})}
      isAbortable={share !== undefined && share < 1}
      onConfirm={upload}
      onClose={onClose}
    >
      <label class="field">
        <span>File</span>
        <input
          type="file"
          required
          accept=".db,.sqlite,.sqlite3,.db3,application/vnd.sqlite3"
          onChange={({ currentTarget: { files } }) => setFile(files?.[0])}
        />
      </label>
      <TextField
        label="Database name"
        value={name}
        required
        spellcheck={false}
        {...(database === undefined ? {} : { placeholder: database })}
        onChange={setTyped}
      />
      {mount.owner !== undefined
        ? <p class="warn">{mount.owner} has mounted {name}. Stop that mount first, or choose another name.</p>
        : exists
        ? <p class="warn">Database {name} already exists. All of its data will be replaced on all nodes.</p>
        : null}
      {exists ? <KeepCopy isOn={keepsCopy} onChange={setKeepsCopy} /> : null}
      <PartWarning database={name} mount={mount} />
      {share === undefined || file === undefined ? null : <Progress share={share} bytes={file.size} />}
    </ConfirmDialog>
  );
}

function nameOfCopy(me: ViewProps["me"], database: string): string {
  const name = proposeName(me, database, "undone", new Date());
  if (name !== undefined) return name;
  throw new Error(
    `This token cannot create a database for the copy of ${database}; ` +
      "download a backup, and then clear “Keep the current contents”",
  );
}

function KeepCopy(
  { isOn, onChange }: { readonly isOn: boolean; readonly onChange: (isOn: boolean) => void },
) {
  return (
    <p>
      <label>
        <input type="checkbox" checked={isOn} onChange={(event) => onChange(event.currentTarget.checked)} />
        {" "}
        Keep the current contents under another name
      </label>
    </p>
  );
}

function Progress({ share, bytes }: { readonly share: number; readonly bytes: number }) {
  const isSent = share >= 1;
  return (
    <label class="field">
      <span>
        {isSent ? "Verifying and replicating…" : `${formatBytes(share * bytes)} of ${formatBytes(bytes)}`}
      </span>
      <progress value={isSent ? undefined : share} />
    </label>
  );
}

/** Returns the databases that existed when the dialog opened. */
function useDatabaseNames(client: ViewProps["client"]): ReadonlySet<string> {
  const [names, setNames] = useState<ReadonlySet<string>>(new Set());
  useEffect(() => {
    client.databases({ level: "stale" }).then(
      (found) => setNames(new Set(found.map((database) => database.name))),
      // If this check fails, assume that the database does not exist. A wrong assumption is safe, because the
      // upload then fails instead of replacing the database.
      () => {},
    );
  }, [client]);
  return names;
}

/** Does not overwrite a database that was created after the dialog opened, and does not pause its own backup. */
function creating(name: string, file: File): { readonly ifUnchangedSince: 0; readonly paused?: false } {
  return { ifUnchangedSince: 0, ...file.name === `${name}.db` && { paused: false } };
}
