import { useState } from "preact/hooks";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import type { Database, DatabaseInfo, PastChange } from "../../client/mod.ts";
import { describePointInTime } from "../frame/point_in_time.ts";
import { useMount } from "../mounts/use_mount.ts";
import { describePaused } from "../parts/report_paused.ts";
import { go, toHash } from "../place.ts";
import { hasPermission, type ViewProps } from "../session.ts";
import { type DialogWording, RestoreDialog, RollbackDialog } from "./back_dialogs.tsx";
import { BranchDialog } from "./branch_dialog.tsx";
import { type PointInTime, toAsOf } from "./selected_time.ts";
import { Comparison } from "./comparison.tsx";
import { proposeName } from "./new_name.ts";
import { RollbackEffects } from "./rollback_effects.tsx";
import { UndoDialog } from "./undo_dialog.tsx";
import { useUndoable } from "./use_undoable.ts";

interface PointInTimePanelProps
  extends Pick<ViewProps, "me" | "onDatabasesChanged" | "onPointInTimeChanged"> {
  readonly database: Database;
  /** The database's details, or undefined if the database was dropped. */
  readonly info: DatabaseInfo | undefined;
  /** The selected change, or undefined for the present. */
  readonly pointInTime: PointInTime | undefined;
  readonly before: PastChange | undefined;
  /** True until the view has chosen which change to select initially. */
  readonly isSearching: boolean;
  /** Called after a rollback, a restore or an undo. */
  readonly onReplaced: () => void;
}

/**
 * The dialog that is open. The `undo` dialog reverses the selected change alone, and the `after` dialog returns the
 * database to its state after that change. The `kept` dialog undoes the last rollback.
 */
type Open = "branch" | "undo" | "after" | "kept";

const formatChangeTime = ({ time }: PointInTime): string =>
  describePointInTime(time.toISOString(), new Date());

export function PointInTimePanel(props: PointInTimePanelProps) {
  const { database, info, pointInTime, before, me, onDatabasesChanged, onReplaced } = props;
  const [open, setOpen] = useState<Open>();
  const [keptAs, setKeptAs] = useState<string>();
  const onClose = () => setOpen(undefined);
  const { name } = database;
  const when = pointInTime && formatChangeTime(pointInTime);
  const asOf = pointInTime && toAsOf(pointInTime);
  const branchName = proposeName(me, name, "branch", pointInTime?.time ?? new Date());
  const keepAs = info && proposeName(me, name, "undone", new Date());
  const [firstIndex, lastIndex] = [(before?.index ?? 0) + 1, pointInTime?.index];
  const onRolledBack = (kept: string) => {
    setKeptAs(kept);
    onReplaced();
  };
  return (
    <section class="point-in-time-panel" aria-label="Selected point in time">
      {keptAs === undefined ? null : <KeptNote keptAs={keptAs} onUndo={() => setOpen("kept")} />}
      {info?.paused ? <p class="warning">{describePaused(name)}</p> : null}
      {props.isSearching ? <p class="quiet">Looking for the latest change…</p> : (
        <>
          <Heading
            {...props}
            {...{ when, firstIndex }}
            mayBranch={branchName !== undefined}
            onOpen={setOpen}
          />
          {info === undefined
            ? <p class="quiet">This database was dropped. Its history is in the archive.</p>
            : null}
          <Comparison {...{ database, info, pointInTime, before }} />
        </>
      )}
      {open === "branch" && branchName !== undefined
        ? (
          <BranchDialog
            {...{ database, asOf, when, onClose }}
            proposed={branchName}
            onMade={onDatabasesChanged}
          />
        )
        : null}
      {open === "undo" && lastIndex !== undefined
        ? <UndoDialog {...{ database, firstIndex, lastIndex, onClose }} onDone={onReplaced} />
        : null}
      {open === "after" && pointInTime !== undefined
        ? (
          <ReturnDialog
            {...{ database, info, pointInTime, keepAs, onRolledBack, onReplaced, onClose }}
          />
        )
        : null}
      {open === "kept" && keptAs !== undefined && keepAs !== undefined
        ? (
          <RollbackDialog
            {...{ database, keepAs, onClose }}
            target={{ to: keptAs }}
            becomes="its state before the rollback"
            onDone={onRolledBack}
          />
        )
        : null}
    </section>
  );
}

