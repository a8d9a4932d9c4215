import { useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import { dueTimers } from "../../client/jobs/due_timers.ts";
import type { Database } from "../../client/mod.ts";
import { planUndo } from "../../client/undo/plan_undo.ts";
import { describeChange, findChanges, type RecentChange } from "../../client/undo/recent_changes.ts";
import { type Remedy, UndoRefused } from "../../client/undo/refusal.ts";
import { describeEffects, runUndo } from "../../client/undo/run_undo.ts";
import type { UndoChoices } from "../../client/undo/undo_choices.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatClock } from "../parts/format.ts";
import { report } from "../parts/messages.ts";
import { useLoaded } from "../parts/use_loaded.ts";

interface UndoDialogProps {
  readonly database: Database;
  /** The log entries that the selected item of the timeline combines. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly onDone: () => void;
  readonly onClose: () => void;
}

/** The time limit of each request and of the transaction, as in `walraft undo`. */
const TIMEOUT_MS = 600_000;

/** Undoes one log entry. The button is enabled only after a rehearsal has succeeded. */
export function UndoDialog({ database, firstIndex, lastIndex, onDone, onClose }: UndoDialogProps) {
  const found = useLoaded((signal) => findChanges(database, { firstIndex, lastIndex }, { signal }), [
    database,
  ]);
  const { changes = [], entryCount = 0, examinedCount = 0 } = found.value ?? {};
  const [chosen, setChosen] = useState<number>();
  const [choices, setChoices] = useState<UndoChoices>({});
  const index = chosen ??
    (changes.length === 1 && examinedCount === entryCount ? changes[0]!.index : undefined);
  const rehearsal = useLoaded(async (signal) => {
    if (index === undefined) return undefined;
    const options = { signal, timeoutMs: TIMEOUT_MS };
    const plan = await planUndo(database, index, choices, options);
    const timers = await dueTimers(database, { signal }).catch(() => []);
    return { plan, timers, ...await runUndo(database, plan, true, options) };
  }, [database, index, choices]);
  const isLoading = found.isLoading || rehearsal.isLoading;
  const error = isLoading ? undefined : found.error ?? rehearsal.error;
  const ready = isLoading || error !== undefined ? undefined : rehearsal.value;
  const undo = async () => {
    const { tables, skipped } = await runUndo(database, ready!.plan, false, { timeoutMs: TIMEOUT_MS });
    const skips = skipped.length === 0 ? "" : `, except for ${skipped.join(", ")}`;
    report(tables.length === 0 ? "Nothing was changed" : `Undid the change at index ${index}${skips}`);
    onDone();
  };
  const choose = (next: number) => {
    setChosen(next);
    setChoices({});
  };
  return (
    <ConfirmDialog
      title={`Undo a change in ${database.name}`}
      action="Undo change"
      isReady={ready !== undefined && ready.tables.length > 0}
      database={database}
      onConfirm={undo}
      onClose={onClose}
    >
      {changes.length > 1 || examinedCount < entryCount
        ? <ChangeChoice {...{ changes, index, choose }} />
        : null}
      {isLoading ? <p class="quiet" role="status">Checking…</p> : null}
      {found.value?.changes.length === 0 ? <p>The history has no row changes to undo at this time.</p> : null}
      {error === undefined ? null : <Refusal {...{ error, choices, setChoices }} />}
      {ready === undefined ? null : (
        <>
          <p role="status">This will {describeEffects(ready.tables)}. All later changes are kept.</p>
          {ready.skipped.map((rows) => (
            <p key={rows} class="warning">These edited rows are skipped: {rows}.</p>
          ))}
          {ready.plan.leftAlone.map((part) => (
            <p key={part} class="warning">Its changes to {part} are not undone.</p>
          ))}
          {ready.timers.length === 0 ? null : (
            <p class="warning">
              These timers are due, and may change the rows again: {ready.timers.join(", ")}.
            </p>
          )}
        </>
      )}
    </ConfirmDialog>
  );
}

interface ChangeChoiceProps {
  readonly changes: readonly RecentChange[];
  readonly index: number | undefined;
  readonly choose: (index: number) => void;
}

function ChangeChoice({ changes, index, choose }: ChangeChoiceProps) {
  return (
    <label class="field">
      <span>The timeline groups several changes here. Choose one (largest first)</span>
      <select value={index ?? ""} onChange={(event) => choose(Number(event.currentTarget.value))}>
        <option value="" disabled>No change chosen</option>
        {changes.map((change) => (
          <option key={change.index} value={change.index} disabled={change.changesTables}>
            {formatClock(change.time)}: {describeChange(change)}
          </option>
        ))}
      </select>
    </label>
  );
}

interface RefusalProps {
  readonly error: unknown;
  readonly choices: UndoChoices;
  readonly setChoices: (choices: UndoChoices) => void;
}

function Refusal({ error, choices, setChoices }: RefusalProps) {
  const offer = (label: string, more: UndoChoices) => (
    <p key={label}>
      <button type="button" onClick={() => setChoices({ ...choices, ...more })}>{label}</button>
    </p>
  );
  const show = (remedy: Remedy) => {
    switch (remedy.option) {
      case "wholeEntry":
        return offer("Include all of its transactions", { wholeEntry: true });
      case "keepEdited":
        return offer("Skip the edited rows", { keepEdited: true });
      case "leave":
        return offer(`Leave ${remedy.table} to its triggers`, {
          leave: [...choices.leave ?? [], remedy.table],
        });
      case "restore":
        return offer(`Restore the rows of ${remedy.table}`, {
          restore: [...choices.restore ?? [], remedy.table],
        });
      case "rollback":
        return (
          <p key="rollback">To undo it together with all later changes, roll back to an earlier state.</p>
        );
    }
  };
  return (
    <>
      <p role="alert">Cannot undo this change: {messageOf(error)}</p>
      {error instanceof UndoRefused ? error.remedies.map(show) : null}
    </>
  );
}
