import { useEffect, useMemo, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import { dueTimers } from "../../client/jobs/due_timers.ts";
import type { Database } from "../../client/mod.ts";
import { findNextSteps, type NextSteps, purposeOf, withOptions } from "../../client/undo/next_steps.ts";
import { UndoPlanner } from "../../client/undo/plan_undo.ts";
import {
  changesSchema,
  describeChange,
  findChanges,
  type RecentChange,
} from "../../client/undo/recent_changes.ts";
import { UndoRefused } from "../../client/undo/refusal.ts";
import { describeEffects, describeExceptions, runUndo } from "../../client/undo/run_undo.ts";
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
  const { changes = [], isComplete = true } = found.value ?? {};
  const [chosen, setChosen] = useState<number>();
  const [choices, setChoices] = useState<UndoChoices>({});
  const index = chosen ?? (changes.length === 1 && isComplete ? changes[0]!.index : undefined);
  const rehearsal = useRehearsal(database, index, choices);
  const isLoading = found.isLoading || rehearsal.isLoading;
  const outcome = isLoading || rehearsal.error !== undefined ? undefined : rehearsal.value;
  const error = isLoading ? undefined : found.error ?? rehearsal.error ?? outcome?.error;
  const { ready, nextSteps } = outcome ?? {};
  const undo = async () => {
    const result = await runUndo(database, ready!.plan, false, { timeoutMs: TIMEOUT_MS });
    const exceptions = describeExceptions(result).map(([heading, rows]) => `. ${heading}: ${abridged(rows)}`);
    const done = result.tables.length === 0 ? "Nothing was changed" : `Undid the change at index ${index}`;
    report(done + exceptions.join(""));
    onDone();
  };
  const tables = changes.find((each) => each.index === index)?.tables.map(({ table }) => table) ?? [];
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
      {changes.length > 1 || !isComplete ? <ChangeChoice {...{ changes, index, choose }} /> : null}
      {tables.length > 1 ? <TableChoice {...{ tables, choices, setChoices }} /> : null}
      {isLoading ? <p class="quiet" role="status">Checking…</p> : null}
      {found.value?.changes.length === 0 ? <p>The history has no row changes to undo at this time.</p> : null}
      {error === undefined ? null : <p role="alert">Cannot undo this change: {messageOf(error)}</p>}
      {nextSteps === undefined ? null : <Offers {...{ nextSteps, choices, setChoices }} />}
      {ready === undefined ? null : (
        <>
          <p role="status">This will {describeEffects(ready.tables)}. All later changes are kept.</p>
          {describeExceptions(ready).map(([heading, rows]) => (
            <p key={heading} class="warning">{heading}: {abridged(rows)}.</p>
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

/** Rehearses the undo, and after a refusal, the options that might lift it. */
function useRehearsal(database: Database, index: number | undefined, choices: UndoChoices) {
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), []);
  const planner = useMemo(
    () => index && new UndoPlanner(database, index, { signal: closed.signal, timeoutMs: TIMEOUT_MS }),
    [database, index],
  );
  return useLoaded(async (signal) => {
    if (!planner) return undefined;
    const rehearse = async (given: UndoChoices) => {
      const plan = await planner.plan(given);
      return { plan, ...await runUndo(database, plan, true, { signal, timeoutMs: TIMEOUT_MS }) };
    };
    try {
      const result = await rehearse(choices);
      return { ready: { ...result, timers: await dueTimers(database, { signal }).catch(() => []) } };
    } catch (error) {
      if (!(error instanceof UndoRefused)) throw error;
      return { error, nextSteps: await findNextSteps(error, choices, rehearse) };
    }
  }, [planner, choices]);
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
          <option key={change.index} value={change.index} disabled={changesSchema(change)}>
            {formatClock(change.time)}: {describeChange(change)}
          </option>
        ))}
      </select>
    </label>
  );
}

interface TableChoiceProps extends Pick<OffersProps, "choices" | "setChoices"> {
  readonly tables: readonly string[];
}

/** Limits the undo to some tables, like `--table`. */
function TableChoice(
  { tables, choices: { tables: selected = tables, wholeEntry }, setChoices }: TableChoiceProps,
) {
  const toggle = (table: string) => {
    const next = tables.filter((each) => selected.includes(each) !== (each === table));
    setChoices({ wholeEntry, tables: next.length === tables.length ? undefined : next });
  };
  return (
    <p>
      Tables to restore:{tables.map((table) => (
        <label key={table}>
          {" "}
          <input
            type="checkbox"
            checked={selected.includes(table)}
            disabled={selected.length === 1 && selected[0] === table}
            onChange={() => toggle(table)}
          />{" "}
          {table}
        </label>
      ))}
    </p>
  );
}

interface OffersProps {
  readonly nextSteps: NextSteps;
  readonly choices: UndoChoices;
  readonly setChoices: (choices: UndoChoices) => void;
}

/** Offers the same options as the command's advice. */
function Offers(
  { nextSteps: { alternatives, obstacle, suggestsRollback }, choices, setChoices }: OffersProps,
) {
  return (
    <>
      {alternatives.map((options) => {
        const label = options.map(purposeOf).join(", and ").replace(/^./, (letter) => letter.toUpperCase());
        return (
          <p key={label}>
            <button type="button" class="offer" onClick={() => setChoices(withOptions(choices, options))}>
              {label}
            </button>
          </p>
        );
      })}
      {obstacle === undefined ? null : <p>No option would help: {obstacle}.</p>}
      {suggestsRollback
        ? <p>To undo it together with all later changes, roll back to an earlier state.</p>
        : null}
    </>
  );
}

/** The number of rows that fit in a paragraph of the dialog. */
const NAMED_MAX = 20;

function abridged(rows: readonly string[]): string {
  return rows.slice(0, NAMED_MAX).join("; ") +
    (rows.length > NAMED_MAX ? "; and more, which walraft undo lists" : "");
}