interface ReturnDialogProps extends Pick<PointInTimePanelProps, "database" | "info" | "onReplaced"> {
  /** The selected change. */
  readonly pointInTime: PointInTime;
  /**
   * The name of the database in which a rollback will keep the current state. If the state cannot be kept,
   * this is undefined and the dialog offers a restore instead of a rollback.
   */
  readonly keepAs: string | undefined;
  readonly onRolledBack: (keptAs: string) => void;
  readonly onClose: () => void;
}

function ReturnDialog(
  { database, info, pointInTime, keepAs, onRolledBack, onReplaced, onClose }: ReturnDialogProps,
) {
  const change = `the change at ${formatChangeTime(pointInTime)}`;
  const wording: DialogWording = info === undefined ? {} : {
    title: `Keep ${change} and undo later ones?`,
    children: <RollbackEffects {...{ database, info, pointInTime }} />,
  };
  const asOf = toAsOf(pointInTime);
  const when = `${formatChangeTime(pointInTime)}, after the selected change`;
  if (keepAs === undefined) {
    return (
      <RestoreDialog
        {...{ database, asOf, when, onClose, ...wording }}
        exists={info !== undefined}
        onDone={onReplaced}
      />
    );
  }
  return (
    <RollbackDialog
      {...{ database, keepAs, onClose, ...wording }}
      target={{ asOf }}
      becomes={`its state at ${when}`}
      onDone={onRolledBack}
    />
  );
}

function KeptNote({ keptAs, onUndo }: { readonly keptAs: string; readonly onUndo: () => void }) {
  const isMounted = useMount().owner !== undefined;
  return (
    <p class="kept" role="status">
      The previous state was saved as database{" "}
      <a href={toHash({ view: "data", database: keptAs, rest: [] })}>{keptAs}</a>.{" "}
      {isMounted ? null : <button type="button" class="link" onClick={onUndo}>Undo the rollback…</button>}
    </p>
  );
}

interface HeadingProps extends PointInTimePanelProps {
  readonly when: string | undefined;
  /** The first log entry that the selected change combines. */
  readonly firstIndex: number;
  readonly mayBranch: boolean;
  readonly onOpen: (open: Open) => void;
}

function Heading(props: HeadingProps) {
  const { database, info, pointInTime, me, when, firstIndex } = props;
  const { name } = database;
  const isMounted = useMount().owner !== undefined;
  // An undo also reads the state before the change.
  const mayUndo = name !== SETTINGS_DATABASE && !isMounted &&
    (pointInTime?.index ?? 0) > (info?.historyIndex ?? Infinity) &&
    hasPermission(me, "write", name);
  const isUndoable = useUndoable(database, firstIndex, mayUndo ? pointInTime?.index : undefined);
  return (
    <>
      <header>
        <h1>{name} {when === undefined ? "now" : `at ${when}`}</h1>
        <Actions {...props} mayUndo={isUndoable === true} />
      </header>
      {isUndoable === false
        ? (
          <p class="quiet">
            A schema change cannot be undone alone. Go to the previous state, and undo all later changes.
          </p>
        )
        : null}
    </>
  );
}

interface ActionsProps extends HeadingProps {
  readonly mayUndo: boolean;
}

function Actions(
  { database: { name }, info, pointInTime, me, mayBranch, mayUndo, onOpen, onPointInTimeChanged }:
    ActionsProps,
) {
  const index = pointInTime?.index;
  const isPresent = info !== undefined && (pointInTime === undefined || (index ?? 0) >= info.index);
  // Point-in-time queries can read from the Raft log, but not from the archive.
  const isInLog = index !== undefined && index >= (info?.historyIndex ?? Infinity);
  const isUserDatabase = name !== SETTINGS_DATABASE;
  const isMounted = useMount().owner !== undefined;
  const mayReturn = isUserDatabase && !isMounted && pointInTime !== undefined &&
    hasPermission(me, "schema", name);
  const browse = () => {
    onPointInTimeChanged(isPresent ? undefined : index);
    go({ view: "data", database: name, rest: [] });
  };
  return (
    <div class="buttons">
      {isPresent || isInLog ? <button type="button" onClick={browse}>Browse rows</button> : null}
      {isUserDatabase && mayBranch && (pointInTime ?? info) !== undefined
        ? <button type="button" onClick={() => onOpen("branch")}>Branch…</button>
        : null}
      {mayReturn && !isPresent
        ? (
          <button type="button" onClick={() => onOpen("after")}>
            {info === undefined ? "Restore…" : "Keep this, undo later changes…"}
          </button>
        )
        : null}
      {mayUndo
        ? <button type="button" class="primary" onClick={() => onOpen("undo")}>Undo this change…</button>
        : null}
    </div>
  );
}
