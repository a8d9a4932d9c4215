import { useState } from "preact/hooks";
import type { AsOf, Database } from "../../client/mod.ts";
import { ExportDialog } from "../files/export_dialog.tsx";
import type { GridPlace } from "../grid/grid_layout.ts";
import { CellBox } from "../grid/cell_box.tsx";
import { Grid } from "../grid/grid.tsx";
import { formatDuration, formatNumberOf } from "../parts/format.ts";
import { isPlan, type PlanStep, toPlanSteps } from "./query_plan.ts";
import type { StatementOutcome } from "./run_script.ts";

interface ResultViewProps {
  readonly outcome: StatementOutcome;
  readonly database: Database;
  readonly asOf: AsOf | undefined;
}

/** Shows the result of one statement. */
export function ResultView({ outcome, database, asOf }: ResultViewProps) {
  const [isSaving, setIsSaving] = useState(false);
  const { statement, columns, rows, hasMore, isAlone, note, timeMs } = outcome;
  const count = hasMore
    ? `the first ${formatNumberOf(rows.length, "row")}`
    : formatNumberOf(rows.length, "row");
  // A complete result is exported as shown. A truncated one needs the query to run again.
  const subject = hasMore ? { sql: statement.text } : { columns, rows };
  const canExport = columns.length > 0 && !isPlan(columns) &&
    (!hasMore || (isAlone && statement.kind === "read"));
  const renderBox = ({ row, column }: GridPlace, anchor: Element, onClose: () => void) => (
    <CellBox
      key={`${row} ${column}`}
      anchor={anchor}
      name={columns[column] ?? ""}
      type=""
      load={() => Promise.resolve(rows[row]?.[column] ?? null)}
      onSave={undefined}
      onClose={onClose}
    />
  );
  return (
    <section class="result" aria-label="Result">
      <header>
        <code title={statement.text.slice(0, 2_000)}>{statement.text.slice(0, 200)}</code>
        {isPlan(columns) ? null : <span>{note ?? count}</span>}
        {timeMs === undefined ? null : <span class="quiet">{formatDuration(timeMs)}</span>}
        {canExport
          ? (
            <button type="button" onClick={() => setIsSaving(true)}>
              {hasMore ? "Export all…" : "Export…"}
            </button>
          )
          : null}
      </header>
      {isSaving
        ? (
          <ExportDialog
            database={database}
            asOf={asOf}
            name="result"
            subjects={[{ label: "All", subject }]}
            onClose={() => setIsSaving(false)}
          />
        )
        : null}
      {isPlan(columns) ? <PlanList steps={toPlanSteps(rows)} /> : columns.length === 0 ? null : (
        <Grid
          label="Result"
          columns={columns.map((name) => ({ name }))}
          rows={rows}
          renderBox={renderBox}
        />
      )}
    </section>
  );
}

export function PlanList({ steps }: { readonly steps: readonly PlanStep[] }) {
  return (
    <ul class="plan">
      {steps.map(({ text, isScan, steps }, i) => (
        <li key={i}>
          {text} {isScan ? <small>full scan</small> : null}
          {steps.length === 0 ? null : <PlanList steps={steps} />}
        </li>
      ))}
    </ul>
  );
}
