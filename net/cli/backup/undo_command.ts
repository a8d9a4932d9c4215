/** Runs `walraft undo`. */
import type { Database } from "../../client/mod.ts";
import { planUndo } from "../../client/undo/plan_undo.ts";
import { type ChangeSearch, describeChange, findChanges } from "../../client/undo/recent_changes.ts";
import { type Remedy, UndoRefused } from "../../client/undo/refusal.ts";
import { describeEffects, runUndo } from "../../client/undo/run_undo.ts";
import { scriptOf } from "../../client/undo/steps.ts";
import type { UndoChoices } from "../../client/undo/undo_choices.ts";
import { visible } from "../../common/visible_text.ts";
import { EXIT } from "../command.ts";
import { type ClientContext, clusterOption } from "../connection/client_command.ts";
import { alignTable } from "../terminal/table_format.ts";
import { noteDueTimers } from "./paused_notes.ts";

/** The number of changes that the list shows, which fits on a screen. */
const LISTED_MAX = 20;

export interface UndoOptions extends UndoChoices {
  readonly database: string;
  readonly index?: string | undefined;
  readonly search: ChangeSearch;
  readonly yes: boolean;
  readonly sql: boolean;
  readonly timeoutMs: number;
  readonly urls: readonly string[];
  readonly urlsFile?: string;
}

export async function runUndoCommand(options: UndoOptions, context: ClientContext): Promise<number> {
  const { index, search, tables, timeoutMs } = options;
  const database = context.client.database(options.database);
  try {
    if (index === undefined) await list(database, { ...search, tables }, timeoutMs, context);
    else await undo(database, Number(index), options, context);
    return EXIT.ok;
  } catch (error) {
    if (!(error instanceof UndoRefused)) throw error;
    const failure = index === undefined ? "Cannot list the changes" : `Cannot undo ${index}`;
    const advice = error.remedies.map((remedy) =>
      `\n  ${adviceFor(remedy, database.name, Number(index), clusterOption(options))}`
    );
    throw new Error(`${failure}: ${visible(error.message)}. Nothing was changed.${advice.join("")}`);
  }
}

async function list(
  database: Database,
  search: ChangeSearch,
  timeoutMs: number,
  { output, signal }: ClientContext,
): Promise<void> {
  const { changes, entryCount, examinedCount } = await findChanges(database, search, { timeoutMs, signal });
  const rows = changes.slice(0, LISTED_MAX).map((change) => [
    String(change.index),
    localTime(change.time),
    String(change.transactions ?? "unknown"),
    visible(describeChange(change)),
  ]);
  if (rows.length > 0) {
    output.stdout(
      alignTable(["INDEX", "TIME", "TRANSACTIONS", "ROWS"], rows, [true, false, true], output.columns),
    );
  } else {
    output.stderr(
      "No matching changes are in the history. For older ones, use walraft branch --as-of.\n",
    );
  }
  if (changes.length <= LISTED_MAX && examinedCount === entryCount) return;
  output.stderr(
    `Note: only the largest changes in ${entryCount} log entries are listed; ` +
      "to see others, pass --since, --until or --table\n",
  );
}

/** The Swedish locale formats a time as `2027-01-04 11:02:14`, which `--since` accepts. */
function localTime(time: Date): string {
  return time.toLocaleString("sv-SE");
}

async function undo(
  database: Database,
  index: number,
  options: UndoOptions,
  context: ClientContext,
): Promise<void> {
  const { output, signal } = context;
  const { name } = database;
  const limits = { timeoutMs: options.timeoutMs, signal };
  const plan = await planUndo(database, index, options, limits);
  if (options.sql) {
    for (const part of scriptOf(plan.steps)) output.stdout(part);
  } else {
    const result = await runUndo(database, plan, !options.yes, limits);
    const effects = visible(describeEffects(result.tables));
    if (!options.yes) output.stdout(`Would ${effects}. Pass --yes to apply, or --sql to print.\n`);
    else if (result.tables.length === 0) {
      output.stdout("Nothing was changed, because every row was skipped.\n");
    } else {
      const [place, revert] = result.index === undefined
        ? ["", `find the undo's index with walraft undo ${name}`]
        : [` at index ${result.index}`, `run walraft undo ${name} ${result.index}${repeated(options)}`];
      output.stdout(`Undid ${index}${place}. To revert, ${revert} ${clusterOption(options)}\n`);
    }
    for (const rows of result.skipped) {
      output.stdout(`Skipped, because they changed since: ${visible(rows)}\n`);
    }
  }
  if (plan.leftAlone.length > 0) {
    output.stderr(
      `Note: the entry also changed ${plan.leftAlone.join(" and ")}, which an undo does not restore\n`,
    );
  }
  await noteDueTimers(name, undefined, "if one made this change, fix or remove it first", context);
}

/** Returns the choices that the undo of an undo needs again. */
function repeated({ leave = [], restore = [] }: UndoChoices): string {
  return leave.map((table) => ` --leave ${word(table)}`).join("") +
    restore.map((table) => ` --restore ${word(table)}`).join("");
}

/** Quotes a table name for a shell, if it needs that. */
function word(name: string): string {
  return /^[\w.]+$/.test(name) ? name : `'${visible(name).replaceAll("'", "'\\''")}'`;
}

function adviceFor(remedy: Remedy, database: string, index: number, cluster: string): string {
  switch (remedy.option) {
    case "wholeEntry":
      return "To undo all of them, pass --whole-entry. Without --yes, that shows the row counts.";
    case "keepEdited":
      return "To skip those rows, pass --keep-edited.";
    case "leave":
      return `To leave that table to its triggers, as for counters and audit logs, pass --leave ${
        word(remedy.table)
      }`;
    case "restore":
      return `To suspend the trigger and restore that table's rows, pass --restore ${word(remedy.table)}`;
    case "rollback":
      return `To undo it together with all later writes, run walraft rollback ${database} --as-of ${
        index - 1
      } ${cluster}`;
  }
}
