/** Dialogs for the two ways to return to an earlier state: rollback and restore. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { AsOf, Database, RollbackTarget } from "../../client/mod.ts";
import { PartWarning } from "../mounts/mount_notes.tsx";
import { useMount } from "../mounts/use_mount.ts";
import { requireDatabaseName } from "../parts/database_name.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { report, showError } from "../parts/messages.ts";
import { reportPaused } from "../parts/report_paused.ts";
import { TextField } from "../parts/text_field.tsx";

/** The text of a rollback or restore dialog, worded to refer to the selected change. */
export interface DialogWording {
  readonly title?: string;
  /** Describes what is undone. */
  readonly children?: ComponentChildren;
}

interface RollbackDialogProps extends DialogWording {
  readonly database: Database;
  readonly target: RollbackTarget;
  /** A description of the target state. */
  readonly becomes: string;
  readonly keepAs: string;
  readonly onDone: (keptAs: string) => void;
  readonly onClose: () => void;
}

export function RollbackDialog(
  { database, target, becomes, keepAs: proposed, onDone, onClose, title, children }: RollbackDialogProps,
) {
  const [keepAs, setKeepAs] = useState(proposed);
  const [paused, setPaused] = useState(false);
  const rollBack = async () => {
    requireDatabaseName(keepAs);
    const done = await database.rollback({ ...target, keepAs, paused });
    reportWarnings(done);
    report(`Rolled back ${database.name} to ${becomes}`);
    if (done.paused) reportPaused(database.name);
    onDone(done.keptAs);
  };
  return (
    <ConfirmDialog
      title={title ?? `Roll back ${database.name}`}
      action="Roll back"
      onConfirm={rollBack}
      onClose={onClose}
    >
      <p>
        {database.name} reverts to{" "}
        {becomes}. This takes effect immediately for all clients. The current state is kept under another name
        until you drop it.
      </p>
      <PartWarning database={database.name} mount={useMount()} isRollback={target.to === undefined} />
      {children}
      <TextField
        label="Keep the current state as"
        value={keepAs}
        required
        spellcheck={false}
        onChange={setKeepAs}
      />
      <label>
        <input type="checkbox" checked={paused} onChange={() => setPaused(!paused)} />{" "}
        Leave the database paused, so that no overdue timer changes the recovered rows
      </label>
    </ConfirmDialog>
  );
}

interface RestoreDialogProps extends DialogWording {
  readonly database: Database;
  readonly asOf: AsOf;
  readonly when: string | undefined;
  readonly exists: boolean;
  readonly onDone: () => void;
  readonly onClose: () => void;
}

export function RestoreDialog(
  { database, asOf, when, exists, onDone, onClose, title, children }: RestoreDialogProps,
) {
  const { name } = database;
  const restore = async () => {
    const done = await database.restoreAsOf(asOf, { replace: exists });
    reportWarnings(done);
    report(`Restored ${name} to its state at ${when}`);
    if (done.paused) reportPaused(name);
    onDone();
  };
  return (
    <ConfirmDialog
      title={title ?? `Restore ${name}`}
      action="Restore database"
      isDangerous={exists}
      {...(exists ? { nameToType: name } : {})}
      onConfirm={restore}
      onClose={onClose}
    >
      <p>{name} reverts to its state at {when}. This takes effect immediately for all clients.</p>
      <PartWarning database={name} mount={useMount()} />
      {children}
      {!exists ? null : (
        <p>
          All later writes are discarded. A rollback would keep them in a second database, but this token
          cannot create one.
        </p>
      )}
    </ConfirmDialog>
  );
}

export function reportWarnings(
  { damagedFiles }: { readonly damagedFiles: readonly string[] },
): void {
  if (damagedFiles.length === 0) return;
  showError(
    "Later changes may be missing because archive files are corrupt or missing",
    damagedFiles.join(", "),
  );
}
