import { useState } from "preact/hooks";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import type { Database, DatabaseInfo, PastChange } from "../../../client/mod.ts";
import { wordMoment } from "../frame/moment.ts";
import { go, toHash } from "../place.ts";
import { hasRight, type ViewProps } from "../session.ts";
import { RestoreDialog, RollbackDialog } from "./back_dialogs.tsx";
import { BranchDialog } from "./branch_dialog.tsx";
import { type Moment, toAsOf } from "./chosen_moment.ts";
import { Comparison } from "./comparison.tsx";
import { proposeName } from "./new_name.ts";

interface MomentPanelProps extends Pick<ViewProps, "me" | "onDatabasesChanged" | "onMomentChanged"> {
  readonly database: Database;
  /** Undefined: it was dropped. */
  readonly info: DatabaseInfo | undefined;
  /** Undefined: now. */
  readonly moment: Moment | undefined;
  readonly before: PastChange | undefined;
  /** Another database has the name now. */
  readonly onReplaced: () => void;
}

type Open = "branch" | "back" | "undo";

export function MomentPanel(props: MomentPanelProps) {
  const { database, info, moment, before, me, onDatabasesChanged, onReplaced } = props;
  const [open, setOpen] = useState<Open>();
  const [keptAs, setKeptAs] = useState<string>();
  const onClose = () => setOpen(undefined);
  const { name } = database;
  const when = moment && wordMoment(moment.time.toISOString(), new Date());
  const asOf = moment && toAsOf(moment);
  const branchName = proposeName(me, name, "branch", moment?.time ?? new Date());
  const keepAs = info && proposeName(me, name, "undone", new Date());
  const onRolledBack = (kept: string) => {
    setKeptAs(kept);
    onReplaced();
  };
  const way = open === "back" && asOf !== undefined
    ? { target: { asOf }, becomes: `what it was at ${when}` }
    : open === "undo" && keptAs !== undefined
    ? { target: { to: keptAs }, becomes: "what it was before the rollback" }
    : undefined;
  return (
    <section class="moment-panel" aria-label="The chosen moment">
      {keptAs === undefined ? null : <KeptNote keptAs={keptAs} onUndo={() => setOpen("undo")} />}
      <header>
        <h1>{name} {when === undefined ? "now" : `at ${when}`}</h1>
        <Actions
          {...props}
          mayBranch={branchName !== undefined}
          mayKeep={keepAs !== undefined}
          onOpen={setOpen}
        />
      </header>
      {info === undefined ? <p class="quiet">This database was dropped. The archive has its past.</p> : null}
      <Comparison {...{ database, info, moment, before }} />
      {open === "branch" && branchName !== undefined
        ? (
          <BranchDialog
            {...{ database, asOf, when, onClose }}
            proposed={branchName}
            onMade={onDatabasesChanged}
          />
        )
        : null}
      {open === "back" && asOf !== undefined && keepAs === undefined
        ? (
          <RestoreDialog
            {...{ database, asOf, when, onClose }}
            exists={info !== undefined}
            onDone={onReplaced}
          />
        )
        : null}
      {way !== undefined && keepAs !== undefined
        ? <RollbackDialog {...{ database, keepAs, onClose, ...way }} onDone={onRolledBack} />
        : null}
    </section>
  );
}

function KeptNote({ keptAs, onUndo }: { readonly keptAs: string; readonly onUndo: () => void }) {
  return (
    <p class="kept" role="status">
      What was undone is kept as the database{" "}
      <a href={toHash({ view: "data", database: keptAs, rest: [] })}>{keptAs}</a>.{" "}
      <button type="button" class="link" onClick={onUndo}>Undo the rollback…</button>
    </p>
  );
}

interface ActionsProps extends MomentPanelProps {
  readonly mayBranch: boolean;
  /** The token may make the database that keeps what a rollback undoes. */
  readonly mayKeep: boolean;
  readonly onOpen: (open: Open) => void;
}

function Actions(
  { database: { name }, info, moment, me, mayBranch, mayKeep, onOpen, onMomentChanged }: ActionsProps,
) {
  const index = moment?.index;
  const isPresent = info !== undefined && (moment === undefined || (index ?? 0) >= info.index);
  // Queries read the log only.
  const isInLog = index !== undefined && index >= (info?.historyIndex ?? Infinity);
  const isOfUser = name !== SETTINGS_DATABASE;
  const browse = () => {
    onMomentChanged(isPresent ? undefined : index);
    go({ view: "data", database: name, rest: [] });
  };
  return (
    <div class="buttons">
      {isPresent || isInLog ? <button type="button" onClick={browse}>Browse the rows</button> : null}
      {isOfUser && mayBranch && (moment ?? info) !== undefined
        ? <button type="button" onClick={() => onOpen("branch")}>Branch…</button>
        : null}
      {isOfUser && !isPresent && moment !== undefined && hasRight(me, "schema", name)
        ? (
          <button type="button" class="primary" onClick={() => onOpen("back")}>
            {mayKeep ? "Roll back to here…" : "Restore…"}
          </button>
        )
        : null}
    </div>
  );
}
