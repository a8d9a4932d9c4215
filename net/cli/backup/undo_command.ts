/** Runs `walraft undo`. */
import type { Database } from "../../client/mod.ts";
import { findNextSteps, type NextSteps, type Option, purposeOf } from "../../client/undo/next_steps.ts";
import { type UndoPlan, UndoPlanner } from "../../client/undo/plan_undo.ts";
import {
  type ChangeSearch,
  changesSchema,
  describeChange,
  findChanges,
} from "../../client/undo/recent_changes.ts";
import { UndoRefused } from "../../client/undo/refusal.ts";
import { describeEffects, describeExceptions, runUndo } from "../../client/undo/run_undo.ts";
import { scriptOf } from "../../client/undo/steps.ts";
import type { UndoChoices } from "../../client/undo/undo_choices.ts";
import { visible } from "../../common/visible_text.ts";
import { EXIT } from "../command.ts";
import { type ClientContext, clusterOption } from "../connection/client_command.ts";
import { alignTable } from "../terminal/table_format.ts";
import { noteDueTimers } from "./paused_notes.ts";

/** The number of row changes that the list shows, which fits on a screen. */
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
  const { search, tables, timeoutMs } = options;
  const database = context.client.database(options.database);
  if (options.index === undefined) {
    await list(database, { ...search, tables }, timeoutMs, context);
    return EXIT.ok;
  }
  const [index, limits] = [Number(options.index), { timeoutMs, signal: context.signal }];
  const planner = new UndoPlanner(database, index, limits);
  try {
    await undo(database, await planner.plan(options), options, context);
    return EXIT.ok;
  } catch (error) {
    if (!(error instanceof UndoRefused)) throw error;
    const rehearse = async (choices: UndoChoices) =>
      runUndo(database, await planner.plan(choices), true, limits);
    const advice = adviceFor(await findNextSteps(error, options, rehearse), options);
    const failure = `Cannot undo ${index}: ${visible(error.message)}. Nothing was changed.`;
    throw new Error([failure, ...advice].join("\n  "));
  }
}

async function list(
  database: Database,
  search: ChangeSearch,
  timeoutMs: number,
  { output, signal }: ClientContext,
): Promise<void> {
  const { changes, entryCount, isComplete } = await findChanges(database, search, { timeoutMs, signal });
  const rows = changes.slice(0, changes.filter(changesSchema).length + LISTED_MAX).map((change) => [
    String(change.index),
    localTime(change.time),
    String(change.transactions ?? "unknown"),
    visible(describeChange(change)),
  ]);
  if (rows.length > 0) {
    output.stdout(
      alignTable(["INDEX", "TIME", "TRANSACTIONS", "CHANGES"], rows, [true, false, true], output.columns),
    );
  } else {
    output.stderr(
      "No matching changes are in the history. For older ones, use walraft branch --as-of.\n",
    );
  }
  if (changes.length === rows.length && isComplete) return;
  output.stderr(
    `Note: only the schema changes and the largest changes in ${entryCount} log entries are listed; ` +
      "to see others, pass --since, --until or --table\n",
  );
}

/** The Swedish locale formats a time as `2027-01-04 11:02:14`, which `--since` accepts. */
function localTime(time: Date): string {
  return time.toLocaleString("sv-SE");
}

async function undo(
  database: Database,
  plan: UndoPlan,
  options: UndoOptions,
  context: ClientContext,
): Promise<void> {
  const { output, signal } = context;
  const { name } = database;
  const limits = { timeoutMs: options.timeoutMs, signal };
  const { index } = plan.entry;
  if (options.sql) {
    for (const part of scriptOf(plan.steps())) output.stdout(part);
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
    for (const [heading, rows] of describeExceptions(result)) {
      output.stdout(`${heading}:\n${rows.map((row) => `  ${visible(row)}\n`).join("")}`);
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

function adviceFor(
  { alternatives, obstacle, suggestsRollback }: NextSteps,
  given: UndoOptions,
): string[] {
  const { database, index } = given;
  const advice = alternatives.map((options) =>
    `To ${visible(options.map(purposeOf).join(", and to "))}, pass ${options.map(flagOf).join(" ")}`
  );
  if (obstacle !== undefined) advice.push(`More options would not help: ${visible(obstacle)}.`);
  if (suggestsRollback) {
    advice.push(
      "To undo it together with all later writes, " +
        `run walraft rollback ${database} --as-of ${Number(index) - 1} ${clusterOption(given)}`,
    );
  }
  return advice;
}

function flagOf(option: Option): string {
  const flag = `--${option.option.replace(/[A-Z]/, (letter) => `-${letter.toLowerCase()}`)}`;
  return "table" in option ? `${flag} ${word(option.table)}` : flag;
}
