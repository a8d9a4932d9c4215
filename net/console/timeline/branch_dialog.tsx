import { useState } from "preact/hooks";
import type { AsOf, Database } from "../../client/mod.ts";
import { requireDatabaseName } from "../parts/database_name.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { report } from "../parts/messages.ts";
import { reportPaused } from "../parts/report_paused.ts";
import { TextField } from "../parts/text_field.tsx";
import { go } from "../place.ts";
import { reportWarnings } from "./back_dialogs.tsx";

interface BranchDialogProps {
  readonly database: Database;
  /** `asOf` and `when` are both undefined when branching from the current state. */
  readonly asOf: AsOf | undefined;
  readonly when: string | undefined;
  readonly proposed: string;
  readonly onMade: () => void;
  readonly onClose: () => void;
}

export function BranchDialog({ database, asOf, when, proposed, onMade, onClose }: BranchDialogProps) {
  const [name, setName] = useState(proposed);
  const branch = async () => {
    requireDatabaseName(name);
    reportWarnings(await database.branch(name, asOf === undefined ? {} : { asOf }));
    report(`Created ${name}, a branch of ${database.name}`);
    reportPaused(name);
    onMade();
    go({ view: "data", database: name, rest: [] });
  };
  return (
    <ConfirmDialog
      title={`Branch ${database.name}`}
      action="Create branch"
      onConfirm={branch}
      onClose={onClose}
    >
      <p>
        Creates a copy of {database.name} as it{" "}
        {when === undefined ? "is now" : `was at ${when}`}. Writes to either database do not affect the other.
        The branch starts paused, so it repeats no timer or job.
      </p>
      <TextField
        label="Branch name"
        value={name}
        required
        autofocus
        spellcheck={false}
        onChange={setName}
      />
    </ConfirmDialog>
  );
}
