import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import { ScriptConnection } from "../../client/scripts/script_runner.ts";
import type { AsOf, Database } from "../../client/mod.ts";
import type { Confirm } from "./destructive.ts";
import type { PendingConfirmation } from "./destructive_dialog.tsx";
import { runScript, ScriptError, type StatementOutcome } from "./run_script.ts";
import type { ScriptStatement } from "./script.ts";
import type { TextMark } from "./sql_editor.tsx";

interface ScriptRun {
  readonly id: number;
  readonly outcomes: readonly StatementOutcome[];
  /** The number of outcomes omitted because they exceed `OUTCOMES_MAX`. */
  readonly others: number;
  readonly error: string | undefined;
  readonly mark: TextMark | undefined;
}

const NOTHING = { outcomes: [], others: 0, error: undefined, mark: undefined };
const OUTCOMES_MAX = 100;

function withOutcome(run: ScriptRun, outcome: StatementOutcome): ScriptRun {
  if (run.outcomes.length >= OUTCOMES_MAX) return { ...run, others: run.others + 1 };
  return { ...run, outcomes: [...run.outcomes, outcome] };
}

/** Runs scripts and holds the state of the current or most recent run. */
export function useScriptRun(database: Database, asOf: AsOf | undefined) {
  const [run, setRun] = useState<ScriptRun>({ ...NOTHING, id: 0 });
  const [isRunning, setIsRunning] = useState(false);
  const abort = useRef<AbortController | undefined>(undefined);
  const [pending, setPending] = useState<PendingConfirmation>();
  const elapsedMs = useElapsed(isRunning && pending === undefined);
  const connection = useMemo(() => new ScriptConnection(database), [database]);
  useEffect(() => () => abort.current?.abort(), []);

  const start = async (statements: readonly ScriptStatement[], asPlan: boolean): Promise<void> => {
    abort.current?.abort();
    const mine = abort.current = new AbortController();
    const change = (next: (before: ScriptRun) => ScriptRun) => {
      if (abort.current === mine) setRun(next);
    };
    const confirm: Confirm = async (request) => {
      mine.signal.throwIfAborted();
      const isConfirmed = await new Promise<boolean>((respond) => {
        mine.signal.addEventListener("abort", () => respond(false));
        setPending({ ...request, respond });
      });
      setPending(undefined);
      if (isConfirmed) return;
      const subject = request.isTransaction ? "transaction" : "statement";
      const others = statements.length > 1 ? " The script stopped there." : "";
      throw new Error(`Canceled: the ${subject} did not run.${others}`);
    };
    change(({ id }) => ({ ...NOTHING, id: id + 1 }));
    setIsRunning(true);
    try {
      const script = asPlan ? statements.map(toPlan) : statements;
      for await (
        const outcome of runScript(script, { connection, asOf, signal: mine.signal, confirm })
      ) {
        change((before) => withOutcome(before, outcome));
      }
    } catch (error) {
      const message = mine.signal.aborted ? "Canceled" : messageOf(error);
      const position = error instanceof ScriptError ? error.position : undefined;
      const shift = asPlan ? PLAN.length : 0;
      const mark = position === undefined ? undefined : { position: position - shift, message };
      change((before) => ({ ...before, error: message, mark }));
    } finally {
      if (abort.current === mine) setIsRunning(false);
    }
  };
  return { ...run, isRunning, elapsedMs, pending, start, cancel: () => abort.current?.abort() };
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
