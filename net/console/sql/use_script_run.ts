import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import { ScriptConnection } from "../../client/scripts/script_runner.ts";
import type { AsOf, Database } from "../../client/mod.ts";
import { outcomeOf } from "../parts/lost_writes.ts";
import { report, showError } from "../parts/messages.ts";
import { useAction } from "../parts/use_action.ts";
import type { Confirm } from "./destructive.ts";
import type { PendingConfirmation } from "./destructive_dialog.tsx";
import { describeInterruption, describeLostWrite } from "./interruption.ts";
import { mayWrite, runScript, ScriptError, type StatementOutcome } from "./run_script.ts";
import type { ScriptStatement } from "./script.ts";
import type { TextMark } from "./sql_editor.tsx";

interface ScriptRun {
  readonly id: number;
  /** Each outcome has its position in the run, which stays the same when earlier ones are omitted. */
  readonly outcomes: readonly (StatementOutcome & { readonly number: number })[];
  /** The number of outcomes omitted because they exceed `OUTCOMES_MAX`. */
  readonly others: number;
  readonly error: string | undefined;
  readonly mark: TextMark | undefined;
}

const NOTHING = { outcomes: [], others: 0, error: undefined, mark: undefined };
const OUTCOMES_MAX = 100;

/** At the limit, omits the oldest status message, or else the oldest result set. */
function withOutcome(run: ScriptRun, outcome: StatementOutcome): ScriptRun {
  const outcomes = [...run.outcomes, { ...outcome, number: run.outcomes.length + run.others }];
  if (outcomes.length <= OUTCOMES_MAX) return { ...run, outcomes };
  const omitted = Math.max(0, run.outcomes.findIndex(({ columns }) => columns.length === 0));
  return { ...run, outcomes: outcomes.toSpliced(omitted, 1), others: run.others + 1 };
}

/**
 * Runs one script at a time, and holds the state of the current or most recent run. Leaving the view cancels
 * the script, and a page message then reports what it committed.
 */
export function useScriptRun(database: Database, asOf: AsOf | undefined, onEnd: () => void) {
  const [run, setRun] = useState<ScriptRun>({ ...NOTHING, id: 0 });
  const action = useAction("Cannot run the script");
  const abort = useRef<AbortController | undefined>(undefined);
  /** The interruption whose last write may have committed. */
  const unresolved = useRef<ScriptError>(undefined);
  const hasLeft = useRef(false);
  const [pending, setPending] = useState<PendingConfirmation>();
  const elapsedMs = useElapsed(action.isBusy && pending === undefined);
  const connection = useMemo(() => new ScriptConnection(database), [database]);
  useLayoutEffect(() => () => {
    hasLeft.current = true;
    abort.current?.abort();
  }, []);

  const execute = async (
    text: string,
    chosen: readonly ScriptStatement[],
    asPlan: boolean,
  ): Promise<void> => {
    const { signal } = abort.current = new AbortController();
    const confirm: Confirm = async (request) => {
      signal.throwIfAborted();
      const isConfirmed = await new Promise<boolean>((respond) => {
        signal.addEventListener("abort", () => respond(false));
        setPending({ ...request, respond });
      });
      setPending(undefined);
      if (isConfirmed) return;
      throw new Error(`Canceled: the ${request.isTransaction ? "transaction" : "statement"} did not run`);
    };
    const statements = asPlan ? chosen.map(toPlan) : chosen;
    const hasWrites = statements.some(mayWrite);
    setRun(({ id }) => ({ ...NOTHING, id: id + 1 }));
    const obstacle = hasWrites ? await resolveLostWrite(database, unresolved) : undefined;
    if (obstacle !== undefined) return setRun((before) => ({ ...before, error: obstacle }));
    // A page that is closed or reloaded cannot report what committed, so the browser asks first.
    const askBeforeUnload = (event: Event) => event.preventDefault();
    if (hasWrites) addEventListener("beforeunload", askBeforeUnload);
    try {
      for await (const outcome of runScript(statements, { connection, asOf, signal, confirm })) {
        setRun((before) => withOutcome(before, outcome));
      }
      if (hasLeft.current && hasWrites) report(`The script on ${database.name} finished`);
    } catch (error) {
      if (!(error instanceof ScriptError)) throw error;
      if (error.inDoubt.length > 0) unresolved.current = error;
      const description = describeInterruption(error, text, statements.length > 1);
      if (hasLeft.current && hasWrites) {
        showError(`You left a running script on ${database.name}`, description);
      }
      const offset = Math.max(0, (error.offset ?? 0) - (asPlan ? PLAN.length : 0));
      const mark = { position: error.statement.start + offset, message: error.message };
      setRun((before) => ({ ...before, error: description, mark }));
    } finally {
      removeEventListener("beforeunload", askBeforeUnload);
      onEnd();
    }
  };
  return {
    ...run,
    isRunning: action.isBusy,
    elapsedMs,
    pending,
    start: (...script: Parameters<typeof execute>) => action.start(() => execute(...script)),
    cancel: () => abort.current?.abort(),
  };
}

/** Returns why the next writes must not run yet. After the user has seen the outcome, they may. */
async function resolveLostWrite(
  database: Database,
  unresolved: { current: ScriptError | undefined },
): Promise<string | undefined> {
  const error = unresolved.current;
  if (error?.lost === undefined) return undefined;
  try {
    const outcome = await outcomeOf(database, error.lost);
    unresolved.current = undefined;
    return outcome === "not_done" && error.committed.length === 0
      ? undefined
      : describeLostWrite(error, outcome);
  } catch (cause) {
    return `Nothing was run, because the outcome of the previous run is still unknown. ${messageOf(cause)}`;
  }
}

const PLAN = "EXPLAIN QUERY PLAN ";

function toPlan(statement: ScriptStatement): ScriptStatement {
  if (statement.keyword === "EXPLAIN") return statement;
  return { ...statement, text: PLAN + statement.text, kind: "read", keyword: "EXPLAIN" };
}

const TICK_MS = 100;

function useElapsed(isRunning: boolean): number {
  const [elapsedMs, setElapsedMs] = useState(0);
  useEffect(() => {
    if (!isRunning) return;
    const startMs = performance.now();
    setElapsedMs(0);
    const timer = setInterval(() => setElapsedMs(performance.now() - startMs), TICK_MS);
    return () => clearInterval(timer);
  }, [isRunning]);
  return elapsedMs;
}
