import { useEffect, useRef, useState } from "preact/hooks";
import { useWatch } from "../cluster/use_watched.ts";
import { PartWarning } from "../mounts/mount_notes.tsx";
import { useMountOf } from "../mounts/use_mount.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatBytes } from "../../common/format_bytes.ts";
import { report } from "../parts/messages.ts";
import { TextField } from "../parts/text_field.tsx";
import { go } from "../place.ts";
import { clientFor, storedToken, type ViewProps } from "../session.ts";
import { keepCopy } from "./upload_copy.ts";
import { uploadFetch } from "./upload_fetch.ts";
import { nameOfFile } from "./upload_name.ts";

interface UploadDialogProps extends ViewProps {
  readonly onClose: () => void;
}

/** Creates a database from a SQLite file. To replace an existing database, the user must type its name. */
export function UploadDialog({ client, database, onDatabasesChanged, onClose }: UploadDialogProps) {
  const [file, setFile] = useState<File>();
  const [name, setName] = useState("");
  const [share, setShare] = useState<number>();
  const exists = useExists(client, name);
  const mount = useMountOf(client, exists ? name : undefined);
  const watch = useWatch();
  const end = useRef(new AbortController());
  useEffect(() => () => end.current.abort(), []);
  const upload = async () => {
    if (file === undefined) return;
    const copy = exists ? await keepCopy(client, name, file) : undefined;
    setShare(0);
    try {
      const uploader = clientFor(storedToken(), watch, uploadFetch(setShare));
      // Do not overwrite a database that was created after the dialog opened.
      const condition = exists ? {} : { ifUnchangedSince: 0 };
      await uploader.database(name).restore(file, { signal: end.current.signal, ...condition });
    } finally {
      setShare(undefined);
    }
    report(`${exists ? "Replaced" : "Created"} database ${name} from ${file.name}`);
    if (copy !== undefined) {
      report(`${file.name} has no tables, so the previous contents were kept as ${copy}`);
    }
    onDatabasesChanged();
    go({ view: "data", database: name, rest: [] });
  };
  return (
    <ConfirmDialog
      title="Upload a SQLite file"
      action={exists ? "Replace database" : "Upload"}
      isDangerous={exists}
      {...(exists ? { nameToType: name } : {})}
      onConfirm={upload}
      onClose={onClose}
    >
      <label class="field">
        <span>File</span>
        <input
          type="file"
          required
          accept=".db,.sqlite,.sqlite3,.db3,application/vnd.sqlite3"
          onChange={({ currentTarget: { files } }) => {
            const chosen = files?.[0];
            setFile(chosen);
            if (chosen !== undefined && name === "") setName(nameOfFile(chosen.name));
          }}
        />
      </label>
      <TextField
        label="Database name"
        value={name}
        required
        spellcheck={false}
        {...(database === undefined ? {} : { placeholder: database })}
        onChange={setName}
      />
      {mount.owner !== undefined
        ? <p class="warn">{mount.owner} has mounted {name}. Stop that mount first, or choose another name.</p>
        : exists
        ? <p class="warn">Database {name} already exists. All of its data will be replaced on all nodes.</p>
        : null}
      <PartWarning database={name} mount={mount} />
      {share === undefined || file === undefined ? null : <Progress share={share} bytes={file.size} />}
    </ConfirmDialog>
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

/** Whether the database existed when the dialog opened. */
function useExists(client: ViewProps["client"], name: string): boolean {
  const [names, setNames] = useState<ReadonlySet<string>>(new Set());
  useEffect(() => {
    client.databases({ level: "stale" }).then(
      (found) => setNames(new Set(found.map((database) => database.name))),
      // If this check fails, assume that the database does not exist. A wrong assumption is safe, because the
      // upload then fails instead of replacing the database.
      () => {},
    );
  }, [client]);
  return names.has(name);
}
