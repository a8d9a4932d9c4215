import { useState } from "preact/hooks";
import type { Client } from "../../client/mod.ts";
import type { ClusterWatch } from "../cluster/cluster_watch.ts";
import { useWatch } from "../cluster/use_watched.ts";
import { describePointInTime } from "../frame/point_in_time.ts";
import { PartWarning } from "../mounts/mount_notes.tsx";
import { useMount } from "../mounts/use_mount.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { report, showError } from "../parts/messages.ts";
import { go } from "../place.ts";
import { hasPermission, type ViewProps } from "../session.ts";
import { UploadDialog } from "./upload_dialog.tsx";

/** A panel for downloading, uploading or dropping a database. */
export function BackupPanel(props: ViewProps) {
  const { client, database, asOf, me, onDatabasesChanged } = props;
  const [open, setOpen] = useState<"upload" | "drop">();
  const watch = useWatch();
  const isMounted = useMount().owner !== undefined;
  const close = () => setOpen(undefined);
  const mayChange = asOf === undefined;
  const mayUpload = mayChange && (me.role === "admin" || me.grants.some(({ right }) => right === "schema"));
  const download = async (name: string) => {
    try {
      await downloadBackup(client, watch, name, asOf);
    } catch (error) {
      showError(`Cannot download ${name}`, error);
    }
  };
  return (
    <section>
      <header class="panel-head">
        <h2>{database ?? "Databases"}</h2>
      </header>
      <p class="quiet">
        A backup is a consistent snapshot in a plain SQLite file. Taking one does not block clients.
        {asOf === undefined ? "" : ` This one is as of ${describePointInTime(asOf, new Date())}.`}
      </p>
      <div class="row">
        {database === undefined || !hasPermission(me, "read", database)
          ? null
          : (
            <button type="button" class="primary" onClick={() => download(database)}>
              Download {database}.db
            </button>
          )}
        {mayUpload
          ? <button type="button" onClick={() => setOpen("upload")}>Upload a SQLite file…</button>
          : null}
        {database === undefined || !mayChange || isMounted || !hasPermission(me, "schema", database)
          ? null
          : <button type="button" class="risky" onClick={() => setOpen("drop")}>Drop {database}…</button>}
      </div>
      {open === "upload" ? <UploadDialog {...props} onClose={close} /> : null}
      {open === "drop" && database !== undefined
        ? <DropDialog client={client} database={database} onDropped={onDatabasesChanged} onClose={close} />
        : null}
    </section>
  );
}

async function downloadBackup(
  client: Client,
  watch: ClusterWatch,
  name: string,
  asOf: ViewProps["asOf"],
): Promise<void> {
  const { path } = await client.database(name).backupLink(asOf === undefined ? {} : { asOf });
  const link = document.createElement("a");
  link.href = watch.detour(location.origin + path);
  link.download = `${name}.db`;
  link.click();
}

interface DropDialogProps {
  readonly client: Client;
  readonly database: string;
  readonly onDropped: () => void;
  readonly onClose: () => void;
}

function DropDialog({ client, database, onDropped, onClose }: DropDialogProps) {
  const drop = async () => {
    await client.dropDatabase(database);
    report(`Dropped database ${database}`);
    onDropped();
    go({ view: "access", database: undefined, rest: [] });
  };
  return (
    <ConfirmDialog
      title={`Drop ${database}`}
      action="Drop database"
      isDangerous
      nameToType={database}
      onConfirm={drop}
      onClose={onClose}
    >
      <p>
        Its tables and rows are deleted on all nodes. They can be recovered only from a backup or the archive.
      </p>
      <PartWarning database={database} mount={useMount()} />
    </ConfirmDialog>
  );
}
