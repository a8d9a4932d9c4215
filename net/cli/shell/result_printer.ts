import type { SqlRowArray } from "../../client/mod.ts";
import type { ScriptResult } from "../../client/scripts/script_requests.ts";
import type { Commit } from "../../client/scripts/script_sender.ts";
import type { ScriptStatement } from "../../client/scripts/script_statement.ts";
import { StatementProgress } from "../terminal/statement_progress.ts";
import type { OutputMode } from "./output_modes.ts";
import { formatRows } from "./result_format.ts";
import type { ShellSession } from "./shell_session.ts";

export interface ShellStatement extends ScriptStatement {
  readonly line?: number;
  /** Prints rows with the format and destination that applied when the shell read the statement. */
  readonly show: (result: Pick<ScriptResult, "columns" | "rows">) => void;
}

/** The modes that print column names even if there are no rows. */
const TABLES: ReadonlySet<OutputMode> = new Set<OutputMode>(["table", "column"]);

/** Prints the shell's results and status messages. */
export class ResultPrinter {
  /** When the shell began to process the current statement. */
  startMs = 0;
  readonly progress: StatementProgress;
  readonly #session: ShellSession;
  #totalChanges = 0;
  #hadColumns = false;

  constructor(session: ShellSession) {
    this.#session = session;
    this.progress = new StatementProgress(session.output);
  }

  /** Captures the current format and destination. */
  capture(): ShellStatement["show"] {
    const { mode, headers, results } = this.#session;
    const { destination } = results;
    const style = { mode, headers, columns: results.columns, ...this.#session.style };
    return ({ columns, rows }) => {
      const isShown = rows.length > 0 || mode === "json" || (headers && TABLES.has(mode));
      if (columns.length > 0 && isShown) destination.write(formatRows(columns, rows, style));
    };
  }

  note(text: string | undefined): void {
    if (this.#session.isInteractive && text !== undefined) this.#session.output.stdout(`${text}\n`);
  }

  result({ show }: ShellStatement, result: ScriptResult): void {
    this.progress.erase();
    show(result);
    this.#hadColumns = result.columns.length > 0;
    if (this.#session.runner.typedStream === undefined) return;
    if (!this.#hadColumns) this.note(`${counted(result.changes, "row")} changed.`);
    this.#measurements(result.changes, "");
  }

  commit({ count, changes, isAlone, index, timeMs, warnings = [], wouldChange }: Commit<unknown>): void {
    const { runner, output } = this.#session;
    if (wouldChange !== undefined) {
      const rows = wouldChange.map(({ table, added, changed, removed }): SqlRowArray => [
        table,
        ...[added, changed, removed].map(BigInt),
      ]);
      this.capture()({ columns: ["table", "added", "changed", "removed"], rows });
    }
    const changed = `${counted(changes, "row")} changed.`;
    if (!isAlone) {
      this.note(`${counted(count, "statement")} ${runner.dryRun ? "tried" : "committed"}, ${changed}`);
    } else if (!this.#hadColumns) this.note(changed);
    for (const warning of warnings) output.stderr(`Warning: ${warning}\n`);
    this.#measurements(
      changes,
      timeMs === undefined ? "" : ` (${timeMs.toFixed(1)} ms on the node), index ${index}`,
    );
  }

  #measurements(changes: number, onNode: string): void {
    const { results, timer } = this.#session;
    if (this.#session.changes) {
      this.#totalChanges += changes;
      results.write(`changes: ${changes}   total_changes: ${this.#totalChanges}\n`);
    }
    if (timer) results.write(`time ${(performance.now() - this.startMs).toFixed(1)} ms${onNode}\n`);
  }
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
