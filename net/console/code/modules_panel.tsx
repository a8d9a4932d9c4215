import { useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { AsOf, Database, StatementIdentity, Statistics } from "../../client/mod.ts";
import { describePointInTime } from "../frame/point_in_time.ts";
import { ConfirmDialog } from "../parts/dialog.tsx";
import { formatDuration, formatNumberOf, formatTime } from "../parts/format.ts";
import { report } from "../parts/messages.ts";
import type { Loaded } from "../parts/use_loaded.ts";
import { statementsLink } from "../statements/use_statistics.ts";
import { BeginNote } from "./begin_note.tsx";
import { CallDialog } from "./call_dialog.tsx";
import type { ModuleInfo, ProcedureInfo } from "./module_list.ts";

/** The Statements view lists more errors. */
const ERRORS_MAX = 3;

interface ModulesPanelProps {
  readonly database: Database;
  readonly asOf: AsOf | undefined;
  /** Whether the token can deploy and remove modules. */
  readonly mayDeploy: boolean;
  /** Whether the token can call the module's write procedures. Read-only procedures need only read permission. */
  readonly mayCall: (module: string) => boolean;
  readonly needsToken: boolean;
  readonly modules: Loaded<readonly ModuleInfo[]>;
  readonly statistics: Statistics | undefined;
}

type Open =
  | { readonly kind: "call"; readonly module: string; readonly procedure: ProcedureInfo }
  | { readonly kind: "remove"; readonly module: string };

export function ModulesPanel(props: ModulesPanelProps) {
  const { database, asOf, mayDeploy, mayCall, needsToken, modules } = props;
  const [open, setOpen] = useState<Open>();
  const close = () => setOpen(undefined);
  return (
    <section>
      <h2>Procedures</h2>
      {modules.error === undefined
        ? null
        : <p role="alert">Cannot list the procedures: {messageOf(modules.error)}</p>}
      {modules.value?.length === 0
        ? <BeginNote database={database.name} mayDeploy={mayDeploy} needsToken={needsToken} />
        : null}
      {modules.value?.map((module) => (
        <ModuleTable
          key={module.name}
          module={module}
          statistics={props.statistics}
          mayCall={mayCall(module.name)}
          onCall={(procedure) => setOpen({ kind: "call", module: module.name, procedure })}
          onRemove={mayDeploy ? () => setOpen({ kind: "remove", module: module.name }) : undefined}
        />
      ))}
      {open?.kind === "call" ? <CallDialog {...open} {...{ database, asOf }} onClose={close} /> : null}
      {open?.kind === "remove"
        ? <RemoveDialog {...open} database={database} onRemoved={modules.reload} onClose={close} />
        : null}
    </section>
  );
}

interface ModuleTableProps {
  readonly module: ModuleInfo;
  readonly statistics: Statistics | undefined;
  readonly mayCall: boolean;
  readonly onCall: (procedure: ProcedureInfo) => void;
  /** Removes the module. Undefined if the token lacks permission to do so. */
  readonly onRemove: (() => void) | undefined;
}

function ModuleTable(
  { module: { name, deployed, procedures }, statistics, mayCall, onCall, onRemove }: ModuleTableProps,
) {
  return (
    <section class="module" aria-label={name}>
      <header>
        <h3>
          {name} <span class="quiet">deployed {formatTime(deployed)}</span>
        </h3>
        {onRemove === undefined
          ? null
          : <button type="button" aria-label={`Remove ${name}…`} onClick={onRemove}>Remove…</button>}
      </header>
      <ul>
        {procedures.map((procedure) => (
          <li key={procedure.name}>
            <div>
              <code>{procedure.name}</code>
              {procedure.onlyReads ? <span class="tag">read-only</span> : null}
              <TimerNote timer={procedure.timer} />
              {statistics && <CallNote {...statistics} title={`${name}.${procedure.name}`} />}
            </div>
            {procedure.onlyReads || mayCall
              ? (
                <button
                  type="button"
                  aria-label={`Call ${name}.${procedure.name}`}
                  onClick={() => onCall(procedure)}
                >
                  Call…
                </button>
              )
              : null}
          </li>
        ))}
      </ul>
    </section>
  );
}

/** Shows a procedure's call count and its latest distinct errors. */
function CallNote({ statements, failed, title }: Statistics & { readonly title: string }) {
  const isOwn = ({ kind, procedure }: StatementIdentity) => kind === "procedure" && procedure === title;
  const totals = statements.find(isOwn);
  const errors = [...Map.groupBy(failed.filter(isOwn), ({ error }) => error?.message)].slice(0, ERRORS_MAX);
  return (
    <>
      {totals && (
        <p class="quiet">
          <a href={statementsLink(totals.database)}>{formatNumberOf(totals.calls, "call")}</a>
          {`, ${formatNumberOf(totals.errors, "error")}, p99 ${formatDuration(totals.p99Ms)}`}
        </p>
      )}
      {errors.map(([message, [run]]) => (
        <p key={message} class="failure">{formatTime(new Date(run!.time))}: {message}</p>
      ))}
    </>
  );
}

function TimerNote({ timer }: Pick<ProcedureInfo, "timer">) {
  if (timer === undefined) return null;
  const now = new Date();
  const { schedule, last, next, error } = timer;
  const describe = (time: Date) => describePointInTime(time.toISOString(), now);
  return (
    <>
      <p class="quiet">
        {typeof schedule === "string"
          ? `Runs at ${schedule}`
          : `Runs every ${formatDuration(schedule).replace(".0 ", " ")}`}
        {last === undefined ? "" : `, last at ${describe(last)}`}, next at {describe(next)}
      </p>
      {error === undefined ? null : (
        <p class="failure">
          The last run failed: <span>{error}</span>
        </p>
      )}
    </>
  );
}

interface RemoveDialogProps {
  readonly database: Database;
  readonly module: string;
  readonly onRemoved: () => void;
  readonly onClose: () => void;
}

function RemoveDialog({ database, module, onRemoved, onClose }: RemoveDialogProps) {
  const remove = async () => {
    await database.execute("CALL modules.remove(?)", [JSON.stringify({ name: module })]);
    report(`Removed module ${module}`);
    onRemoved();
  };
  return (
    <ConfirmDialog
      title={`Remove ${module}`}
      action="Remove module"
      isDangerous
      onConfirm={remove}
      onClose={onClose}
    >
      <p>
        Clients can no longer call the module's procedures, and its timers stop. Its tables and rows are kept.
        To restore the module, deploy it again.
      </p>
    </ConfirmDialog>
  );
}
