import { useState } from "preact/hooks";
import type { Client } from "../../client/mod.ts";
import { requireDatabaseName } from "../parts/database_name.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { report } from "../parts/messages.ts";
import { TextField } from "../parts/text_field.tsx";

interface CreateDialogProps {
  readonly client: Client;
  readonly onCreated: (name: string) => void;
  readonly onClose: () => void;
}

export function CreateDialog({ client, onCreated, onClose }: CreateDialogProps) {
  const [name, setName] = useState("");
  return (
    <ConfirmDialog
      title="New database"
      action="Create database"
      onClose={onClose}
      onConfirm={async () => {
        requireDatabaseName(name);
        await client.createDatabase(name);
        report(`Created database ${name}`);
        onCreated(name);
      }}
    >
      <TextField
        label="Name"
        value={name}
        required
        autofocus
        autocapitalize="off"
        spellcheck={false}
        onChange={setName}
      />
      <p class="hint">
        The database starts empty and is replicated to all nodes. To start with existing data, upload a SQLite
        file under Access and backups.
      </p>
    </ConfirmDialog>
  );
}
