import { useRef, useState } from "preact/hooks";
import type { AsOf, Database } from "../../client/mod.ts";
import { Dialog } from "../parts/dialog.tsx";
import { formatDuration } from "../parts/format.ts";
import { RetryKey } from "../parts/lost_writes.ts";
import { useAction } from "../parts/use_action.ts";
import { callInputs } from "../user_input.ts";
import type { ProcedureInfo } from "./module_list.ts";
import { type CallOutcome, callProcedure } from "./procedure_call.ts";

interface CallDialogProps {
  readonly database: Database;
  readonly asOf: AsOf | undefined;
  readonly module: string;
  readonly procedure: ProcedureInfo;
  readonly onClose: () => void;
}

/** Lets the user call a procedure repeatedly, and shows its result, output and errors. */
export function CallDialog({ database, asOf, module, procedure, onClose }: CallDialogProps) {
  const { name, onlyReads } = procedure;
  const place = `${database.name} ${module}.${name}`;
  const [input, setInput] = useState(() => callInputs.get(place) ?? "");
  const { isBusy: isRunning, start } = useAction(`Cannot call ${module}.${name}`);
  const isLocked = isRunning && !onlyReads;
  const [outcome, setOutcome] = useState<CallOutcome>();
  const [retryKey] = useState(() => new RetryKey());
  const form = useRef<HTMLFormElement>(null);
  const call = (isDry: boolean) =>
    start(async () => {
      callInputs.set(place, input);
      setOutcome(undefined);
      setOutcome(await callProcedure({ database, retryKey, asOf, module, procedure: name, input, isDry }));
    });
  return (
    <Dialog title={`Call ${module}.${name}`} isLocked={isLocked} onClose={onClose}>
      <form
        ref={form}
        class="call"
        onSubmit={(event) => {
          event.preventDefault();
          call(false);
        }}
      >
        <label class="field">
          <span>Input as JSON (optional)</span>
          <textarea
            class="mono"
            rows={3}
            spellcheck={false}
            placeholder="{ … }"
            value={input}
            onInput={({ currentTarget }) => setInput(currentTarget.value)}
            onKeyDown={(event) => {
              if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
              event.preventDefault();
              form.current?.requestSubmit();
            }}
          />
        </label>
        {onlyReads
          ? null
          : <p class="quiet">A call may change {database.name}. A dry run shows what it would change.</p>}
        <div class="buttons">
          <button type="button" disabled={isLocked} onClick={onClose}>Close</button>
          {onlyReads
            ? null
            : <button type="button" aria-disabled={isRunning} onClick={() => call(true)}>Dry run</button>}
          <button type="submit" class="primary" title="Ctrl+Enter" aria-disabled={isRunning}>
            {isRunning ? "Running…" : "Call"}
          </button>
        </div>
        <div class="outcome" role="status">
          {outcome === undefined ? null : <OutcomeView {...outcome} />}
        </div>
        <p class="quiet">
          From code: <code>await db.module("{module}").{name}(input)</code>
        </p>
      </form>
    </Dialog>
  );
}

function OutcomeView({ tookMs, result, error, stack, printed, changes }: CallOutcome) {
  return (
    <>
      {error === undefined ? null : <p role="alert">{error}</p>}
      {stack === undefined ? null : <pre>{stack}</pre>}
      {result === undefined ? null : (
        <>
          <h3>
            Result <span class="quiet">after {formatDuration(tookMs)}</span>
          </h3>
          <pre>{result}</pre>
        </>
      )}
      {changes === undefined ? null : (
        <>
          <h3>Rows that a call would change</h3>
          <p>{changes}</p>
        </>
      )}
      {printed === undefined ? null : (
        <>
          <h3>Output</h3>
          <pre>{printed}</pre>
        </>
      )}
    </>
  );
}
