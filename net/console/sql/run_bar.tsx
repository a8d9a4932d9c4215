import type { ComponentChildren } from "preact";
import { formatDuration } from "../parts/format.ts";

export type RunWhat = "current" | "all" | "plan";

interface RunBarProps {
  readonly hasSeveral: boolean;
  readonly onRun: (what: RunWhat) => void;
  readonly isRunning: boolean;
  /** Undefined when no request is in flight. */
  readonly elapsedMs: number | undefined;
  readonly onCancel: () => void;
  readonly children: ComponentChildren;
}

export function RunBar({ hasSeveral, onRun, isRunning, elapsedMs, onCancel, children }: RunBarProps) {
  return (
    <div class="run-bar" role="group" aria-label="SQL actions">
      <button
        type="button"
        class="primary"
        title="Ctrl-Enter"
        disabled={isRunning}
        onClick={() => onRun("current")}
      >
        {hasSeveral ? "Run statement" : "Run"}
      </button>
      {hasSeveral
        ? (
          <button type="button" title="Ctrl-Shift-Enter" disabled={isRunning} onClick={() => onRun("all")}>
            Run all
          </button>
        )
        : null}
      <button type="button" title="Show the query plan" disabled={isRunning} onClick={() => onRun("plan")}>
        Plan
      </button>
      {elapsedMs === undefined ? null : <button type="button" onClick={onCancel}>Cancel</button>}
      <span class="quiet" role="status">
        {elapsedMs === undefined ? "" : `Running… ${formatDuration(elapsedMs)}`}
      </span>
      {children}
    </div>
  );
}
